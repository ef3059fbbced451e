//! The optional lines, several groups in one process, and the limits of the history, on groups of one voter.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use expect_test::expect;
use raft::Config;
use raft::eraftpb::{Entry, Message, MessageType};
use raft::storage::MemStorage;
use raftlens_raft_rs::Replica;
use raftlens_record::model::{Span, TraceSet};
use raftlens_record::recorder::FlightRecorder;
use raftlens_tracer::analysis::{Analysis, Options};
use tracing::subscriber::DefaultGuard;

use super::RawNode;

const MS: u64 = 1_000_000;
const OK: Result<(), ()> = Ok(());

struct Host {
    recorder: FlightRecorder,
    clock: Arc<AtomicU64>,
    _default: DefaultGuard,
}

impl Host {
    fn new() -> Host {
        let clock = Arc::new(AtomicU64::new(MS));
        let time = Arc::clone(&clock);
        let builder = FlightRecorder::builder().memory_bytes(0).poll_every(None);
        let recorder = builder.time(move || time.load(Ordering::Relaxed)).build();
        Host { _default: tracing::subscriber::set_default(recorder.clone()), recorder, clock }
    }

    fn sleep_ms(&self, ms: u64) {
        self.clock.fetch_add(ms * MS, Ordering::Relaxed);
    }

    fn dump(&self) -> TraceSet {
        super::dump(std::slice::from_ref(&self.recorder))
    }
}

pub(super) fn leader(group: u64) -> RawNode<MemStorage> {
    let raw = crate::raw_node(&Config::new(1), MemStorage::new_with_conf_state((vec![1], vec![])));
    let mut node = RawNode::from(raw).with_group_id(group);
    node.campaign().unwrap();
    settle(&mut node);
    node
}

pub(super) fn settle(node: &mut RawNode<MemStorage>) {
    while node.has_ready() {
        let mut ready = node.ready();
        ready.take_committed_entries();
        node.store().wl().append(ready.entries()).unwrap();
        node.advance(ready).take_committed_entries();
        node.advance_apply();
    }
}

fn named<'a>(traces: &'a TraceSet, name: &'a str) -> impl Iterator<Item = &'a Span> {
    traces.spans.iter().filter(move |span| &*span.name == name)
}

fn lengths_ms(traces: &TraceSet, name: &str) -> Vec<u64> {
    named(traces, name).map(|span| span.duration_ns() / MS).collect()
}

fn numbers(traces: &TraceSet, name: &str, key: &str) -> Vec<i64> {
    named(traces, name).filter_map(|span| span.attribute(key)?.as_int()).collect()
}

/// Returns the first line of the report that has `key`.
fn line_with(analysis: &Analysis, key: &str) -> String {
    let report = analysis.to_string();
    let Some(line) = report.lines().find(|line| line.contains(key)) else { panic!("{report}") };
    line.trim().to_owned()
}

#[test]
fn each_read_waits_for_the_call_of_its_own_group() {
    let host = Host::new();
    let mut nodes = [leader(7), leader(8)];
    let reads = [7, 8].map(|group| Replica::in_group(group).start_read());

    for (node, read) in nodes.iter_mut().zip(reads) {
        host.sleep_ms(2);
        node.read_index(b"same context".to_vec());
        settle(node);
        read.finish(OK).unwrap();
    }

    let mut traces = host.dump();
    traces.spans.sort_by_key(|span| span.end_ns);
    assert_eq!(numbers(&traces, "raft.read_index", "raft.region_id"), [7, 8]);
    assert_eq!(numbers(&traces, "raft.read_index", "wait.mailbox_ns"), [2_000_000, 4_000_000]);
}

#[test]
fn a_queue_of_writes_is_matched_with_its_proposals_in_order() {
    let host = Host::new();
    let mut node = leader(1);

    for write in [(); 3].map(|()| Replica::default().start_write()) {
        host.sleep_ms(1);
        node.propose(Vec::new(), vec![1]).unwrap();
        settle(&mut node);
        write.finish(OK).unwrap();
    }
    assert_eq!(
        numbers(&host.dump(), "raft.commit", "wait.mailbox_ns"),
        [1_000_000, 2_000_000, 3_000_000]
    );
}

