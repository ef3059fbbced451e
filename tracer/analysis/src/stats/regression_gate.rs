//! The regression gate: whether requests are slower or fail more often than in a baseline.
//!
//! For each percentile, the fraction of requests above the baseline's value plus the tolerance is
//! compared with the fraction that the percentile implies, by a two-proportion z-test.

use std::fmt;

use raftlens_model::internal::duration::write_duration;
use raftlens_model::sketch::Sketch;

/// Minimum number of requests of a kind in each input.
const REQUESTS_MIN: u64 = 20;
/// The z-score of a one-sided significance level of 0.001 divided among the percentiles.
const Z_SCORE_MIN: f64 = 3.5;
/// Minimum latency increase in nanoseconds; anything smaller is timer noise.
const INCREASE_MIN_NS: u64 = 100_000;
/// Minimum absolute increase of the error rate, as a fraction.
const ERROR_RATE_MIN: f64 = 0.02;
/// The percentiles, in order of preference. Those between p50 and p95 detect a growing share of
/// slow requests that moves neither p50 nor p95.
const PERCENTILES: [u8; 6] = [50, 95, 90, 80, 70, 60];

/// The outcomes of requests of one kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct RegressionGateOutcomes {
    pub(crate) durations: Sketch,
    pub(crate) failed: u64,
}

impl RegressionGateOutcomes {
    pub(crate) fn merge(&mut self, other: &RegressionGateOutcomes) {
        self.durations.merge(&other.durations);
        self.failed += other.failed;
    }
}

/// A regression of one kind of request.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Worse {
    /// The service and root operation, or the read mode of a Raft store.
    pub requests: String,
    /// The measure that regressed.
    pub what: WorseIn,
    /// The number of such requests in the baseline.
    pub count_before: u64,
    /// The number of such requests in the input.
    pub count: u64,
}

/// A measure that regressed, with its values in the baseline and in the input.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum WorseIn {
    /// The median.
    Median {
        /// In the baseline, in nanoseconds.
        before_ns: u64,
        /// In the input, in nanoseconds.
        now_ns: u64,
    },
    /// The 95th percentile.
    Slowest {
        /// In the baseline, in nanoseconds.
        before_ns: u64,
        /// In the input, in nanoseconds.
        now_ns: u64,
    },
    /// The error rate.
    Failures {
        /// In the baseline, as a fraction.
        before: f64,
        /// In the input, as a fraction.
        now: f64,
    },
    /// A percentile between the 50th and the 95th.
    Percentile {
        /// The percentile, such as 90.
        percent: u8,
        /// In the baseline, in nanoseconds.
        before_ns: u64,
        /// In the input, in nanoseconds.
        now_ns: u64,
    },
}

impl WorseIn {
    /// Returns the percentile and its durations in nanoseconds, or else the error rates.
    fn values(self) -> Result<(u8, u64, u64), [f64; 2]> {
        match self {
            WorseIn::Median { before_ns, now_ns } => Ok((50, before_ns, now_ns)),
            WorseIn::Slowest { before_ns, now_ns } => Ok((95, before_ns, now_ns)),
            WorseIn::Percentile { percent, before_ns, now_ns } => Ok((percent, before_ns, now_ns)),
            WorseIn::Failures { before, now } => Err([before, now]),
        }
    }
}

impl Worse {
    /// Whether latency rose, as opposed to the error rate.
    pub(crate) fn is_latency(&self) -> bool {
        self.what.values().is_ok()
    }
}

impl fmt::Display for Worse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Worse { requests, what, count_before, count } = self;
        match what.values() {
            Ok((percent, before_ns, now_ns)) => {
                let [before, now] = [before_ns, now_ns].map(write_duration);
                write!(f, "{requests}: p{percent} {before} -> {now} (")?;

                // No percentage leads from nothing to something.
                if before_ns > 0 {
                    write!(f, "{:+.0}%, ", (now_ns as f64 / before_ns as f64 - 1.0) * 100.0)?;
                }
            }
            Err(rates) => {
                let [before, now] = rates.map(|rate| rate * 100.0);
                write!(f, "{requests}: error rate {before:.0}% -> {now:.0}% (")?;
            }
        }
        write!(f, "n={count_before} -> {count})")
    }
}

/// The result of the regression gate.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct WorseThan {
    /// The number of request kinds with enough requests in both inputs.
    pub compared: usize,
    /// The regressions, the worst first.
    pub worse: Vec<Worse>,
}

impl WorseThan {
    /// Compares the requests of one kind; `tolerance` is the fraction by which latency may rise.
    pub(crate) fn compare(
        &mut self,
        requests: &str,
        [before, now]: [&RegressionGateOutcomes; 2],
        tolerance: f64,
    ) {
        let [count_before, count] = [before, now].map(|input| input.durations.count());
        if count_before.min(count) < REQUESTS_MIN {
            return;
        }
        self.compared += 1;
        let found =
            PERCENTILES.into_iter().find_map(|percent| slower([before, now], percent, tolerance));
        let found = found.or_else(|| fails_more([before, now]));
        let worse = |what| Worse { requests: requests.to_owned(), what, count_before, count };
        self.worse.extend(found.map(worse));
    }

