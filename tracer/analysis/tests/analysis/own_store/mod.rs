//! Verdicts on stores that follow the neutral span convention, in whole or in part.

mod quorums;
mod unedited;
mod writes;

use std::ops::Range;

use expect_test::{Expect, expect};
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::attribution::Coverage;
use raftlens_analysis::{Cause, Explanation, Options, Place, SpanMapping};
use raftlens_formats::internal::format;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};

use crate::analyzed::{analyzed, analyzed_with};

pub(crate) const MS: u64 = 1_000_000;
/// The start of the slow read, in milliseconds.
pub(crate) const T: u64 = 1_000;

/// Three stores, with store 1 as leader, and a client. Resource 0 is the client.
pub(crate) struct Cluster {
    pub(crate) spans: Vec<Span>,
    pub(crate) trace: u128,
}

impl Cluster {
    /// A cluster that has served 20 reads of 4 ms.
    pub(crate) fn new() -> Cluster {
        let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
        for number in 0..20 {
            cluster.read(number * 10, &[(2, 1, 2), (3, 2, 3)], 0);
        }
        cluster
    }

    pub(crate) fn span(
        &mut self,
        name: &str,
        node: u32,
        parent: Option<SpanId>,
        ms: Range<u64>,
    ) -> SpanId {
        let span_id = SpanId(self.spans.len() as u64 + 1);
        self.spans.push(Span {
            trace_id: TraceId(self.trace),
            span_id,
            parent_span_id: parent,
            name: name.into(),
            resource: node,
            start_ns: ms.start * MS,
            end_ns: ms.end * MS,
            ..Span::default()
        });
        if name.starts_with("raft.") {
            self.set("raft.store_id", Value::Int(node.into()));
        }
        span_id
    }

    /// Sets an attribute on the latest span.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        self.spans.last_mut().unwrap().attributes.push(Attribute { key: key.into(), value });
    }

    pub(crate) fn background(&mut self, name: &str, node: u32, ms: Range<u64>) {
        self.trace += 1;
        self.span(name, node, None, ms);
    }

    /// Adds a read at `at`. Each ack is a voter, and the milliseconds after which it handled the
    /// heartbeat and the leader its ack. The first ack completes the quorum.
    pub(crate) fn read(&mut self, at: u64, acks: &[(u32, u64, u64)], apply_ms: u64) -> SpanId {
        self.trace += 1;
        let confirmed = at + acks[0].2;
        let read = self.span("raft.read", 1, None, at..confirmed + apply_ms + 2);
        let attempt = self.span("raft.read_index", 1, Some(read), at..confirmed);
        self.set("raft.role", Value::Str("leader".into()));
        for &(voter, asked, acked) in acks {
            let heartbeat = self.span("raft.step", voter, Some(attempt), at + asked..at + asked);
            self.set("message.type", Value::Str("heartbeat".into()));
            self.span("raft.step", 1, Some(heartbeat), at + acked..at + acked);
            self.set("message.type", Value::Str("heartbeat_response".into()));
            self.set("message.from_store", Value::Int(voter.into()));
        }
        self.span("raft.apply_wait", 1, Some(read), confirmed..confirmed + apply_ms);
        read
    }

    /// Adds a read that waits 300 ms for store 2; store 3 is slower still.
    fn with_slow_quorum(mut self) -> Cluster {
        self.read(T, &[(2, 299, 300), (3, 400, 800)], 0);
        self
    }

    pub(crate) fn traces(&self) -> TraceSet {
        let service = |node| Resource {
            attributes: vec![Attribute {
                key: "service.name".into(),
                value: Value::Str(format!("node-{node}").into()),
            }],
        };
        TraceSet { resources: (0..4).map(service).collect(), spans: self.spans.clone() }
    }

    /// The cause and sentence of every slow read.
    fn verdicts(&self) -> Vec<(Cause, String)> {
        verdicts(self.traces())
    }

    #[track_caller]
    fn assert_verdict(&self, cause: Cause, at_fault: &str) {
        assert_eq!(self.verdicts(), [(cause, at_fault.to_owned())]);
    }

    /// Asserts the verdict on the only slow read, where only the headline tells it from others of its cause.
    #[track_caller]
    fn assert_headline(&self, cause: Cause, headline: &Expect) {
        self.assert_headlines(1, cause, headline);
    }

    /// As [`Cluster::assert_headline`], for `count` slow reads with the same verdict.
    #[track_caller]
    fn assert_headlines(&self, count: usize, cause: Cause, headline: &Expect) {
        let verdicts = explanations(self.traces());
        let found = Vec::from_iter(verdicts.iter().map(|it| (it.cause, &it.headline)));
        assert_eq!(found, vec![(cause, &verdicts[0].headline); count]);
        headline.assert_eq(&verdicts[0].headline);
    }
}

