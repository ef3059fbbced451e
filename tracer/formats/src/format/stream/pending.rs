//! Splits a fully parsed trace set into regular batches, so that the consumer need not hold all
//! spans at once.

use crate::format::shrink::shrink_drained;
use raftlens_model::{Resource, Span, TraceSet};

/// Spans waiting to be emitted, with their resources.
#[derive(Default)]
pub(super) struct PendingSpans {
    /// In reverse order: the next span is the last element.
    spans: Vec<Span>,
    resources: Vec<Resource>,
    /// Index of each resource in the current batch, if it is in it.
    places: Vec<Option<u32>>,
}

impl PendingSpans {
    pub(super) fn new(mut all: TraceSet) -> Self {
        let places = vec![None; all.resources.len()];
        all.spans.reverse();
        PendingSpans { spans: all.spans, resources: all.resources, places }
    }

    /// Returns the next batch with its resources, or `None` if no spans are left.
    pub(super) fn next(&mut self, max_spans: usize) -> Option<TraceSet> {
        if self.spans.is_empty() {
            return None;
        }
        let mut batch = TraceSet::default();
        let mut used = Vec::new();
        batch.spans.reserve_exact(max_spans.min(self.spans.len()));
        let rest = self.spans.len().saturating_sub(max_spans);
        for mut span in self.spans.drain(rest..).rev() {
            let from = span.resource;
            if let Some(place) = self.places.get_mut(from as usize) {
                span.resource = *place.get_or_insert_with(|| {
                    used.push(from);
                    used.len() as u32 - 1
                });
            }
            batch.spans.push(span);
        }
        shrink_drained(&mut self.spans);
        for from in used {
            self.places[from as usize] = None;
            batch.resources.push(self.resources[from as usize].clone());
        }
        Some(batch)
    }
}

#[cfg(test)]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use raftlens_model::{Attribute, SpanId, Value};

    #[test]
    fn each_batch_has_the_resources_of_its_spans() {
        let resource = |number: u32| Resource {
            attributes: vec![Attribute { key: "n".into(), value: Value::Int(number.into()) }],
        };
        let span = |at: u32| Span {
            span_id: SpanId(u64::from(at) + 1),
            resource: at * 7 % 5,
            ..Span::default()
        };
        let all = TraceSet {
            resources: (0..5).map(resource).collect(),
            spans: (0..23).map(span).collect(),
        };
        let mut pending_spans = PendingSpans::new(all);
        let mut at = 0;
        while let Some(batch) = pending_spans.next(3) {
            assert!(batch.spans.len() <= 3 && batch.resources.len() <= batch.spans.len());
            for span in &batch.spans {
                assert_eq!(span.span_id, SpanId(u64::from(at) + 1));
                assert_eq!(batch.resources[span.resource as usize], resource(at * 7 % 5));
                at += 1;
            }
        }
        assert_eq!(at, 23);
    }
}
