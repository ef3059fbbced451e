//! [`ReadIndexQueue`], the FIFO queue of a peer's pending ReadIndex requests (rule B4).
//!
//! Leaders and followers use the same queue. A heartbeat round or the leader's response confirms
//! requests by ID, never by count. A confirmed request stays at the front until the peer has
//! applied far enough.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::clock::Instant;
use crate::error::{Error, reason};
use crate::ids::RegionId;
use crate::peer::quorum::Quorum;
use crate::request::ReadCommand;
use crate::request::callback::RaftCommand;
use crate::rules::{Rules, fail_point};
use crate::trace::context::TraceContext;
use crate::trace::spans::{data, enter_function, record};

/// The name of this queue in spans.
pub(crate) const PENDING_READS: &str = "Peer.pending_reads";

/// A command that waits for a read index.
#[derive(Debug)]
pub struct WaitingRead<S> {
    /// Its `raft.apply_wait` span, once it is confirmed and still has to wait.
    pub(crate) apply_wait: Option<tracing::Span>,
    /// The quorum that it waited for on the leader, if spans are recorded.
    pub(crate) quorum: Option<Arc<Quorum>>,
    pub command: RaftCommand<S>,
    /// The commit index when the read joined: a lower bound for its read index (rule T16).
    pub(crate) joined_at_index: u64,
    pub joined_at: Instant,
    /// Time spent in the mailbox.
    pub(crate) mailbox_wait: Duration,
    /// The read's `read_index` span, or the enclosing stage if that span is disabled.
    pub(crate) trace: Option<TraceContext>,
}

/// One ReadIndex request and the commands that wait for it.
#[derive(Debug)]
pub struct ReadIndexRequest<S> {
    pub(crate) id: Uuid,
    pub reads: Vec<WaitingRead<S>>,
    /// When it was passed to raft-rs. A lease renewal counts from here (rules L1, B5).
    pub(crate) propose_time: Instant,
    /// The confirmed index.
    pub read_index: Option<u64>,
    /// The highest commit index at which a read joined the request; 0 if none has.
    joined_index: u64,
    pub(crate) confirmed_at: Option<Instant>,
    /// The leader responded from its lease, without a heartbeat round (rule P13).
    pub(crate) from_lease: bool,
    /// The span of the message that confirmed it.
    pub(crate) confirmed_by: Option<TraceContext>,
    /// The span of the batch leader, the read that caused the request.
    pub(crate) trace: Option<TraceContext>,
}

impl<S> ReadIndexRequest<S> {
    pub(crate) fn new(id: Uuid, first: WaitingRead<S>, propose_time: Instant) -> Self {
        record!("ReadIndexRequest", "ReadIndexRequest");
        let trace = first.trace;
        ReadIndexRequest {
            id,
            reads: vec![first],
            propose_time,
            read_index: None,
            joined_index: 0,
            confirmed_at: None,
            from_lease: false,
            confirmed_by: None,
            trace,
        }
    }

    /// Whether every command wants only the index and no data.
    pub(crate) fn wants_index_only(&self) -> bool {
        self.reads.iter().all(|read| read.command.request.read() == Some(&ReadCommand::ReadIndex))
    }

    /// Lets the read join that request.
    pub(crate) fn push_command(&mut self, read: WaitingRead<S>) {
        let _span =
            enter_function!("push_command", "ReadIndexRequest", "ReadIndexRequest::push_command");
        self.joined_index = self.joined_index.max(read.joined_at_index);
        data!(to = PENDING_READS);
        self.reads.push(read);
    }

    /// The lowest applied index at which all of its reads may be served; `None` until it is
    /// confirmed. The confirmed index is older than the reads that joined (rules T16, T17).
    pub fn required_index(&self) -> Option<u64> {
        self.read_index.map(|confirmed| confirmed.max(self.joined_index))
    }
}

