//! Wait-state attribution and verdicts, from spans as a store records them.

// A panic in a helper fails its test.
#![allow(clippy::reversed_empty_ranges, reason = "spans that end before they begin are a case")]

use expect_test::expect;
use raftlens_analysis::internal::attribution::{Attribution, attribute, reads};
use raftlens_analysis::internal::detect::{ReadBaseline, contrast, explain_traced};
use raftlens_analysis::{Cause, Explanation};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Link, Span, SpanId, TraceId, TraceSet, Value, WaitState};

fn span(name: &str, id: u64, times: std::ops::Range<u64>) -> Span {
    crate::critical_path::span(name, id, 0, times)
}

trait With {
    fn int(self, key: &str, value: i64) -> Span;
    fn text(self, key: &str, value: &str) -> Span;
    fn after(self, id: u64, kind: &str) -> Span;
    fn below(self, id: u64) -> Span;
}

impl With for Span {
    fn int(mut self, key: &str, value: i64) -> Span {
        self.attributes.push(Attribute { key: key.into(), value: Value::Int(value) });
        self
    }

    fn text(mut self, key: &str, value: &str) -> Span {
        self.attributes.push(Attribute { key: key.into(), value: Value::Str(value.into()) });
        self
    }

    fn after(mut self, id: u64, kind: &str) -> Span {
        let kind = Attribute { key: "link.kind".into(), value: Value::Str(kind.into()) };
        self.links.push(Link {
            trace_id: self.trace_id,
            span_id: SpanId(id),
            trace_state: "".into(),
            attributes: vec![kind],
            dropped_attributes: 0,
            flags: 0,
        });
        self
    }

    fn below(mut self, id: u64) -> Span {
        self.parent_span_id = Some(SpanId(id));
        self
    }
}

/// Attributes the only read, and asserts that its shares cover its duration.
fn attributed(spans: Vec<Span>) -> Attribution {
    let traces = TraceSet { resources: Vec::new(), spans };
    let assembly = Assembly::new(&traces);
    let [root] = reads(&assembly)[..] else { panic!("not one read") };
    let read = attribute(&assembly, root).unwrap();
    let sum: u64 = WaitState::ALL.iter().map(|state| read.in_state_ns(*state)).sum();
    assert_eq!(sum, read.duration_ns, "{read:?}");
    assert!(read.shares.windows(2).all(|pair| pair[0].to_ns == pair[1].from_ns), "{read:?}");
    read
}

fn verdict(read: &Attribution) -> Explanation {
    let baseline = ReadBaseline::default();
    let verdict = explain_traced(&baseline.complete(read.clone()), &baseline);
    assert_eq!(
        verdict.evidence.is_empty(),
        verdict.cause.nearest() == Cause::Unknown,
        "{verdict:?}"
    );
    verdict
}

fn times(read: &Attribution) -> Vec<(WaitState, u64)> {
    read.shares.iter().map(|share| (share.state, share.to_ns - share.from_ns)).collect()
}

/// A ReadIndex read of 1,000 ns on the leader, with a quorum wait of `quorum` ns.
fn read_index(quorum: u64) -> Vec<Span> {
    let answered = 160 + quorum;
    vec![
        span("async_snapshot", 1, 0..answered + 40)
            .text("read.mode", "read_index")
            .text("reject.reason", "read_quorum")
            .int("wait.snapshot_ns", 5),
        span("route", 2, 10..20).below(1),
        span("propose", 3, 120..150)
            .int("wait.mailbox_ns", 90)
            .int("raft.applied_index", 7)
            .text("raft.role", "leader")
            .after(2, "mailbox"),
        span("step", 4, 150 + quorum / 8..152 + quorum / 8)
            .text("message.type", "MsgHeartbeat")
            .int("raft.store_id", 3)
            .after(3, "message"),
        span("step", 5, 150 + quorum..155 + quorum)
            .text("message.type", "MsgHeartbeatResponse")
            .int("message.from_store", 3)
            .after(4, "message"),
        span("apply_reads", 6, answered..answered + 20)
            .int("raft.applied_index", 7)
            .int("read.index", 7)
            .int("wait.quorum_ns", quorum as i64)
            .int("wait.apply_ns", 10)
            .after(3, "read_index_round"),
    ]
}

