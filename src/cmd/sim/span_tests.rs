//! What the simulated store records of its quorums, silent peers and stalls, and what a crash loses.

use std::collections::BTreeMap;
use std::sync::mpsc;

use raftlens_core::Tracer;
use raftlens_replay::internal::RecordedPropagator;
use raftlens_store_sim::script::play_with;
use raftlens_store_sim::{Watch, World};
use raftlens_tracer::model::{Span, Value};
use raftlens_tracer::simulated::Recorder;
use tracing::level_filters::LevelFilter;

const MS: u64 = 1_000_000;

/// Plays a script as `sim --script` does, and returns its spans in the order of their start.
fn play(level: LevelFilter, script: &str) -> (World, Vec<Span>) {
    let watch = Watch { story: 0..u64::MAX, ..Watch::default() };
    let time = watch.time.clone();
    let recorder = Recorder::with_level(move || time.now_ns(), 0..u64::MAX, level);

    // No script here has that many batches.
    let (sender, batches) = mpsc::sync_channel(1_000);
    let played = recorder.stream("store", sender, || {
        play_with(&script.replace("; ", "\n"), &[], |config| {
            config.tracer = Tracer::new(RecordedPropagator);
            config.watch = Some(watch.clone());
        })
    });
    let world = played.unwrap().world.unwrap();
    assert_eq!(world.violations(), []);

    let mut spans = Vec::from_iter(batches.try_iter().flat_map(|batch| batch.spans));
    spans.sort_by_key(|span| span.span_id.0);
    (world, spans)
}

fn spans_at(level: LevelFilter, script: &str) -> Vec<Span> {
    play(level, script).1
}

fn spans(script: &str) -> Vec<Span> {
    spans_at(LevelFilter::INFO, script)
}

fn named<'a>(spans: &'a [Span], name: &str) -> Vec<&'a Span> {
    spans.iter().filter(|span| &*span.name == name).collect()
}

fn int(span: &Span, key: &str) -> Option<i64> {
    span.attribute(key).and_then(Value::as_int)
}

/// Returns each recorded quorum, as in `apply_reads: 2 of 1,2,3 without 3`.
fn quorums(script: &str) -> Vec<String> {
    let describe = |span: &Span| {
        let completed_by = int(span, "quorum.completed_by")?;
        let voters = span.text("quorum.voters").unwrap();
        let missing = span.text("quorum.missing").unwrap_or("none");
        Some(format!("{}: {completed_by} of {voters} without {missing}", span.name))
    };
    spans(script).iter().filter_map(describe).collect()
}

#[test]
fn five_voters_wait_for_their_third_ack() {
    let script = "world voters=5; elect n1; crash n4,n5; slow n1->n3 20ms; \
                  read n1 k quorum; write n1 k v";
    let expected =
        ["apply_reads: 3 of 1,2,3,4,5 without 4,5", "answer_write: 3 of 1,2,3,4,5 without 4,5"];
    assert_eq!(quorums(script), expected);
}

#[test]
fn the_early_ack_of_a_learner_completes_no_quorum() {
    let script = "world learners=1; elect n1; slow n1->n2 9ms; slow n1->n3 5ms; \
                  read n1 k quorum; write n1 k v";
    let expected = ["apply_reads: 3 of 1,2,3 without 2", "answer_write: 3 of 1,2,3 without 2"];
    assert_eq!(quorums(script), expected);
}

#[test]
fn a_single_voter_and_a_lease_read_have_no_quorum() {
    let single = "world voters=1 learners=1; elect n1; write n1 k v; read n1 k quorum";
    assert_eq!(quorums(single), [""; 0]);
    assert_eq!(quorums("world; elect n1; read n1 k; read n2 k replica"), [""; 0]);
}

#[test]
fn a_quorum_of_all_voters_misses_none() {
    let script = "world voters=2; elect n1; read n1 k quorum";
    assert_eq!(quorums(script), ["apply_reads: 2 of 1,2 without none"]);
}

#[test]
fn a_joint_configuration_needs_a_majority_of_both_halves() {
    // The paused worker applies the entry that enters the configuration, but not the one that leaves it.
    let script = "world spares=1; elect n1; put n4 learner; run 100ms; \
                  joint: change r1 n4=voter n3=learner; wait joint; pause apply n1; run 5ms; \
                  slow n1->n2 9ms; slow n1->n4 5ms; late: read n1 k quorum; run 20ms; resume apply n1; wait late";
    assert_eq!(quorums(script), ["apply_reads: 4 of 1,2,3,4 without 2"]);
}

#[test]
fn batched_reads_and_those_that_join_a_renewal_share_a_quorum() {
    let batch = "world; elect n1; crash n2; slow * 2ms; run 200ms; \
                 a: read n1 k; run 1ms; b: read n1 k; wait b";
    assert_eq!(quorums(batch), ["apply_reads: 3 of 1,2,3 without 2"; 2]);

    // The first read asks for the renewal, and the lease ends before that is confirmed.
    let renewal = "world lease=50ms renew-advance=20ms; elect n1; crash n2; run 35ms; slow * 10ms; \
                   read n1 k; run 17ms; read n1 k";
    assert_eq!(quorums(renewal), ["apply_reads: 3 of 1,2,3 without 2"]);
}

