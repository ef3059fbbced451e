//! The comparison of two groups of observations.
//!
//! Times are taken relative to the reference's median in the same stratum, so that a different mix
//! of requests is no difference. The size of the effect is the difference of the winsorized means.
//! It is significant if the Mann-Whitney U test says so, or Fisher's exact test on the number of
//! times above some quantile of the target, which is more sensitive to small groups and to tails.
//! The calls of one request are correlated, so tests count requests, not calls.

use raftlens_analysis::Counts;
use raftlens_analysis::internal::results::FindingLatency;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_analysis::internal::tuning::TUNING;

use crate::extract::series::{ComponentKey, Observation, log_ratio, stratum_quantiles};
use crate::normal_distribution::{ln_normal_tail, z_score};
use crate::tuning::SERVICE_TUNING;

/// The quantiles of the target at which the tails are compared.
const TAIL_QUANTILES: [f64; 5] = [0.0, 0.25, 0.5, 0.75, 0.9];

/// Critical-path time of one call that a candidate accounts for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    pub(crate) row: u32,
    pub(crate) call: u32,
    pub(crate) ns: f64,
}

/// The slowdown of a component's target group against its reference.
#[derive(Clone, Debug)]
pub(crate) struct Effect {
    pub(crate) key: ComponentKey,
    /// The added time per call, and the time that a call would otherwise take, in nanoseconds.
    pub(crate) shift_ns: f64,
    pub(crate) expected_ns: f64,
    /// The added time of all calls, as far as it is on critical paths, in nanoseconds.
    pub(crate) excess_ns: f64,
    /// The probability that a target call is slower than a reference call.
    pub(crate) auc: f64,
    pub(crate) ln_p_value: f64,
    /// The reference's and the target's times.
    pub(crate) latency: [FindingLatency; 2],
    /// One for each target call.
    pub(crate) claims: Vec<Claim>,
}

impl Effect {
    /// Returns the ratio of the target's time to the reference's.
    pub(crate) fn ratio(&self) -> f64 {
        log_ratio(self.expected_ns + self.shift_ns, self.expected_ns).exp()
    }

    /// Returns the rank-biserial correlation: 1 if every call is slower, 0 if half of them are.
    pub(crate) fn consistency(&self) -> f64 {
        (2.0 * self.auc - 1.0).max(0.0)
    }

    /// Returns the excess time discounted by its consistency, which a burst of noise lacks.
    pub(crate) fn consistent_ns(&self) -> f64 {
        self.excess_ns.max(0.0) * self.consistency()
    }

    /// Whether the target is slower by enough, and in enough of its calls.
    pub(crate) fn has_regressed(&self) -> bool {
        self.ratio() >= SERVICE_TUNING.regression_ratio && self.consistent_ns() > 0.0
    }

    /// Whether nearly every call of the target is slower than those of the reference, and beyond the tolerance.
    pub(crate) fn has_shifted(&self) -> bool {
        self.auc >= SERVICE_TUNING.confirmed_auc
            && self.ln_p_value < SERVICE_TUNING.strict_alpha.ln()
            && self.ratio() >= 1.0 + TUNING.min_slowdown
            && self.consistent_ns() > 0.0
    }

    pub(crate) fn z_score(&self) -> f64 {
        z_score(self.ln_p_value)
    }

    /// Returns a time between those of both groups, in nanoseconds.
    pub(crate) fn cutoff_ns(&self) -> f64 {
        self.expected_ns + self.shift_ns / 2.0
    }
}

/// Summarises weighted durations in nanoseconds.
pub(crate) fn latency(durations: impl Iterator<Item = (f64, f64)>) -> FindingLatency {
    let all: Distribution = durations.collect();
    let [p50_ns, p99_ns] = [0.5, 0.99].map(|quantile| all.quantile(quantile) as u64);
    FindingLatency { count: all.weight().round() as u64, p50_ns, p99_ns }
}

