//! A candidate finding, and the checks of size and novelty that all kinds of candidate share.

use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{Confidence, Pattern};

use super::effect::{Claim, Effect, Rate};
use super::missing_calls::MissingCall;
use super::periods::Periods;
use crate::extract::dataset::Dataset;
use crate::extract::series::{AllSeries, ComponentKey, Observation};
use crate::select::attributes::{Condition, Split, Splitter};
use crate::tuning::SERVICE_TUNING;

/// The comparison that produced a candidate.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Basis {
    /// Calls with an attribute against their peers.
    Attribute,
    /// Time that a detector has explained.
    Pattern,
    /// One service in two periods.
    Regression,
    /// Most services in two periods.
    Global,
    /// An operation that is called more often; calls per request before and after.
    MoreCalls([f64; 2]),
    /// An operation that lacks a call which it made in the baseline.
    FewerCalls(MissingCall),
    /// Failures, without a comparison.
    Failures,
    /// A second mode of durations.
    Outliers,
    /// Requests above the user's threshold against the others.
    Threshold,
    /// A wait that takes most of the time of most requests that have the operation.
    DominantWait,
}

/// The service that a change comes from.
#[derive(Clone, Debug, Default)]
pub(crate) struct Suspects {
    /// The service; or the caller and the callee, if one edge is all there is. Empty if all are slower.
    pub(crate) services: Vec<String>,
    /// Whether the calls from it lost more time in transit than those to it.
    pub(crate) is_caller: bool,
}

impl Suspects {
    pub(crate) fn service(name: &str) -> Suspects {
        Suspects { services: vec![name.to_owned()], is_caller: false }
    }
}

/// A finding before it is merged and rendered.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) basis: Basis,
    /// The component with the most excess time.
    pub(crate) key: ComponentKey,
    pub(crate) claims: Vec<Claim>,
    /// The claims' total over all requests, in nanoseconds.
    pub(crate) excess_ns: f64,
    pub(crate) confidence: Confidence,
    /// Whether the baseline lacks it; true without a baseline.
    pub(crate) is_new: bool,
    /// Whether the baseline has it at a similar rate, if that is already known.
    pub(crate) is_in_baseline: Option<bool>,
    /// Whether it is a lasting property of the system or its traffic, and so ranked last.
    pub(crate) is_chronic: bool,
    /// The affected components, the most excess time first.
    pub(crate) effects: Vec<Effect>,
    pub(crate) split: Option<Split>,
    /// Further values of the split's key that have the same effect.
    pub(crate) more_values: Vec<Condition>,
    /// The pattern, and the operation that it is about.
    pub(crate) pattern: Option<(Pattern, u32)>,
    pub(crate) window: Option<Window>,
    /// Set for a change over time.
    pub(crate) suspects: Option<Suspects>,
    /// The fraction of calls that fail, in the reference and in the target.
    pub(crate) rates: Option<[f64; 2]>,
    /// The number of failures, in multiples of the mean request duration that they are ranked as.
    pub(crate) failure_cost: f64,
}

impl Candidate {
    pub(crate) fn new(basis: Basis, key: ComponentKey, claims: Vec<Claim>, excess_ns: f64) -> Self {
        Candidate {
            basis,
            key,
            claims,
            excess_ns,
            confidence: Confidence::Likely,
            is_new: true,
            is_in_baseline: None,
            is_chronic: false,
            effects: Vec::new(),
            split: None,
            more_values: Vec::new(),
            pattern: None,
            window: None,
            suspects: None,
            rates: None,
            failure_cost: 0.0,
        }
    }

