//! Hands out the spans that a chart has saved, a few at a time, so that writing them takes little memory.

use std::sync::{Arc, Weak};
use std::time::Duration;

use raftlens_model::internal::open_spans::UNPROVEN_CANCELLATION;
use raftlens_model::internal::view::polls::{CANCELLED, OUTCOME};
use raftlens_model::{Attribute, Resource, Span, TraceSet, Value};

use crate::recorder::FlightRecorder;
use crate::recorder::collect::collector::{Collector, Storing};
use crate::recorder::rules::kept::{KeptTrace, shift_span};

/// The number of spans from which a part is complete: about 1 MB.
const PART_SPANS: usize = 2_048;

/// The saved and the open spans of one moment, in parts. The last part counts the traces that were lost.
pub struct SavedSpans {
    recorder: FlightRecorder,
    resource: Resource,
    /// Oldest first. A trace that is evicted meanwhile is left out, or a slow disk would double the memory.
    traces: std::vec::IntoIter<Weak<KeptTrace>>,
    /// `None` after the last part.
    open: Option<Vec<KeptTrace>>,
    /// The offset from the chart's clock to the wall clock, in nanoseconds. One for all spans keeps their order.
    drift_ns: i64,
}

#[doc(hidden)]
impl FlightRecorder {
    /// Lets the recorder of a chart also keep its spans, up to a number of bytes.
    pub fn keep_spans(&self, bytes: usize) {
        let mut collector = self.0.collector();
        collector.store.set_max_bytes(bytes);
        collector.storing = Storing::Always;
    }

    /// Returns those spans.
    pub fn saved_spans(&self) -> SavedSpans {
        let recording = &self.0.recording;
        let mut collector = self.0.collector();

        // A trace that finishes between the two steps is then in both, and not in neither.
        let mut open = Collector::open_traces(recording, Duration::ZERO);
        let finished = collector.poll_roots(recording, false);
        let is_finished = |root: &Span| {
            finished.binary_search(&recording.mixer().address(root.span_id.0).0).is_ok()
        };
        open.retain(|trace| !trace.spans.first().is_some_and(is_finished));

        SavedSpans {
            recorder: self.clone(),
            resource: collector.resource.clone(),
            traces: Vec::from_iter(collector.store.traces().iter().map(Arc::downgrade)).into_iter(),
            open: Some(open),
            drift_ns: recording.timer.drift_ns(),
        }
    }
}

impl Iterator for SavedSpans {
    type Item = TraceSet;

    fn next(&mut self) -> Option<TraceSet> {
        let mut spans = Vec::new();
        while spans.len() < PART_SPANS
            && let Some(trace) = self.traces.next()
        {
            spans.extend(trace.upgrade().iter().flat_map(|trace| trace.spans.iter().cloned()));
        }

        let is_last = self.traces.len() == 0;
        if is_last {
            spans.extend(self.open.take()?.into_iter().flat_map(|trace| trace.spans));
        }
        for span in &mut spans {
            self.settle_cancellation(span);
            shift_span(span, self.drift_ns);
        }

        let part = TraceSet { resources: vec![self.resource.clone()], spans };
        Some(if is_last { self.recorder.0.recording.counters.with_losses(part) } else { part })
    }
}

impl SavedSpans {
    /// Marks a span as cancelled if later calls have proven that, and removes the doubt otherwise.
    fn settle_cancellation(&self, span: &mut Span) {
        let is_doubt = |attribute: &mut Attribute| &*attribute.key == UNPROVEN_CANCELLATION;
        let doubt = span.attributes.extract_if(.., is_doubt).last();
        let Some(callsite) = doubt.and_then(|doubt| doubt.value.as_int()) else { return };

        if self.recorder.0.recording.drops_seen.has(callsite as u32) {
            let value = Value::Str(CANCELLED.into());
            span.attributes.push(Attribute { key: OUTCOME.into(), value });
        }
    }
}
