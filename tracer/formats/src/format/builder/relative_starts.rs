//! Resolves start times that are offsets from another span, which may be anywhere in the input.

use std::collections::HashMap;

use raftlens_model::{Span, SpanId, TraceId};

/// Maximum number of spans buffered while waiting for their reference spans.
const MAX_BUFFERED: usize = 4_096;

/// A relative start. Until it is resolved, the span's start holds the offset.
struct Relative {
    /// The index of the span.
    span: usize,
    since: SpanId,
}

/// The spans of an input whose starts are relative.
#[derive(Default)]
pub struct RelativeStarts(Vec<Relative>);

impl RelativeStarts {
    /// Records that the start of the span at index `span` is relative to the start of `since`.
    pub fn add(&mut self, span: usize, since: SpanId) {
        self.0.push(Relative { span, since });
    }

    /// Returns whether more spans may resolve the buffered ones.
    pub(crate) fn is_open(&self) -> bool {
        !self.0.is_empty() && self.0.len() < MAX_BUFFERED
    }

    /// Makes the starts absolute. If the reference span is missing, the first span of the trace is
    /// used, or else the first of the input.
    pub(crate) fn resolve_pending(&mut self, spans: &mut [Span]) {
        if self.0.is_empty() {
            return;
        }
        let mut starts: HashMap<(TraceId, SpanId), u64> =
            spans.iter().map(|span| ((span.trace_id, span.span_id), span.start_ns)).collect();
        for Relative { span, .. } in &self.0 {
            spans.get(*span).map(|span| starts.remove(&(span.trace_id, span.span_id)));
        }
        let mut first: HashMap<TraceId, u64> = HashMap::new();
        for ((trace, _), start_ns) in starts.iter().filter(|(_, start_ns)| **start_ns != 0) {
            let earliest = first.entry(*trace).or_insert(*start_ns);
            *earliest = (*earliest).min(*start_ns);
        }
        let first_of_all = first.values().min().copied();
        for Relative { span, since } in self.0.drain(..) {
            let Some(span) = spans.get_mut(span) else { continue };
            let duration_ns = span.duration_ns();
            let since = starts.get(&(span.trace_id, since)).filter(|since| **since != 0);
            let since = since.or_else(|| first.get(&span.trace_id)).copied().or(first_of_all);
            span.start_ns = since.unwrap_or(0).saturating_add(span.start_ns);
            span.end_ns = span.start_ns.saturating_add(duration_ns);
        }
    }
}
