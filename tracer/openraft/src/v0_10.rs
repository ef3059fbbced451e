//! The tracer for openraft 0.10.

use std::time::Duration;

use openraft_0_10::async_runtime::WatchReceiver as _;
use openraft_0_10::errors::{ClientWriteError, Fatal, LinearizableReadError, RaftError};
use openraft_0_10::raft::linearizable_read::{
    LinearizeState, Linearizer, LinearizerOption, ReadLogId,
};
use openraft_0_10::raft::{AppendEntriesRequest, ClientWriteResponse};
use openraft_0_10::storage::RaftStateMachine;
use openraft_0_10::{
    AsyncRuntime as _, LogIdOptionExt as _, LogIndexOptionExt as _, Raft, RaftTypeConfig,
};
use raftlens_record::TimeSource;
use raftlens_record::internal::{Stopwatch, record_stalls};
use tracing::Span;

use crate::node::{Append, Node, SentAppend, apply_wait_span};

/// The error of a linearizable read.
pub type ReadError<C> = RaftError<C, LinearizableReadError<C>>;

/// The error of a write.
pub type WriteError<C> = RaftError<C, ClientWriteError<C>>;

/// Records the spans of one node of openraft 0.10. Clones share their state.
#[derive(Clone, Debug)]
pub struct Tracer(Node);

/// A request from [`Tracer::start_append`] that awaits its response. Dropping it records a cancellation.
#[derive(Debug)]
#[must_use = "pass it to `Tracer::finish_append`"]
pub struct PendingAppend(SentAppend);

impl Tracer {
    /// Creates the tracer of the node that verdicts call `store {node_id}`. If the store's node ids
    /// are not integers, number the nodes consistently.
    pub fn new(node_id: u64) -> Tracer {
        Tracer(Node::new(node_id))
    }

    /// Sets the shortest stall that [`watch_runtime`](Self::watch_runtime) records; 5 ms by default.
    /// Its timer fires twice in that time.
    #[must_use]
    pub fn with_stall_threshold(mut self, threshold: Duration) -> Tracer {
        self.0.stall_threshold = threshold;
        self
    }

    /// Sets the `raft.region_id` of requests and messages, for a store with a tracer per Raft group.
    #[must_use]
    pub fn with_group_id(mut self, id: u64) -> Tracer {
        self.0.group_id = Some(crate::attribute(id));
        self
    }

    /// Measures waits and stalls on a monotonic `clock` instead of the system's, for simulations.
    #[must_use]
    pub fn with_clock(mut self, clock: impl TimeSource) -> Tracer {
        self.0.clock = Stopwatch::new(clock);
        self
    }

    /// Records the size in bytes of a request that your RPC handler received with `header`. Only
    /// large ones get a span; they show why others on that connection were late.
    pub fn record_size(&self, header: &str, bytes: usize) {
        self.0.record_size(header, bytes);
    }

