//! Measures a candidate against an incident, for the four tests in [`causality`].

use std::collections::BTreeSet;
use std::slice;

use raftlens_analysis::Unit;
use raftlens_analysis::internal::results::{CauseTest, Outcome, Outcomes};
use raftlens_analysis::internal::stats::periods::{self, Period, intersection, length, widened};

use super::budget;
use super::causes::{self, Candidate};
use super::compare::{Compared, Comparison};
use super::curve::{Interval, median_length};
use super::episodes::GAP_NS;
use super::harm::total_length;
use super::member::Member;
use super::signals::{Measure, Rule, Tier, Trigger};
use crate::rules::causality;
use crate::rules::causality::Roles;

/// A signal acts where it has made this share of its change, so that a gradual rise begins early.
const ACTING_SHARE: f64 = 0.25;
/// An earlier value is as large as the candidate's from this share of it on.
const AS_LARGE: f64 = 0.8;
/// The time before an episode in which such values are counted, in nanoseconds: six of Kubernetes'
/// compactions.
const HISTORY_NS: u64 = 30 * 60 * 1_000_000_000;

/// A candidate with the results of its tests.
pub(super) struct Trial<'a> {
    pub(super) candidate: Candidate<'a>,
    /// The periods of the episode in which its signal was abnormal, in time order.
    pub(super) acting_ns: Vec<Period>,
    pub(super) outcomes: Outcomes,
}

impl<'a> Trial<'a> {
    pub(super) fn new(candidate: Candidate<'a>, comparison: &Comparison<'a>) -> Trial<'a> {
        let rule = candidate.rule;
        let acting_ns = acting(&candidate.changes, comparison);
        let mut outcomes = Outcomes {
            order: order(&candidate, &acting_ns, comparison),
            size: size(&candidate, &acting_ns, comparison),
            place: causality::place(&candidate.members(), &roles(comparison)),
            contrast: contrast(&candidate, &acting_ns, comparison),
        };

        // A member that is down is the incident, and can only have come in the middle of another.
        if rule.needs_no_test() {
            let order = if outcomes.order == Outcome::Unchecked {
                Outcome::NotNeeded
            } else {
                outcomes.order
            };
            outcomes = Outcomes {
                order,
                size: Outcome::NotNeeded,
                place: Outcome::NotNeeded,
                contrast: Outcome::NotNeeded,
            };
        }
        rule.unchecked.iter().for_each(|test| outcomes.leave_unchecked(*test));
        Trial { candidate, acting_ns, outcomes }
    }

    /// Returns whether it failed only for acting in a part of the time.
    pub(super) fn is_partial(&self) -> bool {
        matches!(self.outcomes.failure(), Some((CauseTest::Order | CauseTest::Size, _)))
    }
}

/// Returns whether the input shows when a candidate's signal changed.
fn is_dated(candidate: &Candidate<'_>, comparison: &Comparison<'_>) -> bool {
    let is_known =
        |change: &Compared<'_>| change.before.is_some() || candidate.rule.needs_no_test();
    comparison.curves.cluster.is_timed
        && !comparison.episode.is_standing
        && candidate.changes.iter().any(is_known)
}

