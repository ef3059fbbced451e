//! Reads the ids that a `tracing-opentelemetry` layer has given a span, so that the flight recorder
//! can use the same ones.

use tracing::Dispatch;
use tracing::span::Id;

use crate::context::TraceContext;

/// Returns the span's OpenTelemetry context, if `dispatch` has such a layer. This fixes its ids.
#[cfg(feature = "otel")]
pub(crate) fn otel_context(id: &Id, dispatch: &Dispatch) -> Option<TraceContext> {
    use opentelemetry::trace::TraceContextExt as _;
    use raftlens_model::{SpanId, TraceId};

    let context = tracing_opentelemetry::get_otel_context(id, dispatch)?;
    let span = context.span();
    let ids = span.span_context();
    ids.is_valid().then(|| TraceContext {
        trace_id: TraceId(u128::from_be_bytes(ids.trace_id().to_bytes())),
        span_id: SpanId(u64::from_be_bytes(ids.span_id().to_bytes())),
        flags: ids.trace_flags().to_u8(),
    })
}

/// Without the feature `otel`, no such layer is known.
#[cfg(not(feature = "otel"))]
pub(crate) fn otel_context(_: &Id, _: &Dispatch) -> Option<TraceContext> {
    None
}
