//! The spans of one node, independent of the version of openraft.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftlens_record::TraceContext;
use raftlens_record::internal::{DEFAULT_THRESHOLD, Stopwatch};
use raftlens_record::recorder::FlightRecorder;
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::header::{Header, MAX_KEPT_IDS, Origin};
use crate::listener::traced_by_wrapper;
use crate::rounds::Rounds;
use crate::writes::Writes;
use crate::{attribute, lock};

/// The state behind a `Tracer`. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) store_id: i64,
    pub(crate) group_id: Option<i64>,
    pub(crate) clock: Stopwatch,
    pub(crate) stall_threshold: Duration,
    rounds: Arc<Mutex<Rounds>>,
    writes: Arc<Mutex<Writes>>,
}

/// An outgoing `AppendEntries` request.
pub(crate) struct Append {
    pub(crate) target: u64,
    /// The log index of its first entry.
    pub(crate) first_index: u64,
    pub(crate) entries: usize,
    /// The number of entries that the leader has committed.
    pub(crate) committed: u64,
    /// How many of the waiting reads its ack counts for.
    pub(crate) max_reads: usize,
}

/// An `AppendEntries` request that awaits its response.
#[derive(Debug)]
pub(crate) struct SentAppend {
    target: u64,
    writes: Vec<TraceContext>,
    reads: Vec<TraceContext>,
    /// Its own span, if no request waits for it.
    heartbeat: Option<Call>,
}

impl Node {
    pub(crate) fn new(node_id: u64) -> Node {
        Node {
            store_id: attribute(node_id),
            group_id: None,
            clock: Stopwatch::default(),
            stall_threshold: DEFAULT_THRESHOLD,
            rounds: Arc::default(),
            writes: Arc::default(),
        }
    }

