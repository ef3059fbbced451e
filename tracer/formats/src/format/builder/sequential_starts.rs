//! Assigns start times to spans that have only a duration, such as steps listed in execution order.

use std::collections::HashMap;

use raftlens_model::{Span, Status, TraceId};

use super::open_spans::{Ids, OpenSpans};

/// Maximum number of spans buffered while waiting for their parents.
const MAX_BUFFERED: usize = 4_096;

/// The spans of an input that have no start.
#[derive(Default)]
pub struct SequentialStarts {
    /// Span indices, ascending.
    held: Vec<usize>,
    /// Start time for the next trace that has no timestamp.
    next_ns: u64,
}

impl SequentialStarts {
    /// Records that the span at index `span` has no start, or only that of its trace.
    pub fn add(&mut self, span: usize) {
        self.held.push(span);
    }

    /// Returns whether parents of the buffered spans may still arrive.
    pub(crate) fn needs_more_spans(&self, spans: usize) -> bool {
        !self.held.is_empty() && spans < MAX_BUFFERED
    }

    /// Lays the spans out sequentially and returns their number. Siblings that would not fit into
    /// their parent are taken as concurrent and start with it.
    pub(crate) fn resolve_pending(&mut self, spans: &mut [Span], open: &mut OpenSpans) -> usize {
        let mut held = std::mem::take(&mut self.held);
        held.retain(|at| *at < spans.len());
        if held.is_empty() {
            return 0;
        }
        let ids = |span: &Span| (span.trace_id, span.span_id);
        let mut placed: Vec<usize> =
            (0..spans.len()).filter(|at| held.binary_search(at).is_err()).collect();
        let mut known: HashMap<Ids, usize> =
            placed.iter().map(|at| (ids(&spans[*at]), *at)).collect();
        // Summaries and end records repeat spans.
        held.retain(|at| {
            let Some(whole) = known.get(&ids(&spans[*at])).copied() else { return true };
            if open.end(ids(&spans[whole])).is_some() {
                let duration_ns = spans[*at].duration_ns();
                spans[whole].end_ns = spans[whole].start_ns.saturating_add(duration_ns);
                if spans[*at].status != Status::Unset {
                    spans[whole].status = spans[*at].status.clone();
                }
            }
            open.mark_duplicate(*at);
            false
        });
        let count = held.len();
        known.extend(held.iter().map(|at| (ids(&spans[*at]), *at)));
        let first_ns = placed.iter().map(|at| spans[*at].start_ns).min();
        self.next_ns = self.next_ns.max(first_ns.unwrap_or(0));
        let mut children: HashMap<usize, Vec<usize>> = HashMap::new();
        let mut ends: HashMap<TraceId, u64> = HashMap::new();
        for at in held {
            let span = &mut spans[at];
            if let Some(parent) = span.parent_span_id.and_then(|id| known.get(&(span.trace_id, id)))
            {
                children.entry(*parent).or_default().push(at);
                continue;
            }
            let first_ns = if span.start_ns == 0 { self.next_ns } else { span.start_ns };
            let end_ns = ends.entry(span.trace_id).or_insert(first_ns);
            *end_ns = begin(span, *end_ns);
            self.next_ns = self.next_ns.max(*end_ns);
            placed.push(at);
        }
        while let Some(parent) = placed.pop() {
            let Some(children) = children.remove(&parent) else { continue };
            let (mut start_ns, room_ns) = (spans[parent].start_ns, spans[parent].duration_ns());
            let sum_ns = children.iter().map(|at| spans[*at].duration_ns());
            let sum_ns = sum_ns.fold(0, u64::saturating_add);
            // Allow for each duration having been rounded up.
            let are_in_turn = room_ns == 0 || sum_ns - sum_ns / 20 <= room_ns;
            for at in children {
                let end_ns = begin(&mut spans[at], start_ns);
                start_ns = if are_in_turn { end_ns } else { start_ns };
                placed.push(at);
            }
        }
        count
    }
}

/// Moves a span to `start_ns` and returns its new end.
fn begin(span: &mut Span, start_ns: u64) -> u64 {
    (span.start_ns, span.end_ns) = (start_ns, start_ns.saturating_add(span.duration_ns()));
    span.end_ns
}
