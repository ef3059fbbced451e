//! Inputs and outputs as a shell gives them: pipes, any file name, many files, exported tables.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

const HEADER: &str = "trace_id,span_id,parent_id,name,start_time,duration_ms\n";

/// Returns the CSV rows of a trace: a chain of `depth` spans, each with 1 ms of self time.
fn chain(trace: usize, depth: usize) -> String {
    let row = |span: usize| {
        let parent = if span == 1 { String::new() } else { format!("{:016x}", span - 1) };
        let (second, duration) = (trace % 60, depth + 1 - span);
        format!("{trace:032x},{span:016x},{parent},step,2026-05-01T10:00:{second:02}Z,{duration}\n")
    };
    (1..=depth).map(row).collect()
}

fn raftlens(directory: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.current_dir(directory).args(args).stderr(Stdio::piped());
    command
}

fn run(directory: &Path, args: &[&str], stdin: &str) -> (String, String) {
    let mut command = raftlens(directory, args);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(stdin.as_bytes()).unwrap();
    let Output { stdout, stderr, .. } = child.wait_with_output().unwrap();
    (String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

fn span_count(directory: &Path, args: &[&str]) -> Option<u64> {
    let (json, stderr) = run(directory, &[&["slow", "--json"], args].concat(), "");
    serde_json::from_str::<serde_json::Value>(&json).expect(&stderr)["spans"].as_u64()
}

#[test]
fn dot_is_recognised_by_content() {
    let directory = tempfile::tempdir().unwrap();
    for dot in ["digraph{a->ledger}", "/* x */ // y\nstrict Graph \"my app\"\n{ a -- ledger }"] {
        fs::write(directory.path().join("deps.txt"), dot).unwrap();
        for (input, stdin) in [("deps.txt", ""), ("-", dot)] {
            let (svg, stderr) = run(directory.path(), &["draw", input], stdin);
            assert!(svg.contains("ledger"), "{input}: {stderr}");
        }
    }
    let (svg, stderr) = run(directory.path(), &["draw", "-"], &(HEADER.to_owned() + &chain(1, 2)));
    assert!(svg.contains("step"), "{stderr}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_closed_pipe_is_no_error_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("t.csv"), HEADER.to_owned() + &chain(1, 2)).unwrap();
    for subcommand in ["slow", "explain", "draw", "convert"] {
        let (_, writer) = std::io::pipe().unwrap();
        let output =
            raftlens(directory.path(), &[subcommand, "t.csv"]).stdout(writer).output().unwrap();
        assert!(
            output.status.success(),
            "{subcommand}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "medium: slow without optimization"]
fn a_full_device_is_an_error_and_no_panic_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("t.csv"), HEADER.to_owned() + &chain(1, 2)).unwrap();
    let full = || fs::File::options().write(true).open("/dev/full").unwrap();

    let on_input = ["slow", "explain", "draw", "convert"].map(|name| [name, "t.csv"]);
    for args in on_input.into_iter().chain([["completions", "bash"], ["cause", "disk_sync"]]) {
        let status = raftlens(directory.path(), &args).stdout(full()).stderr(full()).status();
        assert_eq!(status.unwrap().code(), Some(1), "{args:?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_damaged_file_of_a_directory_is_named_and_the_others_are_read_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("run")).unwrap();
    for trace in 1..=3 {
        let output = format!("run/{trace}.otlp.pb");
        run(
            directory.path(),
            &["convert", "-", "-o", &output],
            &(HEADER.to_owned() + &chain(trace, 4)),
        );
    }
    let cut = fs::File::options().write(true).open(directory.path().join("run/1.otlp.pb")).unwrap();
    cut.set_len(cut.metadata().unwrap().len() / 4).unwrap();

    // The intact start of the cut file counts too.
    assert_eq!(span_count(directory.path(), &["run"]), Some(9));
    for command in ["slow run", "explain run", "draw run", "convert run --partial"] {
        let (stdout, stderr) = run(directory.path(), &Vec::from_iter(command.split(' ')), "");
        assert!(stdout.contains("step") && stderr.contains("1.otlp.pb"), "{command}: {stderr}");
    }

    for args in [&["slow", "run"][..], &["convert", "run", "--partial", "-o", "all.otlp.pb"]] {
        let (json, _) = run(directory.path(), &[args, &["--json"]].concat(), "");
        assert!(json.contains("run/1.otlp.pb"), "{json}");
    }
    let (_, stderr) =
        run(directory.path(), &["slow", "run", "--fail-if-slower-than", "run/2.otlp.pb"], "");
    expect!["raftlens: --fail-if-slower-than: the report is partial: run/1.otlp.pb: the OTLP protobuf ends at byte 64 before it is complete; 1 spans before it are intact (`raftlens convert --partial` extracts them); copy the file again, or wait until it is written; copy that file again, or remove it"].assert_eq(&lines_with(&stderr, "--fail-if-slower-than"));

    // Whoever names the file wants that one.
    let named = raftlens(directory.path(), &["slow", "run/1.otlp.pb", "run/2.otlp.pb"]).output();
    assert_eq!(named.unwrap().status.code(), Some(1));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn more_files_than_may_be_open_are_all_read_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    for trace in 1..=300 {
        let path = directory.path().join(format!("{trace}.csv"));
        fs::write(path, HEADER.to_owned() + &chain(trace, 2)).unwrap();
    }
    assert_eq!(span_count(directory.path(), &["."]), Some(600));
}

#[test]
fn folded_stacks_have_a_bounded_depth_and_all_of_the_time() {
    let directory = tempfile::tempdir().unwrap();
    let csv = HEADER.to_owned() + &chain(1, 300);
    let (folded, stderr) = run(directory.path(), &["slow", "-", "-f", "folded"], &csv);
    let times = folded.lines().map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap());
    assert_eq!((folded.lines().count(), times.sum::<u64>()), (200, 300_000), "{stderr}");
}

#[test]
fn a_mapping_reads_a_table_below_a_title_and_suggests_columns() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
    let mapping = "[[spans]]\ntrace_id = 'trace_id'\nspan_id = 'span_id'\nparent_id = 'parent_id'\n\
                   name = 'name'\nstart = 'start_time'\nduration = { path = 'duration_ms', unit = 'ms' }\n";
    write("m.toml", mapping);
    for preamble in ["sep=,\n", "Export of May,,,,,\n,,,,,\n", "Exported by,ada\n\n"] {
        write("t.csv", &[preamble, HEADER, &chain(1, 3)].concat());
        assert_eq!(span_count(directory.path(), &["t.csv", "--mapping", "m.toml"]), Some(3));
    }
    write("m.toml", &mapping.replace("'parent_id'", "'parnt'"));
    let (_, stderr) = run(directory.path(), &["slow", "t.csv", "--mapping", "m.toml"], "");
    assert!(
        stderr.lines().any(|line| line.contains("parnt") && line.ends_with("parent_id")),
        "{stderr}"
    );
}
