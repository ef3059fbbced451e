//! Statistics that know nothing of spans: bursts, medians and significance tests.

pub(crate) mod bursts;
pub(crate) mod peaks;
pub(crate) mod periods;
pub(crate) mod regression_gate;
pub(crate) mod significance;

/// Returns the median; of two middle values, the larger.
pub fn median(mut values: Vec<u64>) -> Option<u64> {
    let middle = values.len() / 2;
    (!values.is_empty()).then(|| *values.select_nth_unstable(middle).1)
}