    /// Builds a candidate from effects, of which the first is the largest.
    pub(crate) fn from_effects(basis: Basis, mut effects: Vec<Effect>) -> Self {
        let claims =
            effects.iter_mut().flat_map(|effect| std::mem::take(&mut effect.claims)).collect();
        let excess_ns = effects.iter().map(|effect| effect.excess_ns.max(0.0)).sum();
        let first = effects.first();
        let key = first.map_or(ComponentKey::REQUEST, |effect| effect.key);
        let confidence = match first {
            Some(effect)
                if effect.auc >= SERVICE_TUNING.confirmed_auc
                    && effect.ln_p_value < SERVICE_TUNING.strict_alpha.ln() =>
            {
                Confidence::Confirmed
            }
            Some(effect) if effect.auc >= SERVICE_TUNING.likely_auc => Confidence::Likely,
            _ => Confidence::Possible,
        };
        Candidate { confidence, effects, ..Candidate::new(basis, key, claims, excess_ns) }
    }

    /// Builds a candidate from calls that failed. Each costs its time, which is all that a handled error
    /// costs. A failed request adds the rank of a failure.
    pub(crate) fn from_failures(
        basis: Basis,
        data: &Dataset,
        key: ComponentKey,
        calls: &[(u32, u32)],
    ) -> Self {
        let mut candidate = Candidate::new(basis, key, Vec::new(), 0.0);
        for of_row in calls.chunk_by(|a, b| a.0 == b.0) {
            let row = data.row(of_row[0].0);
            if of_row.iter().any(|(_, call)| row.is_fatal(*call)) {
                candidate.failure_cost += row.weight * SERVICE_TUNING.failure_cost;
            }
            for call in of_row.iter().flat_map(|(_, call)| row.subtree(*call)) {
                let ns = row.call(call).map_or(0, |call| call.path_ns).max(1) as f64;
                candidate.claims.push(Claim { row: of_row[0].0, call, ns });
                candidate.excess_ns += row.weight * ns;
            }
        }
        candidate
    }

    /// Whether it ended within seconds, or ended without any service standing out. Noisy neighbours
    /// cause both, so neither is called a regression.
    pub(crate) fn is_burst(&self) -> bool {
        self.window.is_some_and(|window| {
            window.is_burst() || window.until_ns.is_some() && self.basis == Basis::Global
        })
    }

    /// Whether it is about failures.
    pub(crate) fn is_outcome(&self) -> bool {
        self.rates.is_some()
    }

    /// Whether it is about calls that were not made, and so has no time.
    pub(crate) fn is_absence(&self) -> bool {
        matches!(self.basis, Basis::FewerCalls(_))
    }

    /// Returns the excess time of each request with a claim, in nanoseconds, by row.
    pub(crate) fn per_request(&self, data: &Dataset) -> Vec<(u32, f64)> {
        let mut rows: Vec<(u32, f64)> =
            self.claims.iter().map(|claim| (claim.row, claim.ns)).collect();
        rows.sort_by_key(|excess| excess.0);
        rows.dedup_by(|next, sum| {
            sum.1 += if next.0 == sum.0 { next.1 } else { 0.0 };
            next.0 == sum.0
        });
        let claimed_ns: f64 = rows.iter().map(|(row, ns)| data.row(*row).weight * ns).sum();
        let scale = (self.excess_ns / claimed_ns.max(f64::MIN_POSITIVE)).min(1.0);
        rows.iter_mut().for_each(|excess| excess.1 *= scale);
        rows
    }

    /// Returns the excess time relative to what its requests would otherwise take; zero if there
    /// are too few of them or each loses too little.
    pub(crate) fn slowdown(&self, data: &Dataset) -> f64 {
        let rows = self.per_request(data);
        let sum = |value: fn(u64) -> f64| -> f64 {
            rows.iter()
                .map(|(at, _)| data.row(*at))
                .map(|row| row.weight * value(row.net_ns()))
                .sum()
        };
        let claimed_ns: f64 =
            self.claims.iter().map(|claim| data.row(claim.row).weight * claim.ns).sum();
        let (requests, total_ns) = (sum(|_| 1.0), sum(|ns| ns as f64));
        let normal_ns = (total_ns - claimed_ns.max(self.excess_ns))
            .max(requests * SERVICE_TUNING.noise_floor_ns);
        let is_enough = rows.iter().filter(|excess| excess.1 > 0.0).count() >= TUNING.min_requests
            && self.excess_ns >= requests * TUNING.min_excess_ns;
        if is_enough { self.excess_ns / normal_ns } else { 0.0 }
    }
}