#[test]
fn a_late_apply_an_engine_read_and_a_lease_have_their_spans() {
    let host = Host::new();
    let mut node = leader(1);
    raftlens_raft_rs::applied(1);

    // The loop acknowledges the entry at once, and the applier takes 5 ms.
    node.propose(Vec::new(), vec![1]).unwrap();
    settle(&mut node);
    let (waiting, leased) = (Replica::default().start_read(), Replica::default().start_read());
    leased.lease_read();
    node.read_index(b"read".to_vec());
    settle(&mut node);
    host.sleep_ms(5);
    raftlens_raft_rs::applied(2);

    let reading = waiting.storage_read();
    host.sleep_ms(3);
    drop(reading);
    waiting.finish(OK).and(leased.finish(OK)).unwrap();

    let traces = host.dump();
    assert_eq!(lengths_ms(&traces, "raft.apply").last(), Some(&5));
    assert_eq!(lengths_ms(&traces, "raft.apply_wait"), [5]);
    assert_eq!(lengths_ms(&traces, "raft.storage_read"), [3]);
    assert_eq!(named(&traces, "raft.read_index").count(), 1);
}

#[test]
fn a_full_history_keeps_the_slow_and_failed_reads_and_counts_all() {
    const READS: u32 = 50_000;
    let host = Host::new();
    let _node = leader(1);

    for serial in 0..READS {
        let read = Replica::default().start_read();
        host.sleep_ms(if serial == 100 { 50 } else { 1 });
        let _ = read.finish(if serial % 10_000 == 5 { Err(()) } else { OK });
    }

    let traces = host.dump();
    let kept = lengths_ms(&traces, "raft.read");
    assert!(kept.len() < 34_000 && kept.contains(&50), "{} reads", kept.len());
    assert_eq!(named(&traces, "raft.read").filter(|it| it.text("error.type").is_some()).count(), 5);

    let analysis = Analysis::from_traces(traces, &Options::default());
    let budget = &analysis.report().budgets[0];
    assert_eq!((budget.total_requests, budget.total_failed), (Some(READS.into()), Some(5)));

    expect!["in all 50000 reads, 5 failed"].assert_eq(&line_with(&analysis, &READS.to_string()));
}

#[test]
fn a_tick_shows_a_stall_only_if_it_is_over_one_interval_late() {
    let host = Host::new();
    let mut node = leader(1);

    for ms in [100; 12].into_iter().chain([200, 100, 500, 100]) {
        host.sleep_ms(ms);
        node.tick();
    }

    let mut stalls_ns = numbers(&host.dump(), "raft.stall", "wait.mailbox_ns");
    stalls_ns.retain(|ns| *ns > 0);
    assert_eq!(stalls_ns, [400_000_000]);
}

#[test]
fn only_a_stored_vote_makes_a_start_a_restart() {
    for (vote, reason) in [(0, "new"), (1, "restart")] {
        let host = Host::new();
        let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        storage.wl().mut_hard_state().term = 5;
        storage.wl().mut_hard_state().vote = vote;

        let mut node = RawNode::from(crate::raw_node(&Config::new(1), storage));
        node.tick();

        let traces = host.dump();
        assert_eq!(named(&traces, "raft.start").next().unwrap().text("raft.reason"), Some(reason));
    }
}

#[test]
fn a_hang_is_recorded_although_its_requests_were_dropped_and_its_tick_comes_late() {
    let host = Host::new();
    let mut node = leader(1);
    for _ in 0..10 {
        host.sleep_ms(100);
        node.tick();
    }

    let read = Replica::default().start_read();
    host.sleep_ms(1_000);
    drop(read);
    host.sleep_ms(2_000);

    // The loop first works off its mailbox.
    for _ in 0..10 {
        node.read_index(Vec::new());
        host.sleep_ms(5);
    }
    node.tick();

    let stalls_ns = numbers(&host.dump(), "raft.stall", "wait.mailbox_ns");
    assert_eq!(stalls_ns.into_iter().max(), Some(2_900_000_000));
}

