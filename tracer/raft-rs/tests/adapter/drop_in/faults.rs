//! Injects faults into a simulated cluster, and compares the findings on its dumps with them.

use raftlens_record::model::{Attribute, Span, SpanId, TraceId, TraceSet, Value};
use raftlens_tracer::analysis::{Analysis, Cause, Finding, GapKind, Options};

use super::cluster::{Counts, Fault, Intake, Loop, Scenario, run};

/// Returns a scenario for each loop, with reads and with writes on each of `servers`.
fn scenarios(fault: Fault, intake: Intake, servers: &[usize]) -> Vec<Scenario> {
    let mut all = Vec::new();
    for &server in servers {
        for raft_loop in [Loop::Inline, Loop::Pipelined, Loop::InOrder] {
            for marks_writes in [false, true] {
                let seed = all.len() as u64 + 1;
                all.push(Scenario { seed, fault, raft_loop, intake, server, marks_writes });
            }
        }
    }
    all
}

/// Checks a store that takes everything at once. `expected` is the cause of its only finding.
fn assert_finding(fault: Fault, servers: &[usize], expected: Option<Cause>) {
    for scenario in scenarios(fault, Intake::AtOnce, servers) {
        assert_scenario(scenario, expected);
    }
}

/// Returns the findings that `slow` prints.
fn findings(traces: TraceSet) -> Vec<Finding> {
    Analysis::from_traces(traces, &Options::default()).report().findings.clone()
}

fn assert_scenario(scenario: Scenario, mut expected: Option<Cause>) {
    let (traces, counts) = run(scenario);

    let name = if scenario.marks_writes { "raft.write" } else { "raft.read" };
    let requests = Vec::from_iter(traces.spans.iter().filter(|span| &*span.name == name));
    let failed = requests.iter().filter(|it| it.text("error.type").is_some()).count();
    assert_eq!(Counts { requests: requests.len(), failed }, counts, "{scenario:?}");

    // The way of a forwarded proposal has no spans, so its delay on a link has only a coarse cause.
    let is_unmeasured =
        scenario.marks_writes && scenario.server != 1 && scenario.fault == Fault::SlowLinks;
    if is_unmeasured {
        expected = Some(Cause::QuorumSlow);
    }

    let findings = findings(traces);
    let headlines = Vec::from_iter(findings.iter().map(|finding| finding.headline.as_str()));
    let causes = Vec::from_iter(findings.iter().map(|finding| finding.cause));
    assert_eq!(causes, Vec::from_iter(expected.map(Some)), "{scenario:?}: {headlines:?}");

    let Some(first) = findings.first() else { return };
    assert!(is_unmeasured || first.headline.contains("store 1"), "{scenario:?}: {headlines:?}");

    let is_partition = first.headline.starts_with("network partition");
    assert_eq!(is_partition, scenario.fault == Fault::Partition, "{scenario:?}: {headlines:?}");
}

#[test]
fn a_healthy_cluster_has_no_finding() {
    assert_finding(Fault::None, &[1, 2], None);
}

#[test]
fn a_batch_a_poll_or_a_bypass_is_no_fault() {
    for intake in [Intake::Batched, Intake::Polled, Intake::PastWrapper] {
        for scenario in scenarios(Fault::None, intake, &[1, 2]) {
            assert_scenario(scenario, None);
        }
    }
}

#[test]
fn a_batch_or_a_poll_hides_no_slow_link_and_no_blocked_thread() {
    let faults =
        [(Fault::VerySlowLinks, Cause::QuorumNetwork), (Fault::BlockedThread, Cause::RuntimeStall)];
    for (fault, cause) in faults {
        for intake in [Intake::Batched, Intake::Polled] {
            for scenario in scenarios(fault, intake, &[1]) {
                assert_scenario(scenario, Some(cause));
            }
        }
    }
}

