//! `raftlens cause`, and the line of a report that points to it.

use std::path::Path;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

use crate::program;

#[test]
#[ignore = "medium: slow without optimization"]
fn the_command_in_a_report_shows_the_entry_with_the_advice_of_that_report_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let run = |words: &str| program::stdout_of_line(directory.path(), words);
    run("sim --inject disk_sync --conditions none --seeds 3 -o run");

    for (subcommand, fixed) in
        [("slow", expect!["It is fixed when"]), ("explain", expect!["It is fixed when"])]
    {
        let report = run(&format!("{subcommand} run/seed-3.otlp.jsonl"));
        let mut help = report.lines().filter_map(|line| line.strip_prefix("help: "));
        let advice = help.next().unwrap();
        let pointer = help.find_map(|line| line.strip_prefix("`raftlens ")?.split('`').next());

        let entry = run(pointer.unwrap());
        assert!(entry.starts_with("disk_sync: ") && entry.contains(advice), "{entry}");
        fixed.assert_eq(&lines_with(&entry, "fixed"));
        assert!(entry.contains("`--store NAME`") && !entry.contains("etcd: "), "{entry}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn every_listed_label_can_be_looked_up_without_quotes_long_test() {
    let here = Path::new(".");
    let all: serde_json::Value =
        serde_json::from_str(&program::stdout_of_line(here, "cause --json")).unwrap();
    let list = program::stdout_of_line(here, "cause");

    let entries = all.as_array().unwrap();
    assert!(entries.len() > 60, "{all}");
    for label in entries.iter().map(|entry| entry["label"].as_str().unwrap()) {
        assert!(list.contains(&format!("\n  {label}  ")), "{label}: {list}");
        assert!(
            program::stdout_of_line(here, &format!("cause {label}"))
                .starts_with(&format!("{label}: "))
        );
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_word_finds_its_entry_and_one_that_no_entry_has_is_a_usage_error_medium_test() {
    let here = Path::new(".");
    for (word, label) in [
        ("fsync", "disk_sync"),
        ("memory", "memory_pressure"),
        ("NOSPACE", "out_of_space"),
        ("throttling", "runtime_stall"),
    ] {
        let entry = program::stdout_of_line(here, &format!("cause {word}"));
        assert!(entry.starts_with(&format!("{label}: ")), "{word}: {entry}");
    }
    assert_eq!(program::run_line(here, "cause gremlins").status.code(), Some(2));
}

#[test]
fn the_entry_for_a_store_has_only_its_advice() {
    let here = Path::new(".");
    assert!(program::stdout_of_line(here, "cause runtime_stall").contains("blocking calls"));

    let entry = program::stdout_of_line(here, "cause runtime_stall --store etcd");
    assert!(entry.contains("CPU limit") && !entry.contains("blocking calls"), "{entry}");
}

#[test]
fn explain_points_to_the_catalog_if_it_is_given_a_label() {
    let output = program::run_line(Path::new("."), "explain disk_sync");

    assert!(String::from_utf8_lossy(&output.stderr).contains("`raftlens cause disk_sync`"));
}
