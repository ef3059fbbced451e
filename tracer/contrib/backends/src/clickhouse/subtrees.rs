//! Extracts the subtrees of one service's requests from their traces.

use std::collections::{HashMap, HashSet};

use raftlens_model::{SpanId, TraceId, TraceSet};

type Id = (TraceId, SpanId);

/// Keeps the entry spans in `entries`, their descendants, and spans linked to any of those.
pub(super) fn subtrees(mut traces: TraceSet, entries: &HashSet<Id>) -> TraceSet {
    let mut children: HashMap<Id, Vec<usize>> = HashMap::new();
    let mut open = Vec::new();
    for (at, span) in traces.spans.iter().enumerate() {
        let caller = span.parent_span_id.map(|id| (span.trace_id, id));
        let followed = span.links.iter().map(|link| (link.trace_id, link.span_id));
        for cause in caller.into_iter().chain(followed) {
            children.entry(cause).or_default().push(at);
        }
        if entries.contains(&(span.trace_id, span.span_id)) {
            open.push(at);
        }
    }
    let mut is_kept = vec![false; traces.spans.len()];
    while let Some(at) = open.pop() {
        if !std::mem::replace(&mut is_kept[at], true) {
            let span = &traces.spans[at];
            open.extend(children.get(&(span.trace_id, span.span_id)).into_iter().flatten());
        }
    }
    let mut is_kept = is_kept.into_iter();
    traces.spans.retain(|_| is_kept.next().unwrap_or(false));
    let kept: HashSet<Id> = traces.spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
    for span in &mut traces.spans {
        // The parent was removed deliberately, so this is not an orphan span.
        let is_outside = |id: &SpanId| !kept.contains(&(span.trace_id, *id));
        if entries.contains(&(span.trace_id, span.span_id))
            && span.parent_span_id.as_ref().is_some_and(is_outside)
        {
            span.parent_span_id = None;
        }
    }
    traces
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_model::Span;

    #[test]
    fn only_the_service_subtree_is_kept() {
        let span = |id: u64, parent: Option<u64>| Span {
            trace_id: TraceId(7),
            span_id: SpanId(id),
            parent_span_id: parent.map(SpanId),
            ..Span::default()
        };
        // Spans 2 and 4 belong to the service; 4 is a descendant of 2.
        let spans = vec![
            span(1, None),
            span(2, Some(1)),
            span(3, Some(2)),
            span(4, Some(3)),
            span(5, Some(1)),
        ];
        let traces = TraceSet { spans, ..TraceSet::default() };
        let entries = [2, 4].map(|id| (TraceId(7), SpanId(id))).into();
        let left = subtrees(traces, &entries).spans;
        let left: Vec<_> = left.iter().map(|span| (span.span_id.0, span.parent_span_id)).collect();
        assert_eq!(left, [(2, None), (3, Some(SpanId(2))), (4, Some(SpanId(3)))]);
    }
}