#[test]
fn the_silences_of_a_leader_that_commits_are_ignored() {
    let scenario = scenarios(Fault::VerySlowLinks, Intake::PastWrapper, &[1])[1];
    let (mut traces, _) = run(scenario);
    assert!(traces.spans.iter().all(|span| &*span.name != "raft.silence"));

    // Version 0.1.5 recorded every peer of such a store as silent.
    let end_ns = traces.spans.iter().map(|span| span.end_ns).max().unwrap();
    for (number, (store, peer, role)) in
        (1..).zip([(1, 2, "leader"), (1, 3, "leader"), (2, 1, "follower"), (3, 1, "follower")])
    {
        let numbers = [
            ("raft.store_id", store),
            ("message.from_store", peer),
            ("raft.voters", 3),
            ("raft.elapsed_ns", 200_000_000),
        ];
        let values = numbers.map(|(key, number)| (key, Value::Int(number)));
        let values = values.into_iter().chain([("raft.role", Value::Str(role.into()))]);
        traces.spans.push(Span {
            trace_id: TraceId(number.into()),
            span_id: SpanId(number),
            name: "raft.silence".into(),
            start_ns: 400_000_000,
            end_ns,
            attributes: values.map(|(key, value)| Attribute { key: key.into(), value }).collect(),
            ..Span::default()
        });
    }

    let analysis = Analysis::from_traces(traces, &Options::default());
    let causes = Vec::from_iter(analysis.report().findings.iter().map(|finding| finding.cause));
    assert_eq!(causes, [Some(Cause::QuorumSlow)], "{analysis}");
    assert!(analysis.report().gaps.iter().any(|gap| gap.kind == GapKind::UnseenMessages));
}

#[test]
fn a_slow_or_hung_disk_is_named() {
    for fault in [Fault::SlowDisk, Fault::HungDisk] {
        assert_finding(fault, &[1], Some(Cause::DiskSync));
    }
}

#[test]
fn a_slow_apply_is_named() {
    for fault in [Fault::SlowApply, Fault::SlowApplyAndReturn] {
        assert_finding(fault, &[1], Some(Cause::ApplyLagLeader));
    }
}

#[test]
fn a_blocked_thread_is_named_also_while_it_hangs() {
    for fault in [Fault::BlockedThread, Fault::HungThread] {
        assert_finding(fault, &[1, 2], Some(Cause::RuntimeStall));
    }
}

#[test]
fn slow_and_lost_messages_are_blamed_on_the_network() {
    for fault in [Fault::SlowLinks, Fault::CutOff] {
        assert_finding(fault, &[1, 2], Some(Cause::QuorumNetwork));
    }
}

#[test]
fn a_partition_whose_messages_arrive_later_is_not_one_way() {
    for scenario in scenarios(Fault::HealedPartition, Intake::AtOnce, &[1, 2]) {
        let findings = findings(run(scenario).0);
        let headlines = Vec::from_iter(findings.iter().map(|finding| &finding.headline));
        let [headline] = headlines[..] else { panic!("{scenario:?}: {headlines:?}") };
        assert!(headline.starts_with("network partition: store 1"), "{scenario:?}: {headline}");
    }
}

#[test]
fn a_partition_is_named_instead_of_its_election() {
    assert_finding(Fault::Partition, &[1, 2, 3], Some(Cause::QuorumNetwork));
}

#[test]
fn a_follower_read_is_one_trace_on_all_stores_without_keys_or_values() {
    let (traces, _) = run(scenarios(Fault::None, Intake::AtOnce, &[2])[0]);
    assert!(!format!("{traces:?}").contains("secret"));

    let read = traces.spans.iter().find(|span| &*span.name == "raft.read").unwrap();
    let trace = Vec::from_iter(traces.spans.iter().filter(|span| span.trace_id == read.trace_id));
    let mut steps = Vec::new();
    for step in trace.iter().filter(|span| &*span.name == "raft.step") {
        let sender = trace.iter().find(|span| span.span_id == step.links[0].span_id).unwrap();
        assert_eq!(sender.attribute("raft.store_id"), step.attribute("message.from_store"));
        steps.extend(step.text("message.type"));
    }

    steps.sort_unstable();
    assert_eq!(steps[..2], ["heartbeat"; 2]);
    assert_eq!(steps[2..4], ["heartbeat_response"; 2]);
    assert_eq!(steps[4..], ["read_index", "read_index_response"]);
}
