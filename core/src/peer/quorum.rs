//! Records which ack completed the quorum of a read or write, and which voters were still missing.
//!
//! raft-rs forgets the acks of a ReadIndex round when it completes, so they are copied before the ack
//! is stepped. The acks of a write are the match indexes afterwards. Nothing here affects the protocol.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft::eraftpb::{Message, MessageType};
use tracing::Span;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::ids::PeerId;
use crate::peer::Peer;
use crate::peer::read::read_index::read_id;
use crate::trace::spans::stage_spans_enabled;

/// A quorum at the moment of its completion, by store ID.
#[derive(Debug)]
pub(crate) struct Quorum {
    completed_by: u64,
    /// All voters with the leader; in a joint configuration, those of both halves.
    voters: BTreeSet<u64>,
    /// The voters whose ack the leader had not handled.
    missing: BTreeSet<u64>,
}

impl Quorum {
    /// Records the `quorum.*` attributes.
    pub(crate) fn record(&self, span: &Span) {
        if span.is_disabled() {
            return;
        }

        span.record("quorum.completed_by", self.completed_by as i64);
        span.record("quorum.voters", comma_separated(&self.voters));
        if !self.missing.is_empty() {
            span.record("quorum.missing", comma_separated(&self.missing));
        }
    }
}

fn comma_separated(stores: &BTreeSet<u64>) -> String {
    Vec::from_iter(stores.iter().map(u64::to_string)).join(",")
}

/// An ack that is about to be stepped, with the state that the step overwrites.
pub(super) struct Ack {
    /// The peer ID of its sender.
    from: u64,
    /// The term of this leader.
    term: u64,
    kind: AckKind,
}

enum AckKind {
    /// It completes these ReadIndex rounds. The last one is its own.
    Heartbeat(Vec<ReadRound>),
    /// It may advance the commit index.
    Append { committed_before: u64, received_at: Option<Instant> },
}

/// A ReadIndex request in raft-rs.
struct ReadRound {
    context: Vec<u8>,
    /// Whether it is the request of another peer.
    is_forwarded: bool,
    /// The peers that have acknowledged it, or the later round that confirms it.
    acks: Vec<u64>,
}

impl<E: Engine> Peer<E> {
    /// Returns `None` unless the message may complete a quorum that is worth recording.
    pub(super) fn watch_ack(&self, message: &Message, received_at: Option<Instant>) -> Option<Ack> {
        if !self.is_leader() || !stage_spans_enabled() {
            return None;
        }

        let kind = match message.get_msg_type() {
            MessageType::MsgHeartbeatResponse => {
                AckKind::Heartbeat(self.rounds_completed_by(message)?)
            }
            MessageType::MsgAppendResponse => {
                let committed_before = self.raft_group.raft.raft_log.committed;
                AckKind::Append { committed_before, received_at }
            }
            _ => return None,
        };
        Some(Ack { from: message.from, term: self.term(), kind })
    }

    /// Returns the round of a heartbeat ack and all earlier ones, if the ack completes its quorum.
    fn rounds_completed_by(&self, ack: &Message) -> Option<Vec<ReadRound>> {
        let raft = &self.raft_group.raft;
        let pending = &raft.read_only.pending_read_index;
        let mut acks = pending.get(&ack.context[..])?.acks.clone();

        // After a membership change, the earlier acks alone can be a quorum.
        let had_quorum = raft.prs().has_quorum(&acks);
        acks.insert(ack.from);
        if had_quorum || !raft.prs().has_quorum(&acks) {
            return None;
        }

        let mut rounds = Vec::new();
        for context in &raft.read_only.read_index_queue {
            let round = pending.get(context)?;
            rounds.push(ReadRound {
                context: context.clone(),
                is_forwarded: ![raft::INVALID_ID, raft.id].contains(&round.req.from),
                acks: round.acks.union(&acks).copied().collect(),
            });
            if context[..] == ack.context[..] {
                break;
            }
        }
        Some(rounds)
    }

