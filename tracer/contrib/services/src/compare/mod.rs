//! Stage 4: compares two groups of the calls of one step, scores each difference and each pattern by the
//! time that it accounts for, and merges those that claim the same time.
//!
//! | two groups by | their times | their errors | their number |
//! |---|---|---|---|
//! | the baseline or a period (`periods.rs`) | `slower_service.rs` | `errors.rs` | `call_counts.rs`, `missing_calls.rs` |
//! | an instance, an attribute or a second mode | `subsets.rs` | `errors.rs` | |
//!
//! `effect.rs` is the test of any two groups. `patterns.rs` weighs the patterns that were counted within
//! requests, and `novelty.rs` looks for any result in the baseline.

mod call_counts;
pub(crate) mod candidate;
pub(super) mod effect;
mod errors;
mod merge;
pub(crate) mod missing_calls;
pub(crate) mod new_errors;
pub(super) mod novelty;
mod patterns;
pub(crate) mod periods;
mod slower_service;
pub(super) mod subsets;

use raftlens_analysis::internal::tuning::TUNING;
use raftlens_formats::Threads;

use super::extract::series::Series;
use candidate::{Candidate, Context};
use periods::Periods;

use crate::tuning::SERVICE_TUNING;

/// Most series that are searched for attributes, outliers and periods: those with the most time above
/// normal, or the most failures.
const SEARCHED_MAX: usize = 32;

/// Returns the merged candidates in the order of the report.
pub(super) fn candidates(
    cx: &Context<'_>,
    finds_changes: bool,
    threads: &Threads,
) -> Vec<Candidate> {
    let mut times = largest(&cx.series.components, |series| potential_ns(cx, series));
    times.push(&cx.series.requests);
    let failures = largest(&cx.series.failures, |series| {
        series.current().iter().map(|call| call.weight * call.score).sum()
    });

    let mut all = subsets::candidates(cx, &times, threads);
    all.extend(patterns::candidates(cx));
    if cx.data.has_baseline() {
        all.extend(periods::compare_periods(cx, Periods::Baseline));
    }

    let mut incident = None;
    if finds_changes {
        let found = periods::candidates(cx, &times, &failures, threads);
        incident = found.first().and_then(|candidate| candidate.window);
        all.extend(found);
    }

    all.extend(errors::at_all_times(cx, &failures, incident));
    merge::merge(cx, all)
}

/// Returns the series with the largest sizes above zero.
fn largest(all: &[Series], size: impl Fn(&Series) -> f64) -> Vec<&Series> {
    let mut sized = Vec::from_iter(all.iter().map(|series| (size(series), series)));
    sized.retain(|(size, _)| *size > 0.0);
    sized.sort_by(|a, b| b.0.total_cmp(&a.0));
    sized.into_iter().take(SEARCHED_MAX).map(|(_, series)| series).collect()
}

/// Returns the time of a series above normal, in nanoseconds. It is zero if the series can hold no finding,
/// because that is little and no call is extreme.
fn potential_ns(cx: &Context<'_>, series: &Series) -> f64 {
    let has_extreme_call = series.current().iter().any(|call| {
        call.path_ns >= cx.total_ns / cx.requests * SERVICE_TUNING.outlier_slowdown
            && call.score >= TUNING.extreme_slowdown.ln()
    });
    if has_extreme_call || series.potential_ns >= cx.total_ns * SERVICE_TUNING.min_potential_share {
        return series.potential_ns;
    }
    0.0
}
