//! Follows each write from its proposal to its commit, by predicting its log index.
//!
//! openraft returns the index of a write only after it has applied it, which is too late to tie the
//! write to the RPCs that replicate it. But it appends writes in the order of their calls, so the index
//! is a write's sequence number plus an offset. The offset comes from the log while no write is in
//! flight, and every response corrects it. An entry that bypasses the tracer, such as a membership
//! change, shifts the writes in flight to the RPC before their own, on the same link.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

use raftlens_record::TraceContext;
use raftlens_record::internal::{Stopwatch, current_span};
use tracing::{Span, info_span};

use crate::attribute;

/// The writes in flight on this node.
#[derive(Debug, Default)]
pub(crate) struct Writes {
    /// The uncommitted writes, by sequence number.
    proposed: BTreeMap<u64, Proposal>,
    /// The `raft.apply_wait` spans of the committed ones.
    committed: BTreeMap<u64, Span>,
    next: u64,
    /// The first write that may still be in the proposal queue.
    first_queued: u64,
    /// The log index minus the sequence number.
    offset: i64,
    /// The index after that of the latest response; the metrics may not show it yet.
    next_index: u64,
}

#[derive(Debug)]
struct Proposal {
    /// The enclosing span, which becomes the parent of the apply wait.
    write: Span,
    commit: Span,
    context: Option<TraceContext>,
    started: Instant,
}

impl Writes {
    /// Adds a write in the current span, with its span `raft.commit`, and returns its sequence number.
    /// The log has `log_length` entries.
    pub(crate) fn start(&mut self, commit: Span, log_length: u64, started: Instant) -> u64 {
        let sequence = self.next;
        self.next += 1;
        if self.proposed.is_empty() && self.committed.is_empty() {
            self.offset = attribute(log_length.max(self.next_index)) - attribute(sequence);
        }
        let (write, context) = (current_span(), TraceContext::of(&commit));
        self.proposed.insert(sequence, Proposal { write, commit, context, started });
        sequence
    }

    /// Ends the queue wait of all writes: the log append that starts now is the first that can have
    /// them.
    pub(crate) fn dequeue(&mut self, clock: &Stopwatch) {
        for proposal in self.proposed.range(self.first_queued..).map(|(_, proposal)| proposal) {
            let queued_ns = attribute(clock.elapsed_ns(proposal.started));
            proposal.commit.record("wait.mailbox_ns", queued_ns);
        }
        self.first_queued = self.next;
    }

    /// Returns the contexts of the uncommitted writes with these log indexes, oldest first.
    pub(crate) fn in_entries(&self, indexes: Range<u64>) -> Vec<TraceContext> {
        let writes = self.proposed.range(self.sequence(indexes.start)..self.sequence(indexes.end));
        writes.filter_map(|(_, proposal)| proposal.context).collect()
    }

    /// Starts the apply wait of the writes among the first `length` entries of the log.
    pub(crate) fn commit(&mut self, length: u64) {
        let end = self.sequence(length);
        while let Some(first) = self.proposed.first_entry().filter(|first| *first.key() < end) {
            let (sequence, Proposal { write, commit, .. }) = first.remove_entry();
            let is_traced = !commit.is_disabled();
            drop(commit);
            let span = is_traced.then(|| info_span!(parent: &write, "raft.apply_wait"));
            self.committed.insert(sequence, span.unwrap_or_else(Span::none));
        }
    }

    /// Ends a write with its log index, or with an `error.type`.
    pub(crate) fn finish(&mut self, sequence: u64, outcome: Result<u64, &'static str>) {
        self.committed.remove(&sequence);
        match (outcome, self.proposed.remove(&sequence)) {
            (Ok(index), _) => {
                self.offset = attribute(index) - attribute(sequence);
                self.next_index = self.next_index.max(index.saturating_add(1));
            }
            (Err(error_type), Some(proposal)) => {
                proposal.commit.record("error.type", error_type);
            }
            (Err(_), None) => {}
        }
    }

    fn sequence(&self, index: u64) -> u64 {
        attribute(index).saturating_sub(self.offset).try_into().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_corrects_the_predicted_indexes() {
        let mut writes = Writes::default();
        let [first, second, third] =
            [10; 3].map(|length| writes.start(Span::none(), length, Instant::now()));
        writes.commit(11);
        assert!(writes.committed.keys().eq([&first]));
        // Two other entries came first.
        writes.finish(first, Ok(12));
        writes.commit(14);
        assert!(writes.committed.keys().eq([&second]));
        writes.finish(second, Ok(13));
        writes.finish(third, Err("cancelled"));
        assert!(writes.proposed.is_empty() && writes.committed.is_empty());
        // The metrics lag behind the responses.
        let fourth = writes.start(Span::none(), 12, Instant::now());
        assert_eq!(writes.sequence(14), fourth);
    }
}
