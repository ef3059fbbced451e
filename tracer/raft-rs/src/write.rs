//! Follows each write from its proposal to its commit, through appends and their responses.
//!
//! An append carries a batch of entries, but the context of one write: the oldest, which has waited
//! longest. The others name the follower whose ack committed them.

use std::collections::VecDeque;
use std::time::Instant;

use raft::eraftpb::{Message, MessageType};
use raftlens_record::TraceContext;
use raftlens_record::internal::{Stopwatch, current_span};
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::apply::ApplyTracer;
use crate::envelope::Envelope;
use crate::local_stores::only_store;
use crate::quorum::{CommittedBy, Quorum, Voters};
use crate::state_spans::record_quorum;
use crate::view::Observed;

/// Maximum number of traced proposals, and of traced appends without a response.
const MAX_IN_FLIGHT: usize = 65_536;

/// One proposal that a request handler passes to the Raft loop.
#[derive(Debug)]
pub struct WriteAttempt {
    /// The enclosing span, which becomes the parent of the apply wait.
    write: Span,
    pub(crate) span: Span,
    /// The `raft.store_id` that `span` began with.
    pub(crate) store: Option<i64>,
    pub(crate) started: Instant,
}

impl WriteAttempt {
    /// Starts an attempt in the current span, which should be `raft.write` or one below it.
    ///
    /// `raft.write` ends at its last exit. If a callback responds, enter that span there again.
    pub fn start() -> WriteAttempt {
        let store = only_store();
        let span = info_span!(
            "raft.commit",
            raft.store_id = store,
            raft.region_id = Empty,
            raft.role = Empty,
            wait.mailbox_ns = Empty,
            message.from_store = Empty,
            quorum.completed_by = Empty,
            quorum.voters = Empty,
            quorum.missing = Empty,
            "error.type" = Empty,
        );
        WriteAttempt { write: current_span(), span, store, started: Instant::now() }
    }

    /// Returns an attempt that records nothing on any node, for a store that traces only a sample of
    /// its writes.
    pub fn untraced() -> WriteAttempt {
        let (write, span) = (Span::none(), Span::none());
        WriteAttempt { write, span, store: None, started: Instant::now() }
    }

    /// Like [`start`](Self::start), for a node [with a clock](crate::TracedNode::with_clock) that
    /// shows `now_ns`.
    pub fn start_at(now_ns: u64) -> WriteAttempt {
        WriteAttempt { started: Stopwatch::instant(now_ns), ..WriteAttempt::start() }
    }

    /// Marks the attempt as failed, with an `error.type` of the span convention.
    pub(crate) fn fail(&self, error_type: &'static str) {
        self.span.record("error.type", error_type);
    }
}

/// The writes that a node takes part in.
#[derive(Debug, Default)]
pub(crate) struct Writes {
    /// On the leader: the uncommitted proposals, by log index.
    proposals: VecDeque<Proposal>,
    /// On a follower: the appends that it has not acknowledged, in their order of arrival.
    appends: VecDeque<Append>,
    /// On a follower: the proposals that it has yet to forward.
    forwarded: VecDeque<Forwarded>,
}

#[derive(Debug)]
struct Proposal {
    index: u64,
    /// The node's tick count at the time of the proposal.
    tick: u64,
    context: Option<TraceContext>,
    proposed: Instant,
    /// `None` if a follower forwarded it.
    attempt: Option<WriteAttempt>,
}

#[derive(Debug)]
struct Forwarded {
    /// The hash of the entry's data, which tells it from untraced proposals.
    key: u64,
    context: TraceContext,
    proposed: Instant,
}

#[derive(Debug)]
struct Append {
    last_index: u64,
    /// Its step.
    context: TraceContext,
    received: Instant,
}

impl Writes {
    pub(crate) fn propose(
        &mut self,
        index: u64,
        tick: u64,
        proposed: Instant,
        attempt: WriteAttempt,
    ) {
        if !attempt.span.is_disabled() && self.proposals.len() < MAX_IN_FLIGHT {
            let context = TraceContext::of(&attempt.span);
            self.proposals.push_back(Proposal {
                index,
                tick,
                context,
                proposed,
                attempt: Some(attempt),
            });
        }
    }

    /// Notes a proposal that a follower forwarded, and whose step is `context`.
    pub(crate) fn adopt(
        &mut self,
        index: u64,
        tick: u64,
        proposed: Instant,
        context: TraceContext,
    ) {
        if self.proposals.len() < MAX_IN_FLIGHT {
            self.proposals.push_back(Proposal {
                index,
                tick,
                context: Some(context),
                proposed,
                attempt: None,
            });
        }
    }

