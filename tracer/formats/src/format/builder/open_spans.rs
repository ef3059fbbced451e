//! Spans that had not ended when they were written. Some programs write a span when it begins, and once
//! more when it is over; of others the last ones are still running.

use std::collections::HashMap;

use raftlens_model::{Span, SpanId, TraceId};

/// What tells a span.
pub(crate) type Ids = (TraceId, SpanId);

/// While no more than so many spans are held, their ends are waited for.
const MAX_HELD: usize = 20_000;

/// The spans of an input that have not ended.
#[derive(Default)]
pub(crate) struct OpenSpans {
    /// Each by its ids, as an index of the spans.
    open: HashMap<Ids, usize>,
    /// Those that came once more, as a whole.
    replaced: Vec<usize>,
    /// How many never ended.
    pub(crate) never_ended: usize,
}

impl OpenSpans {
    /// Takes notice that the span that will stand at `span` has no end.
    pub(crate) fn take(&mut self, span: usize, ids: Ids) {
        if let Some(earlier) = self.open.insert(ids, span) {
            self.replaced.push(earlier);
        }
    }

    /// Whether every span so far has ended.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The place of a span that has now ended.
    pub(crate) fn end(&mut self, ids: Ids) -> Option<usize> {
        self.open.remove(&ids)
    }

    /// Takes notice that a span that has now ended came as a whole.
    pub(crate) fn replace(&mut self, ids: Ids) {
        self.replaced.extend(self.open.remove(&ids));
    }

    /// Takes notice that the span at `span` only repeats another one.
    pub(crate) fn leave_out(&mut self, span: usize) {
        self.replaced.push(span);
    }

    /// Whether more spans may end what is open.
    pub(crate) fn wants_more(&self, spans: usize) -> bool {
        !self.open.is_empty() && spans < MAX_HELD
    }

    /// Lets what never ended last for as long as what it called, and removes what came twice. Indices of
    /// other spans are not valid after that.
    pub(crate) fn settle(&mut self, spans: &mut Vec<Span>) {
        self.never_ended += self.open.len();
        // Callers may be open, too.
        for _ in 0..self.open.len().min(16) {
            let mut ends: HashMap<Ids, u64> = HashMap::new();
            for span in spans.iter() {
                let caller = span.parent_span_id.map(|id| (span.trace_id, id));
                if let Some(caller) = caller.filter(|caller| self.open.contains_key(caller)) {
                    let end_ns = ends.entry(caller).or_default();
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
