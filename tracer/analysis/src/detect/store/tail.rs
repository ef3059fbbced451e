//! Separates the causes of slow reads that stand out from the ordinary latency tail.
//!
//! On any busy machine some reads take three times the median, because a thread waited for a CPU.
//! Such a read looks like one behind a slow link or a slow voter, so its verdict alone is no finding.
//! A cause stands out if any of these holds:
//!
//! - CPU scheduling cannot imitate it: a failure, a retry, a lost message, or an event of the protocol or the engine.
//! - One of its reads is extreme: 20 times the median and 50 ms, or 100 ms above the median.
//! - Its reads are slower than a tail allows. As in `services/select/outliers.rs`, the null hypothesis
//!   is a Pareto tail with index 1, in which one in `w` slow reads exceeds `w` times the threshold.
//!   A binomial test rejects it. Only reads longer than a scheduler time slice count.
//! - It persists: a node served more reads in a row with that cause than independent delays would
//!   produce (the longest-run test). Concurrent reads count once, since one delay holds up them all.
//! - The input has no tail. Under that hypothesis, as many reads lie between half the threshold and the
//!   threshold as beyond it. If hardly any does, a read far beyond it is a second mode.
//! - Its component is slow against its own normal values or its peers: see `component_test.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::ReadKind;
use crate::results::cause::Cause;
use crate::results::cause_row::Flag;
use crate::stats::significance::ln_binomial_tail;
use crate::tuning::TUNING;

/// The multiples `w` of the threshold that are tested.
const WIDTHS: [u64; 6] = [2, 3, 4, 8, 16, 32];
/// The multiple of the threshold that stands out of an input without a tail: about ten times the median.
const OUTLIER_WIDTH: u64 = 3;
/// Minimum latency of an extreme read, in nanoseconds: the shortest stall that the adapters record.
const MIN_EXTREME_NS: u64 = 50_000_000;
/// A read that exceeds the median by this much is extreme at any ratio, in nanoseconds: one period of
/// Linux's CPU bandwidth control. Hiding a fault costs more than reporting an overloaded machine.
const EXTREME_EXCESS_NS: f64 = 100e6;

/// The evidence that the slow reads of one cause are more than a tail.
#[derive(Clone, Debug, Default)]
pub(crate) struct TailTest {
    reads: u64,
    /// For each of [`WIDTHS`], the number of reads beyond that multiple of their threshold.
    beyond: [u64; WIDTHS.len()],
    /// The number of reads beyond [`OUTLIER_WIDTH`] that waited for no thread.
    outliers: usize,
    /// Whether any read beyond that took longer than a time slice.
    has_long_outlier: bool,
    is_decided: bool,
}

/// The reason why a read counts as slow.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Slowdown {
    /// An error, a retry, a threshold of the user or of a recorder, or the analysis of its source.
    Certain,
    /// The analysis of its source found it to be part of the ordinary tail.
    Tail,
    /// A recorder kept it for a threshold within the ordinary tail. The tail test still applies, since
    /// it looks only at the reads above that threshold.
    Kept { threshold_ns: u64 },
    /// It reached the automatic threshold. Its normal round trips are not part of any tail.
    Automatic { threshold_ns: u64, distance_ns: u64 },
}

impl TailTest {
    /// Adds a slow read with its automatic threshold, or `None` if something else made it slow.
    pub(crate) fn add(&mut self, cause: Cause, latency_ns: u64, threshold_ns: Option<u64>) {
        let Some(threshold_ns) = threshold_ns.filter(|_| cause.has(Flag::Scheduling)) else {
            return self.decide();
        };
        let (latency, median) = (latency_ns as f64, threshold_ns as f64 / TUNING.slow_ratio);
        self.is_decided |= latency - median >= EXTREME_EXCESS_NS
            || latency_ns >= MIN_EXTREME_NS && latency >= median * TUNING.extreme_slowdown;
        self.reads += 1;

        // Even an idle machine takes a thread off its CPU for a time slice now and then. So a shorter delay
        // has to be in another wait, and has to hit several reads.
        let is_thread =
            matches!(cause, Cause::RuntimeStall | Cause::PollerBusy | Cause::QuorumVoter);
        if latency_ns >= threshold_ns.saturating_mul(OUTLIER_WIDTH) {
            self.has_long_outlier |= latency_ns >= TUNING.min_store_wait_ns;
            self.outliers += usize::from(!is_thread && !cause.is_coarse());
        }

        for (count, width) in self.beyond.iter_mut().zip(WIDTHS) {
            let limit_ns = threshold_ns.saturating_mul(width).max(TUNING.min_store_wait_ns);
            *count += u64::from(latency_ns >= limit_ns);
        }
    }

    /// Adds the reads of another test.
    pub(crate) fn merge(&mut self, other: &TailTest) {
        self.reads += other.reads;
        for (count, more) in self.beyond.iter_mut().zip(other.beyond) {
            *count += more;
        }
        self.outliers += other.outliers;
        self.has_long_outlier |= other.has_long_outlier;
        self.is_decided |= other.is_decided;
    }

    /// Records that the cause stands out, whatever its latencies.
    pub(crate) fn decide(&mut self) {
        self.is_decided = true;
    }

    /// Records that the input has no ordinary latency tail.
    pub(crate) fn rule_out_tail(&mut self) {
        self.is_decided |= self.has_long_outlier || self.outliers >= TUNING.min_requests;
    }

