//! Traces the linearizable reads of an openraft store, so that `raftlens slow` can explain the slow
//! ones.
//!
//! A [`Tracer`] records the spans of the raftlens span convention with `tracing`. A host makes five
//! changes:
//!
//! 1. Put a span `raft.read` around each read, and call [`Tracer::ensure_linearizable`] in it.
//! 2. Send `AppendEntries` RPCs through [`Tracer::append_entries_rpc`].
//! 3. Pass received ones to [`Tracer::append_entries`].
//! 4. Hold a [`Tracer::persist_span`] from each log append to its flush.
//! 5. Spawn [`Tracer::watch_runtime`].
//!
//! ```
//! use openraft::{Raft, RaftTypeConfig};
//! use raftlens_openraft::Tracer;
//!
//! #[tracing::instrument(name = "raft.read", skip_all)]
//! async fn read<C: RaftTypeConfig>(raft: &Raft<C>, tracer: Tracer) {
//!     if tracer.ensure_linearizable(raft).await.is_ok() {
//!         // Read the state machine.
//!     }
//! }
//! ```
//!
//! openraft sends a read's heartbeats from its own tasks, so they are traces of their own. raftlens
//! matches them with the read by node and time, and no trace context crosses the network.

use std::time::{Duration, Instant};

use openraft::error::{CheckIsLeaderError, Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{AsyncRuntime as _, LogId, LogIdOptionExt as _, Raft, RaftTypeConfig};
use raftlens_record::recorder::FlightRecorder;
use tracing::field::Empty;
use tracing::{Span, info_span};

/// The interval of the timer that detects stalls.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// Minimum stall that is reported: above the scheduling delays of a busy machine.
const MIN_STALL: Duration = Duration::from_millis(50);
/// After a stall, all traces are kept for a quarter of its length, up to this limit. Requests that
/// waited in a socket during the stall are served then, and look fast to this process.
const MAX_KEEP_AFTER_STALL: Duration = Duration::from_millis(100);

/// The error of a linearizable read.
pub type ReadError<C> = RaftError<
    <C as RaftTypeConfig>::NodeId,
    CheckIsLeaderError<<C as RaftTypeConfig>::NodeId, <C as RaftTypeConfig>::Node>,
>;

/// Records the spans of one node.
#[derive(Clone, Copy, Debug)]
pub struct Tracer {
    store_id: i64,
}

impl Tracer {
    /// Creates the tracer of the node that verdicts call `store {node_id}`. If the store's node ids
    /// are not integers, number the nodes consistently.
    pub fn new(node_id: u64) -> Tracer {
        Tracer { store_id: attribute(node_id) }
    }

    /// Does what [`Raft::ensure_linearizable`] does, with a span for each of its two waits.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::ensure_linearizable`].
    pub async fn ensure_linearizable<C: RaftTypeConfig>(
        self,
        raft: &Raft<C>,
    ) -> Result<Option<LogId<C::NodeId>>, ReadError<C>> {
        let attempt = self.attempt(raft, "leader", raft.get_read_log_id(), error_type::<C>);
        let (read_log_id, _) = attempt.await?;
        self.wait_applied(raft, read_log_id.index()).await?;
        Ok(read_log_id)
    }

    /// Runs `rpc`, in which a follower gets [`Raft::get_read_log_id`] from its leader, in a span
    /// `raft.read_index`. Call [`wait_applied`](Self::wait_applied) next.
    ///
    /// # Errors
    ///
    /// Those of `rpc`.
    pub async fn read_index_rpc<C: RaftTypeConfig, T, E>(
        self,
        raft: &Raft<C>,
        rpc: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.attempt(raft, "follower", rpc, |_| "unavailable").await
    }

    /// Waits until this node has applied `index`, in a span `raft.apply_wait`.
    ///
    /// # Errors
    ///
    /// [`Fatal::Stopped`] if the node stops first.
    pub async fn wait_applied<C: RaftTypeConfig>(
        self,
        raft: &Raft<C>,
        index: Option<u64>,
    ) -> Result<(), Fatal<C::NodeId>> {
        let applied = raft.metrics().borrow().last_applied.index();
        if applied >= index {
            return Ok(());
        }
        let _span = info_span!(
            "raft.apply_wait",
            read.index = index.map(attribute),
            raft.applied_index = applied.map(attribute),
        );
        // Without a timeout, only a shutdown ends the wait early.
        let waited = raft.wait(None).applied_index_at_least(index, "linearizable read").await;
        waited.map(drop).map_err(|_| Fatal::Stopped)
    }

    /// Runs one ReadIndex attempt. A change of term or leader during it explains any failure.
    async fn attempt<C: RaftTypeConfig, T, E>(
        self,
        raft: &Raft<C>,
        role: &'static str,
        attempt: impl Future<Output = Result<T, E>>,
        error_type: impl FnOnce(&E) -> &'static str,
    ) -> Result<T, E> {
        let span = info_span!(
            "raft.read_index",
            raft.store_id = self.store_id,
            raft.role = role,
            "error.type" = Empty
        );
        let mut call = Call { span, error_type: Some("deadline_exceeded") };
        let metrics = raft.metrics();
        let epoch = || {
            let metrics = metrics.borrow();
            (metrics.current_term, metrics.current_leader.clone())
        };
        let before = epoch();
        let result = attempt.await;
        call.error_type = result.as_ref().err().map(|error| match epoch() {
            after if after != before => "leader_changed",
            (_, None) => "no_leader",
            _ => error_type(error),
        });
        result
    }

    /// Runs `rpc`, the call of `AppendEntries` on node `target`, in a span `raft.heartbeat`. Use it in
    /// `RaftNetwork::append_entries`.
    ///
    /// # Errors
    ///
    /// Those of `rpc`.
    pub async fn append_entries_rpc<T, E>(
        self,
        target: u64,
        rpc: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut call = Call {
            span: info_span!(
                parent: None,
                "raft.heartbeat",
                raft.store_id = self.store_id,
                message.from_store = attribute(target),
                "error.type" = Empty
            ),
            error_type: Some("cancelled"),
        };
        let response = rpc.await;
        call.error_type = response.is_err().then_some("unavailable");
        response
    }

    /// Calls [`Raft::append_entries`] in a span `raft.step`, which shows that this node is running.
    ///
    /// # Errors
    ///
    /// Those of [`Raft::append_entries`].
    pub async fn append_entries<C: RaftTypeConfig>(
        self,
        raft: &Raft<C>,
        request: AppendEntriesRequest<C>,
    ) -> Result<AppendEntriesResponse<C::NodeId>, RaftError<C::NodeId>> {
        let _span = info_span!(parent: None, "raft.step", raft.store_id = self.store_id);
        raft.append_entries(request).await
    }

    /// Returns a span `raft.persist`. Create it in `RaftLogStorage::append`, and drop it when the
    /// entries are flushed.
    pub fn persist_span(self) -> Span {
        info_span!(parent: None, "raft.persist", raft.store_id = self.store_id)
    }

    /// Records a span `raft.stall` whenever a timer fires late. Spawn it on the runtime that runs
    /// Raft; it never returns.
    pub async fn watch_runtime<C: RaftTypeConfig>(self) {
        loop {
            let start = Instant::now();
            C::AsyncRuntime::sleep(PROBE_INTERVAL).await;
            let stall = start.elapsed();
            if stall < PROBE_INTERVAL + MIN_STALL {
                continue;
            }
            let span = info_span!(
                parent: None,
                "raft.stall",
                raft.store_id = self.store_id,
                wait.mailbox_ns = attribute(stall.as_nanos())
            );
            if let Some(recorder) = FlightRecorder::current() {
                recorder.keep(&span);
                recorder.keep_all_for(MAX_KEEP_AFTER_STALL.min(stall / 4));
            }
        }
    }
}

/// The span of a call. A timeout drops its future, so the outcome is recorded on drop.
struct Call {
    span: Span,
    error_type: Option<&'static str>,
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(error_type) = self.error_type {
            self.span.record("error.type", error_type);
        }
    }
}

/// Returns the `error.type` of the span convention for a failed read.
fn error_type<C: RaftTypeConfig>(error: &ReadError<C>) -> &'static str {
    match error {
        RaftError::APIError(CheckIsLeaderError::ForwardToLeader(_)) => "not_leader",
        RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_)) => "deadline_exceeded",
        RaftError::Fatal(_) => "stopped",
    }
}

/// Converts an id, an index or a duration to the signed integer of a span attribute.
fn attribute(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
