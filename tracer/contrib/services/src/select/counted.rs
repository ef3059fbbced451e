//! Chooses latency thresholds from a backend's histograms, before any trace has been fetched.
//!
//! A log-normal distribution is fitted to the lower half of each operation's durations. The
//! threshold is the first multiple of the median that far more requests exceed than the fit predicts.

use raftlens_analysis::internal::tuning::TUNING;

use super::slow::LEAST_RATIO;
use crate::normal_distribution::ln_normal_tail;
use crate::tuning::SERVICE_TUNING;

/// The multiples of the median at which a backend counts requests.
pub const STEP_LIMITS: [f64; 11] =
    [LEAST_RATIO, 1.5, 1.75, 2.0, 2.5, 3.0, 4.0, 5.0, 7.0, 10.0, 20.0];

/// The requests of one root operation.
#[derive(Clone, Debug)]
pub struct CountedOperation {
    /// The median, in nanoseconds.
    pub median_ns: u64,
    /// The 15.87th percentile, one standard deviation below the median, in nanoseconds.
    pub low_ns: u64,
    /// The number of all requests, then of those from each of the [`STEP_LIMITS`] on.
    pub requests_from: [f64; STEP_LIMITS.len() + 1],
}

impl CountedOperation {
    /// Returns the number of requests from a multiple of the median on that the fit predicts. The
    /// spread is widened, because real tails are heavier than their lower half.
    fn predicted(&self, ratio: f64) -> f64 {
        let spread = (self.median_ns.max(1) as f64 / self.low_ns.max(1) as f64).max(LEAST_RATIO);
        self.requests_from[0] * ln_normal_tail(ratio.ln() / (spread.ln() * LEAST_RATIO)).exp()
    }
}

/// Returns the threshold of each operation in nanoseconds; `None` if it has too few requests.
pub fn limits_of_counted(operations: &[CountedOperation]) -> Vec<Option<u64>> {
    let limit_ns = |operation: &CountedOperation| {
        let mut steps = STEP_LIMITS.into_iter().zip(&operation.requests_from[1..]).skip(1);
        let unusual = steps.find(|(ratio, count)| {
            **count >= SERVICE_TUNING.min_window_requests as f64
                && **count >= operation.predicted(*ratio) * TUNING.novelty_ratio
        });
        let ratio = unusual.map_or(TUNING.slow_ratio, |(ratio, _)| ratio);
        let limit_ns = (operation.median_ns as f64 * ratio).max(TUNING.min_excess_ns) as u64;
        (operation.requests_from[0] >= TUNING.min_median_requests as f64).then_some(limit_ns)
    };
    operations.iter().map(limit_ns).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Log-normal requests, of which the fraction `slow` takes `ratio` times the median.
    fn operation(slow: f64, ratio: f64) -> CountedOperation {
        let mut requests_from = [1e7; STEP_LIMITS.len() + 1];
        for (count, limit) in requests_from[1..].iter_mut().zip(STEP_LIMITS) {
            let normal = ln_normal_tail(limit.ln() / 0.25).exp();
            *count *= normal * (1.0 - slow) + if ratio >= limit { slow } else { 0.0 };
        }
        CountedOperation { median_ns: 20_000_000, low_ns: 15_600_000, requests_from }
    }

    #[test]
    fn a_few_slow_requests_set_the_threshold() {
        let limit_ns = limits_of_counted(&[operation(0.004, 6.0)])[0].unwrap();
        assert!((40_000_000..=120_000_000).contains(&limit_ns), "{limit_ns}");
    }

    #[test]
    fn a_log_normal_tail_gets_the_default_threshold() {
        assert_eq!(limits_of_counted(&[operation(0.0, 1.0)]), [Some(60_000_000)]);
    }
}
