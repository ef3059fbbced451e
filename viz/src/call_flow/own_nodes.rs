//! Decides which nodes have a finding's own spans. A finding names an operation, and a chart may have
//! several nodes for that: one per caller, or per middleware with that span name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use foldhash::HashMap;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::analysis::Finding;
use raftlens_tracer::model::TraceId;

use super::distribution::measure;

/// A time counts from 1/N of the one that it is compared with: an order of magnitude.
const MIN_SHARE_DIVISOR: u128 = 10;

/// Returns the nodes in which the spans `named` failed or lost time, the worst first.
pub(super) fn own_nodes<N: Copy + Ord>(
    finding: &Finding,
    assembly: &Assembly<'_>,
    named: &[usize],
    node_of: &dyn Fn(usize) -> Option<N>,
) -> Vec<N> {
    let failures = if finding.is_counted() { first_failures(assembly, named) } else { Vec::new() };
    let own = if failures.is_empty() { named } else { &failures };

    // Without an operation, the spans are all calls of a service or a backend, and their whole time
    // counts: the call that blocks the others may be slow every time.
    let has_operation = !finding.component.operation.is_empty();

    let mut times_ns: BTreeMap<N, HashMap<TraceId, u128>> = BTreeMap::new();
    for at in own.iter().copied() {
        let Some(node) = node_of(at) else { continue };
        let span = &assembly.traces().spans[at];

        let time_ns = if has_operation {
            measure(finding, assembly, at).duration_ns
        } else {
            span.duration_ns()
        };
        *times_ns.entry(node).or_default().entry(span.trace_id).or_default() += u128::from(time_ns);
    }

    let mut nodes = Vec::from_iter(times_ns.into_iter().map(|(node, by_request)| {
        (node, NodeTime::new(finding, by_request.into_values().collect()))
    }));

    // If a node is slow in every request, as in an N+1 or after a baseline, its spread shows no lost time.
    let lost_ns: u128 = nodes.iter().map(|(_, time)| time.lost_ns).sum();
    let shows_loss = lost_ns > u128::from(finding.impact.excess_ns) / MIN_SHARE_DIVISOR;
    let is_by_loss = shows_loss && has_operation && failures.is_empty();
    let harm_ns = |time: &NodeTime| if is_by_loss { time.lost_ns } else { time.total_ns };
    nodes.sort_by_key(|(_, time)| Reverse(harm_ns(time)));

    // A failure counts however fast it is.
    if let Some((_, worst)) = nodes.first().filter(|_| failures.is_empty()) {
        let least_ns = harm_ns(worst) / MIN_SHARE_DIVISOR;
        nodes.retain(|(_, time)| harm_ns(time) >= least_ns);
    }
    nodes.into_iter().map(|(node, _)| node).collect()
}

/// Returns the spans of `named` that failed, except those that only pass on the failure of another.
fn first_failures(assembly: &Assembly<'_>, named: &[usize]) -> Vec<usize> {
    let spans = &assembly.traces().spans;
    let mut failed = Vec::from_iter(named.iter().copied().filter(|at| spans[*at].has_failed()));

    let callers: HashSet<usize> = failed.iter().filter_map(|at| assembly.parent(*at)).collect();
    failed.retain(|at| !callers.contains(at));
    failed
}

/// The time of one node in all requests, in nanoseconds.
struct NodeTime {
    total_ns: u128,
    /// The time beyond its usual, in the requests where that is at least half of the finding's mean loss.
    lost_ns: u128,
}

impl NodeTime {
    fn new(finding: &Finding, mut times_ns: Vec<u128>) -> NodeTime {
        // The lower quartile is usual even if most requests are slow.
        let quartile = times_ns.len() / 4;
        let usual_ns = *times_ns.select_nth_unstable(quartile).1;
        let least_ns = u128::from(finding.impact.excess_ns / finding.impact.affected.max(1) / 2);

        let excess_ns = times_ns.iter().map(|ns| ns.saturating_sub(usual_ns));
        NodeTime {
            total_ns: times_ns.iter().sum(),
            lost_ns: excess_ns.filter(|ns| *ns >= least_ns).sum(),
        }
    }
}
