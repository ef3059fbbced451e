//! Causes injected into real clusters are named, with evidence. Threads, disk and clock are real,
//! so nothing is asserted about rates or speed.

use std::path::Path;

use serde_json::Value;

use crate::program;
use crate::shared_run::real_time_turn;

/// Runs a cluster with a fault, and returns its report.
fn inject(cause: &str, folder: &Path) -> Value {
    let _turn = real_time_turn();
    let written =
        program::json(folder, &["sim", "--inject", cause, "--real", "--seeds", "1", "-o", "."]);
    assert_eq!(written["runs"], 1);

    program::json(folder, &["slow", ".", "--top", "100"])
}

#[test]
#[cfg_attr(not(feature = "rocksdb"), ignore = "needs --features rocksdb; `make test` runs it")]
fn a_cause_that_is_planted_is_among_those_named() {
    for cause in ["read_index_late", "apply_lag_replica", "epoch_change"] {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let found = inject(cause, folder);
        let truth = std::fs::read(folder.join("truth.json")).unwrap();
        let truth: Value = serde_json::from_slice(&truth).unwrap();
        let run = &truth["runs"][0];
        assert_eq!(run["driver"], "real");
        assert_eq!(run["causes"], serde_json::json!([cause]));
        let planted = &run["planted"][0];
        assert!(planted["to_ns"].as_u64() > planted["from_ns"].as_u64(), "{planted}");

        let groups = found["groups"].as_array().unwrap();
        let named = groups.iter().find(|group| group["name"] == cause);
        let named = named.unwrap_or_else(|| panic!("{cause} is not among {groups:#?}"));
        let evidence = named["slowest"][0]["evidence"].as_array().unwrap();
        assert!(!evidence.is_empty(), "{named}");
        let score = program::json(folder, &["slow", ".", "--score", "truth.json"]);
        assert_eq!(score["runs"], 1);
    }
}

#[cfg(feature = "rocksdb")]
#[test]
#[ignore = "long: runs two real clusters"]
fn runs_follow_one_another_in_one_process_long_test() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["sim", "--inject", "none", "--real", "--seeds", "1..2", "-o", "."];
    assert_eq!(program::json(folder.path(), &arguments)["runs"], 2);
    let truth = std::fs::read(folder.path().join("truth.json")).unwrap();
    let truth: Value = serde_json::from_slice(&truth).unwrap();
    for (run, seed) in [(0, 1), (1, 2)] {
        let run = &truth["runs"][run];
        assert_eq!((&run["seed"], &run["causes"]), (&seed.into(), &serde_json::json!([])));
        let found = program::json(folder.path(), &["slow", run["trace"].as_str().unwrap()]);
        assert!(found["reads"].as_u64().unwrap() > 100, "{found}");
    }
}

#[test]
#[cfg_attr(not(feature = "rocksdb"), ignore = "needs --features rocksdb; `make test` runs it")]
fn what_cannot_be_planted_for_real_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    for cause in ["engine_snapshot", "deadline,new_leader", "nonsense"] {
        let output = program::run(folder.path(), &["sim", "--inject", cause, "--real", "-o", "."]);
        assert_eq!(output.status.code(), Some(2), "{cause}");
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(told.contains("read_index_late"), "{told}");
        assert!(!folder.path().join("truth.json").exists());
    }
    let alone = program::run(folder.path(), &["sim", "--real"]);
    assert_eq!(alone.status.code(), Some(2), "--real needs --inject");
}