#[test]
fn a_read_index_read_has_mailbox_batch_quorum_and_response_waits() {
    let read = attributed(read_index(800));
    let expected = [
        (WaitState::LocalReader, 10),
        (WaitState::Mailbox, 90),
        (WaitState::PollBatch, 20),
        (WaitState::Propose, 30),
        (WaitState::Quorum, 800),
        (WaitState::Answer, 10),
        (WaitState::Answer, 15),
        (WaitState::EngineSnapshot, 5),
        (WaitState::Wake, 20),
    ];
    assert_eq!(times(&read), expected);
    let verdict = verdict(&read);
    assert_eq!((verdict.cause.nearest(), verdict.wait_ns), (Cause::QuorumVoter, 800));
    assert!(verdict.headline.contains("store 3"), "{verdict:?}");
}

#[test]
fn a_confirmed_read_has_apply_wait_or_head_of_line_blocking() {
    for (applied, state, cause) in [
        (6, WaitState::ApplyLag, Cause::ApplyLagLeader),
        (7, WaitState::HeadOfLine, Cause::HeadOfLine),
    ] {
        let mut spans = read_index(50);
        spans[2].attributes.retain(|attribute| &*attribute.key != "raft.applied_index");
        spans[2] = spans[2].clone().int("raft.applied_index", applied);
        spans[0].end_ns = 5_000;
        let late = span("apply_reads", 6, 4_900..4_950)
            .int("raft.applied_index", 7)
            .int("read.index", 7)
            .int("wait.quorum_ns", 50)
            .int("wait.apply_ns", 4_700)
            .after(3, "apply");
        spans[5] = late;
        let read = attributed(spans);
        assert_eq!(read.in_state_ns(state), 4_700);
        assert_eq!(verdict(&read).cause.nearest(), cause);
    }
}

#[test]
fn a_follower_read_waits_for_the_read_index_response() {
    let spans = vec![
        span("async_snapshot", 1, 0..1_000).text("read.mode", "replica_lease"),
        span("route", 2, 10..20).below(1),
        span("propose", 3, 20..30)
            .int("wait.mailbox_ns", 10)
            .text("raft.role", "follower")
            .after(2, "mailbox"),
        span("step", 4, 800..810)
            .text("message.type", "MsgReadIndex")
            .int("raft.store_id", 1)
            .after(3, "message"),
        span("step", 5, 900..905)
            .text("message.type", "MsgReadIndexResp")
            .int("raft.store_id", 2)
            .after(4, "message"),
        span("apply_reads", 6, 910..950)
            .int("raft.applied_index", 7)
            .int("wait.quorum_ns", 880)
            .int("wait.apply_ns", 0)
            .after(3, "read_index_round"),
    ];
    let read = attributed(spans);
    assert_eq!(read.in_state_ns(WaitState::AskLeader), 770);
    assert_eq!(read.in_state_ns(WaitState::Quorum), 10);
    assert_eq!(read.in_state_ns(WaitState::LeaderAnswer), 90);
    assert_eq!(verdict(&read).cause.nearest(), Cause::ReadIndexLate);
}

#[test]
fn a_batched_read_has_the_acks_of_its_batch_leader() {
    let mut spans = read_index(800);
    for span in &mut spans {
        span.trace_id = TraceId(2);
        for link in &mut span.links {
            link.trace_id = TraceId(2);
        }
    }
    spans[0].name = "another root".into();
    let mut own = read_index(700);
    own.retain(|span| &*span.name != "step");
    let mut batch = own[3].clone().after(3, "batch");
    batch.links[1].trace_id = TraceId(2);
    own[3] = batch;
    spans.extend(own);
    let read = attributed(spans);
    assert_eq!(read.facts.batch_leader, Some((TraceId(2), SpanId(3))));
    assert_eq!(read.facts.acks.iter().map(|ack| ack.store).collect::<Vec<_>>(), [3]);
    assert!(verdict(&read).evidence.iter().any(|line| line.contains("batch leader")));
}

#[test]
fn a_delayed_heartbeat_is_no_late_read_index() {
    let kept = |disk: i64| {
        let mut spans = read_index(800);
        // The heartbeat arrived after 700 ns, of which 20 were transit time.
        let heartbeat = spans[3].clone().int("message.kept_ns", 680).int("message.from_store", 1);
        let heartbeat =
            heartbeat.int("message.kept_disk_ns", disk).int("message.kept_poller_ns", 0);
        spans[3] = Span { start_ns: 850, end_ns: 852, ..heartbeat };
        verdict(&attributed(spans))
    };
    assert_eq!(kept(600).cause.nearest(), Cause::DiskSync);
    assert_eq!(kept(0).cause.nearest(), Cause::QuorumSlow);
    expect!["a Raft message was held on store 1, whose Raft thread was idle"]
        .assert_eq(&kept(0).headline);
}

