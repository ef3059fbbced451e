//! Extracts a [`TraceContext`] from a span recorded through OpenTelemetry, and links spans to it.
//!
//! `Span::follows_from` does not work here: the bridge drops the link if its target has closed, and
//! a ReadIndex round closes before the reads that waited for it. A context holds only ids, so
//! linking to it always works.

use opentelemetry::trace::{SpanContext, TraceContextExt as _, TraceFlags, TraceState};
use opentelemetry::{Context, KeyValue};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

use crate::context::TraceContext;
use raftlens_model::conventions::LINK_KIND;
use raftlens_model::{SpanId, TraceId};

/// Marks a span's parent as a handoff of the given kind. The pipeline replaces both with a link
/// before export.
pub(crate) const FOLLOWS_AS: &str = "raftlens.follows_as";

/// Returns the context of `span`; see [`TraceContext::of`].
pub(crate) fn context_of(span: &Span) -> Option<TraceContext> {
    let context = span.context();
    let span_ref = context.span();
    let span_context = span_ref.span_context();
    span_context.is_valid().then(|| TraceContext {
        trace_id: TraceId(u128::from_be_bytes(span_context.trace_id().to_bytes())),
        span_id: SpanId(u64::from_be_bytes(span_context.span_id().to_bytes())),
        flags: span_context.trace_flags().to_u8(),
    })
}

/// Adds a link to `span`; see [`TraceContext::link`].
pub(crate) fn link(span: &Span, from: TraceContext, kind: &str) {
    let attributes = vec![KeyValue::new(LINK_KIND, kind.to_owned())];
    span.add_link_with_attributes(span_context(from, false), attributes);
}

/// Makes a new `span` continue the trace of `from`; see [`TraceContext::follow`].
pub(crate) fn follow(span: &Span, from: TraceContext, kind: &str) -> bool {
    let parent = Context::new().with_remote_span_context(span_context(from, true));
    if span.set_parent(parent).is_ok() {
        span.set_attribute(FOLLOWS_AS, kind.to_owned());
        return true;
    }
    link(span, from, kind);
    false
}

/// Makes a new `span` the child of one in another process; see [`TraceContext::continue_from`].
pub(crate) fn continue_from(span: &Span, parent: TraceContext) -> bool {
    span.set_parent(Context::new().with_remote_span_context(span_context(parent, true))).is_ok()
}

/// Like [`continue_from`], with the `tracestate` that came with the parent.
#[cfg(feature = "tower")]
pub(crate) fn continue_with_state(span: &Span, parent: TraceContext, state: &str) {
    let ids = span_context(parent, true);
    let state = state.parse().unwrap_or(TraceState::NONE);
    let parent = SpanContext::new(ids.trace_id(), ids.span_id(), ids.trace_flags(), true, state);
    // A span that OpenTelemetry does not record has no parent to set.
    let _ = span.set_parent(Context::new().with_remote_span_context(parent));
}

/// Returns the trace flags and the `tracestate` of `span`, if OpenTelemetry has it.
#[cfg(feature = "tower")]
pub(crate) fn outgoing(span: &Span) -> Option<(u8, Option<String>)> {
    let flags = context_of(span)?.flags;
    let state = span.context().span().span_context().trace_state().header();
    Some((flags, Some(state).filter(|state| !state.is_empty())))
}

fn span_context(context: TraceContext, is_remote: bool) -> SpanContext {
    SpanContext::new(
        opentelemetry::TraceId::from_bytes(context.trace_id.0.to_be_bytes()),
        opentelemetry::SpanId::from_bytes(context.span_id.0.to_be_bytes()),
        TraceFlags::new(context.flags),
        is_remote,
        TraceState::NONE,
    )
}
