//! `slow --what-if` and `convert -o FILE.sim`: a prediction is that of a true run with the change, or there is none.

use std::fs;
use std::path::Path;
use std::time::Duration;

use expect_test::expect;
use raftlens_cluster::{ClusterConfig, ReadFrom, StoreId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::own_runs::raftlens;
use crate::pictures::labels_with;
use crate::program;

const LOAD: &str = "elect n1\nw: repeat 25ms for 600ms write leader k";
const SPANS: &str = "run/script.otlp.jsonl";

/// Runs a script, and returns a directory with its spans.
fn recorded(script: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("own.sim"), script).unwrap();
    raftlens(directory.path(), "sim --script own.sim -o run");
    directory
}

fn report(directory: &Path, options: &str) -> Value {
    let line = format!("slow {SPANS} --json {options}");
    let output = program::command(directory).args(line.split_whitespace()).output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Returns the mean and the p99 of some reads, in milliseconds.
fn figures(reads: &Value) -> [f64; 2] {
    let number = |key: &str| reads[key].as_f64().unwrap();
    [number("total_ns") / number("reads") / 1e6, number("p99_ns") / 1e6]
}

/// Returns whether a change predicts the run of `changed` within a fifth, or `None` without a prediction.
fn predicts(script: &str, change: &str, changed: &str) -> Option<bool> {
    let answer = report(recorded(script).path(), &format!("--what-if {change}"));
    let predicted = figures(&answer["what_if"].get(0)?["after"]);
    let truth = figures(&report(recorded(changed).path(), ""));
    Some(
        predicted
            .iter()
            .zip(truth)
            .all(|(one, other)| (one - other).abs() <= (0.2 * other).max(1.0)),
    )
}

fn slow_apply(task_ms: u64) -> String {
    format!(
        "world\n{LOAD}\nr: repeat 10ms for 600ms read n3 k replica\nrun 200ms\n\
         stall apply n3 {task_ms}ms\nrun 200ms\nstall apply n3 0ms"
    )
}

#[test]
#[ignore = "medium: slow without optimization"]
fn half_the_apply_time_also_removes_its_queue_medium_test() {
    assert_eq!(predicts(&slow_apply(46), "apply_lag_replica=-50%", &slow_apply(23)), Some(true));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_link_that_is_always_slow_is_a_fault_despite_its_jitter_medium_test() {
    let script = |low_us: u64| {
        let jitter =
            format!("slow * {low_us}us\nrun 50ms\nslow * {}us\nrun 50ms\n", low_us * 9 / 8);
        format!("world\nelect n1\nr: repeat 23ms for 600ms read n1 k quorum\n{}", jitter.repeat(6))
    };
    assert_eq!(predicts(&script(8_000), "quorum_network=-50%", &script(4_000)), Some(true));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn another_lease_is_predicted_and_an_unsafe_one_refused_medium_test() {
    let script =
        |lease| format!("world lease={lease}\nelect n1\nslow * 6ms\nrepeat 25ms for 1s read n1 k");
    assert_eq!(predicts(&script("20ms"), "lease=86ms", &script("86ms")), Some(true));

    let directory = recorded(&script("20ms"));
    for (change, reason) in [("lease=5s", "election"), ("rules-off=L6", "stale reads")] {
        let output = program::run(directory.path(), &["slow", SPANS, "--what-if", change]);
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(2) && message.contains(reason), "{message}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_converted_script_gives_the_recorded_reads_and_a_change_its_map_medium_test() {
    let directory = recorded(&slow_apply(46));
    raftlens(directory.path(), &format!("convert {SPANS} -o incident.sim"));
    let script = fs::read_to_string(directory.path().join("incident.sim")).unwrap();
    assert!(script.contains("stall apply n3 46ms") && script.lines().count() < 20, "{script}");

    let [own, replayed] =
        [&directory, &recorded(&script)].map(|it| figures(&report(it.path(), "")));
    assert!((own[0] - replayed[0]).abs() < 0.1, "{own:?} {replayed:?}");

    raftlens(directory.path(), &format!("slow {SPANS} --what-if read=leader -o map.svg"));
    let map = fs::read_to_string(directory.path().join("map.svg")).unwrap();
    expect!["The replay, before and after read=leader"]
        .assert_eq(&labels_with(&map, "read=leader"));
    assert!(map.contains(">60 → 0<"), "{map}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_replay_that_does_not_match_predicts_nothing_medium_test() {
    // The store does not record an apply task of a follower that is this short.
    let script = slow_apply(8).replace("10ms for", "3ms for");
    let answer = report(recorded(&script).path(), "--what-if read=leader");

    let refusal = answer["replay"]["refusals"][0].as_str().unwrap();
    assert!(refusal.contains("its p99 is") && refusal.contains("'apply lag=-50%'"), "{refusal}");
    assert_eq!(answer["what_if"], serde_json::json!([]));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_sample_and_a_recording_without_usable_settings_predict_nothing_medium_test() {
    let directory = recorded(&slow_apply(46));
    let spans = fs::read_to_string(directory.path().join(SPANS)).unwrap();

    for (old, new, reason) in [
        ("raft.settings", "other", "lacks the settings"),
        ("lease=86ms ", "lease=86ms\\ncrash n1 ", "lacks the settings"),
        ("sim.op", "raftlens.kept", "is a sample"),
    ] {
        fs::write(directory.path().join(SPANS), spans.replace(old, new)).unwrap();
        let printed = raftlens(directory.path(), &format!("slow {SPANS} --what-if read=leader"));
        let printed = Vec::from_iter(printed.split_whitespace()).join(" ");
        assert!(printed.contains(reason) && !printed.contains("what if"), "{printed}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_store_that_never_came_back_can_be_kept_up_medium_test() {
    let script = |fault| {
        format!(
            "world\nelect n1\nwrite n1 k v\nr: repeat 10ms for 600ms read n2 k replica\nrun 300ms\n{fault}"
        )
    };
    let answer = report(recorded(&script("crash n2")).path(), "--what-if member_down");

    let [before, after] = ["before", "after"].map(|run| &answer["what_if"][0][run]["failed"]);
    assert!(before.as_u64() >= Some(29) && after == 0, "{}", answer["replay"]);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_change_that_needs_what_no_span_has_recorded_is_not_predicted_medium_test() {
    let reads = "r: repeat 10ms for 400ms read n1 k";
    for (script, change, reason) in [
        (format!("slow * 4ms\n{reads}"), "read=quorum", "none was recorded"),
        (
            format!("{reads} quorum\nrun 100ms\npause all n1\nrun 60ms\nresume all n1"),
            "read=replica",
            "arrivals",
        ),
    ] {
        let directory = recorded(&format!("world\nelect n1\nwrite n1 k v\n{script}"));
        let answer = report(directory.path(), &format!("--what-if {change}"));

        assert_eq!(answer["what_if"], serde_json::json!([]));
        assert!(answer["replay"]["refusals"].to_string().contains(reason), "{}", answer["replay"]);
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_crash_and_a_transfer_keep_their_commands_medium_test() {
    let directory = recorded(
        "world\nelect n1\nr: repeat 20ms for 1600ms read leader k quorum\nrun 1200ms\ncrash n3\nrun 200ms\n\
         restart n3\nrun 100ms\ntransfer n2",
    );
    raftlens(directory.path(), &format!("convert {SPANS} -o incident.sim"));

    let script = fs::read_to_string(directory.path().join("incident.sim")).unwrap();
    let has = |word: &str| script.lines().any(|line| line.starts_with(word));
    assert!(has("crash n3") && has("restart n3") && has("transfer n2"), "{script}");
    assert!(!has("cut") && !has("write"), "{script}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recording_of_a_traced_cluster_has_its_settings_and_its_leader() {
    // Without a subscriber, the cluster would install one for all tests of this process.
    let _subscriber = tracing::subscriber::set_default(tracing_subscriber::registry());

    let directory = tempfile::tempdir().unwrap();
    let config = ClusterConfig::new(directory.path().join("data"), Vec::new());
    let cluster =
        raftlens_cluster::start(config.with_lease(Duration::from_millis(5))).await.unwrap();
    cluster.client().read(b"key", ReadFrom::Replica(StoreId(2))).await.unwrap();
    raftlens_cluster::save(&cluster.stop().await.unwrap(), directory.path().join("run.otlp.pb"))
        .unwrap();

    raftlens(directory.path(), "convert run.otlp.pb -o incident.sim");
    let script = fs::read_to_string(directory.path().join("incident.sim")).unwrap();
    for part in [" lease=5ms ", "elect n1 ", "read n2 k replica"] {
        assert!(script.contains(part), "{script}");
    }
}

/// Returns a script, a change, and the script with that change.
fn generated(seed: u64) -> [String; 3] {
    let mut rng = SmallRng::seed_from_u64(seed);
    let reads =
        [("leader", "leader k"), ("quorum", "leader k quorum"), ("replica", "n2 k replica")];
    let faults = [
        ("disk_sync", "stall disk n1"),
        ("apply_lag_replica", "stall apply n2"),
        ("quorum_network", "slow *"),
    ];
    let [read, other_read] = [(); 2].map(|()| *reads.choose(&mut rng).unwrap());
    let (cause, fault) = *faults.choose(&mut rng).unwrap();
    let (delay_ms, interval_ms) = (rng.random_range(6..18) * 2, rng.random_range(4..12));

    let script = |lease_ms: u64, read: &str, delay_ms: u64| {
        format!(
            "world lease={lease_ms}ms\n{LOAD}\nr: repeat {interval_ms}ms for 600ms read {read}\n\
             run 210ms\n{fault} {delay_ms}ms\nrun 150ms\n{fault} 0ms"
        )
    };
    let (change, changed) = match rng.random_range(0..4) {
        0 => ("lease=15ms".to_owned(), script(15, read.1, delay_ms)),
        1 => (format!("read={}", other_read.0), script(86, other_read.1, delay_ms)),
        2 => (format!("{cause}=-50%"), script(86, read.1, delay_ms / 2)),
        _ => (cause.to_owned(), script(86, read.1, 0)),
    };
    [script(86, read.1, delay_ms), change, changed]
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn generated_scripts_replay_faithfully_and_are_predicted_long_test() {
    let results = Vec::from_iter((0..20).map(|seed| {
        let [script, change, changed] = generated(seed);
        predicts(&script, &change, &changed)
    }));

    let count = |wanted| results.iter().filter(|result| **result == wanted).count();
    assert!(count(None) <= 2 && count(Some(false)) <= 1, "{results:?}");
}
