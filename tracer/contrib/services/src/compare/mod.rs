//! Stage 4: scores every split and every pattern by the excess time that it accounts for, and merges
//! those that claim the same time.
//!
//! | file | compares |
//! |---|---|
//! | `effect.rs` | any two groups of observations; all other files use it |
//! | `within.rs` | calls with an attribute, or in a second mode, with their peers |
//! | `patterns.rs` | labelled time with the duration of its requests |
//! | `regression.rs` | each component in two periods, and finds the service at fault |
//! | `outcomes.rs` | error rates and missing calls in two periods |
//! | `traffic.rs` | call counts and request rates in two periods |
//! | `parallelism.rs` | the overlap of sibling calls in two periods |
//! | `extra_calls.rs` | requests that make a call with those that do not |
//! | `new_errors.rs` | error messages with those of the baseline |
//! | `excess.rs` | the time of each component in slow and in typical requests |
//! | `novelty.rs` | the rate of any candidate with that in the baseline |

pub(crate) mod candidate;
pub(super) mod effect;
mod excess;
mod extra_calls;
mod merge;
pub(crate) mod new_errors;
pub(super) mod novelty;
mod outcomes;
mod parallelism;
mod patterns;
pub(super) mod regression;
mod traffic;
pub(super) mod within;

use raftlens_analysis::internal::results::finding::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_formats::internal::threads::Threads;

use super::extract::series::{Observation, Series};
use super::select::change_point::find_window;
use crate::compare::candidate::{Basis, Candidate, Context, Periods};
use crate::compare::effect::Effect;

/// Most series that are searched for attributes, outliers and change points: those with the most
/// time above normal, or the most failures.
const SEARCHED_MAX: usize = 32;
/// Most windows that are compared with the rest of the input.
const WINDOWS_MAX: usize = 4;

/// Returns the merged candidates in the order of the report.
pub(super) fn candidates(
    cx: &Context<'_>,
    finds_changes: bool,
    threads: &Threads,
) -> Vec<Candidate> {
    let largest = |all: &'_ [Series], size: &dyn Fn(&Series) -> f64| {
        let mut sizes: Vec<(usize, f64)> = all.iter().map(size).enumerate().collect();
        sizes.sort_by(|a, b| b.1.total_cmp(&a.1));
        sizes.into_iter().take_while(|entry| entry.1 > 0.0).take(SEARCHED_MAX).map(|entry| entry.0)
    };
    let failed =
        |series: &Series| series.current().iter().map(|call| call.weight * call.score).sum();
    // A series without enough time above normal, or any extreme call, cannot hold a finding.
    let potential_ns = |series: &Series| {
        let is_extreme = |call: &Observation| {
            call.path_ns >= cx.total_ns / cx.requests * TUNING.outlier_slowdown
                && call.score >= TUNING.extreme_slowdown.ln()
        };
        let can_matter = series.potential_ns >= cx.total_ns * TUNING.min_potential_share
            || series.current().iter().any(is_extreme);
        if can_matter { series.potential_ns } else { 0.0 }
    };
    let (components, failures) = (&cx.series.components, &cx.series.failures);
    let times = largest(components, &potential_ns).map(|at| &components[at]);
    let times: Vec<&Series> = times.chain([&cx.series.requests]).collect();
    let failures: Vec<&Series> = largest(failures, &failed).map(|at| &failures[at]).collect();

    let mut all = within::latency(cx, &times, threads);
    all.extend(patterns::candidates(cx));
    all.extend(extra_calls::candidates(cx));
    all.extend(excess::candidate(cx));
    if cx.data.has_baseline() {
        all.extend(changes(cx, Periods::Baseline));
    }
    let windows = if finds_changes { windows(cx, &times, &failures, threads) } else { Vec::new() };
    let incidents = threads.map(&windows, |window| changes(cx, Periods::Window(*window)));
    // A later window must be clearly better: the earlier ones come from more specific series.
    let size = |found: &[Candidate]| {
        let consistency =
            |candidate: &Candidate| candidate.effects.first().map_or(1.0, Effect::consistency);
        found
            .iter()
            .map(|candidate| cx.impact_ns(candidate) * consistency(candidate))
            .fold(0.0, f64::max)
    };
    let incident = incidents.into_iter().fold(Vec::new(), |best, next| {
        if size(&next) > size(&best) * TUNING.split_ratio { next } else { best }
    });
    let window = incident.first().and_then(|candidate| candidate.window);
    all.extend(incident.into_iter().map(|candidate| in_own_window(cx, candidate)));
    all.extend(within::failures(cx, &failures, window));
    merge::merge(cx, all)
}

