//! The tracer for openraft 0.9.

use std::time::Duration;

use openraft::error::{CheckIsLeaderError, ClientWriteError, Fatal, RaftError};
use openraft::raft::responder::Responder;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, ClientWriteResponse, ClientWriteResult,
};
use openraft::{
    AsyncRuntime as _, LogId, LogIdOptionExt as _, LogIndexOptionExt as _, OptionalSend, Raft,
    RaftTypeConfig,
};
use raftlens_record::TimeSource;
use raftlens_record::internal::{Stopwatch, record_stalls};
use tracing::Span;

use crate::node::{Append, Node, apply_wait_span};

/// The error of a linearizable read.
pub type ReadError<C> = RaftError<
    <C as RaftTypeConfig>::NodeId,
    CheckIsLeaderError<<C as RaftTypeConfig>::NodeId, <C as RaftTypeConfig>::Node>,
>;

/// The error of a write.
pub type WriteError<C> = RaftError<
    <C as RaftTypeConfig>::NodeId,
    ClientWriteError<<C as RaftTypeConfig>::NodeId, <C as RaftTypeConfig>::Node>,
>;

/// The log id that a read waits for, and the last applied one.
pub type ReadLogIds<C> =
    (Option<LogId<<C as RaftTypeConfig>::NodeId>>, Option<LogId<<C as RaftTypeConfig>::NodeId>>);

/// Records the spans of one node of openraft 0.9. Clones share their state.
///
/// ```
/// use openraft::{Raft, RaftTypeConfig};
/// use raftlens_openraft::Tracer;
///
/// #[tracing::instrument(name = "raft.read", skip_all)]
/// async fn read<C: RaftTypeConfig>(raft: &Raft<C>, tracer: &Tracer) {
///     if tracer.ensure_linearizable(raft).await.is_ok() {
///         // Read the state machine.
///     }
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Tracer(Node);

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
    pub async fn ensure_linearizable<C: RaftTypeConfig>(
        &self,
        raft: &Raft<C>,
    ) -> Result<Option<LogId<C::NodeId>>, ReadError<C>> {
        let confirm = |read| self.0.confirm(read, raft.get_read_log_id());
        let attempt = self.0.attempt("leader", || epoch(raft), confirm, error_type::<C>);
        let (read_log_id, _) = attempt.await?;
        self.wait_applied(raft, read_log_id.index()).await?;
        Ok(read_log_id)
    }

    /// Calls [`Raft::get_read_log_id`] for a follower, as part of the read that `header` names.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::get_read_log_id`].
    pub async fn get_read_log_id<C: RaftTypeConfig>(
        &self,
        raft: &Raft<C>,
        header: &str,
    ) -> Result<ReadLogIds<C>, ReadError<C>> {
        self.0.confirm(self.0.receive_read_index(header), raft.get_read_log_id()).await
    }

    /// Waits until this node has applied `index`, in a span `raft.apply_wait`.
    ///
    /// # Errors
    ///
    /// [`Fatal::Stopped`] if the node stops first.
    pub async fn wait_applied<C: RaftTypeConfig>(
        &self,
        raft: &Raft<C>,
        index: Option<u64>,
    ) -> Result<(), Fatal<C::NodeId>> {
        let applied = raft.metrics().borrow().last_applied.index();
        if applied >= index {
            return Ok(());
        }
        let _span = apply_wait_span(index, applied);
        // Without a timeout, only a shutdown ends the wait early.
        let waited = raft.wait(None).applied_index_at_least(index, "linearizable read").await;
        waited.map(drop).map_err(|_| Fatal::Stopped)
    }

    /// Runs `rpc`, in which a follower asks node `leader` for a read index, in a span
    /// `raft.read_index`. `rpc` gets the header for [`get_read_log_id`](Self::get_read_log_id) there.
    /// Call [`wait_applied`](Self::wait_applied) next.
    ///
    /// # Errors
    ///
    /// Those of `rpc`.
    pub async fn read_index_rpc<C: RaftTypeConfig, T, E, F: Future<Output = Result<T, E>>>(
        &self,
        raft: &Raft<C>,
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
    pub async fn client_write<C: RaftTypeConfig, E: std::error::Error + OptionalSend>(
        &self,
        raft: &Raft<C>,
        data: C::D,
    ) -> Result<ClientWriteResponse<C>, WriteError<C>>
    where
        <C::Responder as Responder<C>>::Receiver: Future<Output = Result<ClientWriteResult<C>, E>>,
    {
        let log_length = raft.metrics().borrow().last_log_index.next_index();
        let outcome = |result: &Result<ClientWriteResponse<C>, WriteError<C>>| match result {
            Ok(response) => Ok(response.log_id.index),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                Err(if to.leader_id.is_some() { "not_leader" } else { "no_leader" })
            }
            Err(RaftError::APIError(_)) => Err("rejected"),
            Err(RaftError::Fatal(_)) => Err("stopped"),
        };
        self.0.write(log_length, raft.client_write(data), outcome).await
    }

    /// Runs `rpc`, the call of `AppendEntries` on node `target`. It gets `request`, and the header for
    /// [`append_entries`](Self::append_entries) there. Use it in `RaftNetwork::append_entries`.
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
        let append = Append {
            target,
            first_index: request.prev_log_id.next_index(),
            entries: request.entries.len(),
            committed: request.leader_commit.next_index(),
            // Each read has its own empty request.
            max_reads: usize::from(request.entries.is_empty()),
        };
        self.0.append_rpc(append, |header| rpc(request, header)).await
    }

    /// Calls [`Raft::append_entries`] in a span `raft.step`, in the trace that `header` names.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::append_entries`].
    pub async fn append_entries<C: RaftTypeConfig>(
        &self,
        raft: &Raft<C>,
        request: AppendEntriesRequest<C>,
        header: &str,
    ) -> Result<AppendEntriesResponse<C::NodeId>, RaftError<C::NodeId>> {
        let _span = self.0.receive_append(header);
        raft.append_entries(request).await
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
fn epoch<C: RaftTypeConfig>(raft: &Raft<C>) -> (u64, Option<C::NodeId>) {
    let metrics = raft.metrics();
    let metrics = metrics.borrow();
    (metrics.current_term, metrics.current_leader.clone())
}

/// Returns the `error.type` of the span convention for a failed read.
fn error_type<C: RaftTypeConfig>(error: &ReadError<C>) -> &'static str {
    match error {
        RaftError::APIError(CheckIsLeaderError::ForwardToLeader(_)) => "not_leader",
        RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_)) => "deadline_exceeded",
        RaftError::Fatal(_) => "stopped",
    }
}
