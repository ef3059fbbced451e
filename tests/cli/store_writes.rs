//! Slow and failed writes of the simulated store get the injected cause, in one finding with the reads.

use std::path::Path;

use serde_json::Value;

use crate::program;

/// Simulates a fault in `directory`, and returns the report of `slow`.
fn report(directory: &Path, fault: &str, seed: u64) -> Value {
    program::stdout_of_line(directory, &format!("sim --inject {fault} --seeds {seed} -o ."));
    let report = program::stdout_of_line(directory, &format!("slow seed-{seed}.otlp.jsonl --json"));
    serde_json::from_str(&report).unwrap()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_fault_that_slows_reads_and_writes_is_one_finding_long_test() {
    // Seed 1 slows the disks of the followers, and seed 11 that of the leader.
    for (fault, seed, state) in [
        ("disk_sync", 1, Some("quorum")),
        ("disk_sync", 11, Some("raft log")),
        ("quorum_network", 2, Some("quorum")),
        ("quorum_voter", 2, Some("quorum")),
        ("apply_lag_leader", 2, Some("apply lag")),
        ("runtime_stall", 2, None),
        ("poller_busy", 2, None),
        ("leader_change", 2, None),
        ("no_leader", 2, None),
        ("lease_suspect", 2, None),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let report = report(directory.path(), fault, seed);
        let (finding, writes) = (&report["findings"][0], &report["budgets"][1]);

        // The injector brings these two about by cutting links.
        let label =
            if matches!(fault, "leader_change" | "no_leader") { "partition" } else { fault };
        assert_eq!(finding["label"], label, "{:#}", report["findings"]);
        assert_eq!(writes["population"], "writes");
        let counted = finding["evidence"][0].as_str().unwrap();
        let count = counted.split_once(" reads and ").and_then(|(_, rest)| rest.split(' ').next());
        let count: u64 = count.expect(counted).parse().unwrap();
        assert!(count * 10 >= writes["slow"].as_u64().unwrap() * 9, "{fault}: {counted}, {writes}");
        if let Some(state) = state {
            assert_eq!(writes["rows"][0]["wait_state"], state, "{fault}");
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_late_merge_and_the_delayed_appends_behind_it_are_both_findings_medium_test() {
    // The injector holds the appends of the target region, so its writes wait for the network.
    let directory = tempfile::tempdir().unwrap();
    let report = report(directory.path(), "split_or_merge", 2);
    let [merge, network] = &report["findings"].as_array().unwrap()[..] else {
        panic!("{:#}", report["findings"]);
    };

    assert_eq!(network["chain"], serde_json::json!(["quorum_network", "split_or_merge"]));
    assert_eq!(merge["label"], "split_or_merge");
    assert!(merge["evidence"][0].as_str().unwrap().contains(" reads and "), "{merge:#}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_run_without_a_fault_has_writes_and_no_finding_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let report = report(directory.path(), "none", 2);
    let writes = &report["budgets"][1];
    assert!(writes["requests"].as_u64().unwrap() > 50, "{writes}");
    assert_eq!(report["findings"], serde_json::json!([]));
    let rows = writes["rows"].as_array().unwrap();
    assert!(rows.iter().all(|row| row["wait_state"] != "unattributed"), "{writes}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_slow_write_has_a_sequence_diagram_and_a_jaeger_view_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let run = |command: &str| program::stdout_of_line(directory.path(), command);
    let report = report(directory.path(), "disk_sync", 11);
    let trace = report["findings"][0]["examples"][0].as_str().unwrap();
    let diagram = run(&format!("explain seed-11.otlp.jsonl {trace} -f svg"));
    for label in ["serves the write", ">append<", "apply wait", "fsync"] {
        assert!(diagram.contains(label), "{label} is not in {diagram}");
    }
    assert!(!diagram.contains("completes the quorum"), "the leader's own fsync did");
    run("convert seed-11.otlp.jsonl -o view.jaeger.json");
    let view = std::fs::read_to_string(directory.path().join("view.jaeger.json")).unwrap();
    for name in ["cause: slow disk (fsync)", "Raft log append", "ack completed the quorum"] {
        assert!(view.contains(name), "{name} is not in the view");
    }
}
