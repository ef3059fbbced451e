//! The tail of the standard normal distribution, and its inverse. Probabilities are natural logarithms.

/// Returns the log probability that a standard normal variable exceeds `z_score`
/// (Abramowitz and Stegun, formula 26.2.17).
pub(crate) fn ln_normal_tail(z_score: f64) -> f64 {
    if z_score < 0.0 {
        return (-ln_normal_tail(-z_score).exp()).ln_1p();
    }
    let t = 1.0 / (1.0 + 0.231_641_9 * z_score);
    let series = [0.319_381_530, -0.356_563_782, 1.781_477_937, -1.821_255_978, 1.330_274_429];
    let sum = series.iter().rev().fold(0.0, |sum, factor| (sum + factor) * t);
    -z_score * z_score / 2.0 - 0.5 * std::f64::consts::TAU.ln() + sum.ln()
}

/// Inverts [`ln_normal_tail`] for p-values below one half, and returns zero for others
/// (Abramowitz and Stegun, formula 26.2.22).
pub(crate) fn z_score(ln_p_value: f64) -> f64 {
    let t = (-2.0 * ln_p_value.min(0.0)).sqrt();
    (t - (2.307_53 + 0.270_61 * t) / (1.0 + 0.992_29 * t + 0.044_81 * t * t)).max(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normal_tails_match_the_table_and_invert() {
        for (z, expected) in [(0.0, 0.5), (1.0, 0.158_655), (3.0, 0.001_350), (-1.0, 0.841_345)] {
            assert!((ln_normal_tail(z).exp() - expected).abs() < 1e-5, "{z}");
        }
        for z in [1.0, 3.0, 6.0] {
            assert!((z_score(ln_normal_tail(z)) - z).abs() < 0.02, "{z}");
        }
    }
}
