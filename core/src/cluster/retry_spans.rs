//! The spans that only a client can record: a request that reached no store, and its retries.
//!
//! ```text
//! async_snapshot          the whole request, with the stages of its first attempt; or `async_write`
//!   raft.retry            from the first failure on; `error.type` is that failure
//!     raft.attempt        each further attempt, with its stages
//! ```

use tracing::Span;
use tracing::field::Empty;

use crate::cluster::client::ReadFrom;
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::local_reader::reject::RejectReason;
use crate::trace::context::Tracer;
use crate::trace::spans::stage_span;

/// Starts the span of a read that reaches no store, because that is down or unknown.
#[cold]
pub fn unsent_read_span(store: Option<StoreId>, region: Option<RegionId>, from: ReadFrom) -> Span {
    // The analysis tells the kinds of read apart by why they are no lease reads.
    let reject = match from {
        ReadFrom::Leader => None,
        ReadFrom::LeaderQuorum => Some(RejectReason::ReadQuorum),
        ReadFrom::Replica(_) => Some(RejectReason::ReplicaRead),
    };
    stage_span!(
        "async_snapshot", "RaftKV", "RaftKv::async_snapshot",
        raft.store_id = store.map(|store| store.0 as i64),
        raft.region_id = region.map(|region| region.0 as i64),
        reject.reason = reject.map(RejectReason::as_str),
        otel.status_code = Empty,
        error.type = Empty,
        error = Empty,
    )
}

/// Starts the span around the retries of a request, whose first attempt failed with `error`.
pub(super) fn retry_span(tracer: &Tracer, request: &Span, error: &Error) -> Span {
    if request.is_disabled() {
        return Span::none();
    }

    let _scope = tracer.scope();
    tracing::info_span!(parent: request, "raft.retry", error.type = error.code())
}
