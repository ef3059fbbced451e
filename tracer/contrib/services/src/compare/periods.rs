//! Finds the periods in which a step was slow, and compares each with the rest of the input.
//!
//! A period is found in the calls of one step, and a step may have several. All steps are then compared in
//! that period, because a slow service also shows in the transit times of its neighbours.

use std::borrow::Cow;

use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_formats::Threads;

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Effect, compare};
use super::{call_counts, errors, missing_calls, novelty, slower_service};
use crate::extract::dataset::Dataset;
use crate::extract::series::{ComponentKey, Observation, Series};
use crate::select::change_point::find_window;
use crate::tuning::SERVICE_TUNING;

/// Most periods of one step, and most that are compared in all. Each comparison reads every call.
const PERIODS_MAX: usize = 4;

/// The target and the reference of a comparison over time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Periods<'a> {
    /// The input against its baseline.
    Baseline,
    /// A period against the rest of the input, without the other slow periods of the same step.
    Window(Window, &'a [Window]),
}

impl Periods<'_> {
    /// Returns 0 for a row of the target, 1 for one of the reference, and `None` for others.
    pub(crate) fn side(self, data: &Dataset, row: u32) -> Option<usize> {
        let is_baseline = data.baseline().contains(&(row as usize));
        let Periods::Window(window, others) = self else { return Some(usize::from(is_baseline)) };

        let start_ns = data.row(row).start_ns;
        if !is_baseline && window.contains(start_ns) {
            return Some(0);
        }
        let is_reference = !is_baseline && !others.iter().any(|other| other.contains(start_ns));
        is_reference.then_some(1)
    }

    /// Returns the target's and the reference's observations.
    pub(crate) fn split<'s>(
        self,
        data: &Dataset,
        series: &'s Series,
    ) -> [Cow<'s, [Observation]>; 2] {
        if self == Periods::Baseline {
            return [series.current(), series.baseline()].map(Cow::Borrowed);
        }

        let mut groups = [Vec::new(), Vec::new()];
        for call in series.current() {
            if let Some(side) = self.side(data, call.row) {
                groups[side].push(*call);
            }
        }
        groups.map(Cow::Owned)
    }

    /// Whether the target is slower by enough. A period was searched for, so it needs the full ratio.
    pub(crate) fn has_regressed(self, effect: &Effect) -> bool {
        effect.has_regressed() || self == Periods::Baseline && effect.has_shifted()
    }

    /// Returns the period of the target, unless that is the whole input.
    pub(crate) fn window(self) -> Option<Window> {
        match self {
            Periods::Baseline => None,
            Periods::Window(window, _) => Some(window),
        }
    }
}

/// A period in which one series was slow or failed.
struct Lead {
    key: ComponentKey,
    window: Window,
    /// All such periods of that series.
    all: Vec<Window>,
    /// The time that it lost in nanoseconds, or its number of failures.
    size: f64,
}

/// Returns what changed within the input, the main incident first.
pub(super) fn candidates(
    cx: &Context<'_>,
    times: &[&Series],
    failures: &[&Series],
    threads: &Threads,
) -> Vec<Candidate> {
    let leads = leads(cx, times, failures, threads);
    let mut found =
        threads.map(&leads, |lead| compare_periods(cx, Periods::Window(lead.window, &lead.all)));

    // A later period must be clearly better: the earlier ones come from more specific series.
    let mut main = 0;
    for at in 1..found.len() {
        if consistent_impact_ns(cx, &found[at])
            > consistent_impact_ns(cx, &found[main]) * SERVICE_TUNING.split_ratio
        {
            main = at;
        }
    }

    // In any other period, only the step that it was found in counts. The rest is a part of the main
    // incident, or chance.
    for (at, (lead, candidates)) in leads.iter().zip(&mut found).enumerate() {
        candidates.retain(|candidate| {
            at == main || candidate.basis == Basis::Regression && candidate.key == lead.key
        });
    }
    if !found.is_empty() {
        found.swap(0, main);
    }
    found.into_iter().flatten().collect()
}

/// Returns the largest impact among some candidates, in nanoseconds, discounted where only some calls are slower.
fn consistent_impact_ns(cx: &Context<'_>, candidates: &[Candidate]) -> f64 {
    let impacts = candidates.iter().map(|candidate| {
        cx.impact_ns(candidate) * candidate.effects.first().map_or(1.0, Effect::consistency)
    });
    impacts.fold(0.0, f64::max)
}

/// Returns the most promising distinct periods: of steps, of whole requests, and of failures.
fn leads(
    cx: &Context<'_>,
    times: &[&Series],
    failures: &[&Series],
    threads: &Threads,
) -> Vec<Lead> {
    let mut all = Vec::from_iter(threads.map(times, |it| slow_leads(cx, it)).into_iter().flatten());
    all.sort_by(|a, b| {
        let is_of_requests = |lead: &Lead| lead.key == ComponentKey::REQUEST;
        is_of_requests(a).cmp(&is_of_requests(b)).then(b.size.total_cmp(&a.size))
    });
    let failed = threads.map(failures, |series| failure_lead(cx, series)).into_iter().flatten();
    all.extend(failed.min_by(|a, b| b.size.total_cmp(&a.size)));

    let mut distinct: Vec<Lead> = Vec::new();
    for lead in all {
        let is_known = distinct.iter().any(|known| is_similar(cx, known.window, lead.window));
        if !is_known && distinct.len() < PERIODS_MAX {
            distinct.push(lead);
        }
    }
    distinct
}