#[test]
fn a_request_that_waits_for_a_batch_is_no_stall_and_no_finding() {
    let host = Host::new();
    let mut node = leader(1);

    // Most writes are proposed at once, so those that wait are slow.
    for serial in 0..200 {
        let write = Replica::default().start_write();
        host.sleep_ms(if serial % 5 == 0 { 100 } else { 0 });
        node.propose(Vec::new(), vec![1]).unwrap();
        settle(&mut node);
        write.finish(OK).unwrap();
        host.sleep_ms(if serial % 5 == 0 { 0 } else { 100 });
        node.tick();
    }

    let traces = host.dump();
    assert!(numbers(&traces, "raft.stall", "wait.mailbox_ns").iter().all(|ns| *ns == 0));
    let analysis = Analysis::from_traces(traces, &Options::default());
    assert_eq!(analysis.report().budgets[0].slow, 40);
    assert!(analysis.report().findings.is_empty(), "{analysis}");
}

/// Returns the report on 10 writes a second, with a slow disk and `rate` writes in the sixth second.
fn report_on_slow_disk(rate: u64) -> Analysis {
    let host = Host::new();
    let mut node = leader(1);

    for period in 0..120 {
        let is_fault = (50..60).contains(&period);
        let count = if is_fault { rate / 10 } else { 1 };
        let writes = Vec::from_iter((0..count).map(|_| Replica::default().start_write()));
        node.propose(Vec::new(), vec![1]).unwrap();

        let (mut ready, fsync_ms) = (node.ready(), if is_fault { 50 } else { 1 });
        node.store().wl().append(&ready.take_entries()).unwrap();
        host.sleep_ms(fsync_ms);
        node.advance(ready).take_committed_entries();
        node.advance_apply();

        writes.into_iter().for_each(|write| write.finish(OK).unwrap());
        host.sleep_ms(100 - fsync_ms);
        node.tick();
    }
    Analysis::from_traces(host.dump(), &Options::default())
}

#[test]
fn a_finding_states_a_rate_of_three_times_the_usual() {
    let (surge, rise) = (report_on_slow_disk(50), report_on_slow_disk(20));

    let rate = surge.report().findings[0].store().request_rate.as_ref().unwrap();
    assert_eq!((rate.peak_per_second, rate.usual_per_second), (50, 10));
    expect!["- up to 50 requests/s arrived meanwhile, against a usual 10"]
        .assert_eq(&line_with(&surge, "requests/s"));

    let finding = &rise.report().findings[0];
    assert_eq!(finding.label, "disk_sync", "{rise}");
    assert!(finding.store().request_rate.is_none(), "{rise}");
}

#[test]
fn each_64_bit_id_is_a_store_of_its_own() {
    let host = Host::new();
    let ids = [u64::MAX, 1 << 63, (1 << 63) + 1];

    let mut nodes = ids.map(|id| {
        let storage = MemStorage::new_with_conf_state((ids.to_vec(), vec![]));
        RawNode::from(crate::raw_node(&Config::new(id), storage))
    });
    nodes.iter_mut().for_each(|node| _ = node.tick());

    let mut stores = numbers(&host.dump(), "raft.start", "raft.store_id");
    stores.sort_unstable();
    assert_eq!(stores, [i64::MIN, i64::MIN + 1, -1]);
}

#[test]
fn a_request_that_is_refused_without_a_call_has_the_role_as_its_error_and_no_wait() {
    let host = Host::new();
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    let mut node = RawNode::from(crate::raw_node(&Config::new(1), storage));
    let refuse = || Replica::default().start_read().finish(Err::<(), ()>(())).unwrap_err();

    node.tick();
    refuse();

    let mut heartbeat = Message { from: 2, to: 1, term: 1, ..Message::default() };
    heartbeat.set_msg_type(MessageType::MsgHeartbeat);
    node.step(heartbeat).unwrap();
    refuse();

    let traces = host.dump();
    let errors = Vec::from_iter(named(&traces, "raft.read").map(|it| it.text("error.type")));
    assert_eq!(errors, [Some("no_leader"), Some("not_leader")]);
    assert_eq!(named(&traces, "raft.read_index").count(), 0);
}

#[test]
fn a_follower_that_passes_a_read_index_on_records_no_round() {
    let host = Host::new();
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    let mut node = RawNode::from(crate::raw_node(&Config::new(1), storage));

    let mut request = Message { from: 3, to: 1, ..Message::default() };
    request.set_msg_type(MessageType::MsgReadIndex);
    request.mut_entries().push(Entry { data: b"context".to_vec().into(), ..Entry::default() });
    node.step(request).unwrap();

    assert_eq!(named(&host.dump(), "raft.step").count(), 0);
}
