//! Merges candidates that claim the same time, and ranks the result.
//!
//! Candidates that explain time go first, each in order of impact, and those that only locate it
//! second. A candidate whose claims are mostly taken joins their owner and adds what that lacks: who
//! is affected, since when, and in what pattern. So one cause is one finding. "Everything is slower"
//! gets only the time that no specific candidate explains.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Confidence, Pattern};

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Claim, Effect};
use super::subsets::is_of_whole_requests;
use crate::tuning::SERVICE_TUNING;

/// Most findings that are reported.
const FINDINGS_MAX: usize = 8;
/// The least impact of a specific finding that leads, relative to the unexplained time.
const MIN_SPECIFIC_RATIO: f64 = 0.1;

/// Returns the findings in the order of the report.
pub(super) fn merge(cx: &Context<'_>, mut all: Vec<Candidate>) -> Vec<Candidate> {
    // Calls that were not made claim no time, and rank after everything new that does.
    let absences = Vec::from_iter(all.extract_if(.., |candidate| candidate.is_absence()));

    all.retain_mut(|candidate| restrict_to_slow_requests(cx, candidate));
    let stage = |candidate: &Candidate| match candidate.basis {
        Basis::Global | Basis::Attribute if is_of_whole_requests(candidate) => 3,
        // A limit explains waits that other candidates only locate or mistake for an N+1.
        Basis::Pattern if candidate.is_limit() => -1,
        Basis::Outliers | Basis::Failures => 1,
        Basis::DominantWait => 2,
        Basis::Threshold => 4,
        _ => 0,
    };
    let by_impact = |a: &Candidate, b: &Candidate| cx.impact_ns(b).total_cmp(&cx.impact_ns(a));
    all.sort_by(|a, b| stage(a).cmp(&stage(b)).then_with(|| by_impact(a, b)));
    let mut merged: Vec<Candidate> = Vec::new();
    // Only candidates of one class merge: an old N+1 must not absorb a new slow host.
    let class = |candidate: &Candidate| (!candidate.is_new, candidate.is_chronic);
    let mut owners: HashMap<((bool, bool), u32, u32), usize, RandomState> = HashMap::default();
    for mut candidate in all {
        if candidate.basis == Basis::Global {
            let class = class(&candidate);
            let owner =
                |claim: &Claim| Some(&merged[*owners.get(&(class, claim.row, claim.call))?]);
            if !keep_remainder(cx, &mut candidate, owner) || is_side_effect(&candidate, &merged) {
                continue;
            }
        }
        let claims = || candidate.claims.iter().filter(|claim| claim.ns > 0.0);
        let mut taken_ns = vec![0.0; merged.len()];
        for claim in claims() {
            let owner = owners.get(&(class(&candidate), claim.row, claim.call));
            owner.into_iter().for_each(|owner| taken_ns[*owner] += claim.ns);
        }
        let is_taken = taken_ns.iter().sum::<f64>()
            >= claims().map(|claim| claim.ns).sum::<f64>() * SERVICE_TUNING.duplicate_share;
        let owner = (0..merged.len()).max_by(|a, b| taken_ns[*a].total_cmp(&taken_ns[*b]));
        let owner = owner.filter(|_| is_taken && candidate.basis != Basis::Global);

        // An attribute that marks slow calls says nothing about which calls fail.
        let is_slow_subset = candidate.split.is_some() && !candidate.is_outcome();
        let is_bare_failure = |owner: &Candidate| owner.is_outcome() && owner.split.is_none();
        let owner = owner.filter(|owner| !(is_slow_subset && is_bare_failure(&merged[*owner])));
        let is_facet = |owner: usize| {
            cx.impact_ns(&candidate) >= cx.impact_ns(&merged[owner]) * SERVICE_TUNING.facet_ratio
        };
        match owner {
            Some(owner) if is_facet(owner) => merged[owner].absorb(cx, candidate),
            // Failures are never dropped for lying within slow calls.
            Some(owner) if !candidate.is_outcome() || merged[owner].is_outcome() => {}
            _ => {
                for claim in claims() {
                    owners
                        .entry((class(&candidate), claim.row, claim.call))
                        .or_insert(merged.len());
                }
                merged.push(candidate);
            }
        }
    }

    merged.extend(absences);

    // Against a baseline, tails differ by chance and as a side effect, so bare outliers do not lead.
    let only_describes = |candidate: &Candidate| match candidate.basis {
        Basis::Outliers | Basis::DominantWait => cx.data.has_baseline(),
        Basis::Threshold => true,
        _ => false,
    };
    let rank = |candidate: &Candidate| (class(candidate), only_describes(candidate));
    merged.sort_by(|a, b| rank(a).cmp(&rank(b)).then_with(|| by_impact(a, b)));
    put_specific_first(cx, &mut merged);
    merged.truncate(FINDINGS_MAX);
    merged
}

/// Moves "everything is slower" and bare transit time, which only say that time is unexplained, behind
/// the findings that name something to fix. One far smaller does not count: it would fix little.
fn put_specific_first(cx: &Context<'_>, ranked: &mut [Candidate]) {
    for at in (0..ranked.len()).rev() {
        if !ranked[at].is_unexplained() {
            continue;
        }

        let least_ns = cx.impact_ns(&ranked[at]) * MIN_SPECIFIC_RATIO;
        let is_located = ranked[at].basis == Basis::Regression;
        let leads = |other: &Candidate| {
            other.is_new
                && other.names_a_fix()
                && !(is_located && other.only_locates())
                && cx.impact_ns(other) >= least_ns
        };
        let mut place = at;
        for other in at + 1..ranked.len() {
            if leads(&ranked[other]) {
                ranked[place..=other].rotate_right(1);
                place += 1;
            }
        }
    }
}

