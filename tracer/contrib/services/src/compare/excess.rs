//! Names the component that holds much of the excess time of slow requests.
//!
//! This is accounting, not a test for a pattern: the critical-path time of slow requests, less that
//! of typical requests of the same root operation. In a healthy system the excess is spread over the
//! components roughly as the typical time is. One that holds far more than that is a finding, even if
//! its durations have no second mode and they correlate with no attribute or period.

use std::collections::BTreeMap;

use raftlens_analysis::internal::results::confidence::Confidence;
use raftlens_analysis::internal::tuning::TUNING;

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Claim, compare};
use crate::extract::series::{Observation, Series, stratum_quantiles};

/// The place of a request among those of its root operation.
#[derive(Clone, Copy, PartialEq)]
enum Speed {
    /// At most the median.
    Typical,
    Slow,
    Neither,
}

/// The time of one component in slow requests, in nanoseconds.
struct Account {
    /// The time that typical requests of the same operations spend there, in nanoseconds.
    expected_ns: f64,
    /// The time beyond that, by request.
    excess_ns: Vec<f64>,
    claims: Vec<Claim>,
}

/// Returns the component with the most excess time, if it has an outsized share of it.
pub(super) fn candidate(cx: &Context<'_>) -> Option<Candidate> {
    let requests = cx.series.requests.current();
    let medians = stratum_quantiles(requests, 0.5, TUNING.min_median_requests);
    let speed = |request: &Observation| match medians.get(&request.stratum) {
        Some(median_ns) if request.ns <= *median_ns => Speed::Typical,
        Some(median_ns) if request.ns >= median_ns * TUNING.slow_ratio => Speed::Slow,
        _ => Speed::Neither,
    };
    let speeds: Vec<Speed> = requests.iter().map(speed).collect();
    // For each root operation, the numbers of typical and of slow requests.
    let mut counts: BTreeMap<u32, [f64; 2]> = BTreeMap::new();
    for (row, speed) in cx.data.current().iter().zip(&speeds) {
        if *speed != Speed::Neither {
            counts.entry(row.root).or_default()[usize::from(*speed == Speed::Slow)] += row.weight;
        }
    }
    let accounts: Vec<Account> =
        cx.series.components.iter().map(|series| account(cx, series, &speeds, &counts)).collect();
    let excess_ns = |account: &Account| account.excess_ns.iter().sum::<f64>();
    let (series, top) = (cx.series.components.iter().zip(&accounts))
        .max_by(|a, b| excess_ns(a.1).total_cmp(&excess_ns(b.1)))?;
    let all_ns: f64 = accounts.iter().map(excess_ns).sum();
    let expected_ns: f64 = accounts.iter().map(|account| account.expected_ns).sum();
    // A few extreme requests are an anecdote, so the figures must hold without them.
    let mut sorted_ns = top.excess_ns.clone();
    sorted_ns.sort_by(|a, b| b.total_cmp(a));
    let steady_ns: f64 = sorted_ns.iter().skip(TUNING.min_requests).sum();
    let share = steady_ns / (all_ns - excess_ns(top) + steady_ns);
    let is_outsized = share >= TUNING.excess_share
        && share >= top.expected_ns / expected_ns * TUNING.split_ratio
        && steady_ns >= cx.total_ns * TUNING.min_slowdown;
    if !is_outsized {
        return None;
    }
    let (target, reference): (Vec<_>, Vec<_>) =
        series.current().iter().partition(|call| speeds[call.row as usize] == Speed::Slow);
    let mut candidate =
        Candidate::new(Basis::Excess, series.key, top.claims.clone(), excess_ns(top));
    candidate.effects.extend(compare(series.key, &target, &reference));
    candidate.confidence = Confidence::Possible;
    candidate.is_new = cx.is_effect_new(&candidate);
    cx.is_material(&candidate, TUNING.diffuse_slowdown).then_some(candidate)
}

fn account(
    cx: &Context<'_>,
    series: &Series,
    speeds: &[Speed],
    counts: &BTreeMap<u32, [f64; 2]>,
) -> Account {
    let with = |speed: Speed| {
        series.current().iter().filter(move |call| speeds[call.row as usize] == speed)
    };
    let mut typical_ns: BTreeMap<u32, f64> = BTreeMap::new();
    for call in with(Speed::Typical) {
        let root = cx.data.row(call.row).root;
        *typical_ns.entry(root).or_default() += call.weight * call.path_ns / counts[&root][0];
    }
    let expected_ns = typical_ns.iter().map(|(root, ns)| ns * counts[root][1]).sum();
    let mut account = Account { expected_ns, excess_ns: Vec::new(), claims: Vec::new() };
    let slow: Vec<&Observation> = with(Speed::Slow).collect();
    for calls in slow.chunk_by(|a, b| a.row == b.row) {
        let row = cx.data.row(calls[0].row);
        let path_ns: f64 = calls.iter().map(|call| call.path_ns).sum();
        let excess_ns = path_ns - typical_ns.get(&row.root).copied().unwrap_or(0.0);
        if excess_ns > 0.0 {
            account.excess_ns.push(row.weight * excess_ns);
            account.claims.extend(calls.iter().map(|call| Claim {
                row: call.row,
                call: call.call,
                ns: call.path_ns * excess_ns / path_ns,
            }));
        }
    }
    account
}
