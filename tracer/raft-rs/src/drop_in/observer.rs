//! Turns the calls on one drop-in `RawNode` into the facts of its replica.

use std::sync::{Arc, Once};
use std::time::Duration;

use super::bypass::Bypass;
use super::facts::{Fact, RaftCall, RequestKind, Step};
use super::ids::{TraceKey, hash_context, hash_entry};
use super::node::{Node, NodeState};
use super::process::{Recording, warn};
use super::ready_work::{AppliedBy, Indices, Part};
use super::rounds::{Confirmation, Outcome};
use super::stalls::NextTick;
use super::steps::Steps;
use crate::group_facts::{election_reason, tick_reason};
use crate::id_attribute;
use crate::quorum::{CommittedBy, Quorum, Voters, for_each_completed_round};
use crate::tick_interval::TickInterval;
use crate::view::{MessageKind, MessageView, NO_NODE, NodeStatus, Observed, RaftView, StoreIds};

/// Ticks that are closer together are a timer that catches up after a stall: the resolution of Tokio's.
const MIN_TICK_INTERVAL: Duration = Duration::from_millis(1);

/// The part of a drop-in `RawNode` that does not depend on the copy of raft-rs.
#[derive(Default)]
pub struct Observer {
    group: Option<i64>,
    store_ids: Option<Box<StoreIds>>,
    /// `None` until a call finds a recorder.
    node: Option<Arc<Node>>,
    /// The state after the last call.
    status: NodeStatus,
    voters: Voters,
    steps: Steps,
    bypass: Bypass,
    tick_interval: TickInterval,
    last_tick_ns: Option<u64>,
    /// The hash of the entry that is being proposed, on a follower.
    proposal_hash: u64,
    /// Whether a forwarded proposal may wait for its entry.
    has_forwarded: bool,
}

/// A call that is being recorded, with what it would be the cause of.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    now_ns: u64,
    election_reason: &'static str,
    committed_by: CommittedBy,
}

/// What the host says about a `Ready` that it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advance {
    /// It is persisted and applied.
    Applied,
    /// It is persisted.
    Persisted,
    /// Another thread persists it.
    Async,
}

impl Observer {
    /// Sets the ID of the Raft group.
    pub fn set_group_id(&mut self, id: u64) {
        self.detach();
        self.group = Some(id_attribute(id));
    }

    /// Sets the store of each Raft ID.
    pub fn set_store_ids(&mut self, store_of: impl Fn(u64) -> u64 + Send + Sync + 'static) {
        self.detach();
        self.store_ids = Some(Box::new(store_of));
        self.voters = Voters::default();
    }

    /// Begins any call; `None` if nothing records.
    pub fn begin(&mut self, raft: &dyn RaftView) -> Option<Call> {
        if self.node.is_none() {
            self.attach(raft);
        }
        let now_ns = self.node.as_ref()?.loop_now_ns();
        self.bypass.check(&self.status, raft);

        // Calls that pass through, such as `campaign`, may have changed the node.
        let call =
            Call { now_ns, election_reason: "higher_term", committed_by: CommittedBy::Unknown };
        self.end(Some(call), raft);
        Some(call)
    }

    /// Records the election and the commits that a call has caused.
    pub fn end(&mut self, call: Option<Call>, raft: &dyn RaftView) {
        let (Some(call), Some(node)) = (call, &self.node) else { return };
        let status = raft.status();
        if status == self.status {
            return;
        }

        let before = std::mem::replace(&mut self.status, status);
        let has_election = (before.id, before.term, before.leader_id)
            != (status.id, status.term, status.leader_id);
        if !has_election && before.committed == status.committed {
            return;
        }

        let observed = Observed { raft, store_ids: self.store_ids.as_deref(), now_ns: call.now_ns };
        let state = &mut *node.state();
        if has_election {
            state.group.watch_leader(&observed, call.election_reason, &mut state.facts);
            state.reads.rounds.fail_on_election(RequestKind::Read, call.now_ns);
            state.writes.rounds.fail_on_election(RequestKind::Write, call.now_ns);
            state.has_leader = status.leader_id != NO_NODE;
            state.is_follower = status.leader_id != NO_NODE && !status.is_leader;
        }

        let applied = state.work.applied_index();
        while let Some(index) =
            state.writes.rounds.first_pending().filter(|index| *index <= status.committed)
        {
            let quorum = || Quorum::of_entry(&observed, &mut self.voters, call.committed_by, index);
            state.writes.rounds.set_quorum(index, quorum);
            state.writes.rounds.confirm(
                index,
                Confirmation { at_ns: call.now_ns, index, applied, has_entry: true },
            );
        }
    }

