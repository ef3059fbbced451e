//! Finds the service that a latency regression comes from.
//!
//! Self time belongs to one service, so a caller that merely waits is never blamed. Transit time
//! has two ends: it counts for each as far as that end's other edges in the same direction
//! regressed too. If that does not decide, slow responses point to the callee, and otherwise both
//! ends are named. The evidence of a service's components is combined by Stouffer's method.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Confidence};

use super::candidate::{Basis, Candidate, Context, Suspects};
use super::effect::{Effect, compare};
use super::periods::Periods;
use crate::extract::series::{ComponentKey, Observation};
use crate::normal_distribution::ln_normal_tail;
use crate::tuning::SERVICE_TUNING;

/// Most services that are examined, and most that are reported.
const EXAMINED_MAX: usize = 16;
const REPORTED_MAX: usize = 3;

/// Returns the regressions between two periods.
pub(super) fn candidates(cx: &Context<'_>, periods: Periods<'_>) -> Vec<Candidate> {
    let effects = cx.series.components.iter().filter_map(|series| {
        let [target, reference] = periods.split(cx.data, series);
        compare(series.key, &target, &reference)
    });
    let effects: Vec<Effect> = effects.collect();
    let (mut rest, mut found): (Vec<&Effect>, Vec<Candidate>) =
        (effects.iter().collect(), Vec::new());
    let mut unclear = None;
    for _ in 0..EXAMINED_MAX {
        let scores = scores(cx, periods, &rest);
        let best = scores.iter().max_by(|a, b| a.1.total_ns().total_cmp(&b.1.total_ns()));
        let Some((service, score)) = best.filter(|suspect| suspect.1.total_ns() > 0.0) else {
            break;
        };
        let belongs = |effect: &mut &Effect| ends(cx, effect.key).contains(service);
        let mut own: Vec<&Effect> =
            rest.extract_if(.., belongs).filter(|effect| periods.has_regressed(effect)).collect();
        own.sort_by(|a, b| b.consistent_ns().total_cmp(&a.consistent_ns()));
        let mut candidate =
            Candidate::from_effects(Basis::Regression, own.into_iter().cloned().collect());
        let is_clear = is_regression(cx, periods, &candidate, (score, scores.len()));
        let services = suspects(cx, periods, candidate.key, (service, &scores));
        if candidate.key.part == ComponentPart::Transit {
            candidate.confidence = candidate.confidence.min(Confidence::Likely);
        }
        let is_caller = score.outbound_ns > score.inbound_ns;
        candidate.suspects = Some(Suspects { services, is_caller });
        if is_clear {
            found.push(candidate);
        } else {
            unclear.get_or_insert(Candidate { confidence: Confidence::Possible, ..candidate });
        }
        if found.len() == REPORTED_MAX {
            break;
        }
    }
    let Some(whole) = overall_effect(cx, periods, &effects) else { return found };
    if !is_widespread(cx, periods, &effects) {
        return if found.is_empty() {
            unclear.into_iter().filter(|candidate| !candidate.claims.is_empty()).collect()
        } else {
            found
        };
    }
    let is_global = is_global(&effects, &found);
    if !is_global && (!found.is_empty() || unclear.is_some()) {
        return if found.is_empty() { unclear.into_iter().collect() } else { found };
    }
    let mut effects: Vec<Effect> =
        effects.into_iter().filter(|effect| effect.consistent_ns() > 0.0).collect();
    effects.sort_by(|a, b| b.excess_ns.total_cmp(&a.excess_ns));
    let mut global = Candidate::from_effects(Basis::Global, effects);
    global.effects.insert(0, whole);
    global.confidence = match periods {
        _ if !is_global => Confidence::Possible,
        Periods::Window(..) => Confidence::Likely,
        Periods::Baseline => Confidence::Confirmed,
    };
    vec![Candidate { key: ComponentKey::REQUEST, suspects: Some(Suspects::default()), ..global }]
}

/// The excess time that points to one service, in nanoseconds.
#[derive(Default)]
struct Score {
    /// Its self time.
    own_ns: f64,
    /// The transit time of the calls to it, and of those from it.
    inbound_ns: f64,
    outbound_ns: f64,
}

impl Score {
    fn total_ns(&self) -> f64 {
        self.own_ns + self.inbound_ns + self.outbound_ns
    }
}

