//! What a simulation needs of the recorder, beyond its public methods.

use std::time::Duration;

use raftlens_model::internal::open_spans::OPEN;
use raftlens_model::{Span, TraceSet};
use tracing::span::Id;

use crate::context::TraceContext;
use crate::recorder::FlightRecorder;
use crate::recorder::collect::collector::{Collector, KEPT, WAITS_IN};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::entry::END;
use crate::recorder::memory::thread;

impl FlightRecorder {
    /// Removes the spans of the finished traces, and returns each with its `tracing` ID. With `includes_open`,
    /// it adds the other traces, whose open spans end now.
    pub(crate) fn take_spans(&self, includes_open: bool) -> impl Iterator<Item = (Id, Span)> {
        self.poll();
        let finished = self.0.collector().store.take();
        let mut traces: Vec<_> =
            finished.into_iter().map(std::sync::Arc::unwrap_or_clone).collect();
        if includes_open {
            traces.extend(Collector::open_traces(&self.0.recording, Duration::ZERO));
        }

        // A simulation keeps every span, so the reasons for that say nothing.
        let mixer = self.0.recording.mixer();
        traces.into_iter().flat_map(|trace| trace.spans).map(move |mut span| {
            span.attributes.retain(|attribute| ![KEPT, WAITS_IN, OPEN].contains(&&*attribute.key));
            (mixer.address(span.span_id.0).id(), span)
        })
    }

    /// Adds the counts of what had no room to the first span.
    pub(crate) fn with_losses(&self, traces: TraceSet) -> TraceSet {
        self.0.recording.counters.with_losses(traces)
    }

    /// Returns the innermost span that this thread has entered.
    pub(crate) fn entered_span(&self) -> Option<Id> {
        thread::with(|thread| self.0.recording.current(thread)).map(SpanRef::id)
    }

    pub(crate) fn link_span(&self, id: &Id, from: TraceContext, kind: &str) {
        self.0.recording.link_on_this_thread(SpanRef::from_id(id), from, kind);
    }

    /// Moves the provisional end of an open span back to the present, if it is later.
    pub(crate) fn end_by_now(&self, id: &Id) {
        let recording = &self.0.recording;
        if let Some((block, at)) = recording.span(SpanRef::from_id(id)) {
            block.set(at + END, block.get(at + END).min(recording.timer.clock.now()));
        }
    }
}
