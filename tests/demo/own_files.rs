//! The demo replaces only the files that a demo wrote.

use std::fs;
use std::path::Path;

use crate::program;
use crate::shared_run::copy_demo_output;

/// Returns the error of a demo whose URL is invalid. It checks its directory before that.
fn first_error(out: &Path) -> String {
    let mut command = program::command(".");
    let output = command.args(["demo", "--jaeger", "ftp://", "-o"]).arg(out).output().unwrap();
    assert!(!output.status.success());
    String::from_utf8(output.stderr).unwrap()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn each_file_of_a_demo_is_replaceable_until_someone_else_writes_it_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path();
    copy_demo_output(out);
    fs::write(out.join("notes.txt"), "mine").unwrap();
    assert!(!first_error(out).contains("would overwrite"));

    let names = fs::read_dir(out).unwrap().map(|entry| entry.unwrap().file_name());
    let names = names.map(|name| name.into_string().unwrap());
    for name in names.filter(|name| !name.starts_with('.') && name != "notes.txt") {
        let other = tempfile::tempdir().unwrap();
        fs::copy(out.join(".raftlens-demo"), other.path().join(".raftlens-demo")).unwrap();
        fs::write(other.path().join(&name), "mine").unwrap();

        let error = first_error(other.path());
        assert!(error.contains("would overwrite") && error.contains(&name), "{name}: {error}");
        assert_eq!(fs::read_to_string(other.path().join(&name)).unwrap(), "mine");
    }
}

/// RocksDB would reach the limit before the demo writes.
#[cfg(all(target_os = "linux", not(feature = "rocksdb")))]
#[test]
#[ignore = "medium: runs the demo"]
fn a_demo_that_is_killed_while_it_writes_leaves_only_replaceable_files_medium_test() {
    use std::os::unix::process::ExitStatusExt as _;

    // At 1 MB, the charts are written and the traces are not: `SIGXFSZ` then ends the process.
    let directory = tempfile::tempdir().unwrap();
    let (out, program) = (directory.path(), program::command("."));
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", "ulimit -c 0; ulimit -f 2000; exec \"$0\" demo -o \"$1\""]);
    let output = {
        let _turn = crate::shared_run::real_time_turn();
        shell.arg(program.get_program()).arg(out).env_clear().output().unwrap()
    };
    assert!(output.status.signal().is_some(), "{output:?}");

    let names = fs::read_dir(out).unwrap().map(|entry| entry.unwrap().file_name());
    let names = Vec::from_iter(names.map(|name| name.into_string().unwrap()));
    assert!(names.contains(&"index.html".to_owned()), "{names:?}");
    assert!(!names.iter().any(|name| name.starts_with(".raftlens-") && name != ".raftlens-demo"));
    assert!(!first_error(out).contains("would overwrite"));
}
