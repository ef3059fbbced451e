//! The Readies whose writes are with the log writer, and what a peer may do before they are durable.
//!
//! The peer goes on meanwhile. A leader sends heartbeats and appends, renews its lease and serves reads. Any
//! other peer holds its messages, since each of them may reveal a vote or acknowledge an entry.

use std::collections::VecDeque;

use raft::eraftpb::Entry;
use raft::{Ready, StateRole};

use crate::clock::Instant;
use crate::engine::Engine;
use crate::log_writer::PendingWrite;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::router::message::RaftMessage;
use crate::rules::fail_point;
use crate::trace::log_wait::{LogWait, LogWriteTimes};

/// The asynchronous writes of a peer.
#[derive(Debug, Default)]
pub(crate) struct LogWrites {
    /// Readies wait here until their write is durable, the oldest first.
    unpersisted: VecDeque<UnpersistedReady>,
    /// The finished writes whose entries are not all applied, in log order.
    unapplied: VecDeque<DurableEntries>,
}

/// What is left to do for a Ready when a write is durable.
#[derive(Debug)]
struct UnpersistedReady {
    number: u64,
    write: PendingWrite,
    messages: Vec<RaftMessage>,
    entries: Vec<Entry>,
}

/// The write that made the log durable up to an index.
#[derive(Clone, Copy, Debug)]
struct DurableEntries {
    last_index: u64,
    times: LogWriteTimes,
}

impl LogWrites {
    /// Whether every Ready is durable.
    pub(crate) fn is_idle(&self) -> bool {
        self.unpersisted.is_empty()
    }

    /// Returns how long the entry at `index` waited for its write after `since`.
    pub(crate) fn wait_of(&self, index: u64, since: Instant) -> LogWait {
        let position = self.unapplied.partition_point(|durable| durable.last_index < index);
        let durable = self.unapplied.get(position);
        durable.map_or_else(LogWait::default, |durable| durable.times.wait_since(since))
    }

    /// Notes a finished write, which may have replaced the entries of earlier ones.
    fn add_durable(&mut self, entries: &[Entry], times: LogWriteTimes, applied_index: u64) {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return };
        while self.unapplied.pop_front_if(|it| it.last_index <= applied_index).is_some() {}
        while self.unapplied.pop_back_if(|it| it.last_index >= first.index).is_some() {}
        self.unapplied.push_back(DurableEntries { last_index: last.index, times });
    }
}

impl<E: Engine> Peer<E> {
    /// Whether the round must wait for the write of a Ready, even if the store has a log writer.
    pub(super) fn must_await_write(&self, ready: &Ready) -> bool {
        self.is_replaceable() || self.is_elected_without_votes(ready)
    }

    /// Whether another region may replace this peer: a split one that has no data, and a snapshot a frozen merge
    /// source. Both read or delete its state in the engine, which a pending write would then overwrite (rule W3).
    fn is_replaceable(&self) -> bool {
        fail_point!(self.rules, W3 => return false);
        !self.is_initialized() || self.is_frozen()
    }

    /// Whether a sole voter has elected itself in this Ready. Any other leader's term was durable before it asked
    /// for votes. After a crash, this one could lead the same term with other entries than its learners have
    /// (rule W5).
    fn is_elected_without_votes(&self, ready: &Ready) -> bool {
        fail_point!(self.rules, W5 => return false);
        let is_elected = ready.ss().is_some_and(|state| state.raft_state == StateRole::Leader);
        is_elected && ready.hs().is_some_and(|state| state.term > self.storage().stored_term())
    }

    /// Continues after the writes of the last Ready were handed to the log writer, as `write`.
    pub(crate) fn on_submitted(&mut self, ctx: &mut PollContext<E>, write: Option<&PendingWrite>) {
        let Some(mut ready) = self.collected.take() else { return };
        let mut messages = self.address_messages(ctx, ready.take_persisted_messages());
        self.end_ready(ctx, &ready);

        // A Ready without a write of its own may still acknowledge the entries of an earlier one.
        let earlier = self.log_writes.unpersisted.back().map(|last| &last.write);
        let awaited = if ready.must_sync() { write } else { earlier }.cloned();
        let (number, entries) = (ready.number(), ready.take_entries());
        self.raft_group.advance_append_async(ready);

        let Some(write) = awaited else {
            self.send_messages(ctx, messages);
            return self.raft_group.on_persist_ready(number);
        };
        fail_point!(self, W1, send_before_durable, ctx, &mut messages);
        fail_point!(self, W2, count_own_entries_at_once, number);
        fail_point!(self, W4, apply_before_durable, number);
        self.hold_ready(UnpersistedReady { number, write, messages, entries });
    }

    /// Keeps a Ready until its write is durable. A vote or an ack that left sooner could be forgotten in a crash
    /// (rule W1).
    fn hold_ready(&mut self, ready: UnpersistedReady) {
        self.log_writes.unpersisted.push_back(ready);
    }

    /// Finishes the Readies that have become durable. Only now does raft-rs count the leader's own entries towards
    /// their quorum (rule W2), and let any peer apply them (rule W4).
    pub(crate) fn on_persist_ready(&mut self, ctx: &mut PollContext<E>) {
        let Some(number) = self.release_durable_readies(ctx) else { return };
        let committed_before = self.raft_group.raft.raft_log.committed;
        self.raft_group.on_persist_ready(number);
        self.note_own_fsync(committed_before);
        self.keep_unpersisted_entries_cached(ctx);
    }

    /// Sends the messages of the durable Readies, and returns the number of the last one.
    pub(super) fn release_durable_readies(&mut self, ctx: &mut PollContext<E>) -> Option<u64> {
        let mut last_number = None;
        while let Some(times) = self.log_writes.unpersisted.front().and_then(|it| it.write.times())
            && let Some(mut ready) = self.log_writes.unpersisted.pop_front()
        {
            for message in &mut ready.messages {
                message.add_log_wait(times);
            }
            self.send_messages(ctx, ready.messages);

            self.record_persisted(ctx, &ready.entries, Some(times));
            let applied_index = self.storage().applied_index();
            self.log_writes.add_durable(&ready.entries, times, applied_index);
            last_number = Some(ready.number);
        }
        last_number
    }

    /// raft-rs reads every entry of a Ready from the storage, and the engine has only the durable ones (rule W6).
    pub(super) fn keep_unpersisted_entries_cached(&mut self, ctx: &PollContext<E>) {
        if ctx.has_log_writer() {
            let persisted_index = self.raft_group.raft.raft_log.persisted;
            self.raft_group.mut_store().keep_cached_after(persisted_index);
        }
    }
}
