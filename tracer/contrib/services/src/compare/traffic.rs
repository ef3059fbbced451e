//! Compares the traffic of two periods: the request mix, calls per request, and the request rate.

use raftlens_analysis::internal::prepare::attributes::NONE;
use raftlens_analysis::internal::results::confidence::Confidence;
use raftlens_analysis::internal::results::finding::{ComponentPart, Pattern};
use raftlens_analysis::internal::stats::significance::Distribution;
use raftlens_analysis::internal::tuning::TUNING;

use super::candidate::{Basis, Blame, Candidate, Context, Periods};
use super::effect::{Claim, Rate};
use crate::extract::row::Call;
use crate::extract::series::{ComponentKey, Observation, log_ratio, stratum_quantiles};

/// Most operations that are examined: those whose additional calls take the most time.
const EXAMINED_MAX: usize = 8;

/// A call: its row, its index in the row, and 0 for the target or 1 for the reference.
type Placed = (u32, u32, usize);

/// Returns the requests per second of the reference and the target, if the rate rose.
pub(super) fn load_increase(cx: &Context<'_>, periods: Periods) -> Option<[f64; 2]> {
    // The median gap between requests is not fooled by pauses in the recording.
    let rates = [1, 0].map(|side| {
        let rows =
            (0..).zip(&cx.data.rows).filter(|(at, _)| periods.side(cx.data, *at) == Some(side));
        let rows: Vec<_> = rows.map(|(_, row)| row).collect();
        let chunks = rows.chunks_exact(TUNING.min_window_requests.max(rows.len() / 64));
        let rates = chunks.filter_map(|chunk| {
            let seconds = chunk.last()?.start_ns.abs_diff(chunk[0].start_ns) as f64 / 1e9;
            Some((chunk[1..].iter().map(|row| row.weight).sum::<f64>() / seconds, 1.0))
        });
        rates.collect::<Distribution>().median()
    });
    (rates[0] > 0.0 && rates[1].is_finite() && rates[1] >= rates[0] * TUNING.volume_ratio)
        .then_some(rates)
}

/// Returns the requests scored by the log median duration of their root operation, in which a change
/// point is one of the mix.
pub(super) fn costs(cx: &Context<'_>) -> Vec<Observation> {
    let requests = cx.series.requests.current();
    let medians = stratum_quantiles(requests, 0.5, 1);
    let cost =
        |request: &Observation| medians.get(&request.stratum).map_or(0.0, |ns| log_ratio(*ns, 0.0));
    requests.iter().map(|request| Observation { score: cost(request), ..*request }).collect()
}

/// Returns at most one change of the mix, and one operation that is called more often.
pub(super) fn candidates(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let data = cx.data;
    let mut calls: Vec<Vec<Placed>> = vec![Vec::new(); data.operations().len()];
    let (mut requests, mut reference_ns) = ([0.0; 2], 0.0);
    for (index, row) in (0..).zip(&data.rows) {
        let Some(side) = periods.side(data, index) else { continue };

        // Calls that lost their request are no traffic, and would dilute the share of each operation.
        if row.is_fragment {
            continue;
        }
        requests[side] += row.weight;
        reference_ns += side as f64 * row.weight * row.net_ns() as f64;

        // Failed attempts belong to the finding on retries.
        let has_retries = row.labels.iter().any(|label| label.pattern == Pattern::Retries);
        let is_counted =
            |call: &Call| call.part != ComponentPart::Queue && !(has_retries && call.has_failed);
        for (at, call) in (0..).zip(&row.calls).filter(|(_, call)| is_counted(call)) {
            calls
                .get_mut(call.operation as usize)
                .into_iter()
                .for_each(|list| list.push((index, at, side)));
        }
    }
    let least_ns = (reference_ns / requests[1] * TUNING.diffuse_slowdown).max(TUNING.min_excess_ns);
    let per_request = |calls: &[Placed]| {
        [1, 0].map(|side| {
            calls
                .iter()
                .filter(|placed| placed.2 == side)
                .map(|placed| data.row(placed.0).weight)
                .sum::<f64>()
                / requests[side]
        })
    };
    let increases = (0..).zip(&calls).filter_map(|(operation, calls)| {
        let counts = per_request(calls);
        let added_ns = (counts[1] >= counts[0] * TUNING.volume_ratio)
            .then(|| (counts[1] - counts[0]) * normal_ns(cx, calls))?;
        (added_ns >= least_ns).then_some((added_ns, operation, counts))
    });
    let mut increases: Vec<(f64, u32, [f64; 2])> = increases.collect();
    increases.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mut found: Vec<Candidate> = Vec::new();
    for (added_ns, operation, counts) in increases.into_iter().take(EXAMINED_MAX) {
        let own = &calls[operation as usize];
        let parent = own.iter().find(|placed| placed.2 == 0).and_then(|(row, call, _)| {
            let row = data.row(*row);
            Some(row.call(row.call(*call)?.parent)?.operation)
        });
        let parents = parent.and_then(|parent| calls.get(parent as usize));
        let basis = match parents.map(|parents| cause(cx, operation, parents)) {
            Some(Cause::Parent) => continue,
            Some(Cause::MoreCalls) => Basis::MoreCalls(counts),
            Some(Cause::Routing) | None => Basis::Mix(counts),
        };
        let is_mix = matches!(basis, Basis::Mix(_));
        if found.iter().any(|candidate| candidate.is_chronic == is_mix)
            || !is_significant(cx, periods, own, calls.len())
        {
            continue;
        }
        let subtrees = own.iter().filter(|placed| placed.2 == 0).flat_map(|(at, call, _)| {
            let row = data.row(*at);
            let calls = row.subtree(*call).into_iter();
            calls.filter_map(|call| {
                Some(Claim { row: *at, call, ns: row.call(call)?.path_ns as f64 })
            })
        });
        let key = ComponentKey { operation, part: ComponentPart::Request, callee: NONE };
        let services = vec![data.service(parent.unwrap_or(operation)).to_owned()];
        found.push(Candidate {
            confidence: Confidence::Confirmed,
            is_chronic: is_mix,
            blame: (!is_mix).then(|| Blame { services, ..Blame::default() }),
            ..Candidate::new(basis, key, subtrees.collect(), added_ns * requests[0])
        });
    }
    found
}

