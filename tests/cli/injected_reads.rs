//! Scores verdicts on hundreds of simulated runs with injected causes, from their traces alone. The
//! seeds are fixed; `raftlens sim --inject random --seeds A..B` runs others.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

use std::collections::BTreeMap;

use serde_json::Value;

use crate::program;

/// The number of runs of each kind, and of those with the right verdict.
#[derive(Default)]
struct Tally {
    clean: (u64, u64),
    single: (u64, u64),
    double: (u64, u64),
    wrong: Vec<String>,
}

impl Tally {
    fn add(&mut self, matrix: &BTreeMap<String, BTreeMap<String, u64>>) {
        for (planted, row) in matrix {
            let (runs, right) = match planted.as_str() {
                "nothing" => (&mut self.clean.0, &mut self.clean.1),
                two if two.contains('+') => (&mut self.double.0, &mut self.double.1),
                _ => (&mut self.single.0, &mut self.single.1),
            };
            *runs += row.values().sum::<u64>();
            *right += row.get(planted).copied().unwrap_or(0);
            let wrong = row.iter().filter(|(found, _)| *found != planted);
            self.wrong.extend(wrong.map(|(found, count)| format!("{planted} as {found}: {count}")));
        }
    }
}

fn share((runs, right): (u64, u64)) -> f64 {
    right as f64 / runs as f64
}

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn injected_causes_are_found_in_five_hundred_runs_long_test() {
    let mut tally = Tally::default();
    // In batches, since all traces together take gigabytes.
    for first in (1..=500).step_by(50) {
        let directory = tempfile::tempdir().unwrap();
        let seeds = format!("{first}..{}", first + 49);
        let written = program::json(
            directory.path(),
            &["sim", "--inject", "random", "--seeds", &seeds, "-o", "."],
        );
        assert_eq!(written["runs"], 50);
        let score = program::json(directory.path(), &["slow", ".", "--score", "truth.json"]);
        tally.add(&serde_json::from_value(score["matrix"].clone()).unwrap());
    }
    println!("clean {:?}, one {:?}, two {:?}", tally.clean, tally.single, tally.double);
    let Tally { clean, single, double, wrong } = tally;
    assert!(clean.0 > 50 && single.0 > 250 && double.0 > 50, "{clean:?} {single:?} {double:?}");
    assert!(share(clean) >= 0.99, "{clean:?} {wrong:#?}");
    assert!(share(single) >= 0.98, "{single:?} {wrong:#?}");
    assert!(share(double) >= 0.90, "{double:?} {wrong:#?}");
}

#[test]
#[ignore = "long: a simulated run for each cause"]
fn each_cause_can_be_injected_by_name_long_test() {
    let causes = [
        "engine_snapshot",
        "engine_blocks",
        "engine_tombstones",
        "poller_busy",
        "mailbox_full",
        "lease_expired",
        "lease_suspect",
        "new_leader",
        "leader_change",
        "no_leader",
        "quorum_network",
        "quorum_voter",
        "disk_sync",
        "apply_lag_leader",
        "apply_lag_replica",
        "head_of_line",
        "read_index_late",
        "snapshot_install",
        "split_or_merge",
        "epoch_change",
        "deadline",
        "runtime_stall",
    ];
    let mut right = 0;
    for cause in causes {
        let directory = tempfile::tempdir().unwrap();
        program::json(
            directory.path(),
            &["sim", "--inject", cause, "--seeds", "901..902", "-o", "."],
        );
        let truth: Value =
            serde_json::from_slice(&std::fs::read(directory.path().join("truth.json")).unwrap())
                .unwrap();
        assert_eq!(truth["runs"][0]["causes"], serde_json::json!([cause]));
        let planted = &truth["runs"][0]["planted"][0];
        assert!(planted["to_ns"].as_u64() > planted["from_ns"].as_u64(), "{planted}");
        let score = program::json(directory.path(), &["slow", ".", "--score", "truth.json"]);
        assert_eq!(score["runs"], 2);
        right += score["right"].as_u64().unwrap();
    }
    assert!(right >= 38, "{right} of 40");
}

/// A seed gives the same bytes regardless of concurrent runs, and another seed gives other bytes.
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_seed_is_one_run_long_test() {
    let write = |seeds: &str, jobs: &str| {
        let directory = tempfile::tempdir().unwrap();
        let arguments = ["sim", "--inject", "random", "--seeds", seeds, "-o", ".", "--jobs", jobs];
        program::json(directory.path(), &arguments);
        directory
    };
    let read = |directory: &tempfile::TempDir, seed: u64| {
        std::fs::read(directory.path().join(format!("seed-{seed}.otlp.jsonl"))).unwrap()
    };
    let (alone, beside) = (write("7", "1"), write("5..8", "2"));
    assert!(read(&alone, 7) == read(&beside, 7));
    assert!(read(&beside, 7) != read(&beside, 8));
}

/// Every nanosecond of every read belongs to a wait state, and almost none is unattributed.
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn shares_sum_to_the_whole_and_little_is_unattributed_long_test() {
    let directory = tempfile::tempdir().unwrap();
    program::json(
        directory.path(),
        &["sim", "--inject", "random", "--seeds", "601..620", "-o", "."],
    );
    let mut unattributed = Vec::new();
    for seed in 601..=620 {
        let path = directory.path().join(format!("seed-{seed}.otlp.jsonl"));
        let file = std::io::BufReader::new(std::fs::File::open(&path).unwrap());
        let traces = raftlens_tracer::format::read(file).unwrap().traces;
        let assembly = raftlens_model::internal::assemble::Assembly::new(&traces);
        for root in raftlens_analysis::internal::attribution::reads(&assembly) {
            let read =
                raftlens_analysis::internal::attribution::attribute(&assembly, root).unwrap();
            let sum: u64 = read.shares.iter().map(|share| share.to_ns - share.from_ns).sum();
            assert_eq!(sum, read.duration_ns, "{read:?}");
            let none = read.in_state_ns(raftlens_tracer::model::WaitState::Unattributed);
            unattributed.push(none as f64 / read.duration_ns.max(1) as f64);
        }
    }
    unattributed.sort_by(f64::total_cmp);
    let at = |share: f64| unattributed[((unattributed.len() - 1) as f64 * share) as usize];
    assert!(unattributed.len() > 10_000 && at(0.5) < 0.01 && at(0.99) < 0.05);
}
