//! Tracks spans that were unfinished when they were written. Some producers write a span at its
//! start and again at its end; with others, the last spans are still running.

use std::collections::HashMap;

use raftlens_model::{Span, SpanId, TraceId};

/// The key that identifies a span.
pub(crate) type Ids = (TraceId, SpanId);

/// Maximum number of spans buffered while waiting for their ends.
const MAX_BUFFERED: usize = 20_000;

/// The spans of an input that have not ended.
#[derive(Default)]
pub struct OpenSpans {
    /// Span indices by id.
    open: HashMap<Ids, usize>,
    /// Spans that were superseded by a complete copy.
    replaced: Vec<usize>,
    /// Number of spans that never ended.
    pub never_ended: usize,
}

impl OpenSpans {
    /// Records that the span at index `span` has no end.
    pub fn add(&mut self, span: usize, ids: Ids) {
        if let Some(earlier) = self.open.insert(ids, span) {
            self.replaced.push(earlier);
        }
    }

    /// Whether every span so far has ended.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Marks a span as ended and returns its index.
    pub fn end(&mut self, ids: Ids) -> Option<usize> {
        self.open.remove(&ids)
    }

    /// Records that a complete copy supersedes the open span.
    pub fn replace(&mut self, ids: Ids) {
        self.replaced.extend(self.open.remove(&ids));
    }

    /// Marks the span at index `span` as a duplicate.
    pub(crate) fn mark_duplicate(&mut self, span: usize) {
        self.replaced.push(span);
    }

    /// Returns whether more input may end an open span.
    pub(crate) fn needs_more_spans(&self, spans: usize) -> bool {
        !self.open.is_empty() && spans < MAX_BUFFERED
    }

    /// Extends unfinished spans to the end of their children and removes duplicates. This
    /// invalidates span indices.
    pub(crate) fn resolve_pending(&mut self, spans: &mut Vec<Span>) {
        self.never_ended += self.open.len();
        // Parents may be unfinished too.
        for _ in 0..self.open.len().min(16) {
            let mut ends: HashMap<Ids, u64> = HashMap::new();
            for span in spans.iter() {
                let parent = span.parent_span_id.map(|id| (span.trace_id, id));
                if let Some(parent) = parent.filter(|parent| self.open.contains_key(parent)) {
                    let end_ns = ends.entry(parent).or_default();
                    *end_ns = (*end_ns).max(span.end_ns);
                }
            }
            let mut has_grown = false;
            for (ids, end_ns) in ends {
                let span = self.open.get(&ids).and_then(|at| spans.get_mut(*at));
                if let Some(span) = span.filter(|span| span.end_ns < end_ns) {
                    span.end_ns = end_ns;
                    has_grown = true;
                }
            }
            if !has_grown {
                break;
            }
        }
        self.open.clear();
        if !self.replaced.is_empty() {
            self.replaced.sort_unstable();
            let mut at = 0;
            spans.retain(|_| {
                at += 1;
                self.replaced.binary_search(&(at - 1)).is_err()
            });
            self.replaced.clear();
        }
    }
}
