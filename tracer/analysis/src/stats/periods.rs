//! Arithmetic on periods of time. An empty or inverted period has no length.

use std::ops::Range;

/// A period, in nanoseconds since the Unix epoch.
pub type Period = Range<u64>;

/// Returns the length of a period, in nanoseconds.
pub fn length(period: &Period) -> u64 {
    period.end.saturating_sub(period.start)
}

pub fn intersection(one: &Period, other: &Period) -> Period {
    let start = one.start.max(other.start);
    start..one.end.min(other.end).max(start)
}

/// Returns the time that two periods share, in nanoseconds.
pub fn overlap(one: &Period, other: &Period) -> u64 {
    length(&intersection(one, other))
}

/// Whether two periods share over half of each.
pub(crate) fn is_concurrent(one: &Period, other: &Period) -> bool {
    overlap(one, other) > length(one).max(length(other)) / 2
}

/// Extends a period by `ns` nanoseconds at both ends.
pub fn widened(period: &Period, ns: u64) -> Period {
    period.start.saturating_sub(ns)..period.end.saturating_add(ns)
}

/// Sorts periods, and merges those that touch.
pub fn merge(periods: &mut Vec<Period>) {
    periods.sort_unstable_by_key(|period| period.start);
    periods.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
}

/// Returns those of the [merged](merge) `periods` that touch `within`.
pub fn touching<'a>(periods: &'a [Period], within: &Period) -> &'a [Period] {
    let later = &periods[periods.partition_point(|period| period.end < within.start)..];
    &later[..later.partition_point(|period| period.start <= within.end)]
}

/// Removes `taken` from disjoint `periods`, and returns the nanoseconds that they lost.
pub fn subtract(periods: &mut Vec<Period>, taken: &Period) -> u64 {
    let mut lost_ns = 0;
    for period in std::mem::take(periods) {
        let shared = intersection(&period, taken);
        if shared.is_empty() {
            periods.push(period);
            continue;
        }

        lost_ns += length(&shared);
        let rest = [period.start..shared.start, shared.end..period.end];
        periods.extend(rest.into_iter().filter(|part| !part.is_empty()));
    }
    lost_ns
}

/// Returns the shortest period that contains both.
pub fn hull(one: Period, other: Period) -> Period {
    one.start.min(other.start)..one.end.max(other.end)
}

/// Returns the parts of `within` that none of the [merged](merge) `periods` covers.
pub fn complement(periods: &[Period], within: &Period) -> Vec<Period> {
    let (mut holes, mut from_ns) = (Vec::new(), within.start);
    for period in touching(periods, within) {
        holes.push(from_ns..period.start);
        from_ns = period.end;
    }

    holes.push(from_ns..within.end);
    holes.retain(|hole| !hole.is_empty());
    holes
}