/// Returns the calling and the called service of a component; the same twice for self time.
fn ends<'a>(cx: &Context<'a>, key: ComponentKey) -> [&'a str; 2] {
    let callee = if key.callee == NONE { key.operation } else { key.callee };
    [key.operation, callee].map(|operation| cx.data.service(operation))
}

/// Returns the excess time that points to each service.
fn scores<'a>(
    cx: &Context<'a>,
    periods: Periods<'_>,
    effects: &[&Effect],
) -> BTreeMap<&'a str, Score> {
    // For each pair of services: the excess time, the calls, and the calls that regressed.
    let mut edges: BTreeMap<[&str; 2], [f64; 3]> = BTreeMap::new();
    for effect in effects {
        let edge = edges.entry(ends(cx, effect.key)).or_default();
        let calls = effect.latency[1].count as f64;
        edge[1] += calls;
        if periods.has_regressed(effect) {
            edge[0] += effect.consistent_ns();
            edge[2] += calls * effect.consistency();
        }
    }
    // For each service and direction: the excess time, the edges, and the edges that regressed.
    let mut sides: BTreeMap<&str, [[f64; 3]; 2]> = BTreeMap::new();
    let mut scores: BTreeMap<&str, Score> = BTreeMap::new();
    for (ends, [excess_ns, calls, regressed]) in edges {
        if ends[0] == ends[1] {
            scores.entry(ends[0]).or_default().own_ns += excess_ns;
            continue;
        }
        for (direction, service) in ends.into_iter().enumerate() {
            let side = &mut sides.entry(service).or_default()[direction];
            *side = [side[0] + excess_ns, side[1] + 1.0, side[2] + regressed / calls.max(1.0)];
        }
    }
    for (service, sides) in sides {
        let score = scores.entry(service).or_default();
        [score.outbound_ns, score.inbound_ns] =
            sides.map(|[excess_ns, edges, regressed]| excess_ns * regressed / edges.max(1.0));
    }
    scores
}

/// Whether a service's regression is significant and large enough. More is asked of a window, which
/// was searched for.
fn is_regression(
    cx: &Context<'_>,
    periods: Periods<'_>,
    candidate: &Candidate,
    (score, services): (&Score, usize),
) -> bool {
    let effects = candidate.effects.iter();
    let norm = effects.clone().map(|effect| effect.consistent_ns().powi(2)).sum::<f64>().sqrt();
    let z_score =
        effects.map(|effect| effect.consistent_ns() * effect.z_score()).sum::<f64>() / norm;
    let main = candidate.effects.first();
    let may_be_noise = main.is_some_and(|it| it.ratio() < TUNING.slow_ratio && !it.has_shifted());
    let (alpha, least_slowdown) = match periods {
        // Noisy neighbours alone slow some calls of a component severalfold, but that costs little overall.
        Periods::Baseline if may_be_noise => (TUNING.alpha, SERVICE_TUNING.diffuse_slowdown),
        Periods::Baseline => (TUNING.alpha, TUNING.min_slowdown),
        Periods::Window(window, _) if window.is_burst() => {
            (SERVICE_TUNING.strict_alpha, SERVICE_TUNING.outlier_slowdown)
        }
        Periods::Window(..) => (SERVICE_TUNING.strict_alpha, SERVICE_TUNING.diffuse_slowdown),
    };
    let slowdown = candidate.slowdown(cx.data) * score.total_ns() / candidate.excess_ns;
    ln_normal_tail(z_score) < (alpha / services as f64).ln() && slowdown >= least_slowdown
}

/// Returns the service with the best score, or both ends of its main edge if their scores tie.
fn suspects(
    cx: &Context<'_>,
    periods: Periods<'_>,
    key: ComponentKey,
    (best, scores): (&str, &BTreeMap<&str, Score>),
) -> Vec<String> {
    let [caller, callee] = ends(cx, key);
    let score = |service: &str| scores.get(service).map_or(0.0, Score::total_ns);
    let is_tie = caller != callee
        && score(caller).min(score(callee)) >= score(best) * (1.0 - TUNING.min_slowdown);
    let legs = cx.series.get(key).filter(|_| is_tie).and_then(|series| {
        let [target, reference] = periods.split(cx.data, series);
        added_legs(cx, [&target, &reference])
    });
    let suspects = match legs {
        _ if !is_tie => vec![best],
        Some([request_ns, response_ns]) if response_ns > request_ns => vec![callee],
        _ => vec![caller, callee],
    };
    suspects.into_iter().map(str::to_owned).collect()
}

