//! Trace context propagation across queues, callbacks, batches and nodes.
//!
//! This crate depends only on the `tracing` facade, which has no portable span IDs. The application
//! injects a [`Propagator`] that extracts a span's IDs as a [`TraceContext`]. The context travels
//! with the command or message and is passed back to the propagator on the other side. Each
//! hand-off becomes a span link, never a parent, because it is not a call.

use std::fmt;
use std::sync::Arc;

use tracing::dispatcher::{self, DefaultGuard};
use tracing::{Dispatch, Span};

/// The IDs of a span, as in W3C Trace Context.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct TraceContext {
    /// The trace ID.
    pub trace_id: u128,
    /// The span ID.
    pub span_id: u64,
    /// W3C trace flags; bit 0 is "sampled".
    pub flags: u8,
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace_id, self.span_id, self.flags)
    }
}

impl fmt::Debug for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The kind of asynchronous hand-off that a span link represents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandOver {
    /// A command passed through a region's mailbox.
    Mailbox,
    /// A response returned through a callback.
    Callback,
    /// A read joined the ReadIndex request of an earlier read (`can_amend_read`).
    Batch,
    /// A heartbeat round confirmed a read index.
    ReadIndexRound,
    /// The apply worker reached the read index.
    Apply,
    /// The read ahead in the queue was served (head-of-line blocking).
    HeadOfLine,
    /// A message between nodes.
    Message,
}

impl HandOver {
    /// The value of the link attribute `link.kind`.
    pub fn as_str(self) -> &'static str {
        match self {
            HandOver::Mailbox => "mailbox",
            HandOver::Callback => "callback",
            HandOver::Batch => "batch",
            HandOver::ReadIndexRound => "read_index_round",
            HandOver::Apply => "apply",
            HandOver::HeadOfLine => "head_of_line",
            HandOver::Message => "message",
        }
    }
}

/// Extracts and injects span IDs. Every method must accept a disabled span.
///
/// # Examples
///
/// A propagator that uses the span IDs of `tracing` itself and reports each link as an event:
///
/// ```
/// use raftlens_core::{ClusterConfig, HandOver, Propagator, TraceContext, Tracer};
/// use tracing::Span;
///
/// struct LinkEvents;
///
/// impl Propagator for LinkEvents {
///     fn context_of(&self, span: &Span) -> Option<TraceContext> {
///         Some(TraceContext { trace_id: 1, span_id: span.id()?.into_u64(), flags: 1 })
///     }
///
///     fn link(&self, span: &Span, from: TraceContext, kind: HandOver) {
///         tracing::info!(parent: span, from = from.span_id, kind = kind.as_str(), "link");
///     }
///
///     fn follow(&self, span: &Span, from: TraceContext, kind: HandOver) {
///         self.link(span, from, kind);
///     }
/// }
///
/// let mut config = ClusterConfig::new("data", Vec::new());
/// config.tracer = Tracer::new(LinkEvents);
/// ```
pub trait Propagator: Send + Sync + 'static {
    /// The IDs of `span`, if it is being recorded.
    fn context_of(&self, span: &Span) -> Option<TraceContext>;

    /// Adds a link from `span` to `from`, which may have ended long ago.
    fn link(&self, span: &Span, from: TraceContext, kind: HandOver);

    /// Moves `span`, a root span that has not been entered, into the trace of `from` and links it.
    fn follow(&self, span: &Span, from: TraceContext, kind: HandOver);

    /// The simulator is about to kill the process of a store, with the spans that it has not exported.
    fn on_crash(&self, _store: u64) {}
}

/// A no-op [`Propagator`], for programs that record no traces.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPropagation;

impl Propagator for NoPropagation {
    fn context_of(&self, _span: &Span) -> Option<TraceContext> {
        None
    }

    fn link(&self, _span: &Span, _from: TraceContext, _kind: HandOver) {}

    fn follow(&self, _span: &Span, _from: TraceContext, _kind: HandOver) {}
}

/// A shared handle to a [`Propagator`].
#[derive(Clone)]
pub struct Tracer {
    propagator: Arc<dyn Propagator>,
    /// The subscriber of the store's spans, if that is not the thread's default.
    subscriber: Option<Dispatch>,
}

impl Tracer {
    /// Wraps `propagator`.
    pub fn new(propagator: impl Propagator) -> Self {
        Tracer { propagator: Arc::new(propagator), subscriber: None }
    }

    /// Sends the store's spans and events to `subscriber`, from its own threads and from its callers'.
    #[must_use]
    pub fn with_subscriber(self, subscriber: Dispatch) -> Self {
        Tracer { subscriber: Some(subscriber), ..self }
    }

    /// Makes the store's subscriber the thread's default. The guard must not be held across an `await`.
    #[inline]
    pub(crate) fn scope(&self) -> Option<DefaultGuard> {
        self.subscriber.as_ref().map(dispatcher::set_default)
    }

    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn on_crash(&self, store: u64) {
        let _scope = self.scope();
        self.propagator.on_crash(store);
    }

    #[doc(hidden)]
    pub fn context_of(&self, span: &Span) -> Option<TraceContext> {
        if span.is_disabled() { None } else { self.propagator.context_of(span) }
    }

    #[doc(hidden)]
    pub fn link(&self, span: &Span, from: Option<TraceContext>, kind: HandOver) {
        if let Some(from) = from.filter(|_| !span.is_disabled()) {
            self.propagator.link(span, from, kind);
        }
    }

    pub(crate) fn follow(&self, span: &Span, from: Option<TraceContext>, kind: HandOver) {
        if let Some(from) = from.filter(|_| !span.is_disabled()) {
            self.propagator.follow(span, from, kind);
        }
    }
}

impl Default for Tracer {
    fn default() -> Self {
        Tracer::new(NoPropagation)
    }
}

impl fmt::Debug for Tracer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tracer")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn displays_as_traceparent() {
        let context = TraceContext { trace_id: 0xab, span_id: 1, flags: 1 };
        assert_eq!(context.to_string(), "00-000000000000000000000000000000ab-0000000000000001-01");
    }
}
