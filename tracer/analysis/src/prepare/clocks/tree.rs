//! Relates all clocks to one, where no constant offsets fit the messages.
//!
//! Each clock follows the one with which it exchanged the most messages: a maximum spanning tree, by
//! Prim's algorithm. In a Raft group, that is the leader's.

use std::collections::{BTreeMap, BTreeSet};

use super::drift::{DriftSample, DriftTrack};

/// The samples of each clock against each other one, by the indices of both.
#[derive(Default)]
pub(super) struct Samples(BTreeMap<(usize, usize), Vec<DriftSample>>);

impl Samples {
    /// Adds a message that `to` received at `received_ns`, with an apparent latency of `ns`.
    pub(super) fn add(&mut self, from: usize, to: usize, received_ns: u64, ns: i64) {
        let sent_ns = received_ns.saturating_add_signed(-ns);
        self.0.entry((to, from)).or_default().push(DriftSample {
            at_ns: received_ns,
            bound_ns: ns,
            is_upper: true,
        });
        self.0.entry((from, to)).or_default().push(DriftSample {
            at_ns: sent_ns,
            bound_ns: -ns,
            is_upper: false,
        });
    }
}

/// The reference of each clock but the roots, and the offset from it.
#[derive(Debug)]
pub(super) struct Tree(pub(super) BTreeMap<usize, (usize, DriftTrack)>);

impl Tree {
    /// Returns `None` unless every edge has a track, and some clock moved.
    pub(super) fn fit(Samples(mut samples): Samples) -> Option<Tree> {
        let (mut tree, mut placed) = (BTreeMap::new(), BTreeSet::new());

        loop {
            let open = samples.iter().filter(|((node, _), _)| !placed.contains(node));
            let next =
                open.max_by_key(|((_, reference), all)| (placed.contains(reference), all.len()));
            let Some((&(node, reference), _)) = next else { break };

            placed.extend([node, reference]);
            tree.insert(node, (reference, DriftTrack::fit(samples.remove(&(node, reference))?)?));
        }
        tree.values().any(|(_, track)| track.has_moved()).then_some(Tree(tree))
    }

    /// Returns the correction of a time on the clock of `node`, in nanoseconds.
    pub(super) fn shift_ns(&self, mut node: usize, at_ns: u64) -> i64 {
        let mut shift_ns = 0_i64;
        while let Some((reference, track)) = self.0.get(&node) {
            shift_ns =
                shift_ns.saturating_sub(track.offset_ns(at_ns.saturating_add_signed(shift_ns)));
            node = *reference;
        }
        shift_ns
    }
}
