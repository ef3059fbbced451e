//! The interface for adapters that derive spans from a library's own `tracing` spans and events.
//!
//! A listener sees callsites that neither the recorder nor the logger of a tee has enabled, and
//! neither of those sees them. It records its results with the direct API, which no logger sees either.

use std::sync::atomic::Ordering;

use tracing::span::{Attributes, Id};
use tracing::{Event, Metadata};

use crate::recorder::FlightRecorder;
use crate::recorder::frontend::direct::ReadContext;

/// The third party of a [`Tee`](crate::recorder::Tee). It is called for every span and event that any
/// party has enabled, and must ignore those that it does not know.
pub trait SpanListener: Send + Sync + 'static {
    /// Whether to enable a callsite. See [`FlightRecorder::rebuild_interest_soon`].
    fn wants(&self, metadata: &Metadata<'_>) -> bool;

    /// Observes a new span. `recorded` is that span in the recorder, if it has it.
    fn new_span(&self, attributes: &Attributes<'_>, id: &Id, recorded: Option<ReadContext>);

    /// Observes an event.
    fn event(&self, event: &Event<'_>);

    /// Observes that this thread enters a span.
    fn enter(&self, id: &Id);

    /// Observes that this thread exits a span.
    fn exit(&self, id: &Id);

    /// Observes a new handle to a span.
    fn clone_span(&self, id: &Id);

    /// Observes that a handle to a span is dropped.
    fn drop_span(&self, id: &Id);
}

/// A reading of a recorder's clock. It has a meaning for that recorder only.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub(super) u64);

#[doc(hidden)]
impl FlightRecorder {
    /// Reads the recorder's clock.
    pub fn now(&self) -> Timestamp {
        Timestamp(self.0.recording.timer.clock.now())
    }

    /// Returns the nanoseconds from `start` to `end`, or zero if `end` is earlier.
    pub fn ns_between(&self, start: Timestamp, end: Timestamp) -> u64 {
        self.0.recording.timer.scale().ns(end.0.saturating_sub(start.0))
    }

    /// Makes the collector thread ask the listener about all callsites again. `tracing` does not allow
    /// that from within a subscriber.
    pub fn rebuild_interest_soon(&self) {
        self.0.is_interest_stale.store(true, Ordering::Release);
    }
}
