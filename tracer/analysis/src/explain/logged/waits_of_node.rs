//! How long the reads of one node waited for a majority. A way that is long is so each time, and a disk is now quick
//! and now slow: that tells them apart where no line does.

use std::collections::BTreeMap;

use super::NodeName;
use super::memo::Memo;
use super::troubles::EVENT;
use crate::explain::{Attribution, WaitState};
use raftlens_model::ArcStr;
use raftlens_model::sorting::Order as _;

/// More waits of one node than this are not kept.
const KEPT_MAX: usize = 20_000;
/// So many must be there before they say anything.
const ENOUGH: usize = 8;
/// Shorter rounds are in no log, but for pieces of them.
const ROUND_NS: u64 = 100_000_000;
/// Shorter ones are in no log, so waits that begin there may be the longest of many.
const LOGGED_FROM_NS: u64 = 115_000_000;

/// What the waits of a node are like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waits {
    /// Three of four took as long, from the first to the second time in nanoseconds.
    Alike(u64, u64),
    /// Some took several times as long as others.
    Different,
    /// There are too few of them, or they say neither.
    Unclear,
}

/// The waits of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::explain) struct WaitsOfNodes(BTreeMap<ArcStr, WaitsOfNode>);

/// The waits of one node, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct WaitsOfNode {
    /// How long rounds took, or whole reads where the log does not divide their time.
    rounds: Vec<u64>,
    /// How long reads took whose rounds are in no log, since they are short. A read may have waited for the end
    /// of another round before its own.
    reads: Vec<u64>,
    classified: Memo<Waits>,
}

impl WaitsOfNodes {
    /// Takes a read, if the log of a node tells it.
    pub(in crate::explain) fn add(&mut self, read: &Attribution) {
        let facts = &read.facts;
        let Some(logged) = facts.logged.as_deref().filter(|it| !it.is_write) else { return };
        if facts.error.is_some() || facts.mode.as_deref() == Some(EVENT) {
            return;
        }
        // It may have had to wait for the end of another round before its own.
        let rounds = read.shares.iter().filter(|it| it.state == WaitState::Quorum);
        let rounds = rounds.map(|it| it.to_ns.saturating_sub(it.from_ns));
        // The next round may have begun just before it ended.
        let longest_ns = rounds.filter(|ns| *ns >= ROUND_NS).max();
        let is_only =
            |states: &[WaitState]| read.shares.iter().all(|it| states.contains(&it.state));
        let of_node = self.0.entry(ArcStr::clone(&logged.node.name)).or_default();
        let (waits, ns) = match longest_ns {
            Some(ns) => (&mut of_node.rounds, ns),
            None if is_only(&[WaitState::Unattributed]) => (&mut of_node.rounds, read.duration_ns),
            None if is_only(&[WaitState::Agreement, WaitState::Unattributed]) => {
                (&mut of_node.reads, read.duration_ns)
            }
            None => return,
        };
        if waits.len() < KEPT_MAX {
            waits.push(ns);
            of_node.classified = Memo::default();
        }
    }

    /// What those of one node are like.
    pub(super) fn of(&self, node: &NodeName) -> Waits {
        let waits = self.0.get(&node.name);
        waits.map_or(Waits::Unclear, |waits| *waits.classified.get(|| waits.classify()))
    }
}

impl WaitsOfNode {
    /// Classifies the distribution by its p10, p75 and p90.
    fn classify(&self) -> Waits {
        // Some rounds of many are long enough for the log by chance.
        let has_rounds = self.rounds.len() >= self.reads.len();
        let mut waits = if has_rounds { &self.rounds } else { &self.reads }.clone();
        waits.order();
        let at = |part: usize| waits.get(waits.len() * part / 20).copied().unwrap_or(0);
        // A busy machine makes some longer, whatever they waited for, and of many reads some shorter.
        let (first, short, long, longest) = (at(0), at(2), at(15), at(18));
        let (least, spread) = if has_rounds { (first, short / 4) } else { (short, short / 3) };
        if waits.len() < ENOUGH {
            Waits::Unclear
        } else if least >= LOGGED_FROM_NS && long <= short + spread {
            Waits::Alike(short, long)
        } else if longest >= 2 * short {
            Waits::Different
        } else {
            Waits::Unclear
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(ms: &[u64]) -> Waits {
        let rounds = ms.iter().map(|ms| ms * 1_000_000).collect();
        let node = NodeName { name: "n1".into(), file: "".into() };
        let waits = WaitsOfNode { rounds, ..WaitsOfNode::default() };
        WaitsOfNodes(BTreeMap::from([("n1".into(), waits)])).of(&node)
    }

    #[test]
    fn reads_tell_it_where_rounds_are_too_short_for_the_log() {
        let node = NodeName { name: "n1".into(), file: "".into() };
        let ms = |all: &[u64]| all.iter().map(|ms| ms * 1_000_000).collect();
        let reads = ms(&[102, 118, 121, 131, 136, 139, 140, 144, 146, 147, 148, 149, 158, 203]);
        let waits = WaitsOfNode { rounds: ms(&[104, 111, 180]), reads, ..WaitsOfNode::default() };
        let waits = WaitsOfNodes(BTreeMap::from([("n1".into(), waits)])).of(&node);
        assert_eq!(waits, Waits::Alike(118_000_000, 148_000_000));
    }

    #[test]
    fn a_long_way_is_long_each_time() {
        assert_eq!(
            of(&[209, 210, 210, 212, 213, 213, 216, 219, 219, 226]),
            Waits::Alike(210_000_000, 219_000_000)
        );
        assert_eq!(of(&[102, 103, 120, 144, 159, 170, 201, 238, 264, 303]), Waits::Different);
        // The longest of many that are in no log.
        assert_eq!(of(&[100, 101, 101, 102, 104, 105, 107, 108, 110, 112]), Waits::Unclear);
        assert_eq!(of(&[209, 210]), Waits::Unclear);
    }
}
