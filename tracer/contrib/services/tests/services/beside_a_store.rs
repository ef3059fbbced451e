//! Findings on the requests and the background work around a Raft store.

use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::requests::Reasons;
use raftlens_analysis::{Options, Pattern};
use raftlens_model::{SpanKind, Value};

use crate::analyzed::analyzed;
use crate::own_store::{Cluster, MS, T};

fn request_findings(cluster: &Cluster) -> Reasons {
    let mut pipeline = Pipeline::new(&Options::embedded());
    pipeline.add(cluster.traces());
    pipeline.finish().paths.reasons().clone()
}

/// Four clients that each call node 1 every 100 ms, unless their last call still runs. Every two
/// seconds, calls are held for 500 ms: inside `query`, or in the socket if the node `is_paused`.
fn closed_loop(is_paused: bool) -> Cluster {
    let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
    let released = |ms: u64| if ms % 2_000 < 500 { ms - ms % 2_000 + 500 } else { ms };
    for client in 0..4 {
        let mut sent = 600 + client * 23;
        while sent < 30 * T {
            let accepted = if is_paused { released(sent + 1) } else { sent + 1 };
            let end = released(accepted + 30);
            cluster.trace += 1;
            let call = cluster.span("call", 0, None, sent..end + 1);
            cluster.spans.last_mut().unwrap().kind = SpanKind::Client;
            let get = cluster.span("get", 1, Some(call), accepted..end);
            cluster.spans.last_mut().unwrap().kind = SpanKind::Server;
            cluster.span("query", 1, Some(get), accepted..end);
            sent = end + 70 + client;
        }
    }
    cluster
}

#[test]
fn a_finding_reports_whether_self_time_was_busy_or_idle() {
    for (slow_key, other_key) in [("busy_ns", "idle_ns"), ("idle_ns", "busy_ns")] {
        let mut service = Cluster { spans: Vec::new(), trace: 0 };
        for number in 0..200 {
            let ms = if number % 10 == 0 { 200 + number } else { 2 };
            service.background("render", 0, number * T..number * T + ms);
            service.set(slow_key, Value::Int((ms * MS) as i64 - 5_000));
            service.set(other_key, Value::Int(5_000));
        }
        let analysis = analyzed(service.traces());
        let evidence = &analysis.report().findings[0].evidence;
        assert!(evidence.iter().any(|line| line.starts_with(slow_key)), "{evidence:?}");
    }
}

#[test]
fn a_fragment_that_a_recorder_dropped_is_no_attribute_of_fast_requests() {
    let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
    for number in 0..100 {
        let is_slow = number % 2 == 0;
        let time = number * T..number * T + if is_slow { 200 } else { 50 } + number * 7 % 100;
        cluster.trace += 1;
        let call = cluster.span("call", 0, None, time.clone());
        cluster.spans.last_mut().unwrap().kind = SpanKind::Client;
        cluster.set("raftlens.kept", Value::Str(if is_slow { "slow" } else { "baseline" }.into()));
        if is_slow {
            cluster.span("get", 1, Some(call), time);
            cluster.spans.last_mut().unwrap().kind = SpanKind::Server;
        }
    }
    let first = request_findings(&cluster).findings.remove(0);
    assert_eq!((&first.service().predicate, &*first.component.operation), (&None, "get"));
}

#[test]
fn a_process_that_admits_requests_is_not_paused() {
    let first = |is_paused| request_findings(&closed_loop(is_paused)).findings.remove(0);
    assert_eq!(first(true).service().pattern, Some(Pattern::Standstill));
    let waiting = first(false);
    assert_eq!((waiting.service().pattern, &*waiting.component.operation), (None, "query"));
}

#[test]
fn findings_on_requests_do_not_restate_the_verdicts_on_their_reads() {
    let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
    for number in 0..200 {
        let ms = if number % 10 == 0 { 300 + number } else { 2 };
        let read = cluster.read(number * T, &[(2, ms - 1, ms)], 0);
        let get = cluster.span("get", 1, None, number * T..number * T + ms + 2);
        cluster.spans[read.0 as usize - 1].parent_span_id = Some(get);
    }
    let found = request_findings(&cluster);
    assert_eq!((found.findings.len(), found.explained_by_reads, found.slow), (0, 1, 20));
    // Without its messages, a read has only a coarse verdict.
    cluster.spans.retain(|span| &*span.name != "raft.step");
    assert_eq!(request_findings(&cluster).findings.len(), 1);
}

#[test]
fn a_server_span_of_a_store_has_a_client_that_waits_for_it() {
    let mut cluster = Cluster::new();
    for number in 0..60 {
        let at = T + number * T;
        cluster.background("join_cluster", 1, at..at + if number % 10 == 0 { 900 } else { 2 });
    }
    for span in cluster.spans.iter_mut().filter(|span| &*span.name == "join_cluster") {
        span.kind = SpanKind::Server;
    }
    assert!(cluster.analysis().report().first_finding().is_some());
}
