//! Ranks the findings of all detectors by the request time that they explain.
//!
//! Time that requests were measured to lose counts first, and a store's failed request is as bad as a slow
//! one. An event without a slow request, such as
//! an election, comes next, and then time that all requests spend. A metric above its guideline shows
//! no request at all, and so leads only if nothing else is known.
//!
//! Sorting by time alone would put a symptom before its cause: the retries of a failing call take
//! longer than its failures. Only the detector knows that relation, and states it by the order of its
//! proposals. So a finding counts as at least as large as any that its detector lists after it.
//! Likewise, a wait inside a store is as large as the finding on the callers that it slowed.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftlens_model::TraceId;

use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::finding::{Basis, Finding, Pattern, ShareOf};
use crate::results::stores::ETCD;
use crate::stats::periods::touching;

/// How directly a finding explains lost request time, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    /// The baseline has it too, or it is too small to matter.
    Preexisting,
    Guideline,
    /// Time that typical requests spend too, or whose cause is unknown.
    Unspecific,
    Events,
    LostTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Weight {
    tier: Tier,
    time_ns: u64,
}

/// Merges the proposals of the detectors into one list, the most important finding first.
pub(super) fn rank(proposals: [Vec<Finding>; 3]) -> Vec<Finding> {
    let mut weighted = Vec::new();
    for mut findings in proposals {
        findings.sort_by_key(|finding| !finding.is_current());

        let mut weights: Vec<Weight> = findings.iter().map(weight).collect();
        for at in (1..weights.len()).rev() {
            weights[at - 1] = weights[at - 1].max(weights[at]);
        }
        weighted.extend(weights.into_iter().zip(findings));
    }

    raise_above_callers(&mut weighted);
    join_same_time(&mut weighted);
    weighted.sort_by_key(|(weight, _)| Reverse(*weight));
    weighted.into_iter().map(|(_, finding)| finding).collect()
}

/// Gives the first finding on a store's traces the weight of each finding on their callers: one
/// whose examples all have a slow read or write of that store.
fn raise_above_callers(weighted: &mut [(Weight, Finding)]) {
    let in_store = weighted
        .iter()
        .map(|(_, finding)| finding)
        .take_while(|finding| finding.is_on_store() && finding.is_current());
    let slowed: BTreeSet<TraceId> =
        in_store.flat_map(|finding| finding.requests.iter().copied()).collect();
    let Some(((first, _), others)) = weighted.split_first_mut() else { return };

    for (weight, finding) in others.iter().filter(|(_, finding)| !finding.examples.is_empty()) {
        if first.tier == Tier::LostTime
            && finding.examples.iter().all(|trace| slowed.contains(trace))
        {
            *first = (*first).max(*weight);
        }
    }
}

/// Joins the first finding in logs or metrics with one in traces that measures the same request time.
/// The traces say where it went, and the other names what it waited for. Logged requests then lead;
/// a metric has no requests, and adds its name to the finding that has them.
fn join_same_time(weighted: &mut Vec<(Weight, Finding)>) {
    let Some(at) = weighted.iter().position(|(_, finding)| finding.basis.is_logged()) else {
        return;
    };
    let named = weighted[at].1.clone();
    if let Some(stall) = weighted.iter().position(|(_, finding)| is_caller_stall(&named, finding)) {
        weighted[stall].0 = weighted[stall].0.max(weighted[at].0);
        return;
    }
    let Some(traced) = weighted.iter().position(|(_, finding)| is_same_time(&named, finding))
    else {
        return;
    };
    if !named.is_of_dumps() {
        weighted[at].0 = weighted[at].0.max(weighted[traced].0);
        return;
    }

    let finding = &mut weighted[traced].1;
    finding.headline = format!("{} (metrics: {})", finding.headline, named.headline);
    let after_chain =
        if finding.store().chain.is_empty() { 0 } else { finding.evidence.len().min(2) };
    finding.evidence.splice(after_chain..after_chain, named.evidence);
    finding.help = named.help;
    weighted.remove(at);
}