    /// Sorts error rates first, and then latencies by their ratio.
    pub(crate) fn sorted(mut self) -> Self {
        let severity = |regression: &Worse| match regression.what.values() {
            Ok((_, before_ns, now_ns)) => (false, now_ns as f64 / before_ns.max(1) as f64),
            Err([_, now]) => (true, now),
        };
        self.worse.sort_by(|a, b| {
            severity(b).partial_cmp(&severity(a)).unwrap_or(std::cmp::Ordering::Equal)
        });
        self
    }
}

/// Tests whether a percentile rose by more than the tolerance.
fn slower(
    [before, now]: [&RegressionGateOutcomes; 2],
    percent: u8,
    tolerance: f64,
) -> Option<WorseIn> {
    let quantile = f64::from(percent) / 100.0;
    let (before_ns, now_ns) =
        (before.durations.quantile_ns(quantile)?, now.durations.quantile_ns(quantile)?);
    let limit_ns = (before_ns as f64 * (1.0 + tolerance)) as u64;
    if now_ns <= limit_ns.max(before_ns.saturating_add(INCREASE_MIN_NS)) {
        return None;
    }
    let above = now.durations.count_above(limit_ns) as f64 / now.durations.count() as f64;
    let expected = 1.0 - quantile;
    (z_score(expected, [before, now], above - expected) >= Z_SCORE_MIN).then_some(match percent {
        50 => WorseIn::Median { before_ns, now_ns },
        95 => WorseIn::Slowest { before_ns, now_ns },
        _ => WorseIn::Percentile { percent, before_ns, now_ns },
    })
}

fn fails_more(inputs: [&RegressionGateOutcomes; 2]) -> Option<WorseIn> {
    let [before, now] =
        inputs.map(|input| input.failed as f64 / input.durations.count().max(1) as f64);
    let total = |value: fn(&RegressionGateOutcomes) -> u64| {
        inputs.into_iter().map(value).sum::<u64>() as f64
    };
    let pooled = total(|input| input.failed) / total(|input| input.durations.count()).max(1.0);
    let has_risen =
        now - before >= ERROR_RATE_MIN && z_score(pooled, inputs, now - before) >= Z_SCORE_MIN;
    has_risen.then_some(WorseIn::Failures { before, now })
}

/// Returns the z-score of a difference between two proportions, under the null hypothesis that both
/// equal `proportion`.
fn z_score(proportion: f64, inputs: [&RegressionGateOutcomes; 2], difference: f64) -> f64 {
    let inverse_sizes: f64 =
        inputs.iter().map(|input| 1.0 / input.durations.count().max(1) as f64).sum();
    difference / (proportion * (1.0 - proportion) * inverse_sizes).sqrt().max(f64::MIN_POSITIVE)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Returns `count` requests of 10 to 20 ms times `factor`; `slow` of them take ten times as
    /// long.
    fn went(count: u64, slow: u64, factor: f64) -> RegressionGateOutcomes {
        let mut went = RegressionGateOutcomes::default();
        for at in 0..count {
            let ns = 10 * MS + at * 7_919 % 100 * MS / 10;
            let ns = if at % count < slow { ns * 10 } else { ns };
            went.durations.add((ns as f64 * factor) as u64);
        }
        went
    }

    fn found(before: &RegressionGateOutcomes, now: &RegressionGateOutcomes) -> Option<WorseIn> {
        let mut compared = WorseThan::default();
        compared.compare("GET /", [before, now], 0.1);
        compared.worse.first().map(|regression| regression.what)
    }

    #[test]
    fn noise_and_tolerated_increases_pass() {
        let before = went(300, 3, 1.0);
        for (now, words) in [
            (went(300, 3, 1.0), "the same"),
            (went(300, 5, 1.0), "two more slow ones"),
            (went(300, 3, 1.08), "tolerated"),
            (went(300, 3, 0.2), "faster"),
            (went(10, 10, 1.0), "too few"),
        ] {
            assert_eq!(found(&before, &now), None, "{words}");
        }
    }

    #[test]
    fn latency_and_error_rate_regressions_are_detected() {
        let before = went(300, 3, 1.0);
        let median = found(&before, &went(200, 2, 1.5));
        assert!(matches!(median, Some(WorseIn::Median { .. })), "{median:?}");
        let slowest = found(&before, &went(300, 45, 1.0));
        assert!(matches!(slowest, Some(WorseIn::Slowest { .. })), "{slowest:?}");
        let share = found(&went(300, 30, 1.0), &went(300, 90, 1.0));
        assert!(matches!(share, Some(WorseIn::Percentile { .. })), "{share:?}");
        // A refused connection is fast.
        let failing = RegressionGateOutcomes { failed: 30, ..went(300, 3, 0.5) };
        let failures = found(&before, &failing);
        assert_eq!(failures, Some(WorseIn::Failures { before: 0.0, now: 0.1 }));
    }

    #[test]
    fn a_regression_displays_before_and_after() {
        let worse = Worse {
            requests: "shop GET /cart".to_owned(),
            what: WorseIn::Median { before_ns: 10 * MS, now_ns: 25 * MS },
            count_before: 40,
            count: 50,
        };
        assert_eq!(worse.to_string(), "shop GET /cart: p50 10.0 ms -> 25.0 ms (+150%, n=40 -> 50)");
    }
}
