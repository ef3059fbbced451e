//! Significance test for a shift between two latency distributions.
//!
//! Uses the Mann-Whitney U test (H. B. Mann, D. R. Whitney, *On a Test of Whether one of Two Random
//! Variables is Stochastically Larger than the Other*, 1947) on the buckets of two sketches, with
//! the normal approximation and tie correction. The test is non-parametric, which matters because
//! latencies are far from normally distributed. It estimates the probability that a duration from
//! the second sample exceeds one from the first.

use raftlens_render::internal::Latency;

/// Minimum sample size on each side. Below it, the normal approximation does not hold.
const MIN_SAMPLE_SIZE: u64 = 8;

/// The difference between two latency distributions.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shift {
    /// Medians before and after, in nanoseconds.
    pub p50_ns: [u64; 2],
    /// The 99th percentiles, in nanoseconds.
    pub p99_ns: [u64; 2],
    /// Ratio of the medians, after / before.
    pub ratio: f64,
    /// Effect size: the probability that a duration after exceeds one before, with ties counted as
    /// half. It is 0.5 if nothing changed.
    pub longer: f64,
    /// The p-value; 1 if the samples are too small to test.
    pub chance: f64,
}

/// Compares `after` with `before`; `None` where either has no duration.
pub(super) fn shift(before: &Latency, after: &Latency) -> Option<Shift> {
    let p50_ns = [before.p50_ns()?, after.p50_ns()?];
    let p99_ns = [before.p99_ns()?, after.p99_ns()?];
    let (effect_size, p_value) = mann_whitney(before, after);
    // Avoid a zero median: any duration is longer than none.
    let ratio = p50_ns[1].max(1) as f64 / p50_ns[0].max(1) as f64;
    Some(Shift { p50_ns, p99_ns, ratio, longer: effect_size, chance: p_value })
}

fn mann_whitney(before: &Latency, after: &Latency) -> (f64, f64) {
    let (m, n) = (before.count() as f64, after.count() as f64);
    let total = m + n;
    let mut old = before.counts().peekable();
    let mut new = after.counts().peekable();
    // The U statistic (pairs where the later duration is longer, ties counted as half), and the tie
    // correction, the sum of t³ - t.
    let (mut u_statistic, mut ties, mut below) = (0.0, 0.0, 0.0);
    while let Some(bucket) = match (old.peek(), new.peek()) {
        (Some((a, _)), Some((b, _))) => Some(*a.min(b)),
        (Some((a, _)), None) => Some(*a),
        (None, Some((b, _))) => Some(*b),
        (None, None) => None,
    } {
        let a = old.next_if(|(at, _)| *at == bucket).map_or(0.0, |(_, count)| count as f64);
        let b = new.next_if(|(at, _)| *at == bucket).map_or(0.0, |(_, count)| count as f64);
        u_statistic += b * (below + a / 2.0);
        below += a;
        ties += (a + b).powi(3) - (a + b);
    }
    let effect_size = u_statistic / (m * n);
    if before.count().min(after.count()) < MIN_SAMPLE_SIZE {
        return (effect_size, 1.0);
    }
    let variance = m * n / 12.0 * (total + 1.0 - ties / (total * (total - 1.0)));
    if variance <= 0.0 {
        // All durations are equal.
        return (effect_size, 1.0);
    }
    let z_score = ((u_statistic - m * n / 2.0).abs() - 0.5).max(0.0) / variance.sqrt();
    (effect_size, two_sided_p_value(z_score))
}

/// Returns the two-sided p-value for the given `z_score`, by formula 7.1.26 of Abramowitz and
/// Stegun, *Handbook of Mathematical Functions* (1964). It is accurate to 1.5e-7 near the mean, and
/// accurate enough in the tail for comparison with small thresholds.
fn two_sided_p_value(z_score: f64) -> f64 {
    let x = z_score / std::f64::consts::SQRT_2;
    let t = 1.0 / (1.0 + 0.327_591_1 * x);
    let sum = t
        * (0.254_829_592
            + t * (-0.284_496_736
                + t * (1.421_413_741 + t * (-1.453_152_027 + t * 1.061_405_429))));
    (sum * (-x * x).exp()).clamp(0.0, 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sketch(durations: impl IntoIterator<Item = u64>) -> Latency {
        let mut latency = Latency::new();
        durations.into_iter().for_each(|duration| latency.record(duration));
        latency
    }

    #[test]
    fn two_sided_p_value_matches_known_values() {
        for (z_score, p_value) in
            [(0.0, 1.0), (1.0, 0.317_310_5), (1.959_964, 0.05), (3.0, 0.002_699_8)]
        {
            assert!(
                (two_sided_p_value(z_score) - p_value).abs() < 1e-6,
                "{z_score}: {}",
                two_sided_p_value(z_score)
            );
        }
        assert!(two_sided_p_value(8.0) < 1e-14);
    }

    /// The textbook Mann-Whitney U statistic, counted pair by pair.
    #[test]
    fn pairs_are_counted_with_ties_half() {
        let (before, after) = (sketch([1, 2, 2, 5]), sketch([2, 3, 5]));
        let pairs = [(1.0 + 0.5 * 2.0), 3.0, 3.5];
        let shift = shift(&before, &after).unwrap();
        assert_eq!(shift.longer, pairs.iter().sum::<f64>() / 12.0);
        assert_eq!((shift.p50_ns, shift.chance), ([2, 3], 1.0));
    }

    #[test]
    fn noise_is_not_significant_and_a_real_shift_is() {
        let mut state = 3u64;
        let mut draw = move || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            1_000 + (state >> 33) % 9_000
        };
        let mut false_alarms = 0;
        for _ in 0..200 {
            let (one, other) = (sketch((0..200).map(|_| draw())), sketch((0..300).map(|_| draw())));
            false_alarms += u32::from(shift(&one, &other).unwrap().chance < 0.05);
        }
        // The expected false-positive rate is 5%.
        assert!((2..=22).contains(&false_alarms), "{false_alarms}");
        let before = sketch((0..200).map(|_| draw()));
        let after = sketch((0..200).map(|_| draw() * 13 / 10));
        let shift = shift(&before, &after).unwrap();
        assert!(shift.chance < 1e-4 && shift.ratio > 1.1 && shift.longer > 0.6, "{shift:?}");
    }

    #[test]
    fn equal_samples_do_not_differ_and_empty_ones_cannot_be_compared() {
        let same = shift(&sketch([7; 100]), &sketch([7; 50])).unwrap();
        assert_eq!((same.ratio, same.longer, same.chance), (1.0, 0.5, 1.0));
        assert_eq!(shift(&Latency::new(), &sketch([1])), None);
    }
}
