//! Significance tests and weighted quantiles. Probabilities are natural logarithms, because
//! p-values of large inputs underflow.

use serde::{Deserialize, Serialize};

/// A 2x2 contingency table: how many slow and how many other requests have a property. For a
/// finding about failures, "slow" stands for failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Slow requests with the property.
    pub slow_with: u64,
    /// All slow requests.
    pub slow: u64,
    /// Other requests with the property.
    pub others_with: u64,
    /// All other requests.
    pub others: u64,
}

impl Counts {
    /// Builds the table from `[with, all]` of two groups, which may be weighted.
    pub fn rounded(target: [f64; 2], reference: [f64; 2]) -> Counts {
        let [slow, others] = [target[1], reference[1]].map(|all| all.round() as u64);
        let slow_with = (target[0].round() as u64).min(slow);
        Counts { slow_with, slow, others_with: (reference[0].round() as u64).min(others), others }
    }

    /// Returns the difference between the property's frequency in slow and in other requests.
    pub fn share(&self) -> f64 {
        let [slow, others] = self.rates();
        slow - others
    }

    /// Returns the property's frequency in both groups.
    pub(crate) fn rates(&self) -> [f64; 2] {
        [(self.slow_with, self.slow), (self.others_with, self.others)]
            .map(|(with, all)| with as f64 / all.max(1) as f64)
    }

    /// Returns the log p-value of Fisher's exact test, one-sided: the hypergeometric probability of
    /// this many or more slow requests with the property.
    pub fn ln_p_value(&self) -> f64 {
        if self.share() <= 0.0 {
            return 0.0;
        }
        let (with, all) = (self.slow_with + self.others_with, self.slow + self.others);
        let ln_all = ln_choose(all, self.slow);
        ln_tail_sum((self.slow_with..=with.min(self.slow)).map(|count| {
            ln_choose(with, count) + ln_choose(all - with, self.slow - count) - ln_all
        }))
    }
}

/// Returns the log p-value of the binomial test, one-sided: `with` or more successes in `all` trials.
pub fn ln_binomial_tail(with: u64, all: u64, probability: f64) -> f64 {
    let probability = probability.clamp(1e-12, 1.0 - 1e-12);
    let (ln_success, ln_failure) = (probability.ln(), (1.0 - probability).ln());
    if with as f64 <= all as f64 * probability {
        return 0.0;
    }
    ln_tail_sum((with..=all).map(|count| {
        ln_choose(all, count) + count as f64 * ln_success + (all - count) as f64 * ln_failure
    }))
}

/// Sums the falling log probabilities of a tail, up to the first negligible one.
fn ln_tail_sum(mut terms: impl Iterator<Item = f64>) -> f64 {
    let Some(first) = terms.next() else { return 0.0 };
    let rest: f64 = terms.map(|term| (term - first).exp()).take_while(|ratio| *ratio > 1e-9).sum();
    (first + rest.ln_1p()).min(0.0)
}

fn ln_choose(all: u64, chosen: u64) -> f64 {
    if chosen > all {
        return f64::NEG_INFINITY;
    }
    ln_factorial(all) - ln_factorial(chosen) - ln_factorial(all - chosen)
}

/// Exact below 20, and Stirling's series above, which is then exact to double precision.
fn ln_factorial(number: u64) -> f64 {
    if number < 20 {
        return (2..=number).map(|factor| factor as f64).product::<f64>().ln();
    }
    let n = number as f64;
    (n + 0.5) * n.ln() - n + 0.5 * std::f64::consts::TAU.ln() + 1.0 / (12.0 * n)
        - 1.0 / (360.0 * n.powi(3))
        + 1.0 / (1_260.0 * n.powi(5))
}

/// Weighted values in ascending order.
#[derive(Clone, Debug, Default)]
pub struct Distribution {
    /// Each value with the total weight up to and including it.
    cumulative: Vec<(f64, f64)>,
}

impl FromIterator<(f64, f64)> for Distribution {
    /// Collects pairs of a value and its weight.
    fn from_iter<I: IntoIterator<Item = (f64, f64)>>(values: I) -> Self {
        Distribution::new(values.into_iter().collect())
    }
}

impl Distribution {
    fn new(mut values: Vec<(f64, f64)>) -> Self {
        values.sort_unstable_by(|a, b| a.0.total_cmp(&b.0));
        let mut total = 0.0;
        for (_, weight) in &mut values {
            total += *weight;
            *weight = total;
        }
        Distribution { cumulative: values }
    }