    /// Runs one ReadIndex attempt. `epoch` returns the term and the leader; a change of either during
    /// the attempt explains any failure.
    pub(crate) async fn attempt<T, E, Term: PartialEq, Id: PartialEq, F>(
        &self,
        role: &'static str,
        epoch: impl Fn() -> (Term, Option<Id>),
        attempt: impl FnOnce(Option<TraceContext>) -> F,
        error_type: impl FnOnce(&E) -> &'static str,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        let span = info_span!(
            "raft.read_index",
            raft.store_id = self.store_id,
            raft.region_id = self.group_id,
            raft.role = role,
            "error.type" = Empty
        );
        let mut call = Call { span, error_type: Some(CANCELLED) };
        let before = epoch();
        let result = attempt(TraceContext::of(&call.span)).await;
        call.error_type = result.as_ref().err().map(|error| match epoch() {
            after if after != before => "leader_changed",
            (_, None) => "no_leader",
            _ => error_type(error),
        });
        result
    }

    /// Runs `confirm`, and makes the heartbeats that confirm the leadership part of the trace of `read`.
    pub(crate) async fn confirm<T>(
        &self,
        read: Option<TraceContext>,
        confirm: impl Future<Output = T>,
    ) -> T {
        let rounds = &*self.rounds;
        let _waiting = read.map(|read| WaitingRead { rounds, sequence: lock(rounds).start(read) });
        traced_by_wrapper(confirm).await
    }

    /// Runs the `rpc` in which a follower asks `leader` for the read index of `read`.
    pub(crate) async fn ask_leader<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        leader: u64,
        read: Option<TraceContext>,
        rpc: impl FnOnce(String) -> F,
    ) -> Result<T, E> {
        let response = rpc(self.header(leader, Origin::Read, read)).await?;
        read.map(|read| self.step("read_index_response", attribute(leader), read));
        Ok(response)
    }

    /// Records the arrival of a follower's ReadIndex request, and returns the context of its read.
    pub(crate) fn receive_read_index(&self, header: &str) -> Option<TraceContext> {
        let header = self.receive(header)?;
        let span = self.step("read_index", header.from_store, header.context?);
        TraceContext::of(&span).or(header.context)
    }

    /// Runs `write`, which proposes one entry to a log of `log_length` entries. `outcome` returns its
    /// log index or its `error.type`.
    pub(crate) async fn write<T>(
        &self,
        log_length: u64,
        write: impl Future<Output = T>,
        outcome: impl FnOnce(&T) -> Result<u64, &'static str>,
    ) -> T {
        let commit = info_span!(
            "raft.commit",
            raft.store_id = self.store_id,
            raft.region_id = self.group_id,
            raft.role = "leader",
            wait.mailbox_ns = Empty,
            "error.type" = Empty
        );
        let writes = &*self.writes;
        let sequence = lock(writes).start(commit, log_length, self.clock.now());
        let mut waiting = WaitingWrite { writes, sequence, outcome: Err(CANCELLED) };
        let result = traced_by_wrapper(write).await;
        waiting.outcome = outcome(&result);
        result
    }

    /// Runs the `rpc` of an `AppendEntries` request.
    pub(crate) async fn append_rpc<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        append: Append,
        rpc: impl FnOnce(String) -> F,
    ) -> Result<T, E> {
        let (header, sent) = self.start_append(append);
        let response = rpc(header).await;
        self.finish_append(sent, response.is_ok());
        response
    }

    /// Starts an `AppendEntries` request, and returns its header. The follower's step joins the trace of
    /// the oldest read or write that waits for it.
    pub(crate) fn start_append(&self, append: Append) -> (String, SentAppend) {
        let Append { target, first_index, entries, committed, max_reads } = append;
        let writes = {
            let mut writes = lock(&self.writes);
            // The leader announces a commit at once, and has no other hook for it.
            writes.commit(committed);
            writes.in_entries(first_index..first_index.saturating_add(entries as u64))
        };
        let reads = lock(&self.rounds).assign(target, max_reads);
        let (origin, oldest) = match writes.first() {
            Some(write) => (Origin::Write, Some(*write)),
            None => (Origin::Read, reads.first().copied()),
        };
        if oldest.is_some() {
            // A span around the RPC would outlast the request whenever the quorum does not need this
            // voter, and the flight recorder would keep every such trace as slow.
            let sent = SentAppend { target, writes, reads, heartbeat: None };
            return (self.header(target, origin, oldest), sent);
        }

        let span = info_span!(
            parent: None,
            "raft.heartbeat",
            otel.kind = "client",
            raft.store_id = self.store_id,
            raft.region_id = self.group_id,
            message.from_store = attribute(target),
            "error.type" = Empty
        );
        let header = self.header(target, Origin::None, TraceContext::of(&span));
        let heartbeat = Some(Call { span, error_type: Some(CANCELLED) });
        (header, SentAppend { target, writes, reads, heartbeat })
    }

    /// Records the outcome of that request. Each read and write that waits for it gets a step for the ack.
    pub(crate) fn finish_append(&self, sent: SentAppend, has_response: bool) {
        let SentAppend { target, writes, reads, heartbeat } = sent;
        if let Some(mut call) = heartbeat {
            call.error_type = (!has_response).then_some("unavailable");
        }
        if !has_response {
            return;
        }

        for (kind, requests) in [("append_response", writes), ("heartbeat_response", reads)] {
            for request in requests {
                self.step(kind, attribute(target), request);
            }
        }
    }

    /// Returns the span `raft.step` of a received `AppendEntries` request, in the trace that `header`
    /// names.
    pub(crate) fn receive_append(&self, header: &str) -> Span {
        let header = self.receive(header);
        let kind = header.as_ref().and_then(|header| match header.origin {
            Origin::Read => Some("heartbeat"),
            Origin::Write => Some("append"),
            Origin::None => None,
        });
        let span = info_span!(
            parent: None,
            "raft.step",
            otel.kind = "server",
            raft.store_id = self.store_id,
            raft.region_id = self.group_id,
            "message.type" = kind,
            message.from_store = header.as_ref().map(|header| header.from_store),
        );
        match header.and_then(|header| header.context) {
            Some(request) if kind.is_some() => TraceContext::follow(&span, request, "message"),
            Some(call) => TraceContext::continue_from(&span, call),
            None => false,
        };
        span
    }

    /// Records the arrival of a large request, and makes the flight recorder keep it.
    pub(crate) fn record_size(&self, header: &str, bytes: usize) {
        /// A message of this size takes 8 ms at 1 Gbit/s, in bytes.
        const LARGE_BYTES: usize = 1 << 20;

        if bytes < LARGE_BYTES {
            return;
        }
        let Some(Header { from_store, .. }) = Header::parse(header) else { return };

        let span = info_span!(
            parent: None,
            "raft.step",
            raft.store_id = self.store_id,
            message.from_store = from_store,
            message.size_bytes = attribute(bytes),
        );
        if let Some(recorder) = FlightRecorder::current() {
            recorder.keep(&span);
        }
    }

    pub(crate) fn persist_span(&self) -> Span {
        lock(&self.writes).dequeue(&self.clock);
        info_span!(parent: None, "raft.persist", raft.store_id = self.store_id)
    }

    pub(crate) fn apply_span(&self) -> Span {
        info_span!(parent: None, "raft.apply", raft.store_id = self.store_id)
    }

    /// Parses a header, and keeps this node's part of the traces that its sender has kept.
    fn receive(&self, header: &str) -> Option<Header> {
        let header = Header::parse(header)?;
        if !header.kept.is_empty()
            && let Some(recorder) = FlightRecorder::current()
        {
            let [local, peer] = [self.store_id, header.from_store].map(i64::unsigned_abs);
            recorder.keep_traces_from_peer(local, peer, &header.kept);
        }
        Some(header)
    }

    /// Returns the header of an RPC to `peer` that `context` caused.
    fn header(&self, peer: u64, origin: Origin, context: Option<TraceContext>) -> String {
        let kept = FlightRecorder::current().map_or_else(Vec::new, |recorder| {
            recorder.kept_ids_for_peer(self.store_id.unsigned_abs(), peer, MAX_KEPT_IDS)
        });
        Header { from_store: self.store_id, origin, context, kept }.to_string()
    }

    /// Returns the span of a received message that `request` caused.
    fn step(&self, kind: &'static str, from_store: i64, request: TraceContext) -> Span {
        let span = info_span!(
            parent: None,
            "raft.step",
            raft.store_id = self.store_id,
            raft.region_id = self.group_id,
            "message.type" = kind,
            message.from_store = from_store,
        );
        TraceContext::follow(&span, request, "message");
        span
    }
}