/// The shared input of all comparisons.
pub(crate) struct Context<'a> {
    pub(crate) data: &'a Dataset,
    pub(crate) series: &'a AllSeries,
    pub(crate) splitter: Splitter<'a>,
    /// The user's latency threshold, in nanoseconds.
    pub(crate) threshold_ns: Option<u64>,
    /// The number of the input's requests, and their total duration in nanoseconds.
    pub(crate) requests: f64,
    pub(crate) total_ns: f64,
}

impl Context<'_> {
    /// Whether a candidate slows its requests by `least_slowdown` and matters overall.
    pub(crate) fn is_material(&self, candidate: &Candidate, least_slowdown: f64) -> bool {
        let slowdown = candidate.slowdown(self.data);
        slowdown >= least_slowdown
            && (candidate.excess_ns >= self.total_ns * SERVICE_TUNING.min_share
                || slowdown >= TUNING.extreme_slowdown)
    }

    /// Returns what candidates are ranked by, in nanoseconds.
    pub(crate) fn impact_ns(&self, candidate: &Candidate) -> f64 {
        candidate.excess_ns + candidate.failure_cost * self.total_ns / self.requests.max(1.0)
    }

    /// Whether observations with a property are significantly more frequent than in the baseline,
    /// in the strata that have any.
    pub(crate) fn is_new(
        &self,
        groups: [&[Observation]; 2],
        has: impl Fn(&Observation) -> bool,
    ) -> bool {
        if groups[1].is_empty() {
            return true;
        }
        let mut strata: Vec<u32> =
            groups[0].iter().filter(|call| has(call)).map(|call| call.stratum).collect();
        strata.sort_unstable();
        strata.dedup();
        let [now, before] = groups.map(|group| {
            let alike = group.iter().filter(|call| strata.binary_search(&call.stratum).is_ok());
            Rate::per_request_rate(&alike.copied().collect::<Vec<_>>(), &has)
        });
        now.exceeds(before, TUNING.alpha)
    }

    /// Whether a candidate that was found without the baseline is new, and large enough to be the
    /// reason for a difference to it. Small bursts come and go in any recording.
    pub(crate) fn is_effect_new(&self, candidate: &Candidate) -> bool {
        let Some(effect) = candidate.effects.first().filter(|_| self.data.has_baseline()) else {
            return !self.data.has_baseline();
        };
        self.is_large(candidate)
            && self.series.get(effect.key).is_some_and(|series| {
                let target = match candidate.window {
                    Some(window) => {
                        Periods::Window(window, &[]).split(self.data, series)[0].to_vec()
                    }
                    None => series.current().to_vec(),
                };
                // A few calls are enough if they are far beyond anything in the baseline.
                let is_unprecedented = series.baseline().len() >= series.current().len() / 2
                    && series
                        .baseline()
                        .iter()
                        .all(|call| call.ns * TUNING.slow_ratio <= effect.cutoff_ns());
                // The baseline may have the same incident, in a window of its own.
                let is_slow = |call: &Observation| call.ns >= effect.cutoff_ns();
                let [now, before] = [series.current(), series.baseline()]
                    .map(|calls| Rate::new(calls, is_slow).fraction());
                is_unprecedented
                    || now >= before * SERVICE_TUNING.volume_ratio
                        && self.is_new([&target, series.baseline()], is_slow)
            })
    }

    /// Whether a candidate slows the whole input noticeably.
    pub(crate) fn is_large(&self, candidate: &Candidate) -> bool {
        candidate.excess_ns >= (self.total_ns - candidate.excess_ns) * TUNING.min_slowdown
    }
}
