//! Divides an episode among its causes, each of which becomes an incident.
//!
//! The most upstream candidate that passes its tests takes the time in which it acted, and the rest is
//! judged again. So is the time around a candidate that came too late for the whole episode, but made
//! it much worse. A fault of other members at the same time is an incident too.

use std::collections::BTreeSet;
use std::slice;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::{MeasuredIncident, Outcome, Rejected};
use raftlens_analysis::internal::stats::periods::{self, Period, length};

use super::causes::{self, Candidate};
use super::compare::Comparison;
use super::harm::total_length;
use super::incident;
use super::signals::{Blame, FAILURES, Rule, Tier};
use super::trial::{self, Trial};

/// Maximum number of times that an episode is divided.
const DEPTH_MAX: usize = 6;
/// A part is an incident of its own if its symptoms are this many times those beside it: the factor
/// by which any signal must change.
const SURGE_RATIO: f64 = 3.0;
/// A rest is judged from this many nanoseconds on, and from one and a half steps.
const REST_MIN_NS: u64 = 15_000_000_000;

/// An incident, with the rule that explains it.
type Judged = (Option<&'static Rule>, MeasuredIncident);

/// A candidate that passed its tests.
struct Accepted<'a> {
    trial: Trial<'a>,
    /// The part of the time that it passed them for; `None` for all of it.
    part: Option<Comparison<'a>>,
}

/// Returns the incidents of an episode; none if it is slight and has no cause.
pub(super) fn incidents(comparison: &Comparison<'_>) -> Vec<MeasuredIncident> {
    // On a busy host, a symptom such as the round trip rises a little together with the mean latency.
    // That is no harm while the p99 stays in its bucket.
    let is_noise = |(rule, incident): &Judged| {
        rule.is_some_and(|rule| rule.tier == Tier::Symptom)
            && incident.latency.as_ref().is_some_and(|latency| latency.is_unchanged)
            && incident::is_slight(comparison)
            && !comparison.episode.has_state
    };

    let all = divide(comparison, DEPTH_MAX).into_iter();
    all.filter(|judged| !is_noise(judged)).map(|(_, incident)| incident).collect()
}

fn divide(whole: &Comparison<'_>, depth: usize) -> Vec<Judged> {
    let mut rejected = Vec::new();
    let Some(Accepted { trial, part }) = first_cause(whole, &mut rejected) else {
        return incident::unexplained(whole, rejected)
            .map(|incident| (None, incident))
            .into_iter()
            .collect();
    };
    if trial.candidate.rule.is_rejection {
        return divide_failures(whole, trial, rejected, depth);
    }

    // The rest of the time.
    let own_ns = match &part {
        Some(part) => part.periods_ns.clone(),
        None => trial::within(&trial.acting_ns, whole.step_ns / 2, &whole.periods_ns),
    };
    let rest_ns = trial::without(&whole.periods_ns, &own_ns);
    let is_long = total_length(&rest_ns) >= REST_MIN_NS.max(whole.step_ns / 2 * 3);
    let can_divide = depth > 0 && !own_ns.is_empty() && !whole.episode.is_standing;
    let mut others = match can_divide && (is_long || part.is_some()) {
        true => divide(&whole.during(rest_ns.clone()), depth - 1),
        false => Vec::new(),
    };

    // A short rest is the recovery from this cause, unless it has a root cause of its own.
    let rule = trial.candidate.rule;
    if part.is_none() {
        let is_recovery = total_length(&rest_ns) <= total_length(&own_ns) || rule.is_symptom;
        others.retain(|(other, _)| match other {
            Some(other) if other.cause == rule.cause => false,
            other => !is_recovery || other.is_some_and(Rule::is_root),
        });
    }

    // Refused requests are their own harm, so a slight rise in latency around them is no part of it.
    let is_exact = rule.cause() == Cause::RequestsRefused && can_divide;
    let narrowed = part.or_else(|| (is_exact || !others.is_empty()).then(|| whole.during(own_ns)));
    let retried =
        narrowed.as_ref().and_then(|own| Some((own, passed(rule, own, &BTreeSet::new())?)));
    let mut all = match retried {
        Some((own, trial)) => with_concurrent(own, &trial, rejected),
        None => with_concurrent(whole, &trial, rejected),
    };
    all.append(&mut others);
    all
}

/// Gives the failures to a cause that rejects requests, and looks for another cause of the latency.
fn divide_failures(
    whole: &Comparison<'_>,
    mut trial: Trial<'_>,
    rejected: Vec<Rejected>,
    depth: usize,
) -> Vec<Judged> {
    let rule = trial.candidate.rule;
    let failures: Vec<_> = whole.changes_of(FAILURES).copied().collect();
    trial.acting_ns = trial::acting(&failures, whole);

    let failing_ns = trial::within(&trial.acting_ns, 0, &whole.periods_ns);
    let own = if failing_ns.is_empty() { whole.clone() } else { whole.during(failing_ns) };
    let mut all = vec![(Some(rule), incident::explained(&own, &trial, rejected))];

    let needed = rule.needs_anywhere.iter().map(String::as_str);
    let latency = whole.without(needed.chain([FAILURES, &rule.signal]));
    if depth > 0 && latency.latency_rise_s() > 0.0 && !whole.episode.is_standing {
        let others = divide(&latency, depth - 1).into_iter();
        all.extend(others.filter(|(other, _)| other.is_some_and(Rule::is_root)));
    }
    all
}