/// Compares two groups, each in the order of its rows; `None` if one is too small.
pub(crate) fn compare(
    key: ComponentKey,
    target: &[Observation],
    reference: &[Observation],
) -> Option<Effect> {
    let medians = stratum_quantiles(reference, 0.5, TUNING.min_requests);
    let pooled =
        medians.is_empty().then(|| latency(reference.iter().map(|call| (call.ns, call.weight))));
    let with_medians = |group: &[Observation]| -> Vec<(Observation, f64)> {
        let median = |stratum| {
            medians.get(&stratum).copied().or(pooled.map(|latency| latency.p50_ns as f64))
        };
        group.iter().filter_map(|call| Some((*call, median(call.stratum)?))).collect()
    };
    let target = with_medians(target);
    let mut strata: Vec<u32> = target.iter().map(|(call, _)| call.stratum).collect();
    strata.sort_unstable();
    strata.dedup();
    let mut reference = with_medians(reference);
    reference.retain(|(call, _)| pooled.is_some() || strata.binary_search(&call.stratum).is_ok());
    if target.is_empty() || reference.len() < TUNING.min_requests {
        return None;
    }
    let groups = [&target, &reference];
    let distributions = |value: fn(f64, f64) -> f64| {
        groups.map(|group| {
            let values =
                group.iter().map(|(call, median_ns)| (value(call.ns, *median_ns), call.weight));
            values.collect::<Distribution>()
        })
    };
    let sizes = [effective_size(&target, &reference), effective_size(&reference, &target)];
    // At least the slowest request does not count in full.
    let quantile = SERVICE_TUNING.winsor_quantile.min(1.0 - 1.0 / (sizes[0] + 0.5));
    let [above_ns, normal_ns] = distributions(|ns, median_ns| ns - median_ns)
        .map(|distribution| distribution.winsorized_mean(quantile));
    let sum = |value: fn(&(Observation, f64)) -> f64| -> f64 {
        target.iter().map(|entry| entry.0.weight * value(entry)).sum()
    };
    let (calls, shift_ns) = (sum(|_| 1.0), above_ns - normal_ns);
    let on_path = sum(|entry| entry.0.path_ns) / sum(|entry| entry.0.ns).max(1.0);
    let ratios = distributions(log_ratio);
    let auc = ratios[0].superiority(&ratios[1]);
    let claim = |(call, median_ns): &(Observation, f64)| Claim {
        row: call.row,
        call: call.call,
        ns: (call.ns - median_ns - normal_ns.max(0.0)).clamp(0.0, call.path_ns),
    };
    Some(Effect {
        key,
        shift_ns,
        expected_ns: (sum(|entry| entry.1) / calls + normal_ns).max(0.0),
        excess_ns: shift_ns * calls * on_path,
        auc,
        ln_p_value: ln_p_value(&ratios, auc, sizes),
        latency: [&reference, &target]
            .map(|group| latency(group.iter().map(|(call, _)| (call.ns, call.weight)))),
        claims: target.iter().map(claim).collect(),
    })
}

/// Returns the least log p-value of the Mann-Whitney test and the tail tests, Bonferroni-corrected.
fn ln_p_value([target, reference]: &[Distribution; 2], auc: f64, sizes: [f64; 2]) -> f64 {
    let variance = (1.0 / sizes[0] + 1.0 / sizes[1]) / 12.0;
    let mann_whitney = ln_normal_tail((auc - 0.5) / variance.sqrt());
    let tails = TAIL_QUANTILES.into_iter().map(|quantile| {
        let from = target.quantile(quantile);
        let counts = Counts::rounded(
            [target.fraction_from(from) * sizes[0], sizes[0]],
            [(reference.fraction_from(from) * sizes[1] - 1e-6).ceil(), sizes[1]],
        );
        // Ranks cannot tell twice the reference's maximum from a hundred times. In a Pareto tail of
        // index 1, a value beyond the maximum is `r` times as large with probability `1 / r`.
        let beyond =
            (from - reference.quantile(1.0)).clamp(0.0, SERVICE_TUNING.max_tail_ratio.ln());
        // The maximum of a few values is no tail, so no more values count than the reference has.
        let independent = if quantile == 0.0 { counts.slow_with.min(counts.others) } else { 0 };
        counts.ln_p_value() - independent as f64 * beyond
    });
    (tails.fold(mann_whitney, f64::min) + (TAIL_QUANTILES.len() as f64).ln_1p()).min(0.0)
}