    pub(crate) fn stands_out(&self) -> bool {
        let ln_alpha = (TUNING.alpha / WIDTHS.len() as f64).ln();
        let rejects = |(count, width): (&u64, u64)| {
            *count > 0 && ln_binomial_tail(*count, self.reads, 1.0 / width as f64) < ln_alpha
        };
        self.is_decided || self.beyond.iter().zip(WIDTHS).any(rejects)
    }
}

/// The reads of each kind, store and region, with the causes of the slow ones.
#[derive(Debug, Default)]
pub(crate) struct Runs(BTreeMap<(ReadKind, Option<i64>, Option<i64>), Vec<Sample>>);

type Sample = (Range<u64>, Option<Cause>);

impl Runs {
    /// Adds a read, with its cause if it was slow.
    pub(crate) fn add(&mut self, read: &Attribution, cause: Option<Cause>) {
        let series = (read.facts.asked, read.facts.store, read.facts.region);
        self.0.entry(series).or_default().push((read.start_ns..read.end_ns(), cause));
    }

    /// Returns the causes that persist in some series.
    pub(crate) fn persistent_causes(self) -> BTreeSet<Cause> {
        let reads = self.0.values().map(Vec::len).sum();
        self.0.into_values().flat_map(|series| persistent_causes(series, reads)).collect()
    }
}

/// Applies the longest-run test to one series. A run of `k` reads with a cause that a fraction `p` of
/// them have starts at one of `reads` places with a probability of at most `reads * p^k`.
fn persistent_causes(mut series: Vec<Sample>, reads: usize) -> Vec<Cause> {
    series.sort_unstable_by_key(|(time_ns, cause)| (time_ns.start, time_ns.end, *cause));
    // By cause: its number of reads, and its longest run.
    let mut causes: BTreeMap<Cause, (usize, usize)> = BTreeMap::new();
    for run in series.chunk_by(|a, b| a.1 == b.1) {
        let Some(cause) = run.first().and_then(|(_, cause)| *cause) else { continue };
        let (mut sequential, mut idle_from_ns) = (0, 0);
        for (time_ns, _) in run {
            if time_ns.start >= idle_from_ns {
                (sequential, idle_from_ns) = (sequential + 1, time_ns.end);
            }
        }
        let (count, longest) = causes.entry(cause).or_default();
        (*count, *longest) = (*count + run.len(), sequential.max(*longest));
    }
    let is_persistent = |(count, longest): (usize, usize)| {
        // If most reads of a node are slow, it differs from the other nodes, which set the threshold.
        let fraction = (count as f64 / series.len() as f64).min(0.5);
        reads as f64 * fraction.powf(longest as f64) < TUNING.alpha
    };
    causes.into_iter().filter(|(_, run)| is_persistent(*run)).map(|(cause, _)| cause).collect()
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const MS: u64 = 1_000_000;

    fn stands_out(cause: Cause, threshold_ms: u64, latencies_ms: &[u64]) -> bool {
        let mut test = TailTest::default();
        latencies_ms.iter().for_each(|ms| test.add(cause, ms * MS, Some(threshold_ms * MS)));
        test.stands_out()
    }

    #[test]
    fn a_pareto_tail_does_not_stand_out() {
        for seed in 0..200 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let tail = |_| (5.0 / rng.random_range(0.11..1.0_f64)) as u64;
            let latencies: Vec<u64> = (0..seed + 1).map(tail).collect();
            assert!(!stands_out(Cause::QuorumNetwork, 5, &latencies), "seed {seed}");
        }
    }

    #[test]
    fn a_second_mode_or_an_extreme_read_stands_out() {
        assert!(stands_out(Cause::QuorumNetwork, 1, &[20; 4]));
        assert!(stands_out(Cause::QuorumNetwork, 1, &[2, 2, 60]));
        assert!(!stands_out(Cause::QuorumNetwork, 1, &[2, 2, 40]), "one short hiccup");
        assert!(!stands_out(Cause::QuorumNetwork, 1, &[4; 100]), "one time slice each");
        assert!(!stands_out(Cause::QuorumNetwork, 30, &[40, 60, 90]), "a noisy machine");
        assert!(stands_out(Cause::QuorumNetwork, 240, &[250, 400]), "a fault on a noisy machine");
    }

    #[test]
    fn a_protocol_event_or_an_explicit_threshold_always_stands_out() {
        assert!(stands_out(Cause::LeaseExpired, 1, &[1]));
        let mut test = TailTest::default();
        test.add(Cause::QuorumNetwork, MS, None);
        assert!(test.stands_out());
    }

    #[test]
    fn only_sequential_slow_reads_in_a_row_persist() {
        let persists = |interval_ms: u64, is_slow: &dyn Fn(u64) -> bool| {
            let sample = |number: u64| {
                let cause = is_slow(number).then_some(Cause::QuorumNetwork);
                let start_ns = number * interval_ms * MS;
                (start_ns..start_ns + if cause.is_some() { 5 * MS } else { 1 }, cause)
            };
            !persistent_causes((0..200).rev().map(sample).collect(), 200).is_empty()
        };
        assert!(persists(10, &|number| (50..60).contains(&number)));
        assert!(!persists(1, &|number| (50..60).contains(&number)), "they overlap");
        assert!(!persists(10, &|number| number % 10 < 3), "short runs of a frequent cause");
    }
}
