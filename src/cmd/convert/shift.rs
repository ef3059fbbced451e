//! Moves a simulated run from the Unix epoch to the present, where the search of Jaeger finds it.

use raftlens_tracer::format::enclosed;
use raftlens_tracer::model::{Span, TraceId, TraceSet};

/// The latest end of a run whose clock started at the Unix epoch, in nanoseconds: one year. That is
/// longer than any simulation, and decades before any recording with a wall clock.
const MAX_SIMULATED_NS: u64 = 365 * 24 * 3_600 * 1_000_000_000;

/// The offset is a multiple of this many nanoseconds, because Jaeger shows whole microseconds.
const RESOLUTION_NS: u64 = 1_000;

/// The change of times and trace IDs for one send of a simulated run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shift {
    /// The nanoseconds that are added to every timestamp.
    pub(super) offset_ns: u64,
    /// The bits that are flipped in every trace ID.
    id_mask: u128,
}

impl Shift {
    /// Returns the shift that moves `end_ns` to `now_ns`, or `None` if the run has wall-clock times.
    pub(super) fn to_present(end_ns: u64, now_ns: u64) -> Option<Shift> {
        if end_ns > MAX_SIMULATED_NS {
            return None;
        }
        let offset_ns = now_ns.saturating_sub(end_ns) / RESOLUTION_NS * RESOLUTION_NS;

        // A script has the same IDs in every run, and Jaeger merges the spans of one ID. So the time
        // of the send goes into the middle of each. The first eight digits stay, because reports and
        // Jaeger abbreviate an ID to them.
        Some(Shift { offset_ns, id_mask: u128::from(now_ns) << 32 })
    }

    /// Returns the ID under which a trace is sent.
    pub(super) fn trace_id(self, recorded: TraceId) -> TraceId {
        TraceId(recorded.0 ^ self.id_mask)
    }

    /// Shifts all spans, and the recorded spans that those of the reader view embed.
    pub(super) fn apply(self, traces: &mut TraceSet) {
        for span in &mut traces.spans {
            self.shift_embedded(span);
            self.shift_span(span);
        }
    }

    fn shift_span(self, span: &mut Span) {
        span.trace_id = self.trace_id(span.trace_id);
        for link in &mut span.links {
            link.trace_id = self.trace_id(link.trace_id);
        }

        span.start_ns = span.start_ns.saturating_add(self.offset_ns);
        span.end_ns = span.end_ns.saturating_add(self.offset_ns);
        for event in &mut span.events {
            event.time_ns = event.time_ns.saturating_add(self.offset_ns);
        }
    }

    /// Shifts the spans that `displayed` embeds. They are what raftlens reads back from Jaeger, so
    /// they need the ID and the times under which Jaeger has the trace.
    fn shift_embedded(self, displayed: &mut Span) {
        let has_payload = displayed.events.iter().any(|event| *event.name == *enclosed::EVENT);
        if *displayed.scope_name != *enclosed::SCOPE || !has_payload {
            return;
        }

        // A damaged payload stays as it is, so that a reader still reports it.
        let alone = TraceSet { resources: Vec::new(), spans: vec![displayed.clone()] };
        let mut recorded = enclosed::open(alone);
        if enclosed::damaged(&recorded) > 0 {
            return;
        }

        for span in &mut recorded.spans {
            self.shift_span(span);
        }
        let spans = Vec::from_iter(&recorded.spans);
        displayed.events.retain(|event| *event.name != *enclosed::EVENT);
        displayed.events.extend(enclosed::enclose(&recorded, &spans, displayed.end_ns));
    }
}