fn explanations(traces: TraceSet) -> Vec<Explanation> {
    let mut options = Options::embedded();
    options.top = 100;
    let mut pipeline = Pipeline::new(&options);
    pipeline.add(traces);
    let reads = pipeline.finish().reads;
    let slow = reads.groups().into_iter().flat_map(|(_, group)| group.slowest.clone());
    slow.map(|read| read.verdict).collect()
}

/// Returns the cause and the [`places`] of each slow read.
fn verdicts(traces: TraceSet) -> Vec<(Cause, String)> {
    explanations(traces).iter().map(|verdict| (verdict.cause, places(verdict))).collect()
}

/// Returns the stores and links at fault, sorted, as in `1->2,3`.
fn places(verdict: &Explanation) -> String {
    let id = |place: &Place| match place {
        Place::Store(id) => *id,
        other => panic!("{other:?} is no store"),
    };
    let name = |place: &Place| match place {
        Place::Link(ends) => format!("{}->{}", id(&ends[0]), id(&ends[1])),
        store => id(store).to_string(),
    };
    let mut names = Vec::from_iter(verdict.at_fault.iter().map(name));
    names.sort();
    names.join(",")
}

const LATE_HEARTBEAT: &str = "1->2";
/// The heartbeat to store 2 is late, and both messages of store 3.
/// Of [`Cluster::with_slow_quorum`]: both heartbeats are late, and so is the ack of store 3.
const SLOW_LINK: &str = "1->2,1->3,3->1";

#[test]
fn a_clean_run_has_no_verdict() {
    assert_eq!(Cluster::new().verdicts(), []);
}

#[test]
fn a_slow_link_and_apply_lag_are_named() {
    Cluster::new().with_slow_quorum().assert_headline(
        Cause::QuorumNetwork,
        &expect!["network delay between store 1 and stores 2 and 3, or CPU starvation"],
    );
    let mut cluster = Cluster::new();
    cluster.read(T, &[(2, 1, 2)], 300);
    cluster.background("apply_batch", 1, T + 3..T + 302);
    cluster.assert_headline(Cause::ApplyLagLeader, &expect!["apply lag on store 1"]);
}

pub(crate) fn findings(cluster: &Cluster, threshold_ns: Option<u64>) -> Vec<String> {
    let mut options = Options::default();
    options.threshold_ns = threshold_ns;
    let analysis = analyzed_with(cluster.traces(), options);
    analysis.report().findings.iter().map(|finding| finding.label.to_owned()).collect()
}

#[test]
fn scattered_short_delays_are_the_ordinary_tail_and_a_run_of_them_is_a_finding() {
    let with_delays = |is_delayed: fn(u64) -> bool| {
        let mut cluster = Cluster::new();
        for number in 0..100 {
            let ms = if is_delayed(number) { 12 } else { 2 };
            cluster.read(T + number * 20, &[(2, ms - 1, ms)], 0);
        }
        cluster
    };
    let scattered = with_delays(|number| number % 10 == 0);
    assert_eq!(scattered.verdicts().len(), 10);
    assert_eq!(findings(&scattered, None), [""; 0]);
    assert_eq!(findings(&scattered, Some(10 * MS)), ["quorum_network"]);
    assert_eq!(findings(&with_delays(|number| number / 10 == 5), None), ["quorum_network"]);
    assert_eq!(findings(&Cluster::new().with_slow_quorum(), None), ["quorum_network"]);
}

