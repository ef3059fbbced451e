//! Compares a subset of the calls of a step with the others: those of an instance, those with an attribute,
//! or those in a second mode.
//!
//! Each series is peeled: the best split is taken, its target is removed, and the rest is searched
//! again, so that one large cause does not hide a second. An attribute is preferred to a bare second
//! mode if it accounts for that mode.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{Confidence, Test};
use raftlens_formats::Threads;

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Claim, Effect, Rate, compare};
use crate::extract::series::{ComponentKey, Observation, Series};
use crate::select::attributes::{Condition, Split};
use crate::select::outliers::{Mode, second_mode};
use crate::tuning::SERVICE_TUNING;

/// Most splits per series, such as bad hosts.
pub(super) const ROUNDS_MAX: usize = 8;

/// Returns the latency candidates of the given series.
pub(super) fn candidates(cx: &Context<'_>, all: &[&Series], threads: &Threads) -> Vec<Candidate> {
    let alpha = TUNING.alpha / all.len() as f64;
    let found = threads.map(all, |series| peel(cx, series, alpha)).into_iter().flatten();
    let (of_attributes, mut found): (Vec<_>, Vec<_>) =
        found.partition(|candidate| candidate.split.is_some());
    let (of_requests, of_calls) = of_attributes.into_iter().partition(is_of_whole_requests);
    // Whole requests differ for many reasons, so more is asked of them.
    for (group, least) in
        [(of_calls, TUNING.min_slowdown), (of_requests, SERVICE_TUNING.outlier_slowdown)]
    {
        found.extend(
            join(cx, group).into_iter().filter(|candidate| cx.is_material(candidate, least)),
        );
    }
    found.extend(above_threshold(cx));
    found
}

/// Whether a candidate comes from the durations of whole requests.
pub(crate) fn is_of_whole_requests(candidate: &Candidate) -> bool {
    candidate.effects.first().is_some_and(|effect| effect.key == ComponentKey::REQUEST)
}

fn peel(cx: &Context<'_>, series: &Series, alpha: f64) -> Vec<Candidate> {
    let (mut rest, mut found) = (series.current().to_vec(), Vec::new());
    for _ in 0..ROUNDS_MAX {
        let mode = second_mode(&rest).filter(|mode| mode.ln_p_value < alpha.ln());
        let is_outlier = |call: &Observation| mode.is_some_and(|mode| call.score >= mode.score);
        if let Some((split, effect)) = best_attribute(cx, series.key, &rest, (mode, alpha)) {
            let [target, _] = cx.splitter.partition(split.condition, &rest);
            remove(&mut rest, &target);
            let is_slow = |call: &Observation| call.ns >= effect.cutoff_ns();
            let is_new = cx.is_new(
                [&target, &before(cx, (series, &target), split.condition, is_slow)],
                is_slow,
            );
            found.push(Candidate {
                split: Some(split),
                is_new,
                ..located(cx, Basis::Attribute, effect)
            });
            continue;
        }
        // Whole requests have a second mode for many reasons, and the table of steps says where.
        if series.key == ComponentKey::REQUEST {
            break;
        }

        let (target, reference): (Vec<_>, Vec<_>) = rest.iter().partition(|call| is_outlier(call));
        let Some(effect) = compare(series.key, &target, &reference) else { break };
        let is_minority = effect.latency[1].count <= effect.latency[0].count;
        let mut candidate = Candidate::from_effects(Basis::Outliers, vec![effect]);

        // A few fast calls, such as cache hits, do not make the others outliers.
        let least = if is_minority { SERVICE_TUNING.outlier_slowdown } else { TUNING.slow_ratio };
        candidate.confidence = if is_minority { Confidence::Likely } else { Confidence::Possible };
        candidate.is_new = cx.is_effect_new(&candidate);
        candidate.window = burst(cx, &target, &reference);
        found.extend(cx.is_material(&candidate, least).then_some(candidate));
        rest = reference;
    }
    found
}