/// A confirmed read index, from raft-rs or from the leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Confirmation {
    pub(crate) id: Uuid,
    pub(crate) index: u64,
    pub(crate) from_lease: bool,
    pub(crate) trace: Option<TraceContext>,
}

/// A peer's ReadIndex requests that are in flight or waiting for apply.
#[derive(Debug)]
pub struct ReadIndexQueue<S> {
    reads: VecDeque<ReadIndexRequest<S>>,
    /// Number of confirmed requests at the front.
    ready_cnt: usize,
    /// Number of requests popped so far; the offset of the positions in `contexts`.
    handled_cnt: usize,
    /// Position of each unconfirmed request, by read ID.
    contexts: BTreeMap<Uuid, usize>,
    /// Ticks until a follower retries an unconfirmed request (rule P4).
    retry_countdown: usize,
    rules: Rules,
}

impl<S> Default for ReadIndexQueue<S> {
    fn default() -> Self {
        ReadIndexQueue {
            reads: VecDeque::new(),
            ready_cnt: 0,
            handled_cnt: 0,
            contexts: BTreeMap::new(),
            retry_countdown: 0,
            rules: Rules::ALL_ON,
        }
    }
}

impl<S> ReadIndexQueue<S> {
    /// Replaces the enabled safety rules, for simulations.
    pub(crate) fn with_rules(self, rules: Rules) -> Self {
        ReadIndexQueue { rules, ..self }
    }

    pub(crate) fn push_back(&mut self, read: ReadIndexRequest<S>, retry_ticks: usize) {
        let _span = enter_function!("push_back", "ReadIndexQueue", "ReadIndexQueue::push_back");
        record!(
            "ReadIndexQueue",
            "ReadIndexQueue",
            fields = "reads|ready_cnt|handled_cnt|contexts|retry_countdown",
            port = "reads"
        );
        // Keep a running countdown, or a steady stream of reads would postpone the retry forever.
        if !self.has_unresolved() {
            self.retry_countdown = retry_ticks;
        }
        self.context_insert(read.id);
        data!(to = PENDING_READS);
        self.reads.push_back(read);
    }

    /// Files the request under its UUID.
    fn context_insert(&mut self, id: Uuid) {
        let _span =
            enter_function!("context_insert", "ReadIndexQueue", "ReadIndexQueue::context_insert");
        record!(
            "ReadIndexQueue",
            "ReadIndexQueue",
            fields = "reads|ready_cnt|handled_cnt|contexts|retry_countdown",
            port = "contexts"
        );
        data!(from = "ReadIdGen::new_v4");
        self.contexts.insert(id, self.handled_cnt + self.reads.len());
    }

    /// The newest request, if it is still in flight. Only this one can be joined.
    pub(crate) fn back_mut(&mut self) -> Option<&mut ReadIndexRequest<S>> {
        let _span = enter_function!("back_mut", "Peer/if is_leader", "ReadIndexQueue::back_mut");
        if self.is_all_confirmed() { None } else { self.reads.back_mut() }
    }

    /// Whether no request is in flight. A confirmed one may be from when this peer was a follower, and
    /// its index may lack a write that a new read must see (rule B6).
    fn is_all_confirmed(&self) -> bool {
        fail_point!(self.rules, B6 => return false);
        self.ready_cnt == self.reads.len()
    }

    /// The newest confirmed request.
    pub(crate) fn last_ready(&self) -> Option<&ReadIndexRequest<S>> {
        self.ready_cnt.checked_sub(1).and_then(|last| self.reads.get(last))
    }

    /// Iterates over the confirmed requests, the newest first.
    pub(crate) fn confirmed_mut(&mut self) -> impl Iterator<Item = &mut ReadIndexRequest<S>> {
        self.reads.range_mut(..self.ready_cnt).rev()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.reads.is_empty()
    }

    /// Whether a caller waits for any request. None does for a lease renewal.
    pub(crate) fn has_callers(&self) -> bool {
        let mut reads = self.reads.iter().flat_map(|request| &request.reads);
        reads.any(|read| !read.command.callback.is_none())
    }

