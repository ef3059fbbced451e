//! Tests whether a component of a store, such as its fsync, its apply wait or a link, has a second
//! mode of durations.
//!
//! Total latency hides a small fault: an fsync of 50 ms among fsyncs of 0.1 ms may make a read only
//! four times as slow as the median, which any busy machine does too. Against the component's own
//! normal value it is a factor of 500. The test is that of `tail.rs`: of the values above three times
//! the normal one, a Pareto tail with index 1 has one in `w` beyond `w` times that, and a binomial
//! test rejects this. Only values that CPU scheduling does not explain count against it: those longer
//! than a time slice, or, where stores record their stalls, than the shortest stall that they record.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::sketch::Sketch;

use crate::attribution::timeline::store::LONG_NS;
use crate::results::cause::Cause;
use crate::stats::significance::ln_binomial_tail;
use crate::tuning::TUNING;

/// The multiples `w` of the threshold that are tested.
const WIDTHS: [u64; 5] = [2, 4, 8, 16, 32];
/// The shortest stall that the span convention asks a store to record, in nanoseconds.
const MIN_RECORDED_STALL_NS: u64 = 5_000_000;
/// Maximum number of stores whose fsyncs are tested.
const MAX_STORES: usize = 1_000;

/// Returns the duration from which a component with the given normal value is slow, in nanoseconds.
fn threshold_ns(normal_ns: u64) -> u64 {
    (normal_ns as f64 * TUNING.slow_ratio).max(TUNING.min_excess_ns) as u64
}

/// Whether too many of `trials` values above `threshold_ns` lie far above it. `beyond` counts the
/// values above a duration in nanoseconds, which is at least `noise_ns`.
fn has_second_mode(
    (threshold_ns, noise_ns): (u64, u64),
    trials: u64,
    beyond: impl Fn(u64) -> u64,
) -> bool {
    let ln_alpha = (TUNING.alpha / WIDTHS.len() as f64).ln();
    WIDTHS.into_iter().any(|width| {
        let limit_ns = threshold_ns.saturating_mul(width).max(noise_ns);
        let count = beyond(limit_ns);
        let expected = threshold_ns as f64 / limit_ns as f64;
        count >= TUNING.min_requests as u64
            && ln_binomial_tail(count, trials.max(count), expected) < ln_alpha
    })
}

/// Tests the `waits` that have one cause and one wait state, given the time of `all` requests in
/// that state. Overlapping waits count once, since one delay holds up them all.
pub(super) fn waits_stand_out(
    mut waits: Vec<Range<u64>>,
    all: &Sketch,
    (normal_ns, noise_ns): (u64, u64),
) -> bool {
    waits.sort_unstable_by_key(|wait| (wait.start, wait.end));
    let (mut longest_ns, mut until_ns) = (Vec::new(), 0);
    for wait in &waits {
        let ns = wait.end.saturating_sub(wait.start);
        match longest_ns.last_mut().filter(|_| wait.start < until_ns) {
            Some(longest) => *longest = ns.max(*longest),
            None => longest_ns.push(ns),
        }
        until_ns = until_ns.max(wait.end);
    }
    let threshold_ns = threshold_ns(normal_ns);
    let trials =
        all.count_above(threshold_ns) * longest_ns.len() as u64 / waits.len().max(1) as u64;
    let beyond = |limit_ns| longest_ns.iter().filter(|ns| **ns >= limit_ns).count() as u64;
    has_second_mode((threshold_ns, noise_ns), trials, beyond)
}

/// The spans of stores outside their requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoreSpans {
    /// The durations of the `raft.persist` spans of each store.
    fsyncs: BTreeMap<i64, Sketch>,
    has_stalls: bool,
}