#[test]
fn a_read_that_another_round_confirmed_is_explained_by_its_own_late_heartbeat() {
    let mut cluster = Cluster::new();
    cluster.read(T, &[(2, 599, 600)], 0);
    for span in cluster.spans.iter_mut().filter(|span| span.start_ns >= T * MS) {
        match &*span.name {
            "raft.read" | "raft.read_index" => span.end_ns = (T + 300) * MS,
            "raft.apply_wait" => (span.start_ns, span.end_ns) = ((T + 300) * MS, (T + 300) * MS),
            _ => {}
        }
    }
    cluster.assert_headline(
        Cause::QuorumSlow,
        &expect!["slow quorum on store 1 (the slow voter is unknown)"],
    );
    let attempt = cluster.spans.iter_mut().rfind(|span| &*span.name == "raft.read_index").unwrap();
    attempt.attributes.push(Attribute { key: "message.from_store".into(), value: Value::Int(2) });
    cluster.assert_headline(
        Cause::QuorumNetwork,
        &expect!["network delay store 1 -> store 2, or CPU starvation"],
    );
}

#[test]
fn rpc_handler_time_distinguishes_a_slow_voter_from_a_slow_return_link() {
    for (handler_ms, cause, headline) in [
        (0, Cause::QuorumNetwork, expect!["network delay store 2 -> store 1, or CPU starvation"]),
        (298, Cause::QuorumVoter, expect!["Raft thread on store 2 slow to ack"]),
    ] {
        let mut cluster = Cluster::new();
        cluster.read(T, &[(2, 1, 300)], 0);
        let handler = cluster.spans.iter_mut().rfind(|span| span.resource == 2).unwrap();
        (handler.kind, handler.end_ns) = (SpanKind::Server, handler.start_ns + handler_ms * MS);
        cluster.assert_headline(cause, &headline);
    }
}

#[test]
fn the_activity_of_the_completing_voter_replaces_the_link() {
    for (span, cause, headline) in [
        ("raft.persist", Cause::DiskSync, expect!["slow Raft log fsync on store 2"]),
        ("rotate_logs", Cause::RuntimeStall, expect!["worker on store 2 blocked by `rotate_logs`"]),
        (
            "raft.apply",
            Cause::QuorumVoter,
            expect!["slow apply blocked the Raft thread on store 2"],
        ),
    ] {
        let mut cluster = Cluster::new().with_slow_quorum();
        cluster.background(span, 2, T - 50..T + 298);
        cluster.assert_headline(cause, &headline);
        let mut cluster = Cluster::new().with_slow_quorum();
        cluster.background(span, 3, T - 50..T + 298);
        if span == "raft.apply" {
            // There were writes, so the input lacks their fsyncs.
            cluster.assert_headline(
                Cause::QuorumSlow,
                &expect![
                    "waited for store 2, whose fsyncs are not in the input: disk, CPU or network"
                ],
            );
        } else {
            // An fsync of store 3 explains its late heartbeat.
            let links = if span == "raft.persist" { "1->2,3->1" } else { SLOW_LINK };
            cluster.assert_verdict(Cause::QuorumNetwork, links);
        }
    }
}

#[test]
fn a_span_that_only_waits_is_not_blamed() {
    // The node does not resume when it ends.
    let mut cluster = Cluster::new().with_slow_quorum();
    cluster.background("poll_config", 2, T..T + 200);
    cluster.assert_verdict(Cause::QuorumNetwork, SLOW_LINK);
    // At other times, the node works during it.
    let mut cluster = Cluster::new().with_slow_quorum();
    cluster.background("poll_config", 2, 0..150);
    cluster.background("poll_config", 2, T..T + 298);
    cluster.assert_verdict(Cause::QuorumNetwork, SLOW_LINK);
    // It was idle.
    let mut cluster = Cluster::new().with_slow_quorum();
    cluster.background("poll_config", 2, T..T + 298);
    cluster.set("busy_ns", Value::Int(5_000));
    cluster.set("idle_ns", Value::Int(298_000_000));
    cluster.assert_verdict(Cause::QuorumNetwork, SLOW_LINK);
}