    pub(crate) fn has_unresolved(&self) -> bool {
        self.ready_cnt < self.reads.len()
    }

    /// The oldest request.
    #[cfg(feature = "sim")]
    pub fn front(&self) -> Option<&ReadIndexRequest<S>> {
        self.reads.front()
    }

    /// Iterates over all reads with the ID of their request, the newest first.
    #[cfg(feature = "sim")]
    pub fn newest_first(&self) -> impl Iterator<Item = (Uuid, &WaitingRead<S>)> {
        let reads = self.reads.iter().flat_map(|it| it.reads.iter().map(|read| (it.id, read)));
        reads.rev()
    }

    /// Whether the request with this ID is still unconfirmed.
    pub(crate) fn has(&self, id: Uuid) -> bool {
        self.contexts.contains_key(&id)
    }

    /// The span of the request with this ID, for the messages that it causes.
    pub(crate) fn trace_of(&self, id: Uuid) -> Option<TraceContext> {
        let position = self.contexts.get(&id)?.checked_sub(self.handled_cnt)?;
        self.reads.get(position)?.trace
    }

    /// The reads of the unconfirmed request with this ID.
    pub(crate) fn reads_of(&mut self, id: Uuid) -> &mut [WaitingRead<S>] {
        let position = self.contexts.get(&id).and_then(|at| at.checked_sub(self.handled_cnt));
        match position.and_then(|position| self.reads.get_mut(position)) {
            Some(request) => &mut request.reads,
            None => &mut [],
        }
    }

    /// Gives confirmed requests their read index. Confirming one also confirms all earlier ones.
    pub(crate) fn advance_leader_reads(
        &mut self,
        confirmations: impl IntoIterator<Item = Confirmation>,
        now: Instant,
    ) {
        let _span = enter_function!(
            "advance_leader_reads",
            "Peer/leader",
            "ReadIndexQueue::advance_leader_reads"
        );
        for confirmation in confirmations {
            self.confirm(confirmation, now);
        }
    }

    /// Gives requests the read index from the leader. A request whose response was lost inherits
    /// the index of a later one; its index is never lowered or left unset (rule P5).
    pub(crate) fn advance_replica_reads(
        &mut self,
        confirmations: impl IntoIterator<Item = Confirmation>,
        now: Instant,
    ) {
        let _span = enter_function!(
            "advance_replica_reads",
            "Peer/not_leader",
            "ReadIndexQueue::advance_replica_reads"
        );
        for confirmation in confirmations {
            self.confirm(confirmation, now);
        }
    }

    /// Confirms the request with this ID and all earlier ones.
    ///
    /// This is sound in both roles: the later request was proposed after the earlier ones arrived,
    /// so its index is at least as high as theirs. An unknown ID is ignored; its request has left
    /// the queue or was never in it (rule T13).
    fn confirm(&mut self, confirmation: Confirmation, now: Instant) {
        let Some(position) = self.contexts_remove(confirmation.id) else { return };
        // Remove by position, because a retried request has several IDs.
        let last = self.handled_cnt + position;
        self.contexts.retain(|_, at| *at > last);
        for (at, read) in (self.ready_cnt..).zip(self.reads.range_mut(self.ready_cnt..=position)) {
            if read.read_index.is_none() {
                let index = confirmation.index;
                read.read_index =
                    Some(if at == position { index } else { inherited_index(index, self.rules) });
                read.confirmed_at = Some(now);
                read.from_lease = confirmation.from_lease;
                read.confirmed_by = confirmation.trace;
            }
        }
        self.ready_cnt = self.ready_cnt.max(position + 1);
    }

    /// Finds the request by its UUID.
    fn contexts_remove(&mut self, id: Uuid) -> Option<usize> {
        let _span = enter_function!("contexts_remove", "Peer", "ReadIndexQueue::contexts_remove");
        data!(from = "ReadState");
        let position = self.contexts.remove(&id)?.checked_sub(self.handled_cnt)?;
        (position >= self.ready_cnt && position < self.reads.len()).then_some(position)
    }

