//! Compares the error rates of two groups of calls, and finds the operations that fail at all times.

use std::collections::BTreeSet;

use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Confidence};

use super::candidate::{Basis, Candidate, Context, Suspects};
use super::effect::Rate;
use super::periods::Periods;
use super::subsets::{ROUNDS_MAX, before, join, remove, simultaneous_groups};
use crate::extract::series::{Observation, Series};
use crate::select::attributes::Split;
use crate::tuning::SERVICE_TUNING;

fn has_failed(call: &Observation) -> bool {
    call.score > 0.0
}

/// Returns the candidate for the failures among `target`, with the error rates of both groups.
fn candidate(
    cx: &Context<'_>,
    basis: Basis,
    series: &Series,
    [target, reference]: [&[Observation]; 2],
) -> Candidate {
    let failed = target.iter().filter(|call| has_failed(call));
    let calls = Vec::from_iter(failed.map(|call| (call.row, call.call)));
    Candidate {
        confidence: Confidence::Confirmed,
        rates: Some([reference, target].map(|group| Rate::new(group, has_failed).fraction())),
        ..Candidate::from_failures(basis, cx.data, series.key, &calls)
    }
}

/// Returns the operations whose error rate rose.
pub(super) fn in_period(cx: &Context<'_>, periods: Periods<'_>) -> Vec<Candidate> {
    // A period was searched for, so more is asked of it.
    let alpha =
        if periods == Periods::Baseline { TUNING.alpha } else { SERVICE_TUNING.strict_alpha };

    let mut found = Vec::new();
    for series in &cx.series.failures {
        let [target, reference] = periods.split(cx.data, series);
        let groups = [&*target, &*reference];
        let [now, before] = groups.map(|group| Rate::per_request_rate(group, has_failed));

        if now.fraction() - before.fraction() >= SERVICE_TUNING.min_share
            && now.exceeds(before, alpha / cx.series.failures.len() as f64)
            && cx.is_new(groups, has_failed)
        {
            let suspects = Some(suspect(cx, series.key.operation));
            found.push(Candidate { suspects, ..candidate(cx, Basis::Regression, series, groups) });
        }
    }
    found
}

/// Returns the service that an operation calls if it is a client of exactly one, and else its own.
fn suspect(cx: &Context<'_>, operation: u32) -> Suspects {
    let keys = cx.series.components.iter().map(|series| series.key);
    let calls = keys.filter(|key| (key.operation, key.part) == (operation, ComponentPart::Transit));
    let callees = BTreeSet::from_iter(calls.map(|key| cx.data.service(key.callee)));

    let only = callees.first().filter(|_| callees.len() == 1).copied();
    Suspects::service(only.unwrap_or(cx.data.service(operation)))
}

/// Returns the failures of an instance or an attribute, and those without any. Failures that are as frequent
/// outside of `incident` are chronic.
pub(super) fn at_all_times(
    cx: &Context<'_>,
    all: &[&Series],
    incident: Option<Window>,
) -> Vec<Candidate> {
    let (mut of_attributes, mut found) = (Vec::new(), Vec::new());
    for series in all {
        let mut rest = series.current().to_vec();
        for _ in 0..ROUNDS_MAX {
            let Some((split, [target, reference])) = best_attribute(cx, &rest, all.len()) else {
                break;
            };
            let earlier = before(cx, (series, &target), split.condition, has_failed);
            of_attributes.push(Candidate {
                split: Some(split),
                is_new: cx.is_new([&target, &earlier], has_failed),
                is_chronic: is_chronic(cx, &target, incident),
                ..candidate(cx, Basis::Attribute, series, [&target, &reference])
            });
            remove(&mut rest, &target);
        }
        found.extend(without_attribute(cx, series, &rest, incident));
    }

    found.extend(join(cx, of_attributes));
    found
}

/// Returns the best attribute whose calls fail significantly more often, with both groups.
fn best_attribute(
    cx: &Context<'_>,
    calls: &[Observation],
    tests: usize,
) -> Option<(Split, [Vec<Observation>; 2])> {
    let (splits, considered) = cx.splitter.best_splits(calls, SERVICE_TUNING.min_share);
    splits.into_iter().find_map(|split| {
        let groups = simultaneous_groups(cx, split.condition, calls)?;
        let [target, reference] = [0, 1].map(|side| Rate::new(&groups[side], has_failed));
        let alpha = TUNING.alpha / (considered * tests) as f64;
        target.exceeds(reference, alpha).then_some((split, groups))
    })
}

/// Returns the failures among `calls` if they matter. Any system has some errors, and a caller may handle them.
fn without_attribute(
    cx: &Context<'_>,
    series: &Series,
    calls: &[Observation],
    incident: Option<Window>,
) -> Option<Candidate> {
    let failed = Rate::per_request_rate(calls, has_failed).with;
    let is_fatal =
        |call: &Observation| has_failed(call) && cx.data.row(call.row).is_fatal(call.call);
    let fatal = Rate::per_request_rate(calls, is_fatal).with;
    let least = (cx.requests * SERVICE_TUNING.min_share).max(TUNING.min_requests as f64);

    // An operation that never succeeds is broken, whoever handles that.
    let is_dead = failed >= least && series.current().iter().all(has_failed);
    if fatal < least && !is_dead {
        return None;
    }

    // Errors that nearly all callers handle are part of how the system works.
    let is_new = cx.is_new([calls, series.baseline()], has_failed);
    let is_handled = fatal < failed * (1.0 - TUNING.agreement)
        && !is_dead
        && !(cx.data.has_baseline() && is_new);
    Some(Candidate {
        is_new,
        is_chronic: is_handled || is_chronic(cx, calls, incident),
        ..candidate(cx, Basis::Failures, series, [calls, &[]])
    })
}

fn is_chronic(cx: &Context<'_>, calls: &[Observation], incident: Option<Window>) -> bool {
    let Some(window) = incident else { return false };
    let (inside, outside): (Vec<_>, Vec<_>) =
        calls.iter().partition(|call| window.contains(cx.data.row(call.row).start_ns));
    !cx.is_new([&inside, &outside], has_failed)
}
