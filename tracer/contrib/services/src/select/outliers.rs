//! Splits off a second mode of slow observations, as opposed to an ordinary heavy tail.
//!
//! Latency tails fall off at least as fast as a Pareto distribution with index 1, in which one in
//! `w` values above `t / w` is also above `t`. A threshold `t` starts a second mode if the valley
//! from `t / w` to `t` is nearly empty and a binomial test rejects that tail.

use raftlens_analysis::internal::stats::{Distribution, ln_binomial_tail};
use raftlens_analysis::internal::tuning::TUNING;

use crate::extract::series::Observation;
use crate::tuning::SERVICE_TUNING;

/// The widths `w` that are tried.
const WIDTHS: [f64; 8] = [2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0];
/// Number of thresholds tried per doubling of the number of outliers.
const STEPS_PER_OCTAVE: usize = 16;

/// A second mode.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mode {
    /// The least score of an outlier.
    pub(crate) score: f64,
    /// The log p-value, corrected for the widths that were tried.
    pub(crate) ln_p_value: f64,
}

/// Returns the most significant second mode.
pub(crate) fn second_mode(observations: &[Observation]) -> Option<Mode> {
    let weighted: Distribution =
        observations.iter().map(|observation| (observation.score, observation.weight)).collect();
    let mut scores: Vec<f64> = observations.iter().map(|observation| observation.score).collect();
    scores.sort_unstable_by(|a, b| b.total_cmp(a));
    let mut best: Option<Mode> = None;
    let mut count = TUNING.min_requests;
    while count + TUNING.min_requests <= scores.len() {
        let score = scores[count - 1];
        let above = weighted.fraction_from(score);
        for width in WIDTHS {
            let below = 1.0 - weighted.fraction_from(score - width.ln());
            let valley = (1.0 - above - below).max(0.0);
            let upper = above - weighted.fraction_from(score + width.ln());
            let lower_count =
                scores.len() - scores.partition_point(|other| *other >= score - width.ln());
            if lower_count < TUNING.min_requests
                || valley > upper.min(below) * SERVICE_TUNING.max_valley
            {
                continue;
            }
            let trials = count as u64 + (count as f64 * valley / above).round() as u64;
            let ln_p_value =
                ln_binomial_tail(count as u64, trials, 1.0 / width) + (WIDTHS.len() as f64).ln();
            if best.is_none_or(|best| ln_p_value < best.ln_p_value) {
                best = Some(Mode { score, ln_p_value });
            }
        }
        count += 1 + count / STEPS_PER_OCTAVE;
    }
    // The threshold may have been stepped into the mode; its lower edge is the widest gap nearby.
    let best = best?;
    let first = scores.partition_point(|other| *other > best.score);
    let nearby =
        scores[first..].windows(2).take_while(|pair| pair[0] > best.score - WIDTHS[0].ln());
    let edge = nearby.max_by(|a, b| (a[0] - a[1]).total_cmp(&(b[0] - b[1])));
    Some(Mode { score: edge.map_or(best.score, |pair| pair[0]), ..best })
}
