//! Starts that count from that of another span, which may stand anywhere in the input.

use std::collections::HashMap;

use raftlens_model::{Span, SpanId, TraceId};

/// So many spans are held until the others are there.
const MAX_HELD: usize = 4_096;

/// The start of a span, which has the distance as long as it is not settled.
struct Relative {
    /// The index of the span.
    span: usize,
    since: SpanId,
}

/// The spans of an input whose starts are relative.
#[derive(Default)]
pub(crate) struct RelativeStarts(Vec<Relative>);

impl RelativeStarts {
    /// Takes notice that the span that will stand at `span` counts from the start of `since`.
    pub(crate) fn take(&mut self, span: usize, since: SpanId) {
        self.0.push(Relative { span, since });
    }

    /// Whether more spans may settle what is held.
    pub(crate) fn is_open(&self) -> bool {
        !self.0.is_empty() && self.0.len() < MAX_HELD
    }

    /// Moves the spans to where they belong. Those whose other span is not there count from the first one of
    /// their trace, or else of all.
    pub(crate) fn settle(&mut self, spans: &mut [Span]) {
        if self.0.is_empty() {
            return;
        }
        let mut starts: HashMap<(TraceId, SpanId), u64> =
            spans.iter().map(|it| ((it.trace_id, it.span_id), it.start_ns)).collect();
        for Relative { span, .. } in &self.0 {
            spans.get(*span).map(|it| starts.remove(&(it.trace_id, it.span_id)));
        }
        let mut first: HashMap<TraceId, u64> = HashMap::new();
        for ((trace, _), start_ns) in starts.iter().filter(|(_, start_ns)| **start_ns != 0) {
            let earliest = first.entry(*trace).or_insert(*start_ns);
            *earliest = (*earliest).min(*start_ns);
        }
        let first_of_all = first.values().min().copied();
        for Relative { span, since } in self.0.drain(..) {
            let Some(span) = spans.get_mut(span) else { continue };
            let lasted_ns = span.duration_ns();
            let since = starts.get(&(span.trace_id, since)).filter(|since| **since != 0);
            let since = since.or_else(|| first.get(&span.trace_id)).copied().or(first_of_all);
            span.start_ns = since.unwrap_or(0).saturating_add(span.start_ns);
            span.end_ns = span.start_ns.saturating_add(lasted_ns);
        }
    }
}