/// Returns the most upstream candidate that passes its tests, and adds those before it to `rejected`.
fn first_cause<'a>(whole: &Comparison<'a>, rejected: &mut Vec<Rejected>) -> Option<Accepted<'a>> {
    for rule in &whole.curves.table.causes {
        let Some(candidate) = causes::candidate(rule, whole, &BTreeSet::new()) else { continue };
        let mut trial = Trial::new(candidate, whole);

        // Its failures are an incident of their own, whenever they began.
        if rule.is_rejection {
            trial.outcomes.order = Outcome::NotNeeded;
        }
        let Some((test, reason)) = trial.outcomes.failure() else {
            return Some(Accepted { trial, part: None });
        };
        if let Some(accepted) = as_part(&trial, whole) {
            return Some(accepted);
        }

        let label = rule.cause().as_str();
        if rejected.iter().all(|known| known.label != label) {
            rejected.push(Rejected { label, test, reason: reason.to_owned() });
        }
    }
    None
}

/// Returns the trial of a rule, if its candidate fails no test.
fn passed<'a>(
    rule: &'static Rule,
    comparison: &Comparison<'a>,
    excluded: &BTreeSet<&str>,
) -> Option<Trial<'a>> {
    let trial = Trial::new(causes::candidate(rule, comparison, excluded)?, comparison);
    trial.outcomes.failure().is_none().then_some(trial)
}

/// Tests a candidate for the worst of the periods in which it acted, if that stands out.
fn as_part<'a>(trial: &Trial<'a>, whole: &Comparison<'a>) -> Option<Accepted<'a>> {
    let rule = trial.candidate.rule;
    let parts_ns = trial::within(&trial.acting_ns, 0, &whole.periods_ns);
    let surges =
        parts_ns.into_iter().filter(|part_ns| rule.needs_no_test() || is_surge(part_ns, whole));
    let part_ns = surges
        .filter(|part_ns| trial.is_partial() && length(part_ns) < total_length(&whole.periods_ns))
        .max_by(|one, other| {
            whole.severity(slice::from_ref(one)).total_cmp(&whole.severity(slice::from_ref(other)))
        })?;

    let part = whole.during(vec![part_ns]);
    Some(Accepted { trial: passed(rule, &part, &BTreeSet::new())?, part: Some(part) })
}

/// Returns whether the symptoms in a period are far worse than just before and after it.
fn is_surge(period_ns: &Period, whole: &Comparison<'_>) -> bool {
    // The half step next to it has some of its symptoms, since members are scraped at different times.
    let near_ns = periods::widened(period_ns, whole.step_ns / 2);
    let far_ns = periods::widened(&near_ns, REST_MIN_NS.max(whole.step_ns));
    let beside = [far_ns.start..near_ns.start, near_ns.end..far_ns.end];

    let beside = beside
        .iter()
        .map(|period_ns| whole.severity(slice::from_ref(period_ns)))
        .fold(0.0, f64::max);
    whole.severity(slice::from_ref(period_ns)) > beside * SURGE_RATIO
}

/// Returns the incident of a cause, and those of independent faults on other members at that time.
fn with_concurrent(
    comparison: &Comparison<'_>,
    first: &Trial<'_>,
    rejected: Vec<Rejected>,
) -> Vec<Judged> {
    let mut all =
        vec![(Some(first.candidate.rule), incident::explained(comparison, first, rejected))];
    if !is_local(&first.candidate, comparison) {
        return all;
    }

    // While no request suffers, a change beside a condition is no fault.
    let is_harmless = comparison.episode.has_state
        && comparison.curves.has_latency()
        && comparison.harm_s(&comparison.periods_ns) == 0.0;

    let mut blamed: BTreeSet<String> =
        first.candidate.members().into_iter().map(str::to_owned).collect();
    for rule in &comparison.curves.table.causes {
        // A slow member slows the stages of the others, but not their resources or their own links.
        let can_be_own =
            rule.is_root() || rule.blame == Blame::Links || comparison.episode.is_guideline;
        let is_known =
            all.iter().any(|(known, _)| known.is_some_and(|known| known.signal == rule.signal));
        if !can_be_own || is_known || rule.is_rejection || is_harmless && !rule.needs_no_test() {
            continue;
        }

        let excluded: BTreeSet<&str> = blamed.iter().map(String::as_str).collect();
        let Some(trial) = passed(rule, comparison, &excluded) else { continue };
        all.push((Some(rule), incident::explained(comparison, &trial, Vec::new())));
        if !is_local(&trial.candidate, comparison) {
            break;
        }
        blamed.extend(trial.candidate.members().into_iter().map(str::to_owned));
    }
    all
}

/// Returns whether a cause lies with some members, and does not load the others.
fn is_local(candidate: &Candidate<'_>, comparison: &Comparison<'_>) -> bool {
    let is_own = candidate.rule.tier <= Tier::Resource || comparison.episode.is_guideline;
    is_own && (1..comparison.curves.cluster.members.len()).contains(&candidate.members().len())
}
