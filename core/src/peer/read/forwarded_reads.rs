//! Tracks ReadIndex requests forwarded by followers, so that none is dropped silently.
//!
//! raft-rs drops a forwarded `MsgReadIndex` when the leader has not yet committed an entry of its
//! term, when there is no leader, and when the leader steps down (gap H5). In the first case the
//! request is parked until that commit, as in etcd. Otherwise the sender is notified and retries
//! immediately. The timed retry of rule P4 is then needed only for lost messages.

use std::collections::BTreeMap;

use raft::Storage as _;
use raft::eraftpb::Message;

use crate::engine::Engine;
use crate::error::Error;
use crate::ids::PeerId;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::router::message::Payload;
use crate::rules::fail_point;

/// Limit on tracked requests, above what followers accumulate between two elections. Requests
/// beyond it rely on the sender's retry.
const FORWARDED_MAX: usize = 4096;

/// ReadIndex requests that other peers are waiting for.
#[derive(Debug, Default)]
pub struct ForwardedReads {
    /// Requests that arrived before this leader committed an entry of its term (rule T2).
    parked: Vec<Message>,
    /// Requests passed to raft-rs and not yet answered: the sender's peer ID by read context.
    in_flight: BTreeMap<Vec<u8>, u64>,
}

impl ForwardedReads {
    /// Whether no peer is waiting for this one.
    pub fn is_empty(&self) -> bool {
        self.parked.is_empty() && self.in_flight.is_empty()
    }

    /// Stops tracking a request whose response is being sent.
    pub(crate) fn answered(&mut self, context: &[u8]) {
        self.in_flight.remove(context);
    }
}

impl<E: Engine> Peer<E> {
    /// Rejects a `MsgReadIndex` if this leader's region is being merged away, and returns whether it
    /// did.
    pub(crate) fn refuse_read_index_if_merging(
        &self,
        ctx: &mut PollContext<E>,
        message: &Message,
    ) -> bool {
        if !self.leads_merge_source() {
            return false;
        }

        // The sender retries until its peer is destroyed or the merge is rolled back.
        if let Some(context) = context(message) {
            self.refuse_read_index(ctx, message.from, context.to_vec());
        }
        true
    }

    /// Whether this peer leads a region that is being merged away. The target's writes are in another log, so
    /// no index of this one covers them (rule M9).
    fn leads_merge_source(&self) -> bool {
        fail_point!(self.rules, M9 => return false);
        self.is_leader() && self.is_merging()
    }

    /// Tracks a `MsgReadIndex`. Returns it if it should be stepped into raft-rs.
    pub(crate) fn accept_forwarded_read(
        &mut self,
        ctx: &mut PollContext<E>,
        message: Message,
    ) -> Option<Message> {
        if self.is_leader() {
            if !self.has_committed_in_term() {
                if self.forwarded_reads.parked.len() < FORWARDED_MAX {
                    self.forwarded_reads.parked.push(message);
                }
                return None;
            }
            if let Some(context) = context(&message)
                && self.forwarded_reads.in_flight.len() < FORWARDED_MAX
            {
                self.forwarded_reads.in_flight.insert(context.to_vec(), message.from);
            }
            return Some(message);
        }
        if self.raft_group.raft.leader_id == raft::INVALID_ID {
            if let Some(context) = context(&message) {
                self.refuse_read_index(ctx, message.from, context.to_vec());
            }
            return None;
        }
        // raft-rs forwards it to the leader (rule R7).
        Some(message)
    }

    /// Whether the published commit index is in the current term (rules T2, T3).
    fn has_committed_in_term(&self) -> bool {
        let storage = self.storage();
        storage.term(storage.commit_index()).ok() == Some(self.term())
    }

    /// Steps the parked requests once an entry of this term is committed.
    pub(crate) fn release_parked_reads(&mut self, ctx: &mut PollContext<E>) {
        if self.forwarded_reads.parked.is_empty()
            || !self.is_leader()
            || !self.has_committed_in_term()
        {
            return;
        }
        for message in std::mem::take(&mut self.forwarded_reads.parked) {
            self.step(ctx, message, false);
        }
    }

    /// Rejects all tracked requests after a step-down or term change.
    pub(crate) fn refuse_forwarded_reads(&mut self, ctx: &mut PollContext<E>) {
        let ForwardedReads { parked, in_flight } = std::mem::take(&mut self.forwarded_reads);
        for message in parked {
            if let Some(context) = context(&message) {
                self.refuse_read_index(ctx, message.from, context.to_vec());
            }
        }
        for (context, from) in in_flight {
            self.refuse_read_index(ctx, from, context);
        }
    }

    fn refuse_read_index(&self, ctx: &mut PollContext<E>, to: u64, context: Vec<u8>) {
        let Some(to) = self.region().peer(PeerId(to)).copied() else { return };
        let message = self.extra_message(ctx, to, Payload::ReadIndexDropped(context));
        ctx.effects.messages.push(message);
    }

    /// Handles the rejection of this peer's ReadIndex request: retries on the next tick, or fails
    /// the reads if there is no leader.
    pub(crate) fn on_read_index_dropped(&mut self, ctx: &mut PollContext<E>, context: &[u8]) {
        let is_pending =
            super::read_index::read_id(context).is_some_and(|id| self.pending_reads.has(id));
        if self.is_leader() || !is_pending {
            return;
        }
        if self.raft_group.raft.leader_id != raft::INVALID_ID {
            return self.pending_reads.ask_again_at_next_tick();
        }
        self.bcast_wake_up_message(ctx);
        let (region, term) = (self.region_id(), self.term());
        for request in self.pending_reads.take_uncommitted() {
            for read in request.reads {
                let error = Error::NotLeader { region, leader: None };
                read.command.callback.fail(error, term);
            }
        }
    }
}

fn context(message: &Message) -> Option<&[u8]> {
    message.entries.first().map(|entry| entry.get_data()).filter(|data| !data.is_empty())
}
