//! Finds an operation that its caller calls more often in one period than in another.

use std::collections::BTreeMap;

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Confidence, Pattern};

use super::candidate::{Basis, Candidate, Context, Suspects};
use super::effect::{Claim, Rate};
use super::periods::Periods;
use crate::extract::series::ComponentKey;
use crate::tuning::SERVICE_TUNING;

/// Most operations that are examined: those whose additional calls take the most time.
const EXAMINED_MAX: usize = 8;

/// A call in one of the two periods.
#[derive(Clone, Copy)]
struct Placed {
    row: u32,
    call: u32,
    /// 0 for the target, and 1 for the reference.
    side: usize,
    /// The number of calls of its request that it stands for.
    count: f64,
}

/// The calls of both periods.
struct Traffic {
    by_operation: Vec<Vec<Placed>>,
    /// The number of requests in the target and in the reference.
    requests: [f64; 2],
}

/// Returns the operation whose additional calls take the most time, if any does.
pub(super) fn candidate(cx: &Context<'_>, periods: Periods<'_>) -> Option<Candidate> {
    let (data, traffic) = (cx.data, Traffic::new(cx, periods));
    let mut increases = Vec::new();
    for (operation, calls) in (0..).zip(&traffic.by_operation) {
        let [before, after] = [1, 0].map(|side| traffic.per_request(cx, calls, side));
        if after >= before * SERVICE_TUNING.volume_ratio {
            let added_ns = (after - before) * normal_ns(cx, calls);
            if slows_its_requests(cx, periods, calls, added_ns * traffic.requests[0]) {
                increases.push((added_ns, operation, [before, after]));
            }
        }
    }
    increases.sort_by(|a, b| b.0.total_cmp(&a.0));

    increases.into_iter().take(EXAMINED_MAX).find_map(|(added_ns, operation, counts)| {
        let calls = &traffic.by_operation[operation as usize];
        let first = calls.iter().find(|placed| placed.side == 0)?;
        let row = data.row(first.row);
        let caller = row.call(row.call(first.call)?.parent)?.operation;

        let is_added = adds_calls(cx, operation, traffic.by_operation.get(caller as usize)?);
        if !is_added || !is_significant(cx, periods, calls, traffic.by_operation.len()) {
            return None;
        }

        let key = ComponentKey { operation, part: ComponentPart::Request, callee: NONE };
        let excess_ns = added_ns * traffic.requests[0];
        Some(Candidate {
            confidence: Confidence::Confirmed,
            suspects: Some(Suspects::service(data.service(caller))),
            ..Candidate::new(Basis::MoreCalls(counts), key, claims(cx, calls), excess_ns)
        })
    })
}

impl Traffic {
    fn new(cx: &Context<'_>, periods: Periods<'_>) -> Traffic {
        let by_operation = vec![Vec::new(); cx.data.operations().len()];
        let mut traffic = Traffic { by_operation, requests: [0.0; 2] };

        for (at, row) in (0..).zip(&cx.data.rows) {
            // Calls that lost their request are no traffic.
            let Some(side) = periods.side(cx.data, at).filter(|_| !row.is_fragment) else {
                continue;
            };
            traffic.requests[side] += row.weight;

            // Failed attempts belong to the finding on retries.
            let has_retries = row.labels.iter().any(|label| label.pattern == Pattern::Retries);
            for (index, call) in (0..).zip(&row.calls) {
                if call.is_span()
                    && !(has_retries && call.has_failed)
                    && let Some(calls) = traffic.by_operation.get_mut(call.operation as usize)
                {
                    calls.push(Placed { row: at, call: index, side, count: call.count() as f64 });
                }
            }
        }
        traffic
    }

    fn per_request(&self, cx: &Context<'_>, calls: &[Placed], side: usize) -> f64 {
        let own = calls.iter().filter(|placed| placed.side == side);
        let count: f64 = own.map(|placed| cx.data.row(placed.row).weight * placed.count).sum();
        count / self.requests[side]
    }
}

