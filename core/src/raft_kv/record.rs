//! Records the outcome of a request on its `async_snapshot` or `async_write` span: mode, wait times,
//! engine statistics or error.

use tracing::field::Empty;

use crate::engine::EngineUsage;
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::local_reader::LocalRejection;
use crate::raft_kv::Attempt;
use crate::request::callback::{
    ReadMode, ReadResponse, ReadValue, ReadWaits, SnapshotFacts, WriteResponse,
};
use crate::trace::context::{HandOver, Tracer};
use crate::trace::spans::{record_fields, stage_span};

/// Records why the local reader rejected a read, and the time lost on an unused snapshot.
#[cold]
pub(crate) fn record_reject(span: &tracing::Span, rejection: LocalRejection) {
    if span.is_disabled() {
        return;
    }
    span.record("reject.reason", rejection.reason.as_str());
    if !rejection.snapshot.is_zero() {
        span.record("wait.reader_snapshot_ns", rejection.snapshot.as_nanos() as i64);
    }
}

/// Records a response. `reader` names the thread that read the engine.
#[inline]
pub(crate) fn record_outcome<S>(
    tracer: &Tracer,
    span: &tracing::Span,
    response: &ReadResponse<S>,
    reader: &str,
    attempt: Attempt,
) {
    if span.is_disabled() {
        return;
    }
    let (waits, facts) = (&response.waits, response.snapshot);
    match (&response.result, response.mode) {
        (Err(_), _) if attempt == Attempt::First => {}
        // `record_fields!` knows only the callsite of `async_snapshot`. The stages have the other waits.
        (Ok(_), mode) if attempt == Attempt::Retry => {
            span.record("read.mode", mode.unwrap_or(ReadMode::ReadIndex).as_str());
            span.record("wait.mailbox_ns", waits.mailbox.as_nanos() as i64);
            span.record("wait.snapshot_ns", waits.snapshot.as_nanos() as i64);
            span.record("wait.engine_ns", waits.engine.as_nanos() as i64);
            span.record("engine.thread", reader);
            record_snapshot(span, response.snapshot);
            if waits.usage.block_reads > 0 {
                span.record("engine.block_reads", waits.usage.block_reads as i64);
            }
        }
        // A local read never reached a Raft thread: it has no Raft wait times and no link.
        (Ok(value), Some(mode @ (ReadMode::LeaseLocal | ReadMode::LeaseShared))) => {
            record_fields!(
                span,
                of_mode: "read.mode" = mode.as_str(),
                of_snapshot: "wait.snapshot_ns" = waits.snapshot.as_nanos() as i64,
                of_index: "snapshot.applied_index" = facts.map(|it| it.applied_index as i64),
                of_lease: "lease.remaining_ns" = facts.and_then(|it| it.lease_remaining_ns),
                of_batch: "read.batch_age_ns" = facts.and_then(batch_age_ns),
            );
            // The holder of a snapshot reads the engine later.
            if !matches!(value, ReadValue::Snapshot(_)) {
                record_engine(span, waits, reader);
            }
        }
        (Ok(_), mode) => {
            record_raft_read(span, mode.unwrap_or(ReadMode::ReadIndex), waits, facts);
            record_engine(span, waits, reader);
            tracer.link(span, response.trace, HandOver::Callback);
        }
        (Err(error), _) => record_error(span, error),
    }
}

fn batch_age_ns(facts: SnapshotFacts) -> Option<i64> {
    facts.batch_age.map(|age| age.as_nanos() as i64)
}

/// Records the snapshot of a read on the span of an attempt.
pub fn record_snapshot(span: &tracing::Span, facts: Option<SnapshotFacts>) {
    span.record("snapshot.applied_index", facts.map(|it| it.applied_index as i64));
    span.record("lease.remaining_ns", facts.and_then(|it| it.lease_remaining_ns));
}

fn record_raft_read(
    span: &tracing::Span,
    mode: ReadMode,
    waits: &ReadWaits,
    facts: Option<SnapshotFacts>,
) {
    record_fields!(
        span,
        of_mode: "read.mode" = mode.as_str(),
        of_mailbox: "wait.mailbox_ns" = waits.mailbox.as_nanos() as i64,
        of_quorum: "wait.quorum_ns" = waits.quorum.as_nanos() as i64,
        of_apply: "wait.apply_ns" = waits.apply.as_nanos() as i64,
        of_snapshot: "wait.snapshot_ns" = waits.snapshot.as_nanos() as i64,
        of_index: "snapshot.applied_index" = facts.map(|it| it.applied_index as i64),
    );
}