    /// Takes the oldest request from `pending_reads`, if it is confirmed.
    pub(crate) fn pop_front(&mut self) -> Option<ReadIndexRequest<S>> {
        let _span = enter_function!("pop_front", "Peer/pending_reads", "ReadIndexQueue::pop_front");
        self.ready_cnt = self.ready_cnt.checked_sub(1)?;
        self.handled_cnt += 1;
        self.reads.pop_front()
    }

    /// Puts the request back, to wait for apply.
    pub(crate) fn push_front(&mut self, read: ReadIndexRequest<S>) {
        let _span =
            enter_function!("push_front", "Peer/pending_reads", "ReadIndexQueue::push_front");
        // Its callers have just taken it with `pop_front`, which returns only confirmed requests.
        assert!(read.read_index.is_some() && self.handled_cnt > 0);
        self.ready_cnt += 1;
        self.handled_cnt -= 1;
        self.reads.push_front(read);
    }

    /// Removes all unconfirmed requests, which a new leader or term never confirms (rule T9).
    pub(crate) fn take_uncommitted(&mut self) -> Vec<ReadIndexRequest<S>> {
        self.contexts.clear();
        self.reads.drain(self.ready_cnt..).collect()
    }

    /// Fails all unconfirmed reads with `StaleCommand` (rule T9). Call it after handling the read
    /// states of the same Ready (rule T10).
    pub(crate) fn clear_uncommitted_on_role_change(&mut self, region: RegionId, term: u64) {
        for request in self.take_uncommitted() {
            for read in request.reads {
                let reason = reason::LEADER_CHANGED;
                read.command.callback.fail(Error::StaleCommand { region, reason }, term);
            }
        }
    }

    /// Removes the reads whose deadline has passed. Their requests stay: other reads may have
    /// joined them, and raft-rs will still confirm them.
    pub(crate) fn take_expired(&mut self, now: Instant) -> Vec<WaitingRead<S>> {
        let late = |read: &mut WaitingRead<S>| read.command.is_expired(now);
        self.reads.iter_mut().flat_map(|request| request.reads.extract_if(.., late)).collect()
    }

    /// Removes all requests, when the peer is destroyed.
    pub(crate) fn take_all(&mut self) -> Vec<ReadIndexRequest<S>> {
        self.contexts.clear();
        self.handled_cnt += self.reads.len();
        self.ready_cnt = 0;
        self.reads.drain(..).collect()
    }

    /// Registers an additional ID for a retry of the newest request.
    pub(crate) fn ask_again_as(&mut self, id: Uuid) {
        if let Some(last) = self.reads.len().checked_sub(1) {
            self.contexts.insert(id, self.handled_cnt + last);
        }
    }

    /// Schedules a retry of the unconfirmed requests for the next tick.
    pub(crate) fn ask_again_at_next_tick(&mut self) {
        self.retry_countdown = self.retry_countdown.min(1);
    }

    /// Counts a tick and returns the ID to retry once the countdown expires. Retrying the newest
    /// request suffices, since its response confirms all earlier ones.
    pub(crate) fn check_needs_retry(&mut self, retry_ticks: usize) -> Option<Uuid> {
        if !self.has_unresolved() {
            return None;
        }
        self.retry_countdown = self.retry_countdown.saturating_sub(1);
        if self.retry_countdown > 0 {
            return None;
        }
        self.retry_countdown = retry_ticks;
        self.reads.back().map(|read| read.id)
    }
}

/// The index of a request whose own response was lost: that of a later request. Without one, its reads
/// would not wait for apply (rule P5).
fn inherited_index(later_index: u64, rules: Rules) -> u64 {
    fail_point!(rules, P5 => return 0);
    later_index
}

#[cfg(test)]
mod tests;