/// Three requests that are sent 100 ms apart and reach the leader after the given delays.
fn delayed_requests(delays_ms: [u64; 3]) -> Cluster {
    let mut cluster = Cluster::new();
    for (sent, delay) in [T, T + 100, T + 200].into_iter().zip(delays_ms) {
        let read = cluster.read(sent + delay, &[(2, 1, 2)], 0);
        let client = cluster.span("get", 0, None, sent..sent + delay + 5);
        cluster.spans.last_mut().unwrap().kind = SpanKind::Client;
        cluster.spans[read.0 as usize - 1].parent_span_id = Some(client);
    }
    cluster
}

#[test]
fn reads_that_waited_in_the_socket_of_a_blocked_node_are_slow() {
    let mut cluster = delayed_requests([400, 301, 202]);
    cluster.assert_headlines(
        3,
        Cause::RuntimeStall,
        &expect!["store 1 stalled (blocked worker, GC pause or CPU starvation)"],
    );
    cluster.background("rotate_logs", 1, T - 10..T + 399);

    cluster.assert_headlines(
        3,
        Cause::RuntimeStall,
        &expect!["worker on store 1 blocked by `rotate_logs`"],
    );
    // A flight recorder keeps only those, and for no latency that it could see.
    cluster.spans.retain(|span| span.end_ns >= T * MS);
    for read in cluster.spans.iter_mut().filter(|span| &*span.name == "raft.read") {
        let reason = Value::Str("manual".into());
        read.attributes.push(Attribute { key: "raftlens.kept".into(), value: reason });
    }
    cluster.assert_headlines(
        3,
        Cause::RuntimeStall,
        &expect!["worker on store 1 blocked by `rotate_logs`"],
    );
    // A slow link from the client preserves their spacing, and is no fault of the store.
    assert_eq!(delayed_requests([400; 3]).verdicts(), []);
}

#[test]
fn a_failed_attempt_explains_the_time_until_the_retry() {
    let mut cluster = Cluster::new();
    cluster.trace += 1;
    let read = cluster.span("raft.read", 1, None, T..T + 503);
    cluster.span("raft.read_index", 1, Some(read), T..T + 100);
    cluster.set("error.type", Value::Str("leader_changed".into()));
    cluster.span("raft.read_index", 1, Some(read), T + 500..T + 502);
    cluster.assert_headline(
        Cause::LeaderChange,
        &expect!["the store lost its leader during the read"],
    );
}

#[test]
fn any_subset_of_the_messages_gives_the_same_or_a_coarser_verdict() {
    let whole = Cluster::new().with_slow_quorum();
    let is_slow_step = |span: &Span| &*span.name == "raft.step" && span.start_ns >= T * MS;
    for dropped in 0..16_u32 {
        let mut traces = whole.traces();
        let attempt =
            traces.spans.iter().rfind(|span| &*span.name == "raft.read_index").unwrap().span_id;
        for step in traces.spans.iter_mut().filter(|span| is_slow_step(span)) {
            step.parent_span_id = Some(attempt);
        }
        let mut bits = (0..4).map(|bit| dropped >> bit & 1);
        traces.spans.retain(|span| !is_slow_step(span) || bits.next() == Some(0));
        let [verdict] = &explanations(traces)[..] else { panic!("not one slow read") };
        let (cause, sentence) = (&verdict.cause, &verdict.headline);
        let expected = if dropped & 0b11 == 0 { Cause::QuorumNetwork } else { Cause::QuorumSlow };
        assert_eq!(*cause, expected, "{dropped:04b}: {sentence}");
        assert!(!sentence.contains("store 3"), "{dropped:04b}: {sentence}");
    }
}