/// Records the engine statistics of a get or scan, if there are any.
pub(crate) fn record_engine(span: &tracing::Span, waits: &ReadWaits, reader: &str) {
    if waits.engine.is_zero() && waits.usage == EngineUsage::default() {
        return;
    }
    let usage = waits.usage;
    if usage == EngineUsage::default() {
        record_fields!(
            span,
            of_engine: "wait.engine_ns" = waits.engine.as_nanos() as i64,
            of_thread: "engine.thread" = reader,
        );
        return;
    }
    let nonzero = |count: u64| (count > 0).then_some(count as i64);
    let fetching = usage.block_read.filter(|_| usage.block_reads > 0);
    record_fields!(
        span,
        of_engine: "wait.engine_ns" = waits.engine.as_nanos() as i64,
        of_thread: "engine.thread" = reader,
        of_reads: "engine.block_reads" = nonzero(usage.block_reads),
        of_fetching: "engine.block_read_ns" = fetching.map(|took| took.as_nanos() as i64),
        of_tombstones: "engine.tombstones" = nonzero(usage.tombstones),
        of_keys: "engine.keys" = usage.keys.map(|keys| keys as i64),
    );
}

/// Starts the span of a write of so many `keys`, or of an admin command, which has none.
pub(crate) fn write_span(
    store: Option<StoreId>,
    region: Option<RegionId>,
    keys: Option<usize>,
) -> tracing::Span {
    stage_span!(
        "async_write", "RaftKV", "RaftKv::async_write",
        raft.store_id = store.map(|store| store.0 as i64),
        raft.region_id = region.map(|region| region.0 as i64),
        write.keys = keys.map(|keys| keys as i64),
        write.index = Empty,
        otel.status_code = Empty,
        error.type = Empty,
        error = Empty,
    )
}

/// Records the response to a write or admin command.
pub fn record_write(
    tracer: &Tracer,
    span: &tracing::Span,
    response: &WriteResponse,
    attempt: Attempt,
) {
    tracer.link(span, response.trace, HandOver::Callback);
    // Entered again because a span ends at its last exit.
    let _entered = span.enter();
    match &response.result {
        Ok(index) => {
            span.record("write.index", *index as i64);
        }
        Err(_) if attempt == Attempt::First => {}
        Err(error) => record_error(span, error),
    }
}

/// Records the error of a failed request.
#[cold]
pub fn record_error(span: &tracing::Span, error: &Error) {
    tracing::record_all!(span, otel.status_code = "ERROR", error.type = error.code(), error = %error);
}

/// Starts the span of a retry. It is like `async_snapshot` or `async_write`, but is no request of its own.
#[cold]
pub(crate) fn attempt_span(store: Option<StoreId>, region: Option<RegionId>) -> tracing::Span {
    tracing::info_span!(
        "raft.attempt",
        raft.store_id = store.map(|store| store.0 as i64),
        raft.region_id = region.map(|region| region.0 as i64),
        read.mode = Empty,
        reject.reason = Empty,
        wait.reader_snapshot_ns = Empty,
        wait.mailbox_ns = Empty,
        wait.snapshot_ns = Empty,
        wait.engine_ns = Empty,
        engine.thread = Empty,
        engine.block_reads = Empty,
        snapshot.applied_index = Empty,
        lease.remaining_ns = Empty,
        write.index = Empty,
        otel.status_code = Empty,
        error.type = Empty,
        error = Empty,
    )
}

/// Marks a request as cancelled if its future is dropped. Its span would otherwise end where its wait began.
pub(crate) struct Cancellation<'a>(Option<&'a tracing::Span>);

impl<'a> Cancellation<'a> {
    pub(crate) fn watch(span: &'a tracing::Span) -> Self {
        Cancellation(Some(span))
    }

    /// Notes that the request has its response.
    pub(crate) fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for Cancellation<'_> {
    fn drop(&mut self) {
        let Some(span) = self.0 else { return };
        let _entered = span.enter();
        span.record("error.type", "cancelled");
        span.record("error", "the caller stopped waiting");
    }
}