#[test]
fn a_lease_read_has_local_reader_and_snapshot_time() {
    let read = attributed(vec![
        span("async_snapshot", 1, 0..100)
            .text("read.mode", "lease_local")
            .int("wait.snapshot_ns", 80),
    ]);
    assert_eq!(times(&read), [(WaitState::LocalReader, 20), (WaitState::EngineSnapshot, 80)]);
    assert_eq!(verdict(&read).cause.nearest(), Cause::EngineSnapshot);
}

/// A lease read of 1,000 ns, of which the caller's thread spent 900 in the engine.
fn engine_read() -> Span {
    span("async_snapshot", 1, 0..1_000)
        .text("read.mode", "lease_local")
        .int("raft.store_id", 2)
        .int("wait.snapshot_ns", 30)
        .int("wait.engine_ns", 900)
        .text("engine.thread", "caller")
}

#[test]
fn engine_counters_explain_a_slow_engine_read() {
    let read = attributed(vec![engine_read().int("engine.block_reads", 12)]);
    let expected = [
        (WaitState::LocalReader, 70),
        (WaitState::EngineSnapshot, 30),
        (WaitState::EngineRead, 900),
    ];
    assert_eq!(times(&read), expected);
    let fetched = verdict(&read);
    assert_eq!((fetched.cause.nearest(), fetched.wait_ns), (Cause::EngineBlocks, 900));
    expect!["block cache misses on store 2: 12 blocks read"].assert_eq(&fetched.headline);

    let scan = |read: Span, found, passed| {
        let read = read.int("engine.keys", found).int("engine.tombstones", passed);
        verdict(&attributed(vec![read]))
    };
    let passed = scan(engine_read(), 3, 9_000);
    assert_eq!(passed.cause.nearest(), Cause::EngineTombstones);
    expect!["scan on store 2 skipped 9000 tombstones to return 3 keys"].assert_eq(&passed.headline);
    // Every scan fetches blocks; the block read time distinguishes the two causes.
    let fetching = |took| {
        let blocks = engine_read().int("engine.block_reads", 40);
        scan(blocks.int("engine.block_read_ns", took), 3, 9_000)
    };
    assert_eq!(fetching(800).cause.nearest(), Cause::EngineBlocks);
    assert_eq!(fetching(100).cause.nearest(), Cause::EngineTombstones);
    // Large values: about one key per block, and the block read time covers little of the cost.
    let large = engine_read().int("engine.block_reads", 850).int("engine.block_read_ns", 200);
    assert_eq!(scan(large, 853, 0).cause.nearest(), Cause::EngineBlocks);
    let small = engine_read().int("engine.block_reads", 10).int("engine.block_read_ns", 200);
    assert_eq!(scan(small, 853, 0).cause.nearest(), Cause::Engine);
    assert!(fetching(100).evidence.iter().any(|line| line.contains("read 40 blocks")));
    // A scan with only a large result, and a get that found its key at once.
    assert_eq!(scan(engine_read(), 9_000, 3).cause.nearest(), Cause::Engine);
    expect!["large scan on store 2: 9000 keys"].assert_eq(&scan(engine_read(), 9_000, 3).headline);
    assert_eq!(verdict(&attributed(vec![engine_read()])).cause.nearest(), Cause::Engine);
}

#[test]
fn engine_time_belongs_to_the_raft_thread_or_the_caller() {
    let with = |thread: &str| {
        let mut spans = read_index(300);
        let read = spans[0].clone().int("wait.engine_ns", 12).text("engine.thread", thread);
        spans[0] = read;
        times(&attributed(spans)).split_off(6)
    };
    let (snapshot, engine) = ((WaitState::EngineSnapshot, 5), (WaitState::EngineRead, 12));
    let answered = [(WaitState::Answer, 3), snapshot, engine, (WaitState::Wake, 20)];
    assert_eq!(with("raft"), answered);
    let scanned = [(WaitState::Answer, 15), snapshot, (WaitState::Wake, 8), engine];
    assert_eq!(with("caller"), scanned);
    // The local reader takes a snapshot that no lease covers, just before it forwards the read.
    let mut spans = read_index(300);
    spans[0] = spans[0].clone().int("wait.reader_snapshot_ns", 7);
    let first = times(&attributed(spans)).into_iter().take(3).collect::<Vec<_>>();
    let in_vain = (WaitState::EngineSnapshot, 7);
    assert_eq!(first, [(WaitState::LocalReader, 3), in_vain, (WaitState::Mailbox, 90)]);
}