    /// Notes the quorums that an ack has completed. `step` is the span of that ack.
    pub(super) fn note_quorums(&mut self, ack: Option<Ack>, step: &Span) {
        // An ack from a higher term deposes the leader.
        let Some(ack) = ack.filter(|ack| ack.term == self.term()) else { return };
        match ack.kind {
            AckKind::Heartbeat(rounds) => self.note_read_quorums(ack.from, &rounds, step),
            AckKind::Append { committed_before, received_at } => {
                self.note_write_quorums(ack.from, committed_before, received_at);
            }
        }
    }

    /// Notes the quorums that an asynchronous fsync of this leader has completed.
    pub(super) fn note_own_fsync(&mut self, committed_before: u64) {
        if self.is_leader() && stage_spans_enabled() {
            self.note_write_quorums(self.meta.id, committed_before, None);
        }
    }

    fn note_read_quorums(&mut self, from: u64, rounds: &[ReadRound], step: &Span) {
        // raft-rs ignores an ack from a lower term.
        let Some(own_round) = rounds.last() else { return };
        if self.raft_group.raft.read_only.pending_read_index.contains_key(&own_round.context) {
            return;
        }

        // The step is in the trace of its own round only.
        if own_round.is_forwarded
            && !step.is_disabled()
            && let Some(quorum) = self.quorum(from, |voter| own_round.acks.contains(&voter))
        {
            quorum.record(step);
        }

        for round in rounds {
            // A lease renewal has no span, unless a read has joined it.
            let Some(id) = read_id(&round.context) else { continue };
            if self.pending_reads.reads_of(id).iter().all(|read| read.command.callback.is_none()) {
                continue;
            }

            // A read that joins after this ack waits for no quorum, and so gets none.
            let quorum = self.quorum(from, |voter| round.acks.contains(&voter)).map(Arc::new);
            for read in self.pending_reads.reads_of(id) {
                read.quorum.clone_from(&quorum);
            }
        }
    }

    fn note_write_quorums(
        &mut self,
        from: u64,
        committed_before: u64,
        received_at: Option<Instant>,
    ) {
        let term = self.term();
        let proposals_up_to =
            |index| self.proposals.partition_point(|it| (it.term, it.index) <= (term, index));
        let committed = self.raft_group.raft.raft_log.committed;

        for position in proposals_up_to(committed_before)..proposals_up_to(committed) {
            let proposal = &self.proposals[position];
            let Some(write) = &proposal.traced else { continue };

            // An ack that arrived before the fsync ended was early, even if it is stepped only now.
            let is_fsync_last =
                received_at.zip(write.persisted_at).is_some_and(|(ack, fsync)| ack < fsync);
            let completed_by = if is_fsync_last { self.meta.id } else { from };

            let progress = self.raft_group.raft.prs();
            let has_entry =
                |voter| progress.get(voter).is_some_and(|it| it.matched >= proposal.index);
            let quorum = self.quorum(completed_by, has_entry);
            if let Some(write) = &mut self.proposals[position].traced {
                write.quorum = quorum;
            }
        }
    }

    /// Returns the quorum that the peer `completed_by` has completed; `None` for a single voter.
    fn quorum(&self, completed_by: u64, has_acked: impl Fn(u64) -> bool) -> Option<Quorum> {
        let store_of = |id| Some(self.region().peer(PeerId(id))?.store_id);
        let (mut voters, mut missing) = (BTreeSet::new(), BTreeSet::new());
        for voter in self.raft_group.raft.prs().conf().voters().ids().iter() {
            let store = store_of(voter)?;
            voters.insert(store);
            if !has_acked(voter) {
                missing.insert(store);
            }
        }

        let completed_by = store_of(completed_by)?;
        (voters.len() > 1).then_some(Quorum { completed_by, voters, missing })
    }
}
