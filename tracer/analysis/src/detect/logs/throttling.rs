//! Detects CPU throttling in the durations of a node's requests.
//!
//! Linux stops a cgroup that has used its quota until the next CFS period begins. A request that arrives
//! just after one pause and ends just after another then takes a whole number of periods.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::ArcStr;

/// The default of `cpu.cfs_period_us`, in nanoseconds.
const PERIOD_NS: u64 = 100_000_000;
/// A duration is near a multiple within this many nanoseconds, as 24% of all are by chance.
const TOLERANCE_NS: u64 = 12_000_000;
/// etcd logs from one period on, so shorter requests than this are often near it for that reason.
const DURATION_MIN_NS: u64 = 150_000_000;
/// With this many requests, two thirds are near a multiple by chance in 0.3% of logs.
const REQUESTS_MIN: u64 = 8;
/// A fixed delay or a timeout may be one multiple, and its repetition two.
const MULTIPLES_MIN: usize = 4;

/// The number of a node's requests, and of those that are near a multiple of the period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Periods {
    pub(super) near: u64,
    pub(super) all: u64,
}

/// The durations of the requests of each node, with the first multiples that they were near.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Durations(BTreeMap<ArcStr, (Periods, BTreeSet<u64>)>);

impl Durations {
    /// Adds a request that succeeded. One that timed out takes a round time anyway.
    pub(super) fn add(&mut self, node: &ArcStr, duration_ns: u64) {
        if duration_ns < DURATION_MIN_NS {
            return;
        }
        let (periods, multiples) = self.0.entry(node.clone()).or_default();
        periods.all += 1;

        let multiple = duration_ns.saturating_add(PERIOD_NS / 2) / PERIOD_NS;
        if duration_ns.abs_diff(multiple.saturating_mul(PERIOD_NS)) <= TOLERANCE_NS {
            periods.near += 1;
            multiples.extend((multiples.len() < MULTIPLES_MIN).then_some(multiple));
        }
    }

    /// Returns the counts of a node if they show throttling.
    pub(super) fn periods(&self, node: &ArcStr) -> Option<Periods> {
        let (periods, multiples) = self.0.get(node)?;
        let is_throttled = periods.all >= REQUESTS_MIN
            && periods.near * 3 >= periods.all * 2
            && multiples.len() >= MULTIPLES_MIN;
        is_throttled.then_some(*periods)
    }
}