/// Whether `added_ns` is a regression of the target's requests that make these calls.
fn slows_its_requests(
    cx: &Context<'_>,
    periods: Periods<'_>,
    calls: &[Placed],
    added_ns: f64,
) -> bool {
    let (mut requests, mut total_ns) = (0.0, 0.0);
    for of_row in calls.chunk_by(|one, other| one.row == other.row).filter(|it| it[0].side == 0) {
        let row = cx.data.row(of_row[0].row);
        requests += row.weight;
        total_ns += row.weight * row.net_ns() as f64;
    }

    // A period was searched for, so more is asked of it.
    let least = if periods == Periods::Baseline {
        TUNING.min_slowdown
    } else {
        SERVICE_TUNING.diffuse_slowdown
    };
    added_ns >= (total_ns - added_ns) * least && added_ns >= requests * TUNING.min_excess_ns
}

/// Returns the time of the target's calls, with that of their descendants.
fn claims(cx: &Context<'_>, calls: &[Placed]) -> Vec<Claim> {
    let mut claims = Vec::new();
    for placed in calls.iter().filter(|placed| placed.side == 0) {
        let row = cx.data.row(placed.row);
        for call in row.subtree(placed.call) {
            let ns = row.call(call).map_or(0, |call| call.path_ns) as f64;
            claims.push(Claim { row: placed.row, call, ns });
        }
    }
    claims
}

/// Returns the median critical-path time of a call, in the reference if that has the operation.
fn normal_ns(cx: &Context<'_>, calls: &[Placed]) -> f64 {
    let in_reference = calls.iter().filter(|placed| placed.side == 1).count();
    let side = usize::from(in_reference >= TUNING.min_requests);

    let times = calls.iter().filter(|placed| placed.side == side).filter_map(|placed| {
        let row = cx.data.row(placed.row);
        Some((row.call(placed.call)?.subtree_ns as f64, row.weight))
    });
    times.collect::<Distribution>().median()
}

/// The spans of a caller in one period, and their calls.
#[derive(Clone, Copy, Default)]
struct Callers {
    spans: f64,
    own_calls: f64,
    all_calls: f64,
}

/// Whether each of the `callers` calls an operation more often than in the same requests before. It does not
/// if it is only called more often itself, or calls that operation in place of others, as a router does.
fn adds_calls(cx: &Context<'_>, operation: u32, callers: &[Placed]) -> bool {
    let mut by_request: BTreeMap<u32, [Callers; 2]> = BTreeMap::new();
    for placed in callers {
        let row = cx.data.row(placed.row);
        let sums = &mut by_request.entry(row.root).or_default()[placed.side];
        sums.spans += row.weight * placed.count;

        for child in row.call(placed.call).map_or(&[][..], |call| row.children(call)) {
            let calls = row.weight * child.count() as f64;
            sums.all_calls += calls;
            if child.operation == operation {
                sums.own_calls += calls;
            }
        }
    }

    let (mut found, mut expected) = (Callers::default(), Callers::default());
    for [target, reference] in by_request.values().filter(|[_, reference]| reference.spans > 0.0) {
        found.own_calls += target.own_calls;
        found.all_calls += target.all_calls;
        expected.own_calls += reference.own_calls * target.spans / reference.spans;
        expected.all_calls += reference.all_calls * target.spans / reference.spans;
    }

    let added = found.own_calls - expected.own_calls;
    found.own_calls > expected.own_calls * SERVICE_TUNING.volume_ratio
        && found.all_calls - expected.all_calls >= added * SERVICE_TUNING.max_rerouted_growth
}

/// Whether more requests make the call at all, or at least as often as the target's median does.
fn is_significant(cx: &Context<'_>, periods: Periods<'_>, calls: &[Placed], tests: usize) -> bool {
    let mut counts = vec![0.0; cx.data.rows.len()];
    for placed in calls {
        counts[placed.row as usize] += placed.count;
    }
    let of_target = calls.iter().filter(|placed| placed.side == 0);
    let of_target: Distribution =
        of_target.map(|placed| (counts[placed.row as usize], 1.0)).collect();

    [1.0, of_target.median()].into_iter().any(|least| {
        let mut rates = [Rate::default(); 2];
        for ((at, row), count) in (0..).zip(&cx.data.rows).zip(&counts) {
            if let Some(side) = periods.side(cx.data, at) {
                rates[side].add(row.weight, f64::from(u8::from(*count >= least)));
            }
        }
        rates[0].ln_p_value(rates[1]) < (SERVICE_TUNING.strict_alpha / tests as f64).ln()
    })
}
