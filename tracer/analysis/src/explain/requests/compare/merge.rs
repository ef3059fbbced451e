//! Merges candidates that claim the same time, and ranks the result.
//!
//! Candidates that explain time go first, each in order of impact, and those that only locate it
//! second. A candidate whose claims are mostly taken joins their owner and adds what that lacks: who
//! is affected, since when, and in what pattern. So one cause is one finding.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::candidate::{Basis, Candidate, Context};
use super::within::is_of_whole_requests;
use crate::explain::confidence::Confidence;
use crate::explain::requests::tuning::TUNING;

/// Most findings that are reported.
const FINDINGS_MAX: usize = 8;

/// Returns the findings in the order of the report.
pub(super) fn merge(cx: &Context<'_>, mut all: Vec<Candidate>) -> Vec<Candidate> {
    all.retain_mut(|candidate| restrict_to_slow_requests(cx, candidate));
    let stage = |candidate: &Candidate| match candidate.basis {
        Basis::Global | Basis::Attribute | Basis::Outliers if is_of_whole_requests(candidate) => 3,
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
    for candidate in all {
        let claims = || candidate.claims.iter().filter(|claim| claim.ns > 0.0);
        let mut taken_ns = vec![0.0; merged.len()];
        for claim in claims() {
            let owner = owners.get(&(class(&candidate), claim.row, claim.call));
            owner.into_iter().for_each(|owner| taken_ns[*owner] += claim.ns);
        }
        let is_taken = taken_ns.iter().sum::<f64>()
            >= claims().map(|claim| claim.ns).sum::<f64>() * TUNING.dominant_share;
        let owner = (0..merged.len()).max_by(|a, b| taken_ns[*a].total_cmp(&taken_ns[*b]));
        let owner = owner.filter(|_| is_taken && candidate.basis != Basis::Global);
        let is_facet = |owner: usize| {
            cx.impact_ns(&candidate) >= cx.impact_ns(&merged[owner]) * TUNING.dominant_share
        };
        match owner {
            Some(owner) if is_facet(owner) => merged[owner].absorb(candidate),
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
    // Against a baseline, tails differ by chance and as a side effect, so bare outliers do not lead.
    let only_describes = |candidate: &Candidate| match candidate.basis {
        Basis::Outliers | Basis::DominantWait => cx.data.has_baseline(),
        Basis::Threshold => true,
        _ => false,
    };
    let rank = |candidate: &Candidate| (class(candidate), only_describes(candidate));
    merged.sort_by(|a, b| rank(a).cmp(&rank(b)).then_with(|| by_impact(a, b)));
    merged.truncate(FINDINGS_MAX);
    merged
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
    /// Adds the facets of a candidate about the same time.
    fn absorb(&mut self, other: Candidate) {
        if self.split.is_none() && other.split.is_some() && other.confidence >= Confidence::Likely {
            (self.split, self.more_values) = (other.split, other.more_values);
            if self.rates.is_some() && other.rates.is_some() {
                self.rates = other.rates;
            }
        }
        if other.pattern.is_some_and(|(pattern, _)| pattern.is_structural()) {
            self.pattern = self.pattern.or(other.pattern);
        }
        self.window = self.window.or(other.window.filter(|_| other.blame.is_some()));
        self.blame = self.blame.take().or(other.blame);
        if self.effects.is_empty()
            && other.effects.first().is_some_and(|effect| effect.key == other.key)
        {
            self.effects = other.effects;
        }
    }
}
