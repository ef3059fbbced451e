//! `raftlens cause`, and the line of a report that points to it.

use std::path::Path;
use std::process::{Command, Output};

fn raftlens(directory: &Path, words: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.args(words.split_whitespace()).current_dir(directory).output().unwrap()
}

fn stdout(directory: &Path, words: &str) -> String {
    let output = raftlens(directory, words);
    assert!(output.status.success(), "{words}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_command_in_a_report_shows_the_entry_with_the_advice_of_that_report() {
    let directory = tempfile::tempdir().unwrap();
    let run = |words: &str| stdout(directory.path(), words);
    run("sim --inject disk_sync --conditions none --seeds 3 -o run");

    for subcommand in ["slow", "explain"] {
        let report = run(&format!("{subcommand} run/seed-3.otlp.jsonl"));
        let mut help = report.lines().filter_map(|line| line.strip_prefix("help: "));
        let advice = help.next().unwrap();
        let pointer = help.find_map(|line| line.strip_prefix("`raftlens ")?.split('`').next());

        let entry = run(pointer.unwrap());
        assert!(entry.starts_with("disk_sync: ") && entry.contains(advice), "{entry}");
        assert!(entry.contains("etcd: ") && entry.contains("It is fixed when"), "{entry}");
    }
}

#[test]
fn every_listed_label_can_be_looked_up_without_quotes() {
    let here = Path::new(".");
    let all: serde_json::Value = serde_json::from_str(&stdout(here, "cause --json")).unwrap();
    let list = stdout(here, "cause");

    let entries = all.as_array().unwrap();
    assert!(entries.len() > 60, "{all}");
    for label in entries.iter().map(|entry| entry["label"].as_str().unwrap()) {
        assert!(list.contains(&format!("\n  {label}  ")), "{label}: {list}");
        assert!(stdout(here, &format!("cause {label}")).starts_with(&format!("{label}: ")));
    }
}

#[test]
fn an_unknown_label_is_a_usage_error_that_names_related_ones() {
    let output = raftlens(Path::new("."), "cause fsync");

    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("related labels: disk_sync"));
}

#[test]
fn explain_points_to_the_catalog_if_it_is_given_a_label() {
    let output = raftlens(Path::new("."), "explain disk_sync");

    assert!(String::from_utf8_lossy(&output.stderr).contains("`raftlens cause disk_sync`"));
}
