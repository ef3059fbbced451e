//! The spans of a call. `docs/spans.md` has their attributes.
//!
//! ```text
//! async_snapshot          the whole call, with the stages of its first attempt
//!   raft.read_pool        each wait for a thread
//!   raft.safe_ts          the check of a stale read
//!   raft.retry            from the first failure on; `error.type` is that failure
//!     raft.backoff        each sleep of the client
//!     raft.attempt        each further attempt, with its stages
//! ```

use std::time::Duration;

use raftlens_core::internal::{record_error, record_snapshot};
use raftlens_core::{Error, HandOver, ReadMode, RejectReason, Tracer};
use tracing::Span;
use tracing::field::Empty;

use super::attempt::Served;
use super::backoff::BackoffKind;
use super::read_pool::{PoolSize, PoolTask, ReadPoolWork};
use super::safe_ts::Lag;
use crate::world::requests::{AskRead, OpId, Request, RequestBody};

/// The value of `read.mode` for a read that a safe-ts has covered.
pub(crate) const STALE_READ: &str = "stale_read";

/// Creates a span with the fields of one attempt.
macro_rules! attempt_span {
    ($parent:expr, $name:literal, $request:expr $(, $($fields:tt)*)?) => {
        tracing::info_span!(
            parent: $parent, $name,
            raft.store_id = $request.node as i64, raft.region_id = $request.region as i64,
            reject.reason = requested_reject($request), read.mode = Empty,
            wait.reader_snapshot_ns = Empty, wait.mailbox_ns = Empty, wait.quorum_ns = Empty,
            wait.apply_ns = Empty, wait.snapshot_ns = Empty, wait.engine_ns = Empty,
            engine.thread = Empty, engine.block_reads = Empty, engine.block_read_ns = Empty,
            engine.tombstones = Empty, engine.keys = Empty,
            snapshot.applied_index = Empty, lease.remaining_ns = Empty,
            otel.status_code = Empty, error.type = Empty, error = Empty $(, $($fields)*)?
        )
    };
}

/// The open spans of a call.
#[derive(Debug)]
pub(super) struct CallSpans {
    root: Span,
    /// `None` during the first attempt.
    retry: Option<Span>,
    /// The current attempt, unless it is the first.
    attempt: Option<Span>,
    sleep: Option<Span>,
}

impl CallSpans {
    pub(super) fn start(op: OpId, request: &Request) -> CallSpans {
        let client = tracing::info_span!(
            parent: None, "operation", owner = "client", code.function.name = "World::start_call",
            sim.op = op.0, raft.store_id = request.node, raft.region_id = request.region
        );
        let root = attempt_span!(
            &client,
            "async_snapshot",
            request,
            owner = "RaftKV",
            code.function.name = "RaftKv::async_snapshot"
        );
        CallSpans { root, retry: None, attempt: None, sleep: None }
    }

    /// The span of the current attempt.
    pub(super) fn attempt(&self) -> &Span {
        self.attempt.as_ref().unwrap_or(&self.root)
    }

    /// Starts the attempt with this index. Some before it may have left no span.
    pub(super) fn start_attempt(&mut self, request: &Request, index: usize) {
        let number = index as i64 + 1;
        let span = |retry| attempt_span!(retry, "raft.attempt", request, attempt.number = number);
        self.attempt = self.retry.as_ref().map(span);
    }

    /// Ends an attempt that the client will repeat, and starts its sleep.
    pub(super) fn retry(&mut self, error: &Error, backoff: Option<BackoffKind>) {
        if let Some(attempt) = self.attempt.take() {
            attempt.in_scope(|| record_error(&attempt, error));
        }

        let retry = &*self.retry.get_or_insert_with(
            || tracing::info_span!(parent: &self.root, "raft.retry", error.type = error.code()),
        );
        self.sleep = backoff.map(
            |kind| tracing::info_span!(parent: retry, "raft.backoff", wait.state = kind.name()),
        );
    }

    pub(super) fn end_sleep(&mut self) {
        self.sleep = None;
    }