/// Returns the periods of the episode in which any of some changes acted, with short pauses closed.
pub(super) fn acting(changes: &[Compared<'_>], comparison: &Comparison<'_>) -> Vec<Period> {
    let mut all: Vec<Period> = Vec::new();
    for change in changes {
        let intervals = change.curve.touching(&comparison.episode.period_ns).iter();
        let active = intervals.filter(|interval| is_acting(change, interval));
        all.extend(active.map(|interval| dated(change, interval)));
    }

    all.sort_by_key(|period_ns| period_ns.start);
    all.dedup_by(|next, last| {
        let is_close = next.start <= last.end.saturating_add(GAP_NS);
        if is_close {
            last.end = last.end.max(next.end);
        }
        is_close
    });
    all
}

fn is_acting(change: &Compared<'_>, interval: &Interval) -> bool {
    let signal = change.curve.signal;
    let Some(value) = interval.sum.value() else { return false };
    if signal.measure.counts_events() {
        return value > 0.0;
    }
    if signal.is_hard_limit {
        return signal.is_over_limit(value);
    }

    let before = change.before.unwrap_or(0.0);
    let moved = if signal.falls { before - value } else { value - before };
    moved >= change.size() * ACTING_SHARE || signal.is_change(before, value)
}

/// Returns the time in which what an interval shows may have happened.
fn dated(change: &Compared<'_>, interval: &Interval) -> Period {
    let signal = change.curve.signal;
    let mut period_ns = widened(&interval.period_ns, (signal.lag * 1e9) as u64);

    // Work is counted when it ends, and may be longer than the interval.
    if signal.measure == Measure::Rate && signal.unit == Unit::Fraction {
        let work_ns = (interval.sum.amount * 1e9) as u64;
        period_ns.start = period_ns.start.min(period_ns.end.saturating_sub(work_ns));
    }
    period_ns
}

fn order(candidate: &Candidate<'_>, acting_ns: &[Period], comparison: &Comparison<'_>) -> Outcome {
    if !is_dated(candidate, comparison) {
        return Outcome::Unchecked;
    }

    // A symptom is the same event as the incident, but a signal cannot be seen to precede itself.
    let rule = candidate.rule;
    if rule.is_symptom {
        return Outcome::Passed;
    }
    let is_effect = |change: &Compared<'_>| {
        change.curve.signal.tier >= Tier::Stage && change.curve.signal.id != rule.signal
    };
    if !comparison.changed().any(is_effect) {
        return Outcome::Unchecked;
    }

    // Each began somewhere in its first abnormal interval, and the first may be too short to show.
    let symptom_ns = comparison.period_ns();
    let intervals = candidate.changes.iter().flat_map(|change| change.curve.touching(&symptom_ns));
    let resolution_ns = comparison.step_ns.saturating_add(median_length(intervals));

    let first = acting_ns.iter().find(|period_ns| period_ns.end > symptom_ns.start);
    first.map_or(Outcome::Unchecked, |first| {
        causality::order(first.start, symptom_ns.start, resolution_ns)
    })
}

fn size(candidate: &Candidate<'_>, acting_ns: &[Period], comparison: &Comparison<'_>) -> Outcome {
    let (rule, Some(largest)) = (candidate.rule, candidate.changes.first()) else {
        return Outcome::Unchecked;
    };

    let by_delay = rule
        .reach
        .map(|reach| causality::size_by_delay(largest.size() * reach, comparison.latency_rise_s()));
    let by_time = (is_dated(candidate, comparison) && !rule.is_symptom).then(|| {
        // Requests that queued up are counted a little later.
        let parts_ns = within(acting_ns, comparison.step_ns, &comparison.periods_ns);
        causality::size_by_time(
            comparison.share_of_harm(&parts_ns) * own_share(rule, &parts_ns, comparison),
        )
    });

    let by_stage = budget::size(&rule.stages, comparison);
    let results: Vec<Outcome> = by_stage.into_iter().chain(by_delay).chain(by_time).collect();
    if let Some(failed) = results.iter().find(|outcome| **outcome != Outcome::Passed) {
        return failed.clone();
    }

    let has_uses = !rule.uses.is_empty() || !rule.uses_anywhere.is_empty();
    let is_use_unknown =
        has_uses && !causes::is_use_measured(rule, largest.curve.member, comparison);
    let is_measured = comparison.curves.has_latency()
        && !is_use_unknown
        && (rule.is_symptom || !results.is_empty());
    if is_measured { Outcome::Passed } else { Outcome::Unchecked }
}

/// Returns the share of the symptoms during a job that are its own. A job blocks requests only while it
/// runs, so what goes on without it has another cause.
fn own_share(rule: &Rule, parts_ns: &[Period], comparison: &Comparison<'_>) -> f64 {
    let rest_ns = without(&comparison.periods_ns, parts_ns);
    let is_job = rule.tier == Tier::Maintenance && rule.reach.is_some();
    if !is_job || total_length(&rest_ns) < comparison.step_ns.max(GAP_NS) {
        return 1.0;
    }

    let during = comparison.severity(parts_ns);
    if during > 0.0 { (1.0 - comparison.severity(&rest_ns) / during).max(0.0) } else { 1.0 }
}

