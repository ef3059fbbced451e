//! The twelve questions that every read must answer from its trace alone. Each is tested with
//! `raftlens explain` on a read with an injected cause.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::path::PathBuf;

use raftlens_test_support::Sweep;
use serde_json::Value;

use crate::program;

/// The slow reads of a run that are explained, except in the long tests.
const FIRST_READS: Sweep = Sweep::First(2);

/// A run with one injected cause.
struct Planted {
    folder: tempfile::TempDir,
    traces: PathBuf,
    what: Value,
}

impl Planted {
    fn new(cause: &str) -> Planted {
        Planted::of_seed(cause, 77)
    }

    fn of_seed(cause: &str, seed: u64) -> Planted {
        let folder = tempfile::tempdir().unwrap();
        let seeds = seed.to_string();
        program::json(folder.path(), &["sim", "--inject", cause, "--seeds", &seeds, "-o", "."]);
        let truth = std::fs::read(folder.path().join("truth.json")).unwrap();
        let truth: Value = serde_json::from_slice(&truth).unwrap();
        let what = truth["runs"][0]["planted"][0].clone();
        let traces = folder.path().join(format!("seed-{seed}.otlp.jsonl"));
        Planted { folder, traces, what }
    }

    /// The slow reads with a cause, as `raftlens slow` lists them.
    fn slow_reads(&self, cause: &str) -> Vec<String> {
        let traces = self.traces.to_str().unwrap();
        let slow = program::json(self.folder.path(), &["slow", traces, "--top", "100"]);
        let groups = slow["groups"].as_array().unwrap();

        // Reads are grouped by the fault with which the injector brings their cause about.
        let label = match cause {
            "head_of_line" => "apply_lag_replica",
            "leader_change" | "no_leader" => "partition",
            cause => cause,
        };
        let group = groups.iter().find(|group| group["name"] == label);
        let group = group.unwrap_or_else(|| panic!("no {cause} in {slow:#}"));
        let reads = group["slowest"].as_array().unwrap();
        let is_wanted = |read: &&Value| {
            cause != "head_of_line"
                || read["evidence"].to_string().contains("head-of-line blocking")
        };
        reads
            .iter()
            .filter(is_wanted)
            .map(|read| read["trace_id"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Returns the answers to a question for the reads with a cause.
    fn answers(&self, cause: &str, question: &str, sweep: Sweep) -> Vec<String> {
        let traces = self.traces.to_str().unwrap();
        let mut answers = Vec::new();
        for id in sweep.of(self.slow_reads(cause)).take(30) {
            let told = program::json(self.folder.path(), &["explain", traces, &id]);
            for answer in told["reads"][0]["answers"].as_array().unwrap() {
                if answer["what"] == question {
                    answers.push(answer["answer"].as_str().unwrap().to_owned());
                }
            }
        }
        assert!(!answers.is_empty(), "nobody answers {question:?}");
        answers
    }

    fn store(&self) -> u64 {
        self.what["store"].as_u64().unwrap()
    }
}

fn all(answers: &[String], what: &str) {
    assert!(
        answers.iter().all(|answer| answer.contains(what)),
        "{what} is not in all of {answers:#?}"
    );
}

fn any(answers: &[String], what: &str) {
    assert!(
        answers.iter().any(|answer| answer.contains(what)),
        "{what} is in none of {answers:#?}"
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn one_which_mode_served_it_and_two_which_check_sent_it_on_long_test() {
    let run = Planted::new("lease_expired");
    any(&run.answers("lease_expired", "served by", Sweep::All), "read_index");
    all(&run.answers("lease_expired", "sent to the raftstore for", Sweep::All), "lease");
    let run = Planted::of_seed("lease_suspect", 78);
    all(&run.answers("lease_suspect", "sent to the raftstore for", Sweep::All), "suspect");
}

#[test]
#[ignore = "long: several simulated runs"]
fn three_the_lease_and_who_renewed_it_long_test() {
    let run = Planted::new("lease_suspect");
    let answers = run.answers("lease_suspect", "lease", Sweep::All);
    all(&answers, "suspect");
    any(&answers, "last renewed by");
    let answers = Planted::new("quorum_network").answers("quorum_network", "lease", Sweep::All);
    any(&answers, " left, last renewed by");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn four_the_mailbox_and_what_its_thread_did_long_test() {
    let run = Planted::new("poller_busy");
    any(&run.answers("poller_busy", "mailbox, poll batch", Sweep::All), "polling regions");
    let run = Planted::new("disk_sync");
    any(&run.answers("disk_sync", "mailbox, poll batch", Sweep::All), "disk I/O");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn five_the_carrier_of_a_read_that_joined_another_one_long_test() {
    let run = Planted::new("quorum_voter");
    let traces = std::fs::read_to_string(&run.traces).unwrap();
    let answers = run.answers("quorum_voter", "carrier", Sweep::All);
    let joined: Vec<_> = answers.iter().filter(|answer| answer.starts_with("led by")).collect();
    assert!(!joined.is_empty(), "{answers:#?}");
    for answer in joined {
        let trace = answer.split("of trace ").nth(1).unwrap().split(',').next().unwrap();
        assert!(traces.contains(trace), "{answer}: no such trace");
        let reads = answer.split("batch of ").nth(1).unwrap().split(' ').next().unwrap();
        assert!(reads.parse::<usize>().unwrap() >= 2, "{answer}: it shared it with one at least");
    }
    any(&answers, "batch leader of");
}

/// A lease renewal has no trace, so the rest of its round is recorded in the first read that joins
/// it.
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn five_a_read_that_joined_a_renewal_of_the_lease_says_so_and_who_acknowledged_it_long_test() {
    let run = Planted::of_seed("quorum_network", 8);
    let traces = run.traces.to_str().unwrap();
    let slow = program::json(run.folder.path(), &["slow", traces, "--top", "100"]);
    let groups = slow["groups"].as_array().unwrap().iter();
    let reads = groups.flat_map(|group| group["slowest"].as_array().unwrap());
    let has_joined = |read: &&Value| {
        let evidence = read["evidence"].as_array().unwrap();
        evidence.iter().any(|it| it.as_str().unwrap().contains("in-flight lease renewal"))
    };
    let id = reads.clone().find(has_joined).unwrap_or_else(|| panic!("none joined one: {slow:#}"));
    let told =
        program::json(run.folder.path(), &["explain", traces, id["trace_id"].as_str().unwrap()]);
    let answers = told["reads"][0]["answers"].as_array().unwrap();
    let answer = |what: &str| {
        let found = answers.iter().find(|answer| answer["what"] == what).unwrap();
        found["answer"].as_str().unwrap().to_owned()
    };
    assert!(answer("carrier").starts_with("joined a lease renewal"), "{answers:#?}");
    assert!(answer("acknowledged by").contains("store"), "{answers:#?}");
    assert_ne!(told["reads"][0]["cause"], "quorum_voter", "nothing says whose fault it was");
}

fn check_acknowledgements(sweep: Sweep) {
    let run = Planted::new("quorum_voter");
    all(
        &run.answers("quorum_voter", "acknowledged by", sweep),
        &format!("store {} after", run.store()),
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn six_who_acknowledged_it_and_when_medium_test() {
    check_acknowledgements(FIRST_READS);
}

#[test]
#[ignore = "long: the whole sweep"]
fn six_who_acknowledged_it_and_when_long_test() {
    check_acknowledgements(Sweep::All);
}

#[test]
#[ignore = "long: several simulated runs"]
fn seven_the_wait_for_the_quorum_the_apply_loop_and_the_line_long_test() {
    let nanoseconds = |text: &str| {
        raftlens_model::internal::duration::parse_duration(&text.replace(' ', "")).unwrap()
    };
    for (cause, larger) in [("quorum_network", 0), ("apply_lag_leader", 1), ("head_of_line", 2)] {
        let run = Planted::new(cause);
        let waits = run.answers(cause, "quorum, apply, head of line", Sweep::All);
        let hops = run.answers(cause, "follower hop", Sweep::All);
        // Network delay between a follower and its leader belongs to another question.
        let own = waits.iter().zip(&hops).filter(|(_, hop)| *hop == "none recorded");
        let own: Vec<_> =
            if larger == 0 { own.collect() } else { waits.iter().zip(&hops).collect() };
        assert!(!own.is_empty(), "{cause}: {hops:#?}");
        for (answer, _) in own {
            let parts: Vec<_> = answer.split(", ").map(nanoseconds).collect();
            let longest = parts.iter().max().unwrap();
            assert_eq!(&parts[larger], longest, "{cause}: {answer}");
        }
    }
}

#[test]
#[ignore = "long: several simulated runs"]
fn eight_the_hop_to_the_leader_and_nine_what_was_asked_again_long_test() {
    let run = Planted::new("read_index_late");
    any(&run.answers("read_index_late", "follower hop", Sweep::All), "request to store");
    let run = Planted::new("leader_change");
    any(&run.answers("leader_change", "retries, changes of roles", Sweep::All), "leader");
    // At least one of these runs retries a ReadIndex request.
    let again = ["read_index_late", "no_leader", "snapshot_install"].iter().any(|cause| {
        let run = Planted::new(cause);
        let answers = run.answers(cause, "retries, changes of roles", Sweep::All);
        answers.iter().any(|answer| answer.contains("times") || answer.contains("ask again"))
    });
    assert!(again);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn ten_the_snapshot_long_test() {
    let run = Planted::new("engine_snapshot");
    let strength = run.what["strength_ns"].as_u64().unwrap();
    let shown = raftlens_model::internal::duration::write_duration(strength);
    all(&run.answers("engine_snapshot", "snapshot", Sweep::All), &shown);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn eleven_the_last_stage_of_a_read_that_was_never_answered_long_test() {
    let run = Planted::new("deadline");
    let answers = run.answers("deadline", "last stage", Sweep::All);
    assert!(answers.iter().all(|answer| answer != "not recorded"), "{answers:#?}");
    any(&answers, "on store");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn twelve_the_others_that_delayed_it_long_test() {
    let run = Planted::new("head_of_line");
    all(&run.answers("head_of_line", "delayed by others", Sweep::All), "the read ahead, span ");
    let run = Planted::new("poller_busy");
    any(
        &run.answers("poller_busy", "delayed by others", Sweep::All),
        "on the Raft thread of store",
    );
}