/// Whether additional calls in the same period account for most of a global slowdown. They are not
/// among its claims, and the load that they add slows everything else a little.
fn is_side_effect(global: &Candidate, merged: &[Candidate]) -> bool {
    let calls = merged.iter().filter(|other| {
        matches!(other.basis, Basis::MoreCalls(_)) && other.window == global.window
    });
    let calls_ns: f64 = calls.map(|other| other.excess_ns).sum();
    calls_ns >= (calls_ns + global.excess_ns) * TUNING.agreement && calls_ns > 0.0
}

/// Takes from a global slowdown the time that specific candidates own; false if too little is left.
/// Outliers that are slower in proportion to everything else are not specific.
fn keep_remainder<'a>(
    cx: &Context<'_>,
    global: &mut Candidate,
    owner: impl Fn(&Claim) -> Option<&'a Candidate>,
) -> bool {
    let ratio = |candidate: &Candidate| candidate.effects.first().map(Effect::ratio);
    let least = ratio(global).unwrap_or(1.0) * SERVICE_TUNING.split_ratio;
    let is_specific =
        |owner: &Candidate| !owner.is_outcome() && ratio(owner).is_none_or(|ratio| ratio >= least);
    let claimed_ns = |claims: &[Claim]| {
        claims.iter().map(|claim| cx.data.row(claim.row).weight * claim.ns).sum::<f64>()
    };
    let all_ns = claimed_ns(&global.claims);
    global.claims.retain(|claim| !owner(claim).is_some_and(is_specific));
    let remainder = claimed_ns(&global.claims) / all_ns.max(f64::MIN_POSITIVE);
    global.excess_ns *= remainder;
    remainder >= TUNING.agreement
        || remainder >= 1.0 - TUNING.agreement
            && global.slowdown(cx.data) >= SERVICE_TUNING.diffuse_slowdown
}

/// Keeps only the time of requests above the user's threshold; false if none is left.
fn restrict_to_slow_requests(cx: &Context<'_>, candidate: &mut Candidate) -> bool {
    let Some(threshold_ns) = cx.threshold_ns.filter(|_| !candidate.is_outcome()) else {
        return true;
    };
    let is_slow = |row: u32| cx.data.row(row).duration_ns >= threshold_ns;
    let slow = candidate.per_request(cx.data).into_iter().filter(|(row, _)| is_slow(*row));
    candidate.excess_ns = slow.map(|(row, ns)| cx.data.row(row).weight * ns).sum();
    candidate
        .claims
        .iter_mut()
        .filter(|claim| !is_slow(claim.row))
        .for_each(|claim| claim.ns = 0.0);
    candidate.excess_ns > 0.0
}

impl Candidate {
    /// Whether it has no pattern, attribute or failure.
    fn is_bare(&self) -> bool {
        let has_pattern = self.pattern.is_some_and(|(pattern, _)| pattern.is_structural());
        !has_pattern && self.split.is_none() && !self.is_outcome()
    }

    fn is_unexplained(&self) -> bool {
        self.basis == Basis::Global || self.is_bare() && self.key.part == ComponentPart::Transit
    }

    /// Whether it says where something changed, but not why: no more than slower transit says.
    fn only_locates(&self) -> bool {
        self.is_bare() && self.basis == Basis::Regression
    }

    fn names_a_fix(&self) -> bool {
        !self.is_unexplained()
            && self.basis != Basis::Threshold
            && self.confidence >= Confidence::Likely
    }

    fn is_limit(&self) -> bool {
        self.pattern.is_some_and(|(pattern, _)| pattern == Pattern::ConcurrencyLimit)
    }

    /// Adds the facets of a candidate about the same time.
    fn absorb(&mut self, cx: &Context<'_>, other: Candidate) {
        if self.split.is_none() && other.split.is_some() && other.confidence >= Confidence::Likely {
            (self.split, self.more_values) = (other.split, other.more_values);
            if self.rates.is_some() && other.rates.is_some() {
                self.rates = other.rates;
            }
        }
        if other.pattern.is_some_and(|(pattern, _)| pattern.is_structural()) {
            self.pattern = self.pattern.or(other.pattern);
        }
        // A queue that fills as the load starts did not begin with a change.
        let first_ns = self.claims.iter().map(|claim| cx.data.row(claim.row).start_ns).min();
        let start_ns = cx.data.current().get(TUNING.min_requests).map(|row| row.start_ns);
        let is_ramp_up = |window: Window| {
            let before = cx.data.current().partition_point(|row| row.start_ns < window.since_ns);
            window.until_ns.is_none()
                && first_ns <= start_ns
                && before < SERVICE_TUNING.max_ramp_up_requests
        };
        if self.is_limit() && other.window.is_some_and(is_ramp_up) {
            return;
        }
        self.window = self.window.or(other.window.filter(|_| other.suspects.is_some()));
        self.suspects = self.suspects.take().or(other.suspects);
        if self.effects.is_empty()
            && other.effects.first().is_some_and(|effect| effect.key == other.key)
        {
            self.effects = other.effects;
        }
    }
}
