//! Finds a span in the recorder when `tracing` knows it by a registry's id, and gives it the ids that
//! a `tracing-opentelemetry` layer on that registry has assigned.

use std::sync::OnceLock;

use tracing::dispatcher::{Dispatch, WeakDispatch};
use tracing::span::Id;

use crate::context::TraceContext;
use crate::otel_ids::otel_context;
use crate::recorder::FlightRecorder;
use crate::recorder::memory::address::SpanRef;

/// The downcast target of a front end whose span ids are another subscriber's: the layer or a tee.
pub(crate) struct Lookup {
    pub(crate) recorder: FlightRecorder,
    /// Returns the address of a span.
    find: Finder,
    /// Like `find`, but only once for each span, so that its ids are stored once.
    find_unadopted: Finder,
    /// Like `find`, but for a span that the recorder filtered out, its nearest recorded ancestor.
    find_enclosing: Finder,
    dispatch: OnceLock<WeakDispatch>,
}

/// A function that downcasts the subscriber to the front end's concrete type, and looks a span up.
type Finder = fn(&Dispatch, &Id) -> Option<SpanRef>;

impl Lookup {
    pub(crate) fn new(
        recorder: FlightRecorder,
        find: Finder,
        find_unadopted: Finder,
        find_enclosing: Finder,
    ) -> Self {
        Lookup { recorder, find, find_unadopted, find_enclosing, dispatch: OnceLock::new() }
    }

    /// Stores the subscriber that contains the front end.
    pub(crate) fn register(&self, dispatch: &Dispatch) {
        self.recorder.0.level.register(dispatch);
        // A global install registers the same subscriber again.
        let _ = self.dispatch.set(dispatch.downgrade());
    }

    /// Returns the subscriber, if it may have an OpenTelemetry layer.
    pub(crate) fn dispatch(&self) -> Option<Dispatch> {
        self.dispatch.get().filter(|_| cfg!(feature = "otel-context"))?.upgrade()
    }

    pub(crate) fn find(&self, dispatch: &Dispatch, id: &Id) -> Option<SpanRef> {
        (self.find)(dispatch, id)
    }

    pub(crate) fn find_enclosing(&self, dispatch: &Dispatch, id: &Id) -> Option<SpanRef> {
        (self.find_enclosing)(dispatch, id)
    }

    /// Gives a span its OpenTelemetry ids, and returns them.
    ///
    /// Reading the ids fixes them, after which `set_parent` fails. So call this only once the span has
    /// run, has a child, is closing, or the program asks for its context.
    pub(crate) fn adopt(&self, dispatch: &Dispatch, id: &Id) -> Option<TraceContext> {
        let ids = otel_context(id, dispatch)?;
        if let Some(span) = (self.find_unadopted)(dispatch, id) {
            self.recorder.0.recording.adopt(span, ids);
        }
        Some(ids)
    }

    /// Like [`adopt`](Self::adopt), in the registered subscriber.
    pub(crate) fn adopt_ids(&self, id: &Id) {
        if let Some(dispatch) = self.dispatch() {
            self.adopt(&dispatch, id);
        }
    }
}