/// Removes some calls from all. Both are in the order of their rows.
pub(super) fn remove(all: &mut Vec<Observation>, some: &[Observation]) {
    all.retain(|it| some.binary_search_by_key(&(it.row, it.call), |it| (it.row, it.call)).is_err());
}

/// Returns the baseline's calls with a condition, if they were about as often affected as `target`.
/// Otherwise returns all of its calls, which make a stronger test and cover a new pod's name.
pub(super) fn before<'a>(
    cx: &Context<'_>,
    (series, target): (&'a Series, &[Observation]),
    condition: Condition,
    is_affected: impl Fn(&Observation) -> bool,
) -> Cow<'a, [Observation]> {
    let [same, _] = cx.splitter.partition(condition, series.baseline());
    let [now, before] = [target, &same].map(|group| Rate::new(group, &is_affected).fraction());
    if before * TUNING.novelty_ratio >= now {
        Cow::Owned(same)
    } else {
        Cow::Borrowed(series.baseline())
    }
}

/// Returns the interval of the outliers, if few other calls fall into it.
fn burst(cx: &Context<'_>, outliers: &[Observation], others: &[Observation]) -> Option<Window> {
    let rows = outliers.first()?.row..=outliers.last()?.row;
    let between =
        others.iter().filter(|call| rows.contains(&call.row)).map(|call| call.weight).sum::<f64>();
    let weight = outliers.iter().map(|call| call.weight).sum::<f64>();
    let has_ended = others.last()?.row > *rows.end();
    (weight >= (weight + between) * TUNING.agreement).then(|| Window {
        since_ns: cx.data.row(*rows.start()).start_ns,
        until_ns: has_ended.then(|| cx.data.row(*rows.end()).start_ns),
    })
}

/// Returns the best significant attribute split, unless it is only a weak correlate of the outliers.
fn best_attribute(
    cx: &Context<'_>,
    key: ComponentKey,
    observations: &[Observation],
    (mode, alpha): (Option<Mode>, f64),
) -> Option<(Split, Effect)> {
    let (splits, considered) =
        cx.splitter.best_splits(observations, SERVICE_TUNING.regression_ratio.ln());
    let outliers = |group: &[Observation]| {
        group.iter().filter(|call| mode.is_some_and(|mode| call.score >= mode.score)).count() as f64
    };
    splits.into_iter().find_map(|split| {
        let [mut target, reference] = simultaneous_groups(cx, split.condition, observations)?;

        // Requests of different operations are not comparable.
        if key == ComponentKey::REQUEST {
            let strata = BTreeSet::from_iter(reference.iter().map(|call| call.stratum));
            target.retain(|call| strata.contains(&call.stratum));
        }

        let explains_mode = outliers(&target) >= outliers(observations) * TUNING.agreement
            || outliers(&target) >= target.len() as f64 * SERVICE_TUNING.outlier_share;
        let effect = compare(key, &target, &reference).filter(|_| explains_mode)?;
        let is_clean = effect.auc >= SERVICE_TUNING.confirmed_auc;
        let is_cause = effect.ratio()
            >= if is_clean { SERVICE_TUNING.regression_ratio } else { SERVICE_TUNING.split_ratio }
            && effect.ln_p_value < (alpha / considered as f64).ln();
        is_cause.then_some((split, effect))
    })
}

/// Returns the calls with a condition, and the others of the same period. It is `None` if the condition merely
/// divides the input in time, as an order number, a new version or the address after a restart does.
pub(super) fn simultaneous_groups(
    cx: &Context<'_>,
    condition: Condition,
    calls: &[Observation],
) -> Option<[Vec<Observation>; 2]> {
    let [target, mut reference] = cx.splitter.partition(condition, calls);
    let least = reference.len().min(target.len()) as f64 * (1.0 - TUNING.agreement);

    let rows = target.first()?.row..=target.last()?.row;
    reference.retain(|call| rows.contains(&call.row));
    (reference.len() as f64 >= least).then_some([target, reference])
}

