//! How likely chance alone makes two groups of requests so different.

/// A property of requests: how many of the slow and of the other requests have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Counts {
    #[doc(hidden)]
    pub slow_with: u64,
    #[doc(hidden)]
    pub slow: u64,
    #[doc(hidden)]
    pub others_with: u64,
    #[doc(hidden)]
    pub others: u64,
}

impl Counts {
    /// How much more often slow requests have it: the part of them that it accounts for.
    #[doc(hidden)]
    pub fn share(&self) -> f64 {
        let part = |with: u64, all: u64| with as f64 / all.max(1) as f64;
        part(self.slow_with, self.slow) - part(self.others_with, self.others)
    }

    /// How well it tells slow requests from others: 1 if it is the same as being slow, 0 if it says
    /// nothing (the correlation of two yes-or-no properties).
    pub(crate) fn likeness(&self) -> f64 {
        let [a, b] = [self.slow_with, self.slow - self.slow_with].map(|it| it as f64);
        let [c, d] = [self.others_with, self.others - self.others_with].map(|it| it as f64);
        let both = ((a + b) * (c + d) * (a + c) * (b + d)).sqrt();
        if both > 0.0 { (a * d - b * c) / both } else { 0.0 }
    }

    /// The natural logarithm of the probability that so many or more of the slow requests have it if
    /// it has nothing to do with them (Fisher's exact test, one-sided).
    pub(crate) fn ln_chance(&self) -> f64 {
        let with = self.slow_with + self.others_with;
        let all = self.slow + self.others;
        let most = with.min(self.slow);
        let ln_all = ln_choose(all, self.slow);
        let term =
            |count: u64| ln_choose(with, count) + ln_choose(all - with, self.slow - count) - ln_all;
        let first = term(self.slow_with);
        // Beyond the expected number the terms fall quickly.
        let mut sum = 0.0;
        for count in self.slow_with..=most {
            let part = (term(count) - first).exp();
            sum += part;
            if part < 1e-9 {
                break;
            }
        }
        (first + f64::ln(sum)).min(0.0)
    }
}

/// The logarithm of the probability that `with` or more of `all` have something that each has with the
/// probability `part`.
pub(crate) fn ln_at_least((with, all): (u64, u64), part: f64) -> f64 {
    let part = part.clamp(1e-12, 1.0 - 1e-12);
    let term = |count: u64| {
        ln_choose(all, count) + count as f64 * part.ln() + (all - count) as f64 * (1.0 - part).ln()
    };
    let terms: Vec<f64> = (with..=all).map(term).collect();
    let most = terms.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    (most + terms.iter().map(|it| (it - most).exp()).sum::<f64>().ln()).min(0.0)
}

/// The logarithm of the number of ways to take `few` of `all`.
fn ln_choose(all: u64, few: u64) -> f64 {
    if few > all {
        return f64::NEG_INFINITY;
    }
    ln_factorial(all) - ln_factorial(few) - ln_factorial(all - few)
}

fn ln_factorial(number: u64) -> f64 {
    if number < 20 {
        return (2..=number).map(|it| (it as f64).ln()).sum();
    }
    // Stirling's series: more exact than a double for such numbers.
    let n = number as f64;
    let half_ln_two_pi = 0.918_938_533_204_672_8;
    (n + 0.5) * n.ln() - n + half_ln_two_pi + 1.0 / (12.0 * n) - 1.0 / (360.0 * n.powi(3))
        + 1.0 / (1_260.0 * n.powi(5))
}

/// The part of a normal distribution that lies more than `deviations` above its middle.
pub(crate) fn above(deviations: f64) -> f64 {
    if deviations < 0.0 {
        return 1.0 - above(-deviations);
    }
    // Abramowitz and Stegun 26.2.17, good to 1e-7.
    let t = 1.0 / (1.0 + 0.231_641_9 * deviations);
    let series = [0.319_381_530, -0.356_563_782, 1.781_477_937, -1.821_255_978, 1.330_274_429];
    let sum = series.iter().rev().fold(0.0, |sum, factor| (sum + factor) * t);
    (-deviations * deviations / 2.0).exp() / (2.0 * std::f64::consts::PI).sqrt() * sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(slow_with: u64, slow: u64, others_with: u64, others: u64) -> Counts {
        Counts { slow_with, slow, others_with, others }
    }

    #[test]
    fn chances_are_those_of_the_exact_test() {
        // By hand: 3 of 4 white balls among 5 drawn of 10, and so on.
        let table = [
            (counts(3, 5, 1, 5), 11.0 / 42.0),
            (counts(4, 4, 0, 4), 1.0 / 70.0),
            (counts(0, 5, 5, 5), 1.0),
            (counts(2, 2, 0, 98), 1.0 / 4_950.0),
        ];
        for (counts, expected) in table {
            let found = counts.ln_chance().exp();
            assert!((found - expected).abs() < 1e-6, "{counts:?}: {found} and not {expected}");
        }
        assert!(counts(41, 44, 3, 900).ln_chance() < -100.0);
        assert!(counts(5_000, 10_000, 499_000, 990_000).ln_chance() > -3.0);
    }

    #[test]
    fn heads_of_coins() {
        for (with, all, part, expected) in
            [(2, 2, 0.5, 0.25), (1, 2, 0.5, 0.75), (0, 9, 0.3, 1.0), (10, 10, 0.1, 1e-10)]
        {
            let found = ln_at_least((with, all), part).exp();
            assert!((found / expected - 1.0).abs() < 1e-6, "{with} of {all}: {found}");
        }
    }

    #[test]
    fn likeness_and_share_say_how_much_it_explains() {
        assert_eq!(counts(10, 10, 0, 90).likeness(), 1.0);
        assert_eq!(counts(5, 10, 45, 90).likeness(), 0.0);
        assert!((counts(41, 44, 3, 900).share() - (41.0 / 44.0 - 3.0 / 900.0)).abs() < 1e-12);
        assert_eq!(counts(0, 0, 0, 0).likeness(), 0.0);
    }

    #[test]
    fn tails_of_the_normal_distribution() {
        for (deviations, expected) in
            [(0.0, 0.5), (1.0, 0.158_655), (3.0, 0.001_350), (-1.0, 0.841_345)]
        {
            assert!((above(deviations) - expected).abs() < 1e-5, "{deviations}");
        }
    }
}