fn slow_leads(cx: &Context<'_>, series: &Series) -> Vec<Lead> {
    let all = slow_periods(cx, series);

    let mut leads = Vec::new();
    for window in &all {
        let [inside, outside] = Periods::Window(*window, &all).split(cx.data, series);
        if let Some(effect) = compare(series.key, &inside, &outside) {
            let size = effect.consistent_ns();
            leads.push(Lead { key: series.key, window: *window, all: all.clone(), size });
        }
    }
    leads
}

fn failure_lead(cx: &Context<'_>, series: &Series) -> Option<Lead> {
    let window = find_window(cx.data, series.current(), SERVICE_TUNING.min_share)?;
    let [inside, _] = Periods::Window(window, &[]).split(cx.data, series);
    let size = inside.iter().map(|call| call.weight * call.score).sum();
    (!is_brief(window)).then_some(Lead { key: series.key, window, all: Vec::new(), size })
}

/// Returns the periods in which the calls of a series were slow. Each is searched without the calls of those
/// before it, as in binary segmentation (Scott and Knott, 1974).
fn slow_periods(cx: &Context<'_>, series: &Series) -> Vec<Window> {
    // Whole requests have many steps, so one slow step changes them less.
    let least_difference = match series.key {
        ComponentKey::REQUEST => SERVICE_TUNING.diffuse_slowdown.ln_1p(),
        _ => SERVICE_TUNING.regression_ratio.ln(),
    };

    let (mut rest, mut found) = (Cow::Borrowed(series.current()), Vec::new());
    while found.len() < PERIODS_MAX
        && let Some(window) = find_window(cx.data, &rest, least_difference)
    {
        // One that encloses an earlier period is only its flanks.
        if is_brief(window) || found.iter().any(|known: &Window| window.contains(known.since_ns)) {
            break;
        }
        rest.to_mut().retain(|call| !window.contains(cx.data.row(call.row).start_ns));
        found.push(window);
    }

    // Only the last period can still be going on.
    let last_ns = found.iter().map(|window| window.since_ns).max().unwrap_or(0);
    found.retain(|window| window.until_ns.is_some() || window.since_ns == last_ns);
    found
}

/// Whether a period ended too soon to be an incident.
fn is_brief(window: Window) -> bool {
    window.until_ns.is_some_and(|ns| ns - window.since_ns < SERVICE_TUNING.min_window_ns)
}

/// Whether two periods are mostly the same time.
fn is_similar(cx: &Context<'_>, one: Window, other: Window) -> bool {
    let last_ns = cx.data.current().last().map_or(0, |row| row.start_ns);
    let [a, b] = [one, other].map(|window| window.since_ns..window.until_ns.unwrap_or(last_ns));
    let shared_ns = a.end.min(b.end).saturating_sub(a.start.max(b.start));
    shared_ns as f64 >= (a.end.max(b.end) - a.start.min(b.start)) as f64 * TUNING.agreement
}

/// Compares the times, the errors and the numbers of calls in two periods.
pub(super) fn compare_periods(cx: &Context<'_>, periods: Periods<'_>) -> Vec<Candidate> {
    let mut found = slower_service::candidates(cx, periods);
    found.extend(errors::in_period(cx, periods));
    found.extend(call_counts::candidate(cx, periods));
    let Some(window) = periods.window() else {
        // A period is found by slow or failed calls, which explain the calls that it lacks.
        found.extend(missing_calls::candidates(cx));
        return found;
    };

    for candidate in &mut found {
        candidate.window = Some(window);
        if candidate.basis == Basis::Regression && !candidate.is_outcome() {
            move_to_own_period(cx, candidate, window);
        }

        candidate.is_new &= if candidate.effects.is_empty() && cx.data.has_baseline() {
            !novelty::is_in_baseline(cx, candidate)
        } else {
            cx.is_effect_new(candidate)
        };
    }
    found
}

/// Restates a regression for the period in which its own step was slow. `searched` may be that of another
/// service, or longer than a burst of few calls.
fn move_to_own_period(cx: &Context<'_>, candidate: &mut Candidate, searched: Window) {
    let (Some(series), Some(main)) = (cx.series.get(candidate.key), candidate.effects.first())
    else {
        return;
    };

    let all = slow_periods(cx, series);
    let overlaps =
        |own: &Window| own.contains(searched.since_ns) || searched.contains(own.since_ns);
    let own = all.iter().copied().find(overlaps).unwrap_or(searched);

    // It begins with a slow call of that step. One that is still going on has no end to move.
    let slow = series.current().iter().filter(|call| call.ns >= main.cutoff_ns());
    let mut starts_ns =
        slow.map(|call| cx.data.row(call.row).start_ns).filter(|ns| own.contains(*ns));
    let Some(since_ns) = starts_ns.next() else { return };
    let until_ns = own.until_ns.map(|_| starts_ns.next_back().unwrap_or(since_ns));
    let window = Window { since_ns, until_ns };

    let mut effects = Vec::new();
    for series in candidate.effects.iter().filter_map(|effect| cx.series.get(effect.key)) {
        let [inside, outside] = Periods::Window(window, &all).split(cx.data, series);
        effects.extend(compare(series.key, &inside, &outside).filter(Effect::has_regressed));
    }

    if effects.first().is_some_and(|effect| effect.key == candidate.key) {
        *candidate = Candidate {
            window: Some(window),
            confidence: candidate.confidence,
            suspects: candidate.suspects.take(),
            ..Candidate::from_effects(Basis::Regression, effects)
        };
    }
}
