//! Records the outcome of a request on its `async_snapshot` or `async_write` span: mode, wait times,
//! engine statistics or error.

use crate::engine::EngineUsage;
use crate::error::Error;
use crate::local_reader::LocalRejection;
use crate::request::callback::{ReadMode, ReadResponse, ReadValue, ReadWaits, WriteResponse};
use crate::trace::context::{HandOver, Tracer};
use crate::trace::spans::record_fields;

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
) {
    if span.is_disabled() {
        return;
    }
    let waits = &response.waits;
    match (&response.result, response.mode) {
        // A local read never reached a Raft thread: it has no Raft wait times and no link.
        (Ok(value), Some(mode @ (ReadMode::LeaseLocal | ReadMode::LeaseShared))) => {
            record_fields!(
                span,
                of_mode: "read.mode" = mode.as_str(),
                of_snapshot: "wait.snapshot_ns" = waits.snapshot.as_nanos() as i64,
            );
            // The holder of a snapshot reads the engine later.
            if !matches!(value, ReadValue::Snapshot(_)) {
                record_engine(span, waits, reader);
            }
        }
        (Ok(_), mode) => {
            record_raft_read(span, mode.unwrap_or(ReadMode::ReadIndex), waits);
            record_engine(span, waits, reader);
            tracer.link(span, response.trace, HandOver::Callback);
        }
        (Err(error), _) => record_error(span, error),
    }
}

fn record_raft_read(span: &tracing::Span, mode: ReadMode, waits: &ReadWaits) {
    record_fields!(
        span,
        of_mode: "read.mode" = mode.as_str(),
        of_mailbox: "wait.mailbox_ns" = waits.mailbox.as_nanos() as i64,
        of_quorum: "wait.quorum_ns" = waits.quorum.as_nanos() as i64,
        of_apply: "wait.apply_ns" = waits.apply.as_nanos() as i64,
        of_snapshot: "wait.snapshot_ns" = waits.snapshot.as_nanos() as i64,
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

/// Records the response to a write or admin command.
pub(crate) fn record_write(tracer: &Tracer, span: &tracing::Span, response: &WriteResponse) {
    tracer.link(span, response.trace, HandOver::Callback);
    // Entered again because a span ends at its last exit.
    let _entered = span.enter();
    if let Err(error) = &response.result {
        record_error(span, error);
    }
}

/// Records the error of a failed request.
#[cold]
pub(crate) fn record_error(span: &tracing::Span, error: &Error) {
    tracing::record_all!(span, otel.status_code = "ERROR", error.type = error.code(), error = %error);
}
