//! Assigns heartbeat RPCs to the reads that wait for them.
//!
//! openraft 0.9 sends one empty `AppendEntries` to each voter for each read, in the order of the reads,
//! but from tasks that know nothing of the caller. So each empty RPC is assigned to the oldest waiting
//! read that has none to that voter yet. A periodic heartbeat may take the place of the read's own
//! RPC. It uses the same link at the same time, so the verdict is the same.
//!
//! In openraft 0.10, reads share their RPCs, so each one is assigned to all those reads.

use std::collections::{BTreeMap, HashMap};

use raftlens_record::TraceContext;

/// The reads that wait for a quorum on this node.
#[derive(Debug, Default)]
pub(crate) struct Rounds {
    /// By sequence number.
    waiting: BTreeMap<u64, TraceContext>,
    next: u64,
    /// For each voter, the lowest sequence number that has no RPC to it.
    unassigned: HashMap<u64, u64>,
}

impl Rounds {
    /// Adds a waiting read, and returns its sequence number.
    pub(crate) fn start(&mut self, read: TraceContext) -> u64 {
        self.next += 1;
        self.waiting.insert(self.next, read);
        self.next
    }

    pub(crate) fn finish(&mut self, sequence: u64) {
        self.waiting.remove(&sequence);
    }

    /// Returns the reads that an RPC to `voter` confirms: the oldest `max` that wait for one.
    pub(crate) fn assign(&mut self, voter: u64, max: usize) -> Vec<TraceContext> {
        let unassigned = self.unassigned.entry(voter).or_default();
        let reads = self.waiting.range(*unassigned..).take(max);
        reads.inspect(|(sequence, _)| *unassigned = *sequence + 1).map(|(_, read)| *read).collect()
    }
}

#[cfg(test)]
mod tests {
    use raftlens_record::model::{SpanId, TraceId};

    use super::*;

    #[test]
    fn each_waiting_read_gets_one_heartbeat_per_voter_in_order() {
        let mut rounds = Rounds::default();
        let [_, cancelled, _] = [1, 2, 3].map(|id| {
            rounds.start(TraceContext { trace_id: TraceId(id), span_id: SpanId(1), flags: 1 })
        });
        rounds.finish(cancelled);
        let assigned = [2, 3, 2, 2, 3]
            .map(|voter| rounds.assign(voter, 1).first().map(|read| read.trace_id.0));
        assert_eq!(assigned, [Some(1), Some(1), Some(3), None, Some(3)]);
        assert_eq!([4, 4].map(|voter| rounds.assign(voter, usize::MAX).len()), [2, 0]);
    }
}
