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

pub(super) mod candidate;
pub(super) mod effect;
mod merge;
mod outcomes;
mod patterns;
pub(super) mod regression;
mod traffic;
mod within;

use super::extract::series::Series;
use super::finding::Window;
use super::select::change_point::find_window;
use super::tuning::TUNING;
use candidate::{Candidate, Context, Periods};
use raftlens_model::threads::Threads;

/// Most series that are searched for attributes, outliers and change points: those with the most
/// time above normal, or the most failures.
const SEARCHED_MAX: usize = 32;

/// Returns the merged candidates in the order of the report.
pub(super) fn candidates(
    cx: &Context<'_>,
    finds_changes: bool,
    threads: &Threads,
) -> Vec<Candidate> {
    let largest = |all: &'_ [Series], size: &dyn Fn(&Series) -> f64| {
        let mut sizes: Vec<(usize, f64)> = all.iter().map(size).enumerate().collect();
        sizes.sort_by(|a, b| b.1.total_cmp(&a.1));
        sizes.into_iter().take_while(|it| it.1 > 0.0).take(SEARCHED_MAX).map(|it| it.0)
    };
    let failed = |series: &Series| series.current().iter().map(|it| it.weight * it.score).sum();
    let (components, failures) = (&cx.series.components, &cx.series.failures);
    let times = largest(components, &|series| series.potential_ns).map(|at| &components[at]);
    let times: Vec<&Series> = times.chain([&cx.series.requests]).collect();
    let failures: Vec<&Series> = largest(failures, &failed).map(|at| &failures[at]).collect();

    let mut all = within::latency(cx, &times, threads);
    all.extend(patterns::candidates(cx));
    if cx.data.has_baseline() {
        all.extend(changes(cx, Periods::Baseline));
    }
    let windows =
        finds_changes.then(|| windows(cx, &times, &failures, threads)).unwrap_or_default();
    let incident = windows.into_iter().map(|window| changes(cx, Periods::Window(window)));
    let incident = incident.into_iter().find(|found| !found.is_empty()).unwrap_or_default();
    let window = incident.first().and_then(|candidate| candidate.window);
    all.extend(incident);
    all.extend(within::failures(cx, &failures, window));
    merge::merge(cx, all)
}

/// Returns the most promising windows, at most one each for times, failures and the request mix.
fn windows(
    cx: &Context<'_>,
    times: &[&Series],
    failures: &[&Series],
    threads: &Threads,
) -> Vec<Window> {
    let best = |all: &[&Series], least_difference: f64, is_failure: bool| {
        let found = threads.map(all, |series| {
            let window = find_window(cx.data, series.current(), least_difference)?;
            let [inside, outside] = Periods::Window(window).split(cx.data, series);
            let size = match is_failure {
                true => inside.iter().map(|it| it.weight * it.score).sum(),
                false => effect::compare(series.key, &inside, &outside)?.consistent_ns(),
            };
            let is_brief = |until_ns: u64| until_ns - window.since_ns < TUNING.min_window_ns;
            (!window.until_ns.is_some_and(is_brief)).then_some((size, window))
        });
        found.into_iter().flatten().max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, window)| window)
    };
    // A component dates an incident more precisely than whole requests, which come last.
    let (components, requests) = times.split_at(times.len().saturating_sub(1));
    let of_times = best(components, TUNING.regression_ratio.ln(), false)
        .or_else(|| best(requests, TUNING.diffuse_slowdown.ln_1p(), false));
    let of_mix = find_window(cx.data, &traffic::costs(cx), TUNING.min_slowdown.ln_1p());
    of_times.into_iter().chain(best(failures, TUNING.min_share, true)).chain(of_mix).collect()
}

/// Compares two periods in every way.
fn changes(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let mut found = regression::candidates(cx, periods);
    found.extend(outcomes::error_rates(cx, periods));
    found.extend(outcomes::missing_calls(cx, periods));
    found.extend(traffic::candidates(cx, periods));
    if let Periods::Window(window) = periods {
        for candidate in &mut found {
            candidate.window = Some(window);
            candidate.is_new = candidate.is_new && cx.is_effect_new(candidate);
        }
    }
    found
}