    /// Notes a proposal that raft-rs will forward to the leader.
    pub(crate) fn forward(&mut self, key: u64, proposed: Instant, attempt: &WriteAttempt) {
        if let Some(context) =
            TraceContext::of(&attempt.span).filter(|_| self.forwarded.len() < MAX_IN_FLIGHT)
        {
            self.forwarded.push_back(Forwarded { key, context, proposed });
        }
    }

    /// Returns the envelope of an outgoing proposal, if it is traced. `key` hashes its data.
    pub(crate) fn forwarded_envelope(
        &mut self,
        key: impl FnOnce() -> Option<u64>,
        clock: &Stopwatch,
    ) -> Option<Envelope> {
        self.forwarded.front()?;
        let key = key()?;

        // Proposals leave in order, so any earlier ones were not sent.
        let position = self.forwarded.iter().position(|proposal| proposal.key == key)?;
        let proposal = self.forwarded.drain(..=position).next_back()?;
        Some(Envelope {
            context: Some(proposal.context),
            delay_ns: clock.elapsed_ns(proposal.proposed),
            kept: Vec::new(),
        })
    }

    /// Notes an append, whose step is `context`.
    pub(crate) fn receive(&mut self, append: &Message, context: TraceContext, received: Instant) {
        if let Some(last) = append.entries.last().filter(|_| self.appends.len() < MAX_IN_FLIGHT) {
            self.appends.push_back(Append { last_index: last.index, context, received });
        }
    }

    /// Returns the envelope of an outgoing append or append response, if a traced write waits for it.
    pub(crate) fn envelope(
        &mut self,
        message: &Message,
        tick: u64,
        clock: &Stopwatch,
    ) -> Option<Envelope> {
        if message.get_msg_type() == MessageType::MsgAppend {
            let (first, last) = (message.entries.first()?.index, message.entries.last()?.index);
            let oldest = self.proposals.partition_point(|proposal| proposal.index < first);
            let proposal = self.proposals.get(oldest).filter(|proposal| proposal.index <= last)?;

            // After a tick, this may be a retransmission instead of a delayed message.
            let delay_ns =
                if proposal.tick == tick { clock.elapsed_ns(proposal.proposed) } else { 0 };
            return Some(Envelope { context: Some(proposal.context?), delay_ns, kept: Vec::new() });
        }
        // A rejection names the entry before the append. The leader sends the entries again.
        if message.reject {
            self.appends.retain(|append| append.last_index <= message.index);
            return None;
        }
        let oldest = self.appends.iter().find(|append| append.last_index <= message.index)?;
        let delay_ns = clock.elapsed_ns(oldest.received);
        let envelope = Envelope { context: Some(oldest.context), delay_ns, kept: Vec::new() };
        self.appends.retain(|append| append.last_index > message.index);
        Some(envelope)
    }

    /// Ends the attempts that are committed, and starts their apply waits.
    pub(crate) fn commit(
        &mut self,
        leader: &Observed<'_>,
        voters: &mut Voters,
        by: CommittedBy,
        applier: Option<&ApplyTracer>,
    ) {
        let committed = leader.raft.status().committed;
        let count = self.proposals.partition_point(|proposal| proposal.index <= committed);
        for Proposal { index, attempt, .. } in self.proposals.drain(..count) {
            let Some(attempt) = attempt else { continue };
            if let CommittedBy::Ack(voter) = by {
                attempt.span.record("message.from_store", leader.store(voter));
            }
            if let Some(quorum) = Quorum::of_entry(leader, voters, by, index) {
                record_quorum(&attempt.span, &quorum);
            }

            drop(attempt.span);
            if let Some(applier) = applier {
                applier.wait_for(&attempt.write, index);
            }
        }
    }

    /// Fails the attempts that were proposed before `tick`.
    pub(crate) fn expire(&mut self, tick: u64) {
        let count = self.proposals.partition_point(|proposal| proposal.tick < tick);
        self.proposals
            .drain(..count)
            .filter_map(|old| old.attempt)
            .for_each(|attempt| attempt.fail("deadline_exceeded"));
    }

    /// Fails all attempts: the next leader may or may not commit their entries.
    pub(crate) fn fail_on_election(&mut self) {
        self.proposals
            .drain(..)
            .filter_map(|proposal| proposal.attempt)
            .for_each(|attempt| attempt.fail("leader_changed"));
        self.appends.clear();
        self.forwarded.clear();
    }
}