    pub(super) fn fail(self, error: &Error) {
        for span in self.attempt.iter().chain([&self.root]) {
            // Entered because a span ends at its last exit.
            span.in_scope(|| record_error(span, error));
        }
    }

    pub(super) fn succeed(self, tracer: &Tracer, served: &Served) {
        let (span, waits) = (self.attempt(), &served.waits);
        let _entered = (self.root.enter(), span.enter());
        let record_time = |field: &str, time: Duration| {
            span.record(field, time.as_nanos() as i64);
        };

        span.record("read.mode", if served.is_stale { STALE_READ } else { served.mode.as_str() });
        record_time("wait.snapshot_ns", waits.snapshot);
        record_snapshot(span, served.snapshot);
        if !matches!(served.mode, ReadMode::LeaseLocal | ReadMode::LeaseShared) {
            record_time("wait.mailbox_ns", waits.mailbox);
            record_time("wait.quorum_ns", waits.quorum);
            record_time("wait.apply_ns", waits.apply);
            tracer.link(span, served.trace, HandOver::Callback);
        }

        let usage = waits.usage;
        let nonzero = |count: u64| (count > 0).then_some(count as i64);
        record_time("wait.engine_ns", waits.engine);
        span.record("engine.thread", "caller");
        span.record("engine.block_reads", nonzero(usage.block_reads));
        span.record("engine.tombstones", nonzero(usage.tombstones));
        span.record("engine.keys", usage.keys.map(|keys| keys as i64));
        if let Some(time) = usage.block_read.filter(|_| usage.block_reads > 0) {
            record_time("engine.block_read_ns", time);
        }
    }
}

/// Returns why a kind of read is never a lease read. The analysis tells the kinds apart by that.
fn requested_reject(request: &Request) -> Option<&'static str> {
    match request.what {
        RequestBody::Read(AskRead::Quorum) => Some(RejectReason::ReadQuorum.as_str()),
        _ if request.is_replica_read() => Some(RejectReason::ReplicaRead.as_str()),
        _ => None,
    }
}

/// Starts the wait of an attempt behind `queued` other tasks. A world without a pool records none.
pub(super) fn read_pool(attempt: &Span, size: Option<PoolSize>, queued: usize) -> Span {
    let Some(size) = size else { return Span::none() };
    tracing::info_span!(
        parent: attempt, "raft.read_pool",
        pool.threads = size.threads as i64, pool.queued = queued as i64, wait.state = Empty,
        pool.longest_ns = Empty, pool.longest_region_id = Empty, pool.longest_trace_id = Empty
    )
}

/// Ends that wait, with the work that kept the threads busy, and the longest task of it.
pub(super) fn end_read_pool(span: Span, work: Option<ReadPoolWork>, longest: Option<&PoolTask>) {
    span.record("wait.state", work.map(ReadPoolWork::as_str));

    let Some(task) = longest else { return };
    span.record("pool.longest_ns", task.length_ns as i64);
    span.record("pool.longest_region_id", task.region as i64);
    span.record("pool.longest_trace_id", task.trace.map(|it| format!("{:032x}", it.trace_id)));
}

/// Records the check of a stale read, with its `lag` if it was refused.
pub(super) fn safe_ts(attempt: &Span, staleness_ns: u64, lag_ns: u64, lag: Option<Lag>) {
    let span = tracing::info_span!(
        parent: attempt, "raft.safe_ts",
        read.staleness_ns = staleness_ns as i64, safe_ts.lag_ns = lag_ns as i64,
        wait.state = Empty, wait.apply_ns = Empty, wait.quorum_ns = Empty
    );

    let (state, field, ns) = match lag {
        None => return,
        Some(Lag::Apply { waited_ns }) => ("apply", "wait.apply_ns", waited_ns),
        Some(Lag::Replication { waited_ns }) => ("replication", "wait.apply_ns", waited_ns),
        Some(Lag::Update { age_ns }) => ("update", "wait.quorum_ns", age_ns),
        Some(Lag::Interval { age_ns }) => ("interval", "wait.quorum_ns", age_ns),
    };
    span.record("wait.state", state);
    span.record(field, ns as i64);
}