#[test]
fn a_read_that_a_later_round_confirms_does_not_miss_its_own_acks() {
    // The later round is a follower's, because a leader's read would join the first.
    let script = "world voters=5; elect n1; run 205ms; cut n1->n3,n4,n5; a: read n1 k; run 1ms; \
                  heal; cut n1->n2,n5; slow n1->n4 1ms; read n3 k replica";
    let expected = ["step: 4 of 1,2,3,4,5 without 2,5", "apply_reads: 4 of 1,2,3,4,5 without 5"];
    assert_eq!(quorums(script), expected);
}

#[test]
fn the_quorum_of_a_follower_read_is_on_the_step_of_its_last_ack() {
    let script = "world; elect n1; run 200ms; slow n1->n2 5ms; read n2 k replica";
    assert_eq!(quorums(script), ["step: 3 of 1,2,3 without 2"]);

    let spans = spans(script);
    let step = spans.iter().find(|span| span.attribute("quorum.voters").is_some()).unwrap();
    assert_eq!(step.trace_id, named(&spans, "async_snapshot")[0].trace_id);
    assert_eq!(int(step, "raft.store_id"), Some(1));
}

#[test]
fn the_slow_fsync_of_a_leader_completes_the_quorum_of_a_write() {
    let script = "world; elect n1; crash n3; stall disk n1 5ms; write n1 k v";
    assert_eq!(quorums(script), ["answer_write: 1 of 1,2,3 without 3"]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_recorded_quorums_are_those_that_the_network_delivered_long_test() {
    let list = |nodes: &[u64]| Vec::from_iter(nodes.iter().map(u64::to_string)).join(",");
    for seed in 1..=12 {
        let script = format!(
            "world random voters=5 learners=1 seed={seed}; elect n1; network reorders 10%; \
             a: repeat 3ms for 1s read leader k quorum; b: repeat 7ms for 1s read leader k; \
             c: repeat 11ms for 1s read n2 k replica; w: repeat 13ms for 1s write leader k; \
             run 200ms; lose * 20%; run 200ms; pause raft n1; run 30ms; resume raft n1; \
             cut *->n5; stall apply n1 5ms; run 200ms; transfer n3; wait a"
        );
        let (world, spans) = play(LevelFilter::INFO, &script);

        let clients = named(&spans, "operation").into_iter();
        let ops = BTreeMap::from_iter(clients.map(|span| (span.trace_id, int(span, "sim.op"))));
        let mut recorded = BTreeMap::new();
        for span in named(&spans, "apply_reads") {
            let Some(completed_by) = int(span, "quorum.completed_by") else { continue };
            let [voters, missing] = ["quorum.voters", "quorum.missing"]
                .map(|key| span.text(key).unwrap_or_default().to_owned());
            let op = ops[&span.trace_id].unwrap() as u64;
            recorded.insert(op, (completed_by as u64, voters, missing));
        }

        let truth = world.read_quorums().into_iter().map(|(op, quorum)| {
            (op.0, (quorum.completed_by, list(&quorum.voters), list(&quorum.missing)))
        });
        assert!(recorded.len() > 100, "seed {seed}");
        assert_eq!(recorded, truth.collect(), "seed {seed}");
    }
}

#[test]
fn a_silence_says_whether_its_peer_votes() {
    let spans = spans("world learners=1; elect n1; crash n3,n4; run 200ms");
    let silences = named(&spans, "raft.silence").into_iter();
    let mut roles = Vec::from_iter(
        silences.map(|span| (int(span, "message.from_store"), span.text("raft.peer_role"))),
    );
    roles.sort_unstable();
    assert_eq!(roles, [(Some(3), Some("voter")), (Some(4), Some("learner"))]);
}

/// Returns the length of each stall of store 1, in milliseconds.
fn stalls_ms(script: &str) -> Vec<u64> {
    let spans = spans(script);
    let stalls = named(&spans, "raft.stall").into_iter();
    let length_ns = |span: &Span| int(span, "raft.elapsed_ns").unwrap() as u64 + span.duration_ns();
    stalls.map(|span| (length_ns(span) + MS / 2) / MS).collect()
}

#[test]
fn a_stall_begins_when_a_message_first_waits() {
    for pause_ms in [50, 900] {
        let script = format!(
            "world tick=1s lease=8s deadline=30s; elect n1; run 2900ms; pause raft n1; \
             late: read n1 k quorum; run {pause_ms}ms; resume raft n1; wait late"
        );
        assert_eq!(stalls_ms(&script), [pause_ms]);
    }
}

#[test]
fn a_busy_raft_thread_does_not_stall() {
    for fault in ["stall disk n1 40ms", "burden n1 blocks 40 1ms", "burden n1 rounds r1 40ms"] {
        let script = format!(
            "world; elect n1; {fault}; w: repeat 60ms for 300ms write n1 k; \
             repeat 60ms for 300ms read n1 k quorum"
        );
        assert_eq!(stalls_ms(&script), [0; 0], "{fault}");
    }
}

#[test]
fn a_crash_loses_the_open_spans_and_the_unsent_batch_of_its_store() {
    // Store 1 exports at 382 ms.
    let script = "world; elect n1; at 300ms; read n1 k quorum; at 400ms; read n1 k quorum; \
                  stall disk n1 5s; w: write n1 k v; run 80ms; crash n1";
    for level in [LevelFilter::INFO, LevelFilter::TRACE] {
        let spans = spans_at(level, script);
        let is_late = |span: &&Span| span.end_ns > 382 * MS;
        let is_elsewhere = |span: &&Span| int(span, "raft.store_id").is_some_and(|id| id != 1);
        let late = spans.iter().filter(is_late).filter(|span| !is_elsewhere(span));
        let names = Vec::from_iter(late.map(|span| &*span.name));

        assert_eq!(names, ["operation", "async_snapshot", "operation", "async_write"]);
        assert!(named(&spans, "apply_reads").iter().any(|span| span.end_ns < 382 * MS));
        assert_eq!(named(&spans, "async_write")[0].text("error.type"), Some("stopped"));
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_busy_store_loses_less_than_a_full_batch_long_test() {
    let load = "world; elect n1; repeat 100us for 300ms read n1 k quorum; run 1ms";
    let (whole, crashed) = (spans(load), spans(&format!("{load}; crash n1")));
    assert!((1..512).contains(&(whole.len() - crashed.len())), "{}", crashed.len());
    assert_eq!(named(&crashed, "async_snapshot").len(), 3_000);
}

#[test]
fn a_store_that_stops_on_a_full_disk_loses_no_span() {
    let spans = spans("world; elect n1; read n1 k quorum; disk n1 full; write n1 k v; run 50ms");
    assert_eq!(named(&spans, "apply_reads").len(), 1);
}

#[test]
fn a_client_learns_nothing_from_a_store_that_dies_during_its_read() {
    for (fault, read, reject) in [
        ("pause raft n1; run 200ms", "read n1 k", None),
        ("pause raft n1", "read n1 k quorum", Some("read_quorum")),
        ("burden n1 blocks 30 1ms", "read n1 k", None),
        ("burden n1 blocks 30 1ms", "read n1 k quorum", Some("read_quorum")),
    ] {
        let spans = spans(&format!("world; elect n1; {fault}; late: {read}; run 5ms; crash n1"));
        let root = named(&spans, "async_snapshot")[0];

        assert_eq!(root.text("error.type"), Some("stopped"), "{fault}");
        assert_eq!(root.duration_ns(), 5 * MS, "{fault}");
        assert_eq!(root.text("reject.reason"), reject, "{fault}");
        assert_eq!((root.text("read.mode"), int(root, "wait.engine_ns")), (None, None), "{fault}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_idle_leader_that_renews_its_lease_records_no_span_medium_test() {
    let count = |idle| {
        spans_at(LevelFilter::TRACE, &format!("world renew-by-tick=on; elect n1; run {idle}")).len()
    };
    assert_eq!(count("1s"), count("5s"));
}

/// Returns the names of the spans in the trace of the first span named `root`.
fn trace_of<'a>(spans: &'a [Span], root: &str) -> Vec<&'a str> {
    let trace = named(spans, root)[0].trace_id;
    spans.iter().filter(|span| span.trace_id == trace).map(|span| &*span.name).collect()
}

#[test]
fn a_renewal_has_a_trace_of_its_own_at_level_trace_only() {
    let script = "world renew-by-tick=off; elect n1; write n1 k v; repeat 5ms for 100ms read n1 k";
    let spans = spans_at(LevelFilter::TRACE, script);
    let renewal = trace_of(&spans, "maybe_renew_lease_advance");
    assert!(renewal.contains(&"renew_lease_by_read") && renewal.contains(&"renew"), "{renewal:?}");
    assert!(!renewal.contains(&"async_snapshot") && !renewal.contains(&"step"), "{renewal:?}");

    let stages = spans_at(LevelFilter::INFO, &format!("{script}; transfer n2; run 20ms"));
    for name in ["maybe_renew_lease_advance", "prepare_timeout_now", "on_role_changed"] {
        assert!(named(&stages, name).is_empty(), "{name}");
    }
}

#[test]
fn only_the_election_that_a_transfer_causes_is_in_its_trace() {
    let role_changes = |script: &str| {
        let spans = spans_at(LevelFilter::TRACE, script);
        let changes = named(&spans, "on_role_changed").into_iter();
        let mut stores = Vec::from_iter(changes.filter_map(|span| int(span, "raft.store_id")));
        stores.sort_unstable();
        stores
    };
    assert_eq!(role_changes("world; elect n1; transfer n2; run 50ms"), [1, 2]);

    // The target never hears of the transfer. Later, the others depose the isolated leader.
    let aborted =
        "world; elect n1; cut n1->n2; transfer n2; run 300ms; heal; run 50ms; isolate n1; run 1s";
    assert_eq!(role_changes(aborted), [0; 0]);
}