/// Builds a candidate from one effect. The excess time of whole requests is divided among the
/// components, by how much more time each takes than in the other requests of the same strata.
fn located(cx: &Context<'_>, basis: Basis, effect: Effect) -> Candidate {
    let mut candidate = Candidate::from_effects(basis, vec![effect]);
    if candidate.key != ComponentKey::REQUEST {
        return candidate;
    }
    let mut is_target = vec![false; cx.data.current().len()];
    let mut is_alike = vec![false; cx.data.operations().len()];
    for claim in &candidate.claims {
        is_target[claim.row as usize] = true;
        is_alike
            .get_mut(cx.data.row(claim.row).root as usize)
            .into_iter()
            .for_each(|flag| *flag = true);
    }
    let totals = |series: &Series, value: fn(&Observation) -> f64| {
        let mut sums = [0.0; 2];
        for call in series
            .current()
            .iter()
            .filter(|call| is_alike.get(cx.data.row(call.row).root as usize) == Some(&true))
        {
            sums[usize::from(!is_target[call.row as usize])] += call.weight * value(call);
        }
        sums
    };
    let requests = totals(&cx.series.requests, |_| 1.0);
    let mut most_ns = 0.0;
    candidate.claims.clear();
    for series in &cx.series.components {
        let [target_ns, reference_ns] = totals(series, |call| call.path_ns);
        let excess_ns = target_ns - reference_ns * requests[0] / requests[1].max(1.0);
        let calls =
            series.current().iter().filter(|call| excess_ns > 0.0 && is_target[call.row as usize]);
        let claim = |call: &Observation| Claim {
            row: call.row,
            call: call.call,
            ns: call.path_ns * excess_ns / target_ns,
        };
        candidate.claims.extend(calls.map(claim));
        if excess_ns > most_ns {
            (most_ns, candidate.key) = (excess_ns, series.key);
        }
    }
    candidate
}

/// Joins the candidates of one predicate in several components, and then those of several values of
/// one key in the same component.
pub(super) fn join(cx: &Context<'_>, mut all: Vec<Candidate>) -> Vec<Candidate> {
    for by_value in [true, false] {
        all.sort_by(|a, b| cx.impact_ns(b).total_cmp(&cx.impact_ns(a)));
        let mut joined: BTreeMap<(bool, String, Option<ComponentKey>), Candidate> = BTreeMap::new();
        for mut candidate in all {
            let Some(condition) = candidate.split.as_ref().map(|split| split.condition) else {
                continue;
            };
            let predicate = cx.splitter.predicate(condition);
            let is_value = matches!(predicate.test, Test::Equals(_));
            let identity = match by_value {
                true => (candidate.is_new, predicate.to_string(), None),
                false => (candidate.is_new, predicate.key, Some(candidate.key)),
            };
            let Some(first) = joined.get_mut(&identity) else {
                joined.insert(identity, candidate);
                continue;
            };
            first.claims.append(&mut candidate.claims);
            first.excess_ns += candidate.excess_ns;
            if let Some((rates, other)) = first.rates.as_mut().zip(candidate.rates) {
                rates[0] = rates[0].min(other[0]);
            }
            first.failure_cost += candidate.failure_cost;
            match by_value {
                true => first.effects.append(&mut candidate.effects),
                false => first.more_values.extend(is_value.then_some(condition)),
            }
        }
        all = joined.into_values().collect();
    }
    all
}

/// Describes where requests above the user's threshold spend their excess time.
fn above_threshold(cx: &Context<'_>) -> Option<Candidate> {
    let threshold_ns = cx.threshold_ns?;
    let series = &cx.series.requests;
    let is_slow = |call: &Observation| cx.data.row(call.row).duration_ns >= threshold_ns;
    let (target, reference): (Vec<_>, Vec<_>) =
        series.current().iter().partition(|call| is_slow(call));

    // A threshold that lies within the jitter of an operation sets none of its requests apart.
    let effect = compare(series.key, &target, &reference)?;
    if effect.ratio() < 1.0 + TUNING.min_slowdown {
        return None;
    }

    let candidate = located(cx, Basis::Threshold, effect);
    let is_new = cx.is_new([series.current(), series.baseline()], is_slow);
    Some(Candidate { confidence: Confidence::Possible, is_new, ..candidate })
}