    /// Begins a `tick`.
    pub fn tick(&mut self, raft: &dyn RaftView) -> Option<Call> {
        let call = self.begin(raft)?;
        let (node, now_ns) = (self.node.as_ref()?, call.now_ns);
        let state = &mut *node.enter(now_ns);
        state.work.next_turn(now_ns);
        node.stalls.on_tick(now_ns, &mut state.facts);
        state.work.turns.on_input(now_ns);

        let since_last =
            self.last_tick_ns.replace(now_ns).map(|last_ns| now_ns.saturating_sub(last_ns));
        if let Some(interval) =
            since_last.map(Duration::from_nanos).filter(|it| *it >= MIN_TICK_INTERVAL)
        {
            self.tick_interval.add(interval);
        }
        state.next_tick = self.tick_interval.median().map(|interval| {
            let interval_ns = u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX);
            NextTick { due_ns: now_ns.saturating_add(interval_ns), interval_ns }
        });

        // A peer is not silent if its messages bypass the wrapper.
        if self.bypass.has_seen_step {
            let observed = Observed { raft, store_ids: self.store_ids.as_deref(), now_ns };
            state.group.on_tick(&observed, &mut state.facts);
        }
        node.flush(state);
        Some(Call { election_reason: tick_reason(self.status.is_leader), ..call })
    }

    /// Begins a `step`.
    pub fn step(&mut self, raft: &dyn RaftView, message: &MessageView<'_>) -> Option<Call> {
        let call = self.begin(raft)?;
        let (node, now_ns) = (self.node.as_ref()?, call.now_ns);
        let observed = Observed { raft, store_ids: self.store_ids.as_deref(), now_ns };
        let state = &mut *node.enter(now_ns);
        state.work.next_turn(now_ns);
        state.group.on_received(&observed, message, &mut state.facts);
        self.bypass.has_seen_step = true;
        let unseen_ns = state.work.turns.on_input(now_ns);

        // The quorum of a follower's read is on the step of its own ack.
        let mut quorum = None;
        for_each_completed_round(&observed, message, |round| {
            let mut of_round = || Quorum::of_round(&observed, &mut self.voters, round, message);
            if !round.is_forwarded {
                state.reads.rounds.set_quorum(hash_context(round.context), of_round);
            } else if round.context == message.context {
                quorum = of_round().map(Box::new);
            }
        });

        if let Some(key) = self.steps.key_of(&observed, self.group, message) {
            let MessageView { kind, from, entry_bytes, .. } = *message;
            let bytes = if kind == MessageKind::Append { entry_bytes } else { 0 };
            let from = observed.store(from);
            let step = Step { at_ns: now_ns, key, kind, from, bytes, unseen_ns, quorum };
            state.facts.push(Fact::Step(step));
        }

        let committed_by = match message.kind {
            MessageKind::AppendResponse => CommittedBy::Ack(message.from),
            _ => CommittedBy::Unknown,
        };
        Some(Call { now_ns, election_reason: election_reason(message), committed_by })
    }

    /// Records a `read_index` that is about to be made.
    pub fn read_index(&mut self, raft: &dyn RaftView, context: &[u8]) {
        let Some(Call { now_ns, .. }) = self.begin(raft) else { return };
        let NodeStatus { term, leader_id, is_leader, .. } = self.status;
        let tag = hash_context(context);

        // raft-rs silently drops the request in the first two cases.
        let outcome = if leader_id == NO_NODE {
            Outcome::Failed { at_ns: now_ns, error: "no_leader" }
        } else if is_leader && !raft.has_committed_in_term() {
            Outcome::Failed { at_ns: now_ns, error: "new_leader" }
        } else {
            Outcome::Pending(tag)
        };
        let key = (!context.is_empty()).then(|| TraceKey::of_read(self.group, term, tag));
        self.add_call(RequestKind::Read, RaftCall { at_ns: now_ns, is_leader, key }, outcome);
    }

    /// Begins a `propose`.
    pub fn propose(&mut self, raft: &dyn RaftView, context: &[u8], data: &[u8]) -> Option<Call> {
        let call = self.begin(raft)?;
        if !self.status.is_leader {
            (self.proposal_hash, self.has_forwarded) = (hash_entry(context, data), true);
        }
        Some(call)
    }

    /// Records a `propose` that has been made.
    pub fn proposed(&mut self, call: Option<Call>, raft: &dyn RaftView, is_accepted: bool) {
        let Some(Call { now_ns, .. }) = call else { return };
        let NodeStatus { term, leader_id, is_leader, .. } = self.status;
        let failed = |error| Outcome::Failed { at_ns: now_ns, error };

        let mut key = None;
        let outcome = match is_accepted {
            true if is_leader => {
                let index = raft.last_index();
                key = Some(TraceKey::of_write(self.group, term, index));
                Outcome::Pending(index)
            }
            true => Outcome::Forwarded(self.proposal_hash),
            false if leader_id == NO_NODE => failed("no_leader"),
            false if raft.is_transferring() => failed("leader_changed"),
            false => failed("proposal_dropped"),
        };
        self.add_call(RequestKind::Write, RaftCall { at_ns: now_ns, is_leader, key }, outcome);
    }

    fn add_call(&self, kind: RequestKind, call: RaftCall, outcome: Outcome) {
        let Some(node) = &self.node else { return };
        let mut state = node.enter(call.at_ns);
        state.work.next_turn(call.at_ns);
        state.lane(kind).call(call, outcome);
        state.work.turns.on_input(call.at_ns);
    }

    /// Records a `Ready`, with the context and the index of each read that it confirms. `has_work` says
    /// that it has anything to persist or apply.
    pub fn ready<'a>(
        &mut self,
        raft: &dyn RaftView,
        reads: impl ExactSizeIterator<Item = (&'a [u8], u64)>,
        has_work: bool,
        indices: Indices,
    ) -> Parts {
        self.bypass.has_seen_ready = true;

        // Most Readies of a read have only messages, and reading the clock is the main cost of a call.
        if !has_work && reads.len() == 0 {
            return Parts::default();
        }
        let Some((call, node)) = self.begin(raft).zip(self.node.as_ref()) else {
            return Parts::default();
        };
        let mut state = node.enter(call.now_ns);
        state.work.next_turn(call.now_ns);
        if has_work {
            state.work.begin_ready(indices);
        }

        // A follower commits the index of a response at once if it has that entry.
        let applied = state.work.applied_index();
        for (context, index) in reads {
            let has_entry = index <= self.status.committed;
            let confirmation = Confirmation { at_ns: call.now_ns, index, applied, has_entry };
            state.reads.rounds.confirm(hash_context(context), confirmation);
        }
        Parts { node: has_work.then(|| Arc::clone(node)), ends: None }
    }

    /// Confirms the forwarded proposals among committed entries, of which each is its index, context and data.
    pub fn committed<'a>(
        &mut self,
        entries: impl ExactSizeIterator<Item = (u64, &'a [u8], &'a [u8])>,
    ) {
        let Some(node) = self.node.as_ref().filter(|_| self.has_forwarded && entries.len() > 0)
        else {
            return;
        };
        let state = &mut *node.state();
        let (at_ns, applied) = (node.now_ns(), state.work.applied_index());

        for (index, context, data) in entries {
            let confirmation = Confirmation { at_ns, index, applied, has_entry: true };
            state.writes.rounds.confirm_forwarded(hash_entry(context, data), confirmation);
        }
        self.has_forwarded = state.writes.rounds.has_forwarded();
    }

    /// Begins the return of a `Ready`; `None` also if that had nothing to persist or apply.
    #[inline]
    pub fn begin_advance(&mut self, raft: &dyn RaftView, parts: &Parts) -> Option<Call> {
        parts.node.as_ref().and_then(|_| self.begin(raft))
    }

    /// Records that the host has returned the `Ready` with this number.
    pub fn advanced(
        &mut self,
        call: Option<Call>,
        raft: &dyn RaftView,
        how: Advance,
        number: u64,
        must_sync: bool,
    ) {
        // A `Ready` without work may still acknowledge the entries of an earlier `LightReady`.
        let has_applied = call.is_none() && raft.status().applied != self.status.applied;
        let call = if has_applied { self.begin(raft) } else { call };
        let Some((call, node)) = call.zip(self.node.as_ref()) else { return };
        {
            let state = &mut *node.enter(call.now_ns);
            let NodeState { work, facts, .. } = state;
            work.end_ready(must_sync && how != Advance::Async, call.now_ns, facts);
            match how {
                Advance::Async => work.hand_over(number, must_sync, call.now_ns),
                Advance::Persisted | Advance::Applied => work.persisted(number, call.now_ns, facts),
            }
            if how == Advance::Applied {
                state.applied_to(raft.status().applied, AppliedBy::Advance, call.now_ns);
            }
        }
        self.end(Some(Call { committed_by: CommittedBy::Fsync, ..call }), raft);
    }

    /// Returns the observer of a `LightReady`, whose committed entries end at `last_index`.
    #[inline]
    pub fn light_ready(&self, last_index: Option<u64>) -> Parts {
        Parts { node: last_index.and_then(|_| self.node.clone()), ends: last_index }
    }

    /// Records an `on_persist_ready` that has been made.
    pub fn persisted(&mut self, call: Option<Call>, raft: &dyn RaftView, number: u64) {
        let Some((call, node)) = call.zip(self.node.as_ref()) else { return };
        {
            let NodeState { work, facts, .. } = &mut *node.enter(call.now_ns);
            work.leave_part(call.now_ns);
            work.persisted(number, call.now_ns, facts);
        }
        self.end(Some(Call { committed_by: CommittedBy::Fsync, ..call }), raft);
    }

    /// Records an `advance_apply` that has been made, or with `has_index` an `advance_apply_to`.
    pub fn applied(&mut self, raft: &dyn RaftView, has_index: bool) {
        let Some((Call { now_ns, .. }, node)) = self.begin(raft).zip(self.node.as_ref()) else {
            return;
        };
        let since_call_ns = now_ns.saturating_sub(node.stalls.last_call_ns());
        let mut state = node.enter(now_ns);

        let idle_ns = if state.work.is_busy() { 0 } else { since_call_ns };
        let by = if has_index { AppliedBy::AdvanceTo { idle_ns } } else { AppliedBy::Advance };
        state.work.leave_part(now_ns);
        state.applied_to(self.status.applied, by, now_ns);
    }

    /// Registers the replica with the current recorder, if there is one.
    #[cold]
    fn attach(&mut self, raft: &dyn RaftView) {
        let status = raft.status();
        self.status = NodeStatus::default();
        self.node = Recording::with_current(|recording| {
            let observed = Observed { raft, store_ids: self.store_ids.as_deref(), now_ns: 0 };

            // A term proves no earlier run, because many stores bootstrap a group with one.
            let node = recording.register(observed.store(status.id), self.group, raft.has_voted());
            if node.is_none() {
                static WARNED: Once = Once::new();
                warn(
                    &WARNED,
                    "two nodes have the same IDs, so one is not recorded; call `with_group_id` on each",
                );
            }
            node
        });

        if let Some(node) = &self.node {
            node.state().applied_to(status.applied, AppliedBy::Advance, node.now_ns());
        }
    }

    fn detach(&mut self) {
        if let Some(node) = self.node.take() {
            node.recording.deregister(node.place);
            node.close();
        }
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.detach();
    }
}