/// Returns what is left of `periods_ns` without `parts_ns`.
pub(super) fn without(periods_ns: &[Period], parts_ns: &[Period]) -> Vec<Period> {
    let mut rest_ns = periods_ns.to_vec();
    for part_ns in parts_ns {
        periods::subtract(&mut rest_ns, part_ns);
    }
    rest_ns
}

/// Returns the parts of `periods_ns` that are in `acting_ns` or within `margin_ns` of it.
pub(super) fn within(acting_ns: &[Period], margin_ns: u64, periods_ns: &[Period]) -> Vec<Period> {
    let mut parts = Vec::new();
    for acting_ns in acting_ns.iter().map(|acting_ns| widened(acting_ns, margin_ns)) {
        parts.extend(periods_ns.iter().map(|period_ns| intersection(period_ns, &acting_ns)));
    }

    parts.retain(|part| !part.is_empty());
    periods::merge(&mut parts);
    parts
}

fn roles<'a>(comparison: &Comparison<'a>) -> Roles<'a> {
    let (members, period_ns) = (&comparison.curves.cluster.members, comparison.period_ns());
    let has_latency = comparison.curves.has_latency();
    let is_symptom = |change: &&Compared<'_>| match change.curve.signal.trigger {
        Trigger::Never => false,
        Trigger::Fallback => !has_latency,
        Trigger::Latency | Trigger::Always => true,
    };
    let affected =
        comparison.changed().filter(is_symptom).map(|change| &*change.curve.member.name.name);

    let has_led = |member: &&Member| {
        let mut samples = member.all("is_leader").flat_map(|(_, points)| points);
        member.is_leader_at(period_ns.start) == Some(true)
            || samples.any(|(ns, value)| *value > 0 && period_ns.contains(ns))
    };
    let leaders: BTreeSet<&str> =
        members.iter().filter(has_led).map(|member| &*member.name.name).collect();

    Roles {
        members: members.len(),
        affected: affected.collect(),
        leaders: Some(leaders).filter(|leaders| !leaders.is_empty()),
    }
}

fn contrast(
    candidate: &Candidate<'_>,
    acting_ns: &[Period],
    comparison: &Comparison<'_>,
) -> Outcome {
    let largest = candidate.changes.first();
    let Some((change, before)) = largest.and_then(|change| Some((change, change.before?))) else {
        return Outcome::Unchecked;
    };
    let Some(longest_ns) = acting_ns.iter().max_by_key(|period_ns| length(period_ns)) else {
        return Outcome::Passed;
    };

    // A short job is compared with its earlier runs, and not with the mean around them.
    let curve = change.curve;
    let moved = |period_ns: &Period| {
        let value = curve.value_in(slice::from_ref(period_ns)).unwrap_or(before);
        if curve.signal.falls { before - value } else { value - before }
    };

    // A run may lie within one interval or across two, so each window has a margin.
    let longest_ns = &widened(longest_ns, comparison.step_ns / 2);
    let least = moved(longest_ns).max(f64::MIN_POSITIVE) * AS_LARGE;

    let end_ns = comparison.episode.period_ns.start;
    let (mut harmless, mut free_ns) = (0, 0);
    for interval in curve.touching(&(end_ns.saturating_sub(HISTORY_NS)..end_ns)) {
        let start_ns = interval.period_ns.start;
        let window_ns = start_ns..start_ns.saturating_add(length(longest_ns));
        let is_counted = start_ns >= free_ns && window_ns.end <= end_ns;

        if is_counted && moved(&window_ns) >= least && comparison.is_calm(&window_ns) {
            harmless += 1;
            free_ns = window_ns.end.saturating_add(GAP_NS);
        }
    }
    causality::contrast(harmless)
}