/// Returns Kish's effective sample size in requests. A request that is in both groups is its own
/// control, so the square root of its calls counts.
fn effective_size(group: &[(Observation, f64)], other: &[(Observation, f64)]) -> f64 {
    let (mut sum, mut squares) = (0.0, 0.0);
    for calls in group.chunk_by(|a, b| a.0.row == b.0.row) {
        let Observation { row, weight, .. } = calls[0].0;
        let is_in_both = other.binary_search_by_key(&row, |(call, _)| call.row).is_ok();
        let units = if is_in_both { (calls.len() as f64).sqrt() } else { 1.0 };
        (sum, squares) = (sum + units * weight, squares + units * weight * weight);
    }
    sum * sum / squares
}

/// A weighted fraction of requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rate {
    pub(crate) with: f64,
    pub(crate) all: f64,
    squares: f64,
}

impl Rate {
    /// Counts a request of which the fraction `with` has the property.
    pub(crate) fn add(&mut self, weight: f64, with: f64) {
        self.with += weight * with;
        self.all += weight;
        self.squares += weight * weight;
    }

    /// Counts the fraction `part` of a request, without the property.
    pub(crate) fn add_part(&mut self, weight: f64, part: f64) {
        self.all += weight * part;
        self.squares += weight * weight * part;
    }

    /// Counts the requests of `other`, of which all or none have the property.
    pub(crate) fn merge(&mut self, other: Rate, has_property: bool) {
        self.with += if has_property { other.all } else { 0.0 };
        self.all += other.all;
        self.squares += other.squares;
    }

    /// Returns the mean over requests of the fraction of their observations with a property.
    pub(crate) fn new(observations: &[Observation], has: impl Fn(&Observation) -> bool) -> Rate {
        let mut rate = Rate::default();
        for calls in observations.chunk_by(|a, b| a.row == b.row) {
            rate.add(
                calls[0].weight,
                calls.iter().filter(|call| has(call)).count() as f64 / calls.len() as f64,
            );
        }
        rate
    }

    /// Returns the fraction of requests of which any observation has a property.
    pub(crate) fn per_request_rate(
        observations: &[Observation],
        has: impl Fn(&Observation) -> bool,
    ) -> Rate {
        let mut rate = Rate::default();
        for calls in observations.chunk_by(|a, b| a.row == b.row) {
            rate.add(calls[0].weight, f64::from(u8::from(calls.iter().any(&has))));
        }
        rate
    }

    pub(crate) fn fraction(self) -> f64 {
        self.with / self.all.max(f64::MIN_POSITIVE)
    }

    /// Returns the log p-value of Fisher's exact test for this rate being above `reference`.
    pub(crate) fn ln_p_value(self, reference: Rate) -> f64 {
        let [target, reference] = [self, reference].map(|rate| {
            let size = rate.all * rate.all / rate.squares.max(f64::MIN_POSITIVE);
            [rate.fraction() * size, size]
        });
        Counts::rounded(target, reference).ln_p_value()
    }

    /// Whether the odds are several times those of `reference`, at a significance level.
    pub(crate) fn exceeds(self, reference: Rate, alpha: f64) -> bool {
        let [now, before] = [self, reference].map(Rate::fraction);
        now * (1.0 - before) >= before * (1.0 - now) * TUNING.novelty_ratio
            && self.ln_p_value(reference) < alpha.ln()
    }
}
