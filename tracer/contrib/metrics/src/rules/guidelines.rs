//! Compares a histogram with the guidelines for its p99 and its tail.
//!
//! A guideline holds for any cluster, and so needs no baseline. For the same reason it says nothing
//! about an incident: many clusters exceed one all the time.

use raftlens_model::internal::duration::write_duration;

use super::histogram::{Bucket, Histogram};
use super::signals::Signal;

/// Fewer observations than this are neither a percentile nor a tail.
pub(super) const OBSERVATIONS_MIN: u64 = 10;
/// A tail without a guideline is stated from this many nanoseconds on.
const SECOND_NS: u64 = 1_000_000_000;
/// One observation matters if it is this many times the guideline. For an fsync, that is etcd's
/// election timeout against its heartbeat interval.
const OUTLIER_RATIO: u64 = 10;

fn nanoseconds(seconds: f64) -> u64 {
    (seconds * 1e9).round() as u64
}

fn count_above(histogram: &Histogram, ns: u64) -> u64 {
    histogram.count_above(ns).map_or(0, |(_, count)| count)
}

/// Returns the bucket of the p99, if that exceeds the signal's guideline.
pub(super) fn slow_p99(signal: &Signal, histogram: &Histogram) -> Option<Bucket> {
    let limit_ns = nanoseconds(signal.p99?);
    let p99 = histogram.p99_bucket().filter(|_| histogram.count() >= OBSERVATIONS_MIN)?;

    // One observation is only a maximum.
    let is_slow = if p99.above_ns >= limit_ns {
        count_above(histogram, limit_ns) > 1
            || p99.above_ns >= limit_ns.saturating_mul(OUTLIER_RATIO)
    } else {
        // The bucket contains the limit. The first one says nothing, since lower ones may be missing.
        p99.at_most_ns() > limit_ns
            && p99.above_ns > 0
            && count_above(histogram, p99.above_ns) >= OBSERVATIONS_MIN
    };
    is_slow.then_some(p99)
}

/// Returns whether the tail is more than a few observations above its guideline, or else above a second.
pub(super) fn has_long_tail(signal: &Signal, histogram: &Histogram) -> bool {
    let limit_ns = signal.tail.map_or(SECOND_NS, nanoseconds);
    count_above(histogram, limit_ns) >= OBSERVATIONS_MIN
        || count_above(histogram, limit_ns.saturating_mul(OUTLIER_RATIO)) > 0
}

/// Returns whether a histogram exceeds a guideline of its signal.
pub(super) fn is_exceeded(signal: &Signal, histogram: &Histogram) -> bool {
    slow_p99(signal, histogram).is_some()
        || signal.tail.is_some() && has_long_tail(signal, histogram)
}

/// Describes the p99 and the tail of a histogram: `p99 <= 8.00 ms (ok), 50 of 9000 over 128 ms`.
pub(super) fn describe(signal: &Signal, histogram: &Histogram) -> Option<String> {
    let p99 = histogram.p99_bucket()?;
    let mut text = format!("p99 {p99}");

    if let Some(limit_ns) = signal.p99.map(nanoseconds) {
        text += &match slow_p99(signal, histogram) {
            Some(_) => format!(" (should be < {})", write_duration(limit_ns)),
            None if p99.at_most_ns() <= limit_ns => " (ok)".to_owned(),
            None if p99.above_ns == 0 => " (lower buckets missing)".to_owned(),
            None => " (too few slow samples to tell)".to_owned(),
        };
    }

    let tail = histogram.count_above(signal.tail.map_or(SECOND_NS, nanoseconds));
    if let Some((bound_ns, count)) = tail {
        text += &format!(", {count} of {} over {}", histogram.count(), write_duration(bound_ns));
    }
    let worst = histogram.count_above(SECOND_NS).filter(|worst| Some(*worst) != tail);
    if let Some((bound_ns, count)) = worst {
        text += &format!(", {count} over {}", write_duration(bound_ns));
    }
    Some(text)
}