#[test]
fn unrecorded_time_is_unattributed_and_unknown() {
    let read = attributed(vec![
        span("async_snapshot", 1, 0..100).text("read.mode", "read_index").int("wait.quorum_ns", 30),
    ]);
    let expected = [(WaitState::Quorum, 30), (WaitState::Unattributed, 70)];
    assert_eq!(times(&read), expected);
    assert_eq!(verdict(&read).cause.nearest(), Cause::Unknown);
}

/// The flight recorder dumps open traces in this form.
#[test]
fn an_unfinished_read_names_its_last_stage() {
    let read = span("async_snapshot", 1, 0..9_000_000).int("raft.store_id", 3);
    let waiting = attributed(vec![
        read.text("raftlens.waits_in", "async_snapshot"),
        span("propose", 2, 1_000..2_000).below(1).int("raft.store_id", 3),
    ]);
    let verdict = verdict(&waiting);
    assert_eq!(verdict.cause.nearest(), Cause::StillWaits);
    assert!(verdict.headline.ends_with("`propose` on store 3"), "{}", verdict.headline);
    let says = |text: &str| verdict.evidence.iter().any(|line| line.contains(text));
    assert!(says("`async_snapshot` was open"), "{:?}", verdict.evidence);
}

#[test]
fn impossible_times_are_clamped_and_still_sum_to_the_latency() {
    for wait in [i64::MIN, -1, 0, i64::MAX] {
        let mut spans = read_index(800);
        for span in &mut spans {
            for attribute in &mut span.attributes {
                if attribute.key.starts_with("wait.") {
                    attribute.value = Value::Int(wait);
                }
            }
        }
        attributed(spans);
    }
    for (at, times) in [(2, 5_000..6_000), (2, 50..10), (5, 0..0), (0, 900..100), (4, 0..u64::MAX)]
    {
        let mut spans = read_index(800);
        (spans[at].start_ns, spans[at].end_ns) = (times.start, times.end);
        attributed(spans);
    }
}

#[test]
fn errors_are_causes() {
    for (error, cause) in [
        ("region 1: not the leader; none is known", Cause::NoLeader),
        (
            "region 1: read index not ready, the region is being split; ask again",
            Cause::SplitOrMerge,
        ),
        ("region 1: busy, its mailbox is full; wait and ask again", Cause::MailboxFull),
        ("store 2 got a request for store 99: look up the region's stores again", Cause::Refused),
        ("region 1: no answer within 200 ms", Cause::Deadline),
    ] {
        let read = attributed(vec![span("async_snapshot", 1, 0..100).text("error", error)]);
        assert_eq!(verdict(&read).cause.nearest(), cause, "{error}");
    }
}

/// Error messages may be reworded; the verdict depends on `error.type`.
#[test]
fn the_error_type_takes_precedence_over_the_message() {
    for (error_type, cause) in [
        ("no_leader", Cause::NoLeader),
        ("region_splitting", Cause::SplitOrMerge),
        ("server_is_busy", Cause::MailboxFull),
        ("deadline_exceeded", Cause::Deadline),
        ("is_witness", Cause::Refused),
    ] {
        let failed = span("async_snapshot", 1, 0..100).text("error.type", error_type);
        let read = attributed(vec![failed.text("error", "in other words: busy, being merged")]);
        assert_eq!(verdict(&read).cause.nearest(), cause, "{error_type}");
    }
}

#[test]
fn the_differences_of_wait_states_sum_to_the_whole() {
    let (slow, normal) = (attributed(read_index(9_000)), attributed(read_index(100)));
    let found = contrast(&[&slow], &[&normal]);
    assert_eq!((&*found[0].what, found[0].share), ("wait quorum", 1.0));
    assert_eq!((found[0].slow_with, found[0].normal_with), (1, 1));
    assert!(contrast(&[], &[&normal]).is_empty());
    assert!(contrast(&[&normal], &[&slow]).is_empty());
}