impl StoreSpans {
    pub(crate) fn observe<S: SpanSet>(
        &mut self,
        parts: &[Assembly<'_, S>],
        period_ns: &Range<u64>,
    ) {
        let spans = parts.iter().flat_map(|assembly| assembly.traces().views());
        for span in
            spans.filter(|span| span.name().starts_with("raft.") && span.store_fact().is_none())
        {
            self.has_stalls |= &**span.name() == "raft.stall";
            let store = span.number(Key::Store).filter(|_| &**span.name() == "raft.persist");
            let Some(store) = store else { continue };
            if !period_ns.contains(&span.start_ns()) {
                continue;
            }
            if self.fsyncs.len() < MAX_STORES || self.fsyncs.contains_key(&store) {
                self.fsyncs.entry(store).or_default().add(span.duration_ns());
            }
        }
    }

    /// Returns the longest wait with this cause that CPU scheduling may explain, in nanoseconds.
    pub(crate) fn noise_ns(&self, cause: Cause) -> u64 {
        let is_separate =
            matches!(cause, Cause::QuorumNetwork | Cause::ApplyLagLeader | Cause::ApplyLagReplica);
        if self.has_stalls && is_separate { MIN_RECORDED_STALL_NS } else { TUNING.min_stall_ns }
    }

    /// Describes each store whose fsyncs have a second mode, or are slow compared with those of the
    /// other stores or of the baseline, or for any disk.
    pub(crate) fn slow_fsyncs(&self, baseline: Option<&StoreSpans>) -> BTreeMap<i64, String> {
        let median_ns = |spans: &StoreSpans, except: Option<i64>| {
            let stores = spans.fsyncs.iter().filter(|(store, _)| Some(**store) != except);
            let mut medians: Vec<u64> =
                stores.filter_map(|(_, all)| all.quantile_ns(0.5)).collect();
            medians.sort_unstable();
            medians.get(medians.len().saturating_sub(1) / 2).copied()
        };
        let before_ns = baseline.and_then(|baseline| median_ns(baseline, None));
        let slow = self.fsyncs.iter().filter_map(|(store, all)| {
            let references = [all.quantile_ns(0.5), median_ns(self, Some(*store)), before_ns];
            let normal_ns = references.into_iter().flatten().min()?;
            if normal_ns >= LONG_NS && before_ns.is_none() {
let [p50, limit] = [all.quantile_ns(0.5)?, LONG_NS].map(write_duration);
return Some((*store, format!("fsyncs on store {store} take {p50} (p50); even the p99 should be below {limit}")));
}

let threshold_ns = threshold_ns(normal_ns); let beyond = |ns: u64| all.count_above(ns - 1);
            has_second_mode((threshold_ns, TUNING.min_store_wait_ns), beyond(threshold_ns), beyond).then(|| {
                let limit_ns = threshold_ns.max(TUNING.min_store_wait_ns);
                let [limit, max, normal] = [limit_ns, all.most_ns(), normal_ns].map(write_duration);
                let (slow, count) = (beyond(limit_ns), all.count());
                let line = format!( "{slow} of {count} fsyncs on store {store} took {limit} to {max}; the normal \
                     time is {normal}" );
(*store, line)
            })
        });
        slow.collect()
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const MS: u64 = 1_000_000;

    /// Tests waits of `ms` milliseconds that start every `interval_ms`, among 1,000 normal ones.
    fn stand_out(ms: &[u64], interval_ms: u64, normal_ns: u64) -> bool {
        let mut all = Sketch::default();
        all.add_many(normal_ns, 1_000);
        ms.iter().for_each(|ms| all.add(ms * MS));
        let waits =
            (0..).zip(ms).map(|(at, ms)| at * interval_ms * MS..(at * interval_ms + ms) * MS);
        waits_stand_out(waits.collect(), &all, (normal_ns, 10 * MS))
    }

    #[test]
    fn a_wait_is_tested_against_its_own_normal_value() {
        assert!(stand_out(&[30; 5], 100, MS / 10));
        assert!(!stand_out(&[30; 5], 100, 9 * MS), "only three times its normal value");
        assert!(!stand_out(&[30; 5], 1, MS / 10), "one delay that five requests shared");
        assert!(!stand_out(&[6; 100], 100, MS / 10), "one time slice each");
    }

    #[test]
    fn a_pareto_tail_does_not_stand_out() {
        for seed in 0..200 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let tail = |_| (1.0 / rng.random_range(0.001..1.0_f64)).ceil() as u64;
            let waits: Vec<u64> = (0..=seed).map(tail).map(|ms| ms.max(2)).collect();
            assert!(!stand_out(&waits, 2_000, MS / 10), "seed {seed}");
        }
    }

    #[test]
    fn fsyncs_are_compared_with_their_own_store_and_its_peers() {
        let slow_stores = |stores: [&[(u64, u64)]; 3]| {
            let mut spans = StoreSpans::default();
            for (store, durations) in (1..).zip(stores) {
                let all = spans.fsyncs.entry(store).or_default();
                durations.iter().for_each(|(ns, count)| all.add_many(*ns, *count));
            }
            Vec::from_iter(spans.slow_fsyncs(None).into_values())
        };
        let (fast, slow) = ((MS / 10, 100), (20 * MS, 100));
        let [found] = &slow_stores([&[fast], &[fast, (50 * MS, 5)], &[fast]])[..] else { panic!() };
        assert!(found.starts_with("5 of 105 fsyncs on store 2"), "{found}");
        assert_eq!(slow_stores([&[slow], &[fast], &[fast]]).len(), 1);
        assert_eq!(slow_stores([&[slow], &[slow], &[slow]]).len(), 3);
        assert!(slow_stores([&[(5 * MS, 100)]; 3]).is_empty(), "that is their normal time");
    }
}
