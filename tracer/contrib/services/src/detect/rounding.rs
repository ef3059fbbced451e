//! Compares times that a tracer has rounded.

use std::ops::Range;

/// Whether a call that ran during `call_ns` ended before the next one started, allowing for
/// rounding.
///
/// Jaeger and Zipkin round all times to microseconds. Node.js and older Java agents take the start
/// from a millisecond wall clock and the duration from a precise monotonic one. That resolution
/// shows in the next start time itself or, after skew correction, in the difference between the two
/// start times.
pub(crate) fn ends_before(call_ns: Range<u64>, next_start_ns: u64) -> bool {
    const MICROSECOND: u64 = 1_000;
    const MILLISECOND: u64 = 1_000_000;
    let overlap_ns = call_ns.end.saturating_sub(next_start_ns);
    let has_millisecond_starts = || {
        next_start_ns.is_multiple_of(MILLISECOND)
            || next_start_ns.abs_diff(call_ns.start).is_multiple_of(MILLISECOND)
    };
    let is_rounding =
        || overlap_ns == MICROSECOND || overlap_ns <= MILLISECOND && has_millisecond_starts();
    overlap_ns == 0 || call_ns.start < next_start_ns && is_rounding()
}