/// Moves a regression to the period in which its own component was slow. Two services may slow down
/// at overlapping times, and the period of one would dilute the figures of the other.
fn in_own_window(cx: &Context<'_>, candidate: Candidate) -> Candidate {
    let consistency =
        |candidate: &Candidate| candidate.effects.first().map_or(0.0, Effect::consistency);
    if candidate.basis != Basis::Regression || candidate.is_outcome() {
        return candidate;
    }

    let calls = cx.series.get(candidate.key).map_or(&[][..], Series::current);
    let own = find_window(cx.data, calls, TUNING.regression_ratio.ln());
    let Some(window) = own.filter(|own| Some(*own) != candidate.window && !is_brief(own)) else {
        return candidate;
    };

    let is_better = |other: &Candidate| {
        (&other.basis, other.key, other.is_outcome()) == (&candidate.basis, candidate.key, false)
            && other.confidence >= candidate.confidence
            && consistency(other) >= consistency(&candidate)
    };
    let better = changes(cx, Periods::Window(window)).into_iter().find(is_better);
    better.unwrap_or(candidate)
}

/// Whether a period ended too soon to be an incident.
fn is_brief(window: &Window) -> bool {
    window.until_ns.is_some_and(|ns| ns - window.since_ns < TUNING.min_window_ns)
}

/// Returns the most promising distinct windows: of components, of whole requests, of failures and
/// of the request mix.
fn windows(
    cx: &Context<'_>,
    times: &[&Series],
    failures: &[&Series],
    threads: &Threads,
) -> Vec<Window> {
    let ranked = |all: &[&Series], least_difference: f64, is_failure: bool| {
        let found = threads.map(all, |series| {
            let window = find_window(cx.data, series.current(), least_difference)?;
            let [inside, outside] = Periods::Window(window).split(cx.data, series);
            let size = match is_failure {
                true => inside.iter().map(|call| call.weight * call.score).sum(),
                false => effect::compare(series.key, &inside, &outside)?.consistent_ns(),
            };
            Some((size, window))
        });
        let mut found: Vec<(f64, Window)> = found.into_iter().flatten().collect();
        found.sort_by(|a, b| b.0.total_cmp(&a.0));
        found.into_iter().map(|(_, window)| window)
    };
    let (components, requests) = times.split_at(times.len().saturating_sub(1));
    let all = ranked(components, TUNING.regression_ratio.ln(), false)
        .chain(ranked(requests, TUNING.diffuse_slowdown.ln_1p(), false))
        .chain(ranked(failures, TUNING.min_share, true).take(1))
        .chain(find_window(cx.data, &traffic::costs(cx), TUNING.min_slowdown.ln_1p()));
    let last_ns = cx.data.current().last().map_or(0, |row| row.start_ns);
    let range = |window: &Window| window.since_ns..window.until_ns.unwrap_or(last_ns);
    let mut distinct: Vec<Window> = Vec::new();
    for window in all {
        let is_similar = |other: &Window| {
            let [a, b] = [&window, other].map(range);
            let shared_ns = a.end.min(b.end).saturating_sub(a.start.max(b.start));
            shared_ns as f64 >= (a.end.max(b.end) - a.start.min(b.start)) as f64 * TUNING.agreement
        };
        if !is_brief(&window) && !distinct.iter().any(is_similar) && distinct.len() < WINDOWS_MAX {
            distinct.push(window);
        }
    }
    distinct
}

/// Compares two periods in every way.
fn changes(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let mut found = regression::candidates(cx, periods);
    found.extend(outcomes::error_rates(cx, periods));
    found.extend(outcomes::missing_calls(cx, periods));
    found.extend(traffic::candidates(cx, periods));
    found.extend(parallelism::candidates(cx, periods));
    if let Periods::Window(window) = periods {
        for candidate in &mut found {
            candidate.window = Some(window);
            candidate.is_new &= match candidate.effects.is_empty() && cx.data.has_baseline() {
                true => !novelty::is_in_baseline(cx, candidate),
                false => cx.is_effect_new(candidate),
            };
        }
    }
    found
}