#[test]
fn a_dump_of_mostly_slow_reads_has_slow_reads() {
    // Without a faster message, a clock offset looks like a delay in one direction.
    let round_trip = "1->2,2->1";
    for (baseline_samples, links) in [(0, round_trip), (3, LATE_HEARTBEAT)] {
        let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
        for number in 0..20 + baseline_samples {
            let (ms, reason) = if number < 20 { (300, "slow") } else { (2, "baseline") };
            let read = cluster.read(number * T, &[(2, ms - 1, ms)], 0);
            let kept = Attribute { key: "raftlens.kept".into(), value: Value::Str(reason.into()) };
            cluster.spans[read.0 as usize - 1].attributes.push(kept);
        }
        assert_eq!(cluster.verdicts(), vec![(Cause::QuorumNetwork, links.to_owned()); 20]);
    }
}

#[test]
fn a_mapping_gives_existing_spans_their_roles() {
    let mut cluster = Cluster::new();
    cluster.read(T, &[(2, 1, 2)], 300);
    let mut traces = cluster.traces();
    for span in &mut traces.spans {
        span.name = span.name.replace("raft.", "my_").into();
        let store = &mut span.attributes[0];
        *store =
            Attribute { key: "node".into(), value: Value::Str(span.resource.to_string().into()) };
    }
    assert_eq!(Coverage::new(&Assembly::new(&traces)).reads, 0);
    let mapping = "raft.read=my_read, raft.apply_wait=my_apply_wait, raft.store_id=node";
    mapping.parse::<SpanMapping>().unwrap().apply(&mut traces);
    let coverage = Coverage::new(&Assembly::new(&traces));
    let found = |name| {
        coverage.capabilities.iter().find(|capability| capability.name == name).unwrap().found
    };
    assert_eq!((coverage.reads, found("apply lag"), found("quorum wait")), (21, 21, 0));
    assert_eq!(verdicts(traces), [(Cause::ApplyLagLeader, "1".to_owned())]);
    for (text, advice) in [("raft.read", "raft.read=get"), ("read=get", "raft.read_index")] {
        assert!(text.parse::<SpanMapping>().unwrap_err().to_string().contains(advice));
    }
}

#[test]
fn the_final_version_of_a_read_replaces_its_snapshot() {
    let mut traces = Cluster::new().with_slow_quorum().traces();
    let first = traces.spans.iter().rposition(|span| &*span.name == "raft.read").unwrap();
    let (expected, read) = (traces.clone(), traces.spans[first..first + 2].to_vec());
    for age_ms in [200, 100] {
        let mut snapshot = read.clone();
        snapshot.iter_mut().for_each(|span| span.end_ns = (T + age_ms) * MS);
        let waits_in = Value::Str("raft.read_index".into());
        snapshot[0].attributes.push(Attribute { key: "raftlens.waits_in".into(), value: waits_in });
        traces.spans.splice(first..first, snapshot);
    }
    assert_eq!(verdicts(traces.clone()), [(Cause::QuorumNetwork, SLOW_LINK.to_owned())]);
    raftlens_model::internal::assemble::remove_superseded(&mut traces);
    assert_eq!(traces, expected);
}

#[test]
fn the_verdict_on_all_processes_replaces_that_of_one_recorder() {
    let mut cluster = Cluster { spans: Vec::new(), trace: 0 }.with_slow_quorum();
    let reason = Value::Str("slow".into());
    cluster.spans[0].attributes.push(Attribute { key: "raftlens.kept".into(), value: reason });
    let (mut leader, mut voters) = (cluster.traces(), cluster.traces());
    leader.spans.retain(|span| span.resource == 1);
    voters.spans.retain(|span| span.resource != 1);
    let view = raftlens_views::internal::jaeger_export::jaeger_export(&leader).traces;
    let mut exported = Vec::new();
    format::write(&view, &mut exported, format::Format::OtlpJsonLines).unwrap();
    let mut pipeline = Pipeline::new(&Options::embedded());
    format::stream(&exported[..]).unwrap().for_each(|batch| pipeline.add(batch.unwrap()));
    pipeline.add(voters);
    let reads = pipeline.finish().reads;
    let groups = reads.groups();
    assert_eq!(groups.iter().map(|(name, _)| *name).collect::<Vec<_>>(), ["quorum_network"]);
}
