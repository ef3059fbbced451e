//! Traces the linearizable reads of an openraft store, so that `raftlens slow` can explain the slow
//! ones.
//!
//! A [`Tracer`] records the spans of the raftlens span convention with `tracing`. A host makes five
//! changes:
//!
//! 1. Put a span `raft.read` around each read, and call [`Tracer::ensure_linearizable`] in it.
//! 2. Send `AppendEntries` RPCs through [`Tracer::append_entries_rpc`], with the header that it
//!    provides.
//! 3. Pass received ones to [`Tracer::append_entries`], with that header.
//! 4. Hold a [`Tracer::persist_span`] from each log append to its flush.
//! 5. Spawn [`Tracer::watch_runtime`].
//!
//! ```
//! use openraft::{Raft, RaftTypeConfig};
//! use raftlens_openraft::Tracer;
//!
//! #[tracing::instrument(name = "raft.read", skip_all)]
//! async fn read<C: RaftTypeConfig>(raft: &Raft<C>, tracer: &Tracer) {
//!     if tracer.ensure_linearizable(raft).await.is_ok() {
//!         // Read the state machine.
//!     }
//! }
//! ```
//!
//! The header is one line of ASCII, for an HTTP header, gRPC metadata or a field of the message. It
//! makes a read one trace across all nodes. With the flight recorder it also carries the ids of kept
//! traces, and every node keeps its part of them. An empty header stands for an untraced sender.

mod header;
mod rounds;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use openraft::error::{CheckIsLeaderError, Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{AsyncRuntime as _, LogId, LogIdOptionExt as _, Raft, RaftTypeConfig};
use raftlens_record::TraceContext;
use raftlens_record::recorder::{FlightRecorder, KeptCursor};
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::header::{Header, MAX_KEPT_IDS};
use crate::rounds::Rounds;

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

/// The log id that a read waits for, and the last applied one.
pub type ReadLogIds<C> =
    (Option<LogId<<C as RaftTypeConfig>::NodeId>>, Option<LogId<<C as RaftTypeConfig>::NodeId>>);

/// Records the spans of one node. Clones share their state.
#[derive(Clone, Debug)]
pub struct Tracer {
    store_id: i64,
    rounds: Arc<Mutex<Rounds>>,
    /// For each peer, how many kept trace ids it has been sent.
    announced: Arc<Mutex<HashMap<u64, KeptCursor>>>,
}

impl Tracer {
    /// Creates the tracer of the node that verdicts call `store {node_id}`. If the store's node ids
    /// are not integers, number the nodes consistently.
    pub fn new(node_id: u64) -> Tracer {
        Tracer { store_id: attribute(node_id), rounds: Arc::default(), announced: Arc::default() }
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
        let confirm = |read| self.confirm(raft, read);
        let (read_log_id, _) = self.attempt(raft, "leader", confirm, error_type::<C>).await?;
        self.wait_applied(raft, read_log_id.index()).await?;
        Ok(read_log_id)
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
        let ask = |read| async move {
            let response = rpc(self.header(leader, true, read)).await?;
            self.step("read_index_response", attribute(leader), read);
            Ok(response)
        };
        self.attempt(raft, "follower", ask, |_| "unavailable").await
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
        let read = receive(header).and_then(|header| {
            let span = self.step("read_index", header.from_store, header.context);
            TraceContext::of(&span).or(header.context)
        });
        self.confirm(raft, read).await
    }

