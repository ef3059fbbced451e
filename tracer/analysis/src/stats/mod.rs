//! Statistics that know nothing of spans: bursts, medians and significance tests.

pub(crate) mod bursts;
pub(crate) mod outcomes;
pub(crate) mod peaks;
pub(crate) mod periods;
pub(crate) mod regression_gate;
pub(crate) mod significance;

use raftlens_model::{SpanId, TraceId};

/// Returns the median; of two middle values, the larger.
pub(crate) fn median(mut values: Vec<u64>) -> Option<u64> {
    let middle = values.len() / 2;
    (!values.is_empty()).then(|| *values.select_nth_unstable(middle).1)
}

/// Returns the median as reports print it: of two middle values, the smaller.
pub(crate) fn lower_median(mut values: Vec<u64>) -> Option<u64> {
    let middle = values.len().checked_sub(1)? / 2;
    Some(*values.select_nth_unstable(middle).1)
}

/// Hashes the IDs of a span with SplitMix64's finalizer (Steele, Lea and Flood, 2014).
pub fn span_hash(trace_id: TraceId, span_id: SpanId) -> u64 {
    [(trace_id.0 >> 64) as u64, trace_id.0 as u64, span_id.0].iter().fold(0, |hash: u64, word| {
        let hash = (hash ^ word).wrapping_add(0x9E37_79B9_7F4A_7C15);
        let hash = (hash ^ (hash >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        hash ^ (hash >> 31)
    })
}
