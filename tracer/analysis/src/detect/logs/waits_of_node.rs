//! The distribution of a node's quorum waits. Network latency delays every read by about the same
//! time, whereas a disk delays only reads behind a write, which separates them where no line does.

use std::collections::BTreeMap;

use raftlens_model::sorting::Order as _;
use raftlens_model::{ArcStr, WaitState};

use super::memo::Memo;
use crate::account::logs::EVENT;
use crate::account::raft::attribution::Attribution;
use crate::results::evidence::NodeName;

/// Maximum number of waits kept per node.
const KEPT_MAX: usize = 20_000;
/// Minimum number of waits for a classification.
const SAMPLES_MIN: usize = 8;
/// etcd logs only ReadIndex rounds of at least this many nanoseconds.
const ROUND_NS: u64 = 100_000_000;
/// Waits just above the logging threshold may be the tail of many shorter ones.
const LOGGED_FROM_NS: u64 = 115_000_000;
/// Reads are slow without a break if they cover this percentage of a period. In clusters with
/// injected faults, network delay gave over 99% and slow disks at most 75%.
const CONTINUOUS_PERCENT: u64 = 95;

/// The shape of a node's waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waits {
    /// Uniform or uninterrupted, with p10 and p75 in nanoseconds.
    Uniform(u64, u64),
    /// The p90 is at least twice the p10.
    Variable,
    /// Too few, or neither.
    Unclear,
}

/// The waits of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WaitsOfNodes(BTreeMap<ArcStr, WaitsOfNode>);

/// The waits of one node, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct WaitsOfNode {
    /// Durations of ReadIndex rounds, or of whole reads where the log has no steps.
    rounds: Vec<u64>,
    /// Durations of reads whose rounds were too short to be logged. A read may span two rounds.
    reads: Vec<u64>,
    /// The start and end of each of these reads.
    intervals: Vec<(u64, u64)>,
    classified: Memo<Waits>,
}

impl WaitsOfNodes {
    /// Adds a successful logged read; other requests are ignored.
    pub(crate) fn add(&mut self, read: &Attribution) {
        let facts = &read.facts;
        let Some(logged) = facts.logged.as_deref().filter(|logged| !logged.is_write) else {
            return;
        };
        if facts.error.is_some() || facts.mode.as_deref() == Some(EVENT) {
            return;
        }
        // A read overlaps its own round fully, and the previous or next one in part.
        let rounds = read.shares.iter().filter(|share| share.state == WaitState::Quorum);
        let rounds = rounds.map(|share| share.to_ns.saturating_sub(share.from_ns));
        let longest_ns = rounds.filter(|ns| *ns >= ROUND_NS).max();
        let is_only =
            |states: &[WaitState]| read.shares.iter().all(|share| states.contains(&share.state));
        let node = self.0.entry(ArcStr::clone(&logged.node.name)).or_default();
        let (waits, ns) = match longest_ns {
            Some(ns) => (&mut node.rounds, ns),
            None if is_only(&[WaitState::Unattributed]) => (&mut node.rounds, read.duration_ns),
            None if is_only(&[WaitState::Agreement, WaitState::Unattributed]) => {
                (&mut node.reads, read.duration_ns)
            }
            None => return,
        };
        if waits.len() < KEPT_MAX {
            waits.push(ns);
            node.intervals.push((read.start_ns, read.start_ns.saturating_add(read.duration_ns)));
            node.classified = Memo::default();
        }
    }

    pub(super) fn classify(&self, node: &NodeName) -> Waits {
        let waits = self.0.get(&node.name);
        waits.map_or(Waits::Unclear, |waits| *waits.classified.get(|| waits.classify()))
    }
}

impl WaitsOfNode {
    /// Classifies the distribution by its p10, p75 and p90.
    fn classify(&self) -> Waits {
        // A few of many short rounds exceed the logging threshold by chance.
        let has_rounds = self.rounds.len() >= self.reads.len();
        let mut waits = if has_rounds { &self.rounds } else { &self.reads }.clone();
        waits.order();
        let at = |percent: usize| waits.get(waits.len() * percent / 100).copied().unwrap_or(0);
        let (min, p10, p75, p90) = (at(0), at(10), at(75), at(90));
        let (least, spread) = if has_rounds { (min, p10 / 4) } else { (p10, p10 / 3) };
        if waits.len() < SAMPLES_MIN {
            Waits::Unclear
        } else if least >= LOGGED_FROM_NS && p75 <= p10 + spread || self.is_continuous(p75) {
            Waits::Uniform(p10, p75)
        } else if p90 >= 2 * p10 {
            Waits::Variable
        } else {
            Waits::Unclear
        }
    }

    /// Returns whether slow reads follow each other without a break, for many times `typical_ns`.
    fn is_continuous(&self, typical_ns: u64) -> bool {
        let mut intervals = self.intervals.clone();
        intervals.order();
        let Some(&(first_ns, _)) = intervals.first() else { return false };
        let (mut covered_ns, mut until_ns) = (0, first_ns);
        for (start_ns, end_ns) in intervals {
            covered_ns += end_ns.saturating_sub(start_ns.max(until_ns));
            until_ns = until_ns.max(end_ns);
        }
        let period_ns = until_ns - first_ns;
        period_ns / SAMPLES_MIN as u64 >= typical_ns
            && covered_ns >= period_ns / 100 * CONTINUOUS_PERCENT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(ms: &[u64]) -> Waits {
        let rounds = ms.iter().map(|ms| ms * 1_000_000).collect();
        let node = NodeName { name: "n1".into(), file: "".into() };
        let waits = WaitsOfNode { rounds, ..WaitsOfNode::default() };
        WaitsOfNodes(BTreeMap::from([("n1".into(), waits)])).classify(&node)
    }

    #[test]
    fn reads_are_used_where_rounds_are_too_short_to_be_logged() {
        let node = NodeName { name: "n1".into(), file: "".into() };
        let ms = |all: &[u64]| all.iter().map(|ms| ms * 1_000_000).collect();
        let reads = ms(&[102, 118, 121, 131, 136, 139, 140, 144, 146, 147, 148, 149, 158, 203]);
        let waits = WaitsOfNode { rounds: ms(&[104, 111, 180]), reads, ..WaitsOfNode::default() };
        let waits = WaitsOfNodes(BTreeMap::from([("n1".into(), waits)])).classify(&node);
        assert_eq!(waits, Waits::Uniform(118_000_000, 148_000_000));
    }

    #[test]
    fn network_latency_is_uniform() {
        assert_eq!(
            classify(&[209, 210, 210, 212, 213, 213, 216, 219, 219, 226]),
            Waits::Uniform(210_000_000, 219_000_000)
        );
        assert_eq!(classify(&[102, 103, 120, 144, 159, 170, 201, 238, 264, 303]), Waits::Variable);
        // The tail of many waits below the logging threshold.
        assert_eq!(classify(&[100, 101, 101, 102, 104, 105, 107, 108, 110, 112]), Waits::Unclear);
        assert_eq!(classify(&[209, 210]), Waits::Unclear);
    }
}