/// Returns the transit time that the target adds before and after the server span, in nanoseconds.
/// A constant clock offset cancels out; `None` if a negative leg shows that the offset has changed.
fn added_legs(cx: &Context<'_>, groups: [&[Observation]; 2]) -> Option<[f64; 2]> {
    let [target, reference] = groups.map(|group| {
        [0, 1].map(|leg| {
            let times = group.iter().filter_map(|observation| {
                let row = cx.data.row(observation.row);
                let client = row.call(observation.call)?;
                let server = row.call(client.callee)?;
                let (from, to) =
                    [(client.start_ns, server.start_ns), (server.end_ns(), client.end_ns())][leg];
                Some(((i128::from(to) - i128::from(from)) as f64, observation.weight))
            });
            times.collect::<Distribution>().median()
        })
    });
    let legs = [0, 1].map(|leg| target[leg] - reference[leg]);
    let total_ns = legs[0] + legs[1];
    (total_ns > 0.0 && legs[0].min(legs[1]) >= -total_ns * TUNING.min_slowdown)
        .then(|| legs.map(|ns| ns.max(0.0)))
}

/// Whether whole requests are significantly slower, and slower calls, not the mix, account for it.
fn overall_effect(cx: &Context<'_>, periods: Periods<'_>, effects: &[Effect]) -> Option<Effect> {
    let [target, reference] = periods.split(cx.data, &cx.series.requests);
    let whole = compare(ComponentKey::REQUEST, &target, &reference)?;
    let added_ns: f64 = effects.iter().map(|effect| effect.excess_ns).sum();
    let normal_ns = whole.expected_ns * whole.latency[1].count as f64;
    let least = match periods {
        Periods::Window(window, _) if window.is_burst() => SERVICE_TUNING.outlier_slowdown,
        Periods::Baseline if whole.has_shifted() => TUNING.min_slowdown,
        Periods::Window(..) | Periods::Baseline => SERVICE_TUNING.diffuse_slowdown,
    };
    let is_slower = whole.ln_p_value < SERVICE_TUNING.strict_alpha.ln()
        && whole.consistency() >= SERVICE_TUNING.diffuse_slowdown
        && whole.shift_ns >= TUNING.min_excess_ns
        && added_ns.min(whole.excess_ns) >= normal_ns * least;
    is_slower.then_some(Effect { claims: Vec::new(), ..whole })
}

/// Whether several services are slower, for long enough. A window that is still open at the end of
/// the input must last as long as one that has ended.
fn is_widespread(cx: &Context<'_>, periods: Periods<'_>, effects: &[Effect]) -> bool {
    let slower = effects.iter().filter(|effect| {
        effect.ratio() >= 1.0 + TUNING.min_slowdown && effect.consistent_ns() > 0.0
    });
    let services: BTreeSet<&str> =
        slower.map(|effect| cx.data.service(effect.key.operation)).collect();
    let last_ns = cx.data.current().last().map_or(0, |row| row.start_ns);
    let is_brief = matches!(periods, Periods::Window(window, _)
        if window.until_ns.unwrap_or(last_ns).saturating_sub(window.since_ns) < SERVICE_TUNING.min_window_ns);
    services.len() >= SERVICE_TUNING.min_global_services && !is_brief
}

/// Whether the median component is slower too, and no regression is out of proportion to it.
fn is_global(effects: &[Effect], found: &[Candidate]) -> bool {
    let measurable = || effects.iter().filter(|effect| effect.expected_ns >= TUNING.min_excess_ns);
    let all: Distribution = measurable().map(|effect| (effect.ratio(), 1.0)).collect();
    let median = if all.len() >= TUNING.min_requests { all.median() } else { 0.0 };

    // Among few components, the regressions themselves set the median. Then the others decide.
    let is_found = |effect: &&Effect| {
        found.iter().flat_map(|candidate| &candidate.effects).any(|own| own.key == effect.key)
    };
    let others: Distribution = measurable()
        .filter(|effect| !is_found(effect))
        .map(|effect| (effect.ratio(), 1.0))
        .collect();
    if others.len() > 0 && others.quantile(1.0) < SERVICE_TUNING.uniform_ratio {
        return false;
    }

    let ratios = found.iter().filter_map(|candidate| candidate.effects.first()).map(Effect::ratio);
    median >= SERVICE_TUNING.uniform_ratio
        && ratios.into_iter().all(|ratio| ratio < median * SERVICE_TUNING.split_ratio)
}