    /// Confirms the leadership with a heartbeat round that is part of the trace of `read`.
    async fn confirm<C: RaftTypeConfig>(
        &self,
        raft: &Raft<C>,
        read: Option<TraceContext>,
    ) -> Result<ReadLogIds<C>, ReadError<C>> {
        let rounds = &*self.rounds;
        let _waiting = read.map(|read| WaitingRead { rounds, sequence: lock(rounds).start(read) });
        raft.get_read_log_id().await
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
    async fn attempt<C: RaftTypeConfig, T, E, F: Future<Output = Result<T, E>>>(
        &self,
        raft: &Raft<C>,
        role: &'static str,
        attempt: impl FnOnce(Option<TraceContext>) -> F,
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
        let result = attempt(TraceContext::of(&call.span)).await;
        call.error_type = result.as_ref().err().map(|error| match epoch() {
            after if after != before => "leader_changed",
            (_, None) => "no_leader",
            _ => error_type(error),
        });
        result
    }

    /// Runs `rpc`, the call of `AppendEntries` on node `target`. It gets `request`, and the header for
    /// [`append_entries`](Self::append_entries) there. Use it in `RaftNetwork::append_entries`.
    ///
    /// The heartbeat of a read becomes part of its trace; any other call is a span `raft.heartbeat`.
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
        let read = request.entries.is_empty().then(|| lock(&self.rounds).assign(target)).flatten();
        if read.is_some() {
            // A span around the RPC would outlast the read whenever the quorum does not need this
            // voter, and the flight recorder would keep every such trace as slow.
            let response = rpc(request, self.header(target, true, read)).await?;
            self.step("heartbeat_response", attribute(target), read);
            return Ok(response);
        }
        let span = info_span!(
            parent: None,
            "raft.heartbeat",
            otel.kind = "client",
            raft.store_id = self.store_id,
            message.from_store = attribute(target),
            "error.type" = Empty
        );
        let header = self.header(target, false, TraceContext::of(&span));
        let mut call = Call { span, error_type: Some("cancelled") };
        let response = rpc(request, header).await;
        call.error_type = response.is_err().then_some("unavailable");
        response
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
        let header = receive(header);
        let is_read = header.as_ref().is_some_and(|header| header.is_read);
        let span = info_span!(
            parent: None,
            "raft.step",
            otel.kind = "server",
            raft.store_id = self.store_id,
            "message.type" = is_read.then_some("heartbeat"),
            message.from_store = header.as_ref().map(|header| header.from_store),
        );
        match header.and_then(|header| header.context) {
            Some(read) if is_read => TraceContext::follow(&span, read, "message"),
            Some(call) => TraceContext::continue_from(&span, call),
            None => false,
        };
        raft.append_entries(request).await
    }

    /// Returns the header of an RPC to `peer` that `context` caused.
    fn header(&self, peer: u64, is_read: bool, context: Option<TraceContext>) -> String {
        let kept = FlightRecorder::current().map_or_else(Vec::new, |recorder| {
            recorder.kept_ids_since(lock(&self.announced).entry(peer).or_default(), MAX_KEPT_IDS)
        });
        Header { from_store: self.store_id, is_read, context, kept }.to_string()
    }

    /// Returns the span of a received message that `read` caused.
    fn step(&self, kind: &'static str, from_store: i64, read: Option<TraceContext>) -> Span {
        let Some(read) = read else { return Span::none() };
        let span = info_span!(
            parent: None,
            "raft.step",
            raft.store_id = self.store_id,
            "message.type" = kind,
            message.from_store = from_store,
        );
        TraceContext::follow(&span, read, "message");
        span
    }

    /// Returns a span `raft.persist`. Create it in `RaftLogStorage::append`, and drop it when the
    /// entries are flushed.
    pub fn persist_span(&self) -> Span {
        info_span!(parent: None, "raft.persist", raft.store_id = self.store_id)
    }

    /// Returns a span `raft.apply`. Hold it in `RaftStateMachine::apply` if that may block its
    /// thread; apply lag is found without it.
    pub fn apply_span(&self) -> Span {
        info_span!(parent: None, "raft.apply", raft.store_id = self.store_id)
    }

    /// Records a span `raft.stall` whenever a timer fires late. Spawn it on the runtime that runs
    /// Raft; it never returns.
    pub fn watch_runtime<C: RaftTypeConfig>(&self) -> impl Future<Output = ()> + use<C> {
        self.clone().record_stalls::<C>()
    }

    async fn record_stalls<C: RaftTypeConfig>(self) {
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

/// A read's entry in [`Rounds`]. A timeout drops its future, so the entry is removed on drop.
struct WaitingRead<'a> {
    rounds: &'a Mutex<Rounds>,
    sequence: u64,
}

impl Drop for WaitingRead<'_> {
    fn drop(&mut self) {
        lock(self.rounds).finish(self.sequence);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No update can be interrupted halfway.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Parses a header, and keeps this node's part of the traces that its sender has kept.
fn receive(header: &str) -> Option<Header> {
    let header = Header::parse(header)?;
    if !header.kept.is_empty()
        && let Some(recorder) = FlightRecorder::current()
    {
        recorder.keep_traces(&header.kept);
    }
    Some(header)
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
