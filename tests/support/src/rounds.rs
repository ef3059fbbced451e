//! Summarizes the rounds of a benchmark.

/// Returns the minimum, median and maximum.
pub fn spread(values: &[f64]) -> (f64, f64, f64) {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    (sorted[0], sorted[sorted.len() / 2], sorted[sorted.len() - 1])
}

/// Returns the median; of an even number of values, the upper one.
pub fn median(values: &[f64]) -> f64 {
    spread(values).1
}