/// Returns a span `raft.apply_wait`, which is disabled if `index` is already applied.
pub(crate) fn apply_wait_span(index: Option<u64>, applied: Option<u64>) -> Span {
    if applied >= index {
        return Span::none();
    }
    info_span!(
        "raft.apply_wait",
        read.index = index.map(attribute),
        raft.applied_index = applied.map(attribute),
    )
}

/// The `error.type` of a call whose future was dropped, by a disconnect or by the caller's timeout.
const CANCELLED: &str = "cancelled";

/// A read's entry in [`Rounds`], which is removed even if its future is dropped.
struct WaitingRead<'a> {
    rounds: &'a Mutex<Rounds>,
    sequence: u64,
}

impl Drop for WaitingRead<'_> {
    fn drop(&mut self) {
        lock(self.rounds).finish(self.sequence);
    }
}

/// The same for a write's entry in [`Writes`].
struct WaitingWrite<'a> {
    writes: &'a Mutex<Writes>,
    sequence: u64,
    outcome: Result<u64, &'static str>,
}

impl Drop for WaitingWrite<'_> {
    fn drop(&mut self) {
        lock(self.writes).finish(self.sequence, self.outcome);
    }
}

/// The span of a call. Its future may be dropped, so the outcome is recorded on drop.
#[derive(Debug)]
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
