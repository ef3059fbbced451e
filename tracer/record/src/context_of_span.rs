//! Extracts a [`TraceContext`] from a `tracing` span and links spans to it, with either recording
//! backend.

use tracing::Span;

use crate::context::TraceContext;
#[cfg(feature = "otel-context")]
use crate::otel_context as otel;
#[cfg(feature = "recorder")]
use crate::recorder;

impl TraceContext {
    /// Returns the context of `span`, which need not have been entered.
    ///
    /// Returns `None` if the span is disabled, or is recorded neither by a flight recorder nor, with the
    /// feature `otel`, by `tracing-opentelemetry` 0.34. A span that only another layer has enabled gives the context of its
    /// nearest recorded ancestor. This call fixes the span's trace id, so call
    /// [`follow`](Self::follow) first.
    pub fn of(span: &Span) -> Option<TraceContext> {
        #[cfg(feature = "recorder")]
        if let Some(context) = recorder::context_of(span) {
            return Some(context);
        }
        #[cfg(feature = "otel-context")]
        return otel::context_of(span);
        #[cfg(not(feature = "otel-context"))]
        None
    }

    /// Adds a link from `span` to the span that `from` names, which may have ended long ago or
    /// belong to another process. `kind` becomes the link's `link.kind`.
    pub fn link(span: &Span, from: TraceContext, kind: &str) {
        #[cfg(all(feature = "recorder", feature = "otel-context"))]
        if recorder::link(span, from, kind) && !recorder::is_in_registry(span) {
            return;
        }
        #[cfg(all(feature = "recorder", not(feature = "otel-context")))]
        recorder::link(span, from, kind);
        #[cfg(feature = "otel-context")]
        otel::link(span, from, kind);
    }

    /// Makes a new `span` continue the *trace* of `from`, with a link of the given `kind` instead
    /// of a parent.
    ///
    /// Use it for work handed off through a queue, callback or message, where a child span would
    /// appear to run inside a caller that is no longer waiting.
    ///
    /// The span must have been created with `parent: None`, and must not yet have had a child, an
    /// event or a [`TraceContext::of`] call. Otherwise its trace id is fixed: it only gets the
    /// link, and the result is `false`. The result is also `false` for a disabled span.
    pub fn follow(span: &Span, from: TraceContext, kind: &str) -> bool {
        #[cfg(feature = "recorder")]
        if let Some(joined) = recorder::follow(span, from, kind) {
            #[cfg(feature = "otel-context")]
            if recorder::is_in_registry(span) {
                otel::follow(span, from, kind);
            }
            return joined;
        }
        #[cfg(feature = "otel-context")]
        return otel::follow(span, from, kind);
        #[cfg(not(feature = "otel-context"))]
        false
    }

    /// Makes a new `span` the child of a remote span, as a server does with a `traceparent` header.
    ///
    /// As for [`follow`](Self::follow), it must be a root span whose trace id is not yet fixed.
    /// Otherwise this does nothing and returns `false`.
    pub fn continue_from(span: &Span, parent: TraceContext) -> bool {
        #[cfg(feature = "recorder")]
        if let Some(joined) = recorder::continue_from(span, parent) {
            #[cfg(feature = "otel-context")]
            if recorder::is_in_registry(span) {
                otel::continue_from(span, parent);
            }
            return joined;
        }
        #[cfg(feature = "otel-context")]
        return otel::continue_from(span, parent);
        #[cfg(not(feature = "otel-context"))]
        false
    }
}
