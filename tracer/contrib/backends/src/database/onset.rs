//! Onset detection: finds the time interval that contains nearly all slow requests of a finding.

use std::ops::Range;

/// Maximum fraction of matching requests outside the interval.
const OUTSIDE_MAX: f64 = 0.05;
/// Maximum fraction of all requests inside the interval; a wider one is uninformative.
const FRACTION_MAX: f64 = 0.8;
/// Minimum number of matching requests.
const MATCHES_MIN: u64 = 20;

/// Returns the time buckets that contain nearly all matching requests, if they are a small enough
/// part of the traffic. `with` and `all` count matching and total requests per bucket.
///
/// Each bucket scores its matching requests minus the number expected at the average rate. The
/// interval is the maximum-sum subarray of the scores, found with Kadane's algorithm.
pub(super) fn onset(with: &[u64], all: &[u64]) -> Option<Range<usize>> {
    let sum = |of: &[u64]| of.iter().sum::<u64>() as f64;
    let (all_with, requests) = (sum(with), sum(all));
    if all_with < MATCHES_MIN as f64 {
        return None;
    }
    // Maximum subarray of the excess over the average rate (Kadane 1984).
    let average = all_with / requests.max(1.0);
    let (mut best, mut found) = (0.0, 0..0);
    let (mut here, mut begin) = (0.0, 0);
    for (slot, (with, all)) in with.iter().zip(all).enumerate() {
        here += *with as f64 - average * *all as f64;
        if here <= 0.0 {
            (here, begin) = (0.0, slot + 1);
        } else if here > best {
            (best, found) = (here, begin..slot + 1);
        }
    }
    let inside = with.get(found.clone())?;
    let is_there = sum(inside) >= all_with * (1.0 - OUTSIDE_MAX);
    let is_part = sum(all.get(found.clone())?) <= requests * FRACTION_MAX;
    (is_there && is_part).then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incident_interval_is_detected() {
        let all = [1_000; 10];
        assert_eq!(onset(&[0, 0, 1, 0, 0, 0, 90, 80, 95, 90], &all), Some(6..10));
        assert_eq!(onset(&[0, 0, 50, 60, 0, 1, 0, 0, 0, 0], &all), Some(2..4));
    }

    #[test]
    fn constant_rate_has_no_onset() {
        assert_eq!(onset(&[10, 12, 9, 11, 10, 8, 12, 10, 9, 11], &[1_000; 10]), None);
        assert_eq!(onset(&[0, 0, 3, 0], &[9; 4]), None, "too few");
        assert_eq!(onset(&[], &[]), None);
    }
}
