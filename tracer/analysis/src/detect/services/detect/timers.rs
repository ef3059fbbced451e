//! Detects timeouts: the duration of work varies, while a timer always fires after a round time.

use std::collections::BTreeMap;

use crate::tuning::TUNING;

const MS: u64 = 1_000_000;
/// Timeouts are configured in steps of 0.5 s from 1 s on, and in steps of 5 s from 10 s on.
const SHORTEST_NS: u64 = 1_000 * MS;
const STEPS_NS: [(u64, u64); 2] = [(10_000 * MS, 5_000 * MS), (0, 500 * MS)];

/// Returns the timeout that would end a wait of `ns` nanoseconds. A timer fires late by a scheduling
/// delay plus 1% of slack, and the baseline that was subtracted from the wait varies a little.
fn timeout_of(ns: u64) -> Option<u64> {
    let latest_ns = ns.saturating_add(TUNING.timer_early_ns);
    let (_, step_ns) = STEPS_NS.iter().find(|(from_ns, _)| latest_ns >= *from_ns)?;
    let timeout_ns = latest_ns / step_ns * step_ns;
    let slack_ns = TUNING.timer_late_ns + timeout_ns / 100;
    (timeout_ns >= SHORTEST_NS && ns <= timeout_ns.saturating_add(slack_ns)).then_some(timeout_ns)
}

/// Returns the timeout that ends most of the long waits, in nanoseconds.
pub(crate) fn common_timeout(waits_ns: impl Iterator<Item = u64>) -> Option<u64> {
    let mut counts: BTreeMap<Option<u64>, usize> = BTreeMap::new();
    for ns in waits_ns.filter(|ns| *ns >= SHORTEST_NS - TUNING.timer_early_ns) {
        *counts.entry(timeout_of(ns)).or_default() += 1;
    }
    let long: usize = counts.values().sum();
    let (timeout_ns, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    timeout_ns
        .filter(|_| count > TUNING.min_peers && count as f64 >= long as f64 * TUNING.agreement)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_waits_are_a_timeout_and_varying_ones_are_not() {
        let timeout_ms = |waits_ms: Vec<u64>| {
            common_timeout(waits_ms.into_iter().map(|ms| ms * MS)).map(|ns| ns / MS)
        };
        let late = |ms: u64| (0..20).map(move |number| ms + number % 9);
        assert_eq!(timeout_ms(late(5_000).chain(late(40)).collect()), Some(5_000));
        assert_eq!(timeout_ms(late(50_000).collect()), Some(50_000));
        assert_eq!(timeout_ms((0..100).map(|number| 900 + number * 37).collect()), None);
        assert_eq!(timeout_ms(vec![5_000; 4]), None, "too few");
    }
}