    /// Returns the number of values.
    #[allow(clippy::len_without_is_empty, reason = "no caller needs it")]
    pub fn len(&self) -> usize {
        self.cumulative.len()
    }

    /// Returns the total weight.
    pub fn weight(&self) -> f64 {
        self.weight_before(self.len())
    }

    fn weight_before(&self, index: usize) -> f64 {
        index
            .checked_sub(1)
            .and_then(|previous| self.cumulative.get(previous))
            .map_or(0.0, |point| point.1)
    }

    fn values(&self) -> impl Iterator<Item = (f64, f64)> {
        (self.cumulative.iter().enumerate())
            .map(|(at, point)| (point.0, point.1 - self.weight_before(at)))
    }

    /// Returns the nearest-rank quantile; zero without values.
    pub fn quantile(&self, quantile: f64) -> f64 {
        let rank = self.weight() * quantile;
        let at = self.cumulative.partition_point(|point| point.1 < rank);
        self.cumulative.get(at).or(self.cumulative.last()).map_or(0.0, |point| point.0)
    }

    /// Returns the median; zero without values.
    pub fn median(&self) -> f64 {
        self.quantile(0.5)
    }

    /// Returns the fraction of the weight at or above `value`.
    pub fn fraction_from(&self, value: f64) -> f64 {
        let below = self.weight_before(self.cumulative.partition_point(|point| point.0 < value));
        1.0 - below / self.weight().max(f64::MIN_POSITIVE)
    }

    /// Returns the mean after lowering all values above a quantile to it.
    pub fn winsorized_mean(&self, quantile: f64) -> f64 {
        let cap = self.quantile(quantile);
        let sum: f64 = self.values().map(|(value, weight)| value.min(cap) * weight).sum();
        sum / self.weight().max(f64::MIN_POSITIVE)
    }

    /// Returns the probability that one of these values exceeds one of `other`'s, with ties counted
    /// half: the Mann-Whitney U statistic divided by the number of pairs, also known as AUC.
    pub fn superiority(&self, other: &Distribution) -> f64 {
        let (mut below, mut through, mut sum) = (0, 0, 0.0);
        for (value, weight) in self.values() {
            let rest = |from: usize| other.cumulative.iter().skip(from);
            below += rest(below).take_while(|point| point.0 < value).count();
            through += rest(through).take_while(|point| point.0 <= value).count();
            sum += weight * (other.weight_before(below) + other.weight_before(through)) / 2.0;
        }
        sum / (self.weight() * other.weight()).max(f64::MIN_POSITIVE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(slow_with: u64, slow: u64, others_with: u64, others: u64) -> Counts {
        Counts { slow_with, slow, others_with, others }
    }

    #[test]
    fn fisher_matches_hypergeometric_probabilities() {
        let table = [
            (counts(3, 5, 1, 5), 11.0 / 42.0),
            (counts(4, 4, 0, 4), 1.0 / 70.0),
            (counts(0, 5, 5, 5), 1.0),
            (counts(2, 2, 0, 98), 1.0 / 4_950.0),
        ];
        for (counts, expected) in table {
            let actual = counts.ln_p_value().exp();
            assert!((actual - expected).abs() < 1e-6, "{counts:?}: {actual}, not {expected}");
        }
        assert!(counts(41, 44, 3, 900).ln_p_value() < -100.0);
        assert!(counts(5_000, 10_000, 499_000, 990_000).ln_p_value() > -3.0);
    }

    #[test]
    fn binomial_tails_match_coin_tosses() {
        for (with, all, probability, expected) in
            [(2, 2, 0.5, 0.25), (3, 4, 0.5, 0.312_5), (0, 9, 0.3, 1.0), (10, 10, 0.1, 1e-10)]
        {
            let actual = ln_binomial_tail(with, all, probability).exp();
            assert!((actual / expected - 1.0).abs() < 1e-6, "{with} of {all}: {actual}");
        }
    }

    #[test]
    fn weights_count_like_repeated_values() {
        let weighted: Distribution = [(9.0, 1.0), (1.0, 3.0), (5.0, 1.0)].into_iter().collect();
        let other: Distribution = [(1.0, 1.0), (7.0, 1.0)].into_iter().collect();
        assert_eq!([0.5, 0.7, 1.0].map(|fraction| weighted.quantile(fraction)), [1.0, 5.0, 9.0]);
        assert_eq!(weighted.winsorized_mean(0.8), 13.0 / 5.0);
        assert_eq!(weighted.superiority(&other), 4.5 / 10.0);
        assert!((weighted.fraction_from(5.0) - 0.4).abs() < 1e-12);
    }
}
