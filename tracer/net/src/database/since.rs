//! Since when requests are slow for a reason: the part of the period that has nearly all of them.

use std::ops::Range;

/// Requests with a reason that lie outside of the part may be so many.
const OUTSIDE_MAX: f64 = 0.05;
/// The part may have so many of all requests, else it says nothing.
const PART_MAX: f64 = 0.8;
/// Fewer requests say nothing.
const LEAST: u64 = 20;

/// How many requests with a reason began in each slot, and how many in all: the slots that have nearly all of the
/// first ones, if these are few.
pub(super) fn since(with: &[u64], all: &[u64]) -> Option<Range<usize>> {
    let sum = |of: &[u64]| of.iter().sum::<u64>() as f64;
    let (all_with, requests) = (sum(with), sum(all));
    if all_with < LEAST as f64 {
        return None;
    }
    // The slots in a row that have most above the average (Kadane 1984).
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
    let is_part = sum(all.get(found.clone())?) <= requests * PART_MAX;
    (is_there && is_part).then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incident_has_a_beginning_and_may_have_an_end() {
        let all = [1_000; 10];
        assert_eq!(since(&[0, 0, 1, 0, 0, 0, 90, 80, 95, 90], &all), Some(6..10));
        assert_eq!(since(&[0, 0, 50, 60, 0, 1, 0, 0, 0, 0], &all), Some(2..4));
    }

    #[test]
    fn what_is_there_all_the_time_has_none() {
        assert_eq!(since(&[10, 12, 9, 11, 10, 8, 12, 10, 9, 11], &[1_000; 10]), None);
        assert_eq!(since(&[0, 0, 3, 0], &[9; 4]), None, "too few");
        assert_eq!(since(&[], &[]), None);
    }
}