    /// Does what [`Raft::ensure_linearizable`] does, with a span for each of its two waits.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::ensure_linearizable`].
    pub async fn ensure_linearizable<C: RaftTypeConfig, SM: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, SM>,
        option: impl Into<LinearizerOption>,
    ) -> Result<ReadLogId<C>, ReadError<C>> {
        let confirm = |read| self.0.confirm(read, raft.get_read_linearizer(option));
        let linearizer = self.0.attempt("leader", || epoch(raft), confirm, error_type::<C>).await?;
        Ok(self.await_ready(raft, linearizer).await?.read_log_id().clone())
    }

    /// Calls [`Raft::get_read_linearizer`] for a follower, as part of the read that `header` names.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::get_read_linearizer`].
    pub async fn get_read_linearizer<C: RaftTypeConfig, SM: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, SM>,
        option: impl Into<LinearizerOption>,
        header: &str,
    ) -> Result<Linearizer<C>, ReadError<C>> {
        self.0.confirm(self.0.receive_read_index(header), raft.get_read_linearizer(option)).await
    }

    /// Calls [`Linearizer::await_ready`], in a span `raft.apply_wait` if it has to wait.
    ///
    /// # Errors
    ///
    /// Those of [`Linearizer::await_ready`].
    pub async fn await_ready<C: RaftTypeConfig, SM: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, SM>,
        linearizer: Linearizer<C>,
    ) -> Result<LinearizeState<C>, Fatal<C>> {
        let applied = raft.metrics().borrow_watched().last_applied.index();
        let index = linearizer.read_log_id().index();
        let _span = apply_wait_span(Some(index), applied);
        linearizer.await_ready(raft).await
    }

    /// Runs `rpc`, in which a follower asks node `leader` for a read index, in a span
    /// `raft.read_index`. `rpc` gets the header for [`get_read_linearizer`](Self::get_read_linearizer) there.
    /// Call [`await_ready`](Self::await_ready) next.
    ///
    /// # Errors
    ///
    /// Those of `rpc`.
    pub async fn read_index_rpc<
        C: RaftTypeConfig,
        SM: RaftStateMachine<C>,
        T,
        E,
        F: Future<Output = Result<T, E>>,
    >(
        &self,
        raft: &Raft<C, SM>,
        leader: u64,
        rpc: impl FnOnce(String) -> F,
    ) -> Result<T, E> {
        let ask = |read| self.0.ask_leader(leader, read, rpc);
        self.0.attempt("follower", || epoch(raft), ask, |_| "unavailable").await
    }

    /// Calls [`Raft::client_write`], with spans for its waits for the commit and for apply.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::client_write`].
    pub async fn client_write<C: RaftTypeConfig, SM: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, SM>,
        data: C::D,
    ) -> Result<ClientWriteResponse<C>, WriteError<C>> {
        let log_length = raft.metrics().borrow_watched().last_log_index.next_index();
        let outcome = |result: &Result<ClientWriteResponse<C>, WriteError<C>>| match result {
            Ok(response) => Ok(response.log_id.index),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                Err(if to.leader_id.is_some() { "not_leader" } else { "no_leader" })
            }
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_))) => {
                Err("leader_changed")
            }
            Err(RaftError::APIError(_)) => Err("rejected"),
            Err(RaftError::Fatal(_)) => Err("stopped"),
        };
        self.0.write(log_length, raft.client_write(data), outcome).await
    }

    /// Runs `rpc`, the call of `AppendEntries` on node `target`. It gets `request`, and the header for
    /// [`append_entries`](Self::append_entries) there. Use it in `RaftNetworkV2::append_entries`.
    ///
    /// A call that reads or writes wait for becomes part of their traces; any other is a span
    /// `raft.heartbeat`.
    ///
    /// # Errors
    ///
    /// Those of `rpc`.
    pub async fn append_entries_rpc<C: RaftTypeConfig, T, E, F: Future<Output = Result<T, E>>>(
        &self,
        target: u64,
        request: AppendEntriesRequest<C>,
        rpc: impl FnOnce(AppendEntriesRequest<C>, String) -> F,
    ) -> Result<T, E> {
        let (header, pending) = self.start_append(target, &request);
        let response = rpc(request, header).await;
        self.finish_append(pending, &response);
        response
    }

    /// Starts one request of a pipelined `RaftNetworkV2::stream_append`, and returns the header to send
    /// with it. Responses arrive in order, so keep the pending requests in a queue.
    ///
    /// The default `stream_append` calls `append_entries`, and needs only
    /// [`append_entries_rpc`](Self::append_entries_rpc).
    pub fn start_append<C: RaftTypeConfig>(
        &self,
        target: u64,
        request: &AppendEntriesRequest<C>,
    ) -> (String, PendingAppend) {
        let append = Append {
            target,
            first_index: request.prev_log_id.next_index(),
            entries: request.entries.len(),
            committed: request.leader_commit.next_index(),
            // Any ack confirms all reads that started before its request.
            max_reads: usize::MAX,
        };
        let (header, sent) = self.0.start_append(append);
        (header, PendingAppend(sent))
    }

    /// Records the response to a request from [`start_append`](Self::start_append), or its RPC error.
    pub fn finish_append<T, E>(&self, pending: PendingAppend, response: &Result<T, E>) {
        self.0.finish_append(pending.0, response.is_ok());
    }

    /// Returns the span `raft.step` of a request for [`Raft::stream_append`]. Create it when the request
    /// arrives with `header`, and drop it when its response is ready.
    pub fn append_span(&self, header: &str) -> Span {
        self.0.receive_append(header)
    }

    /// Runs `call`, which is [`Raft::append_entries`], in a span `raft.step` in the trace that `header`
    /// names. It takes the call because its result type differs between the releases of 0.10.
    pub async fn append_entries<T>(&self, call: impl Future<Output = T>, header: &str) -> T {
        let _span = self.append_span(header);
        call.await
    }

    /// Returns a span `raft.persist`. Create it in `RaftLogStorage::append`, and drop it when the
    /// entries are flushed.
    pub fn persist_span(&self) -> Span {
        self.0.persist_span()
    }

    /// Returns a span `raft.apply`. Hold it in `RaftStateMachine::apply` if that may block its
    /// thread; apply lag is found without it.
    pub fn apply_span(&self) -> Span {
        self.0.apply_span()
    }

    /// Records a span `raft.stall` whenever a timer fires late. Spawn it on the runtime that runs
    /// Raft; it never returns.
    pub fn watch_runtime<C: RaftTypeConfig>(&self) -> impl Future<Output = ()> + use<C> {
        record_stalls(
            self.0.clock.clone(),
            self.0.store_id,
            self.0.stall_threshold,
            C::AsyncRuntime::sleep,
        )
    }
}

/// Returns the term and the leader.
fn epoch<C: RaftTypeConfig, SM: RaftStateMachine<C>>(
    raft: &Raft<C, SM>,
) -> (C::Term, Option<C::NodeId>) {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    (metrics.current_term, metrics.current_leader.clone())
}

/// Returns the `error.type` of the span convention for a failed read.
fn error_type<C: RaftTypeConfig>(error: &ReadError<C>) -> &'static str {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(_)) => "not_leader",
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => "deadline_exceeded",
        RaftError::Fatal(_) => "stopped",
    }
}