/// Whether a finding in logs or metrics explains at least half of the time of one in traces. Only
/// the metrics of a server's layers are sums of request time.
fn is_same_time(named: &Finding, traced: &Finding) -> bool {
    let is_concurrent = match named.basis {
        Basis::LoggedRequests => overlap(named, traced),
        Basis::Metrics if !named.is_of_dumps() => overlap(named, traced),
        Basis::Metrics => {
            matches!(
                named.cause,
                Some(Cause::StoreQueue | Cause::Admission | Cause::Authentication)
            ) && named.impact.excess_ns / 2 <= traced.impact.excess_ns
        }
        _ => false,
    };
    let is_specific = named.confidence >= Confidence::Likely
        && named.cause.is_some_and(|cause| !cause.is_coarse());
    traced.cause.is_none()
        && traced.is_current()
        && is_specific
        && is_concurrent
        && named.impact.excess_ns >= traced.impact.excess_ns / 2
}

/// Whether the traces show that etcd's caller stalled while it logged waits for etcd. A stalled
/// process books the stall to whatever call was in flight, so its log cannot be taken at its word.
fn is_caller_stall(logged: &Finding, traced: &Finding) -> bool {
    matches!(logged.cause, Some(Cause::QuorumSlow | Cause::QuorumNetwork | Cause::Unknown))
        && traced.service().pattern == Some(Pattern::Standstill)
        && traced.is_current()
        && !traced.component.service.contains(ETCD)
        && traced.impact.excess_ns >= logged.impact.excess_ns / 2
        && overlap(logged, traced)
}

/// Whether two findings have a moment in common.
fn overlap(first: &Finding, second: &Finding) -> bool {
    first.windows_ns.iter().any(|window| !touching(&second.windows_ns, window).is_empty())
}

fn weight(finding: &Finding) -> Weight {
    let is_unspecific =
        finding.impact.share_of == ShareOf::AllTime || finding.cause == Some(Cause::Unknown);
    let tier = match finding.basis {
        _ if !finding.is_current() => Tier::Preexisting,
        _ if finding.is_guideline() => Tier::Guideline,
        _ if is_unspecific => Tier::Unspecific,
        Basis::Events => Tier::Events,
        _ => Tier::LostTime,
    };
    Weight {
        tier,
        time_ns: finding.confidence.discount(finding.impact.excess_ns.max(finding.impact.harm_ns)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::finding::Impact;

    fn finding(label: &'static str, basis: Basis, excess_ns: u64) -> Finding {
        let impact = Impact { excess_ns, ..Impact::default() };
        Finding { label, basis, impact, confidence: Confidence::Likely, ..Finding::empty() }
    }

    fn labels(proposals: [Vec<Finding>; 3]) -> Vec<&'static str> {
        rank(proposals).iter().map(|finding| finding.label).collect()
    }

    #[test]
    fn request_time_decides_across_detectors_and_a_guideline_is_last() {
        let raft = vec![finding("fsync", Basis::Traces, 50)];
        let logs = vec![
            finding("range", Basis::LoggedRequests, 70),
            finding("metric", Basis::Metrics, 900),
        ];
        let services = vec![finding("lock", Basis::Traces, 90), finding("N+1", Basis::Traces, 10)];
        assert_eq!(labels([raft, logs, services]), ["lock", "range", "fsync", "N+1", "metric"]);
    }

    #[test]
    fn a_store_stays_before_the_callers_that_it_slowed() {
        let store = Finding {
            cause: Some(Cause::QuorumSlow),
            requests: vec![TraceId(1)],
            ..finding("quorum", Basis::Traces, 50)
        };
        for (example, first) in [(1, "quorum"), (2, "outliers")] {
            let callers = Finding {
                examples: vec![TraceId(example)],
                ..finding("outliers", Basis::Traces, 90)
            };
            assert_eq!(labels([vec![store.clone()], Vec::new(), vec![callers]])[0], first);
        }
    }

    #[test]
    fn a_cause_stays_before_its_larger_symptom() {
        let raft = vec![finding("fsync", Basis::Traces, 50)];
        let services =
            vec![finding("errors", Basis::Traces, 1), finding("retries", Basis::Traces, 90)];
        assert_eq!(labels([raft, Vec::new(), services]), ["errors", "retries", "fsync"]);
    }
}
