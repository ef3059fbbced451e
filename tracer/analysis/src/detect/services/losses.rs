//! Assigns each slow or failed request, with all the time that it lost, to one finding or to none.
//!
//! Findings overlap: a retried call is also a slow one. Their own estimates of excess time rank them,
//! but cannot be added. A request belongs to the first finding that accounts for a fair part of its loss,
//! and for at least half as much as any other.

use std::collections::BTreeMap;

use super::budget;
use super::compare::candidate::{Candidate, Context};
use super::render::affected_rows;
use super::select::slow::Slow;
use crate::results::cause_table::CauseRow;
use crate::results::figures::apportion;
use crate::results::finding::{Finding, ShareOf};

/// A finding must account for 1/N of the time that a request lost, as in `raftlens explain`.
const FAIR_DIVISOR: f64 = 5.0;
/// Weights of sampled requests are apportioned in steps of 1/N.
const WEIGHT_STEPS: f64 = 1024.0;

/// What the slow and failed requests lost; with a baseline, what all requests lost.
pub(super) struct Losses {
    /// Their lost time, in nanoseconds.
    pub(super) lost_ns: u64,
    /// The number of requests that are both slow and failed.
    pub(super) slow_and_failed: u64,
    /// The component in which those without a finding lost the most time.
    pub(super) largest_unexplained: Option<String>,
}

/// The weighted sums of the requests of one row.
#[derive(Clone, Copy, Default)]
struct Sums {
    requests: f64,
    failed: f64,
    lost_ns: f64,
}

/// Gives each finding its row and its share. Each comes with the candidate that it was made of.
pub(super) fn assign(
    cx: &Context<'_>,
    slow: &Slow,
    findings: &mut [(Finding, &Candidate)],
) -> Losses {
    let (rows, has_baseline) = (cx.data.current(), cx.data.has_baseline());
    let lost_ns = lost_ns(cx, slow);
    let owners = owners(cx, findings, &lost_ns);

    // The last sums are those of the requests without a finding.
    let mut sums = vec![Sums::default(); findings.len() + 1];
    let (mut both, mut is_unexplained) = (0.0, vec![false; rows.len()]);
    for (at, row) in rows.iter().enumerate() {
        if !(has_baseline || slow.is_slow[at] || row.has_failed) {
            continue;
        }
        let failed = if row.has_failed { row.weight } else { 0.0 };
        both += if slow.is_slow[at] { failed } else { 0.0 };
        is_unexplained[at] = owners[at].is_none();

        let own = &mut sums[owners[at].unwrap_or(findings.len())];
        own.requests += row.weight;
        own.failed += failed;
        own.lost_ns += row.weight * lost_ns[at];
    }

    // The sample gives the proportions, and the number of slow requests is exact.
    let failed: f64 = sums.iter().map(|own| own.failed).sum();
    let flagged = (slow.count.round() + failed.round() - both.round()).max(0.0);
    let requests = if has_baseline { cx.requests.round() } else { flagged };
    let counts = |weight: fn(&Sums) -> f64, total: f64| {
        let weights: Vec<u64> =
            sums.iter().map(|own| (weight(own) * WEIGHT_STEPS) as u64).collect();
        apportion(&weights, total as u64)
    };
    let (requests, failed) =
        (counts(|own| own.requests, requests), counts(|own| own.failed, failed.round()));

    // Requests that were faster than in the baseline lost nothing.
    let times_ns: Vec<u64> = sums.iter().map(|own| own.lost_ns.max(0.0).round() as u64).collect();
    let total_ns = times_ns.iter().copied().fold(0, u64::saturating_add);
    for (at, (finding, _)) in findings.iter_mut().enumerate() {
        finding.row = Some(CauseRow::new(requests[at], failed[at], times_ns[at]));
        if finding.share_of == ShareOf::ExcessTime {
            let own_ns = if finding.is_current() { times_ns[at] } else { finding.excess_ns };
            finding.share = (own_ns as f64 / total_ns.max(1) as f64).min(1.0);
        }
    }

    Losses {
        lost_ns: total_ns,
        slow_and_failed: both.round() as u64,
        largest_unexplained: budget::largest_excess(cx.data, &slow.is_slow, &is_unexplained),
    }
}

/// Returns the time that each request took beyond the average normal one of its root operation, or
/// beyond that of the baseline, in nanoseconds. The budget has the same reference.
fn lost_ns(cx: &Context<'_>, slow: &Slow) -> Vec<f64> {
    let mut references: BTreeMap<(u32, bool), [f64; 2]> = BTreeMap::new();
    for (at, row) in cx.data.rows.iter().enumerate() {
        if slow.is_slow.get(at) != Some(&true) {
            let is_baseline = at >= slow.is_slow.len();
            let [count, ns] = references.entry((row.root, is_baseline)).or_default();
            (*count, *ns) = (*count + row.weight, *ns + row.weight * row.duration_ns as f64);
        }
    }

    let mean_ns = |key| references.get(&key).map(|[count, ns]: &[f64; 2]| ns / count);
    let rows = cx.data.current().iter().zip(&slow.is_slow);
    rows.map(|(row, is_slow)| match mean_ns((row.root, true)) {
        Some(before_ns) => row.duration_ns as f64 - before_ns,
        None if *is_slow => row.duration_ns as f64 - mean_ns((row.root, false)).unwrap_or(0.0),
        None => 0.0,
    })
    .collect()
}

/// Returns the index of each request's finding.
fn owners(
    cx: &Context<'_>,
    findings: &[(Finding, &Candidate)],
    lost_ns: &[f64],
) -> Vec<Option<usize>> {
    let mut owners: Vec<Option<(usize, f64)>> = vec![None; lost_ns.len()];
    for (index, (finding, candidate)) in findings.iter().enumerate() {
        if !finding.is_current() || finding.share_of == ShareOf::AllTime {
            continue;
        }

        for (row, ns) in affected_rows(cx, candidate) {
            // Why a request failed matters more than where its time went.
            let is_failure = candidate.is_outcome() && cx.data.row(row).has_failed;
            let claimed_ns = if is_failure { f64::INFINITY } else { ns };

            let (owner, lost_ns) = (&mut owners[row as usize], lost_ns[row as usize]);
            let is_larger = owner.is_none_or(|(_, other_ns)| claimed_ns > other_ns * 2.0);
            if is_larger && claimed_ns >= lost_ns / FAIR_DIVISOR {
                *owner = Some((index, claimed_ns));
            }
        }
    }
    owners.into_iter().map(|owner| Some(owner?.0)).collect()
}