/// Observes which part of a `Ready` or `LightReady` the host takes.
#[derive(Default)]
pub struct Parts {
    /// `None` if it has nothing to persist or apply.
    node: Option<Arc<Node>>,
    /// For a `LightReady`, which the host does not return: the last index of its committed entries.
    ends: Option<u64>,
}

impl Parts {
    /// Notes that the host takes the entries or the hard state, unless that part is empty.
    #[inline]
    pub fn log(&self, is_empty: bool) {
        self.take((!is_empty).then_some(Part::Log));
    }

    /// Notes that the host takes the committed entries, which end at `last_index`.
    #[inline]
    pub fn committed(&self, last_index: Option<u64>) {
        self.take(last_index.map(Part::Committed));
    }

    /// Notes that the host takes messages, unless there are none.
    #[inline]
    pub fn messages(&self, is_empty: bool) {
        self.take((!is_empty).then_some(Part::Messages));
    }

    #[inline]
    fn take(&self, part: Option<Part>) {
        if let Some((node, part)) = self.node.as_ref().zip(part) {
            let now_ns = node.loop_now_ns();
            node.enter(now_ns).work.take_part(part, now_ns);
        }
    }
}

impl Drop for Parts {
    #[inline]
    fn drop(&mut self) {
        // After a `LightReady`, the loop may be idle until its next call.
        let Some((node, last_index)) = self.node.as_ref().zip(self.ends) else { return };
        let is_current = {
            let work = &node.state().work;
            work.is_on(Part::Committed(last_index)) || work.is_on(Part::Messages)
        };

        if is_current {
            let now_ns = node.loop_now_ns();
            node.enter(now_ns).work.leave_part(now_ns);
        }
    }
}