/// Returns the median critical-path time of a call, in the reference if it has the operation.
fn normal_ns(cx: &Context<'_>, calls: &[Placed]) -> f64 {
    let side =
        usize::from(calls.iter().filter(|placed| placed.2 == 1).count() >= TUNING.min_requests);
    let times = calls.iter().filter(|placed| placed.2 == side).filter_map(|(row, call, _)| {
        let row = cx.data.row(*row);
        Some((row.call(*call)?.subtree_ns as f64, row.weight))
    });
    times.collect::<Distribution>().median()
}

/// Why an operation is called more often per request.
enum Cause {
    /// Its parent is called more often.
    Parent,
    /// Its parent calls it in place of others, as a router does.
    Routing,
    /// Its parent calls it in addition.
    MoreCalls,
}

/// Compares the children of the parent's spans in the target with what the same strata had before.
fn cause(cx: &Context<'_>, operation: u32, parents: &[Placed]) -> Cause {
    // For each stratum and side: the parent's spans, their calls of the operation, and all their calls.
    let mut strata = std::collections::BTreeMap::<u32, [[f64; 3]; 2]>::new();
    for (row, call, side) in parents {
        let row = cx.data.row(*row);
        let children = row.call(*call).map_or(&[][..], |call| row.children(call));
        let counts = [
            1,
            children.iter().filter(|child| child.operation == operation).count(),
            children.len(),
        ];
        let sums = &mut strata.entry(row.root).or_default()[*side];
        sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += row.weight * count as f64);
    }
    let comparable = || strata.values().filter(|[_, reference]| reference[0] > 0.0);
    let [(own, expected), (all, all_expected)] = [1, 2].map(|at| {
        let expected =
            comparable().map(|[target, reference]| target[0] * reference[at] / reference[0]);
        (comparable().map(|[target, _]| target[at]).sum::<f64>(), expected.sum::<f64>())
    });
    match () {
        () if own <= expected * TUNING.volume_ratio => Cause::Parent,
        () if all - all_expected < (own - expected) * TUNING.max_rerouted_growth => Cause::Routing,
        () => Cause::MoreCalls,
    }
}

/// Whether more requests make the call at all, or at least as often as the target's median does.
fn is_significant(cx: &Context<'_>, periods: Periods, calls: &[Placed], tests: usize) -> bool {
    let mut counts = vec![0.0; cx.data.rows.len()];
    calls.iter().for_each(|(row, ..)| counts[*row as usize] += 1.0);
    let of_target =
        calls.iter().filter(|placed| placed.2 == 0).map(|placed| (counts[placed.0 as usize], 1.0));
    [1.0, of_target.collect::<Distribution>().median()].into_iter().any(|least| {
        let mut rates = [Rate::default(); 2];
        for ((at, row), count) in (0..).zip(&cx.data.rows).zip(&counts) {
            if let Some(side) = periods.side(cx.data, at) {
                rates[side].add(row.weight, f64::from(u8::from(*count >= least)));
            }
        }
        rates[0].ln_p_value(rates[1]) < (TUNING.strict_alpha / tests as f64).ln()
    })
}
