//! Hides the background work of stores: Raft thread activity that belongs to no request.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_formats::internal::format::enclosed::{EVENT, SCOPE, enclose};
use raftlens_model::conventions::OWNER;
use raftlens_model::internal::view::Key;
use raftlens_model::internal::view::store_facts::StoreFact;
use raftlens_model::{Span, SpanEvent, TraceId, TraceSet};

use super::names;

/// Removes background traces, and returns how many of them had been drawn as requests.
///
/// Their recorded spans are embedded in the latest request that started before them, or else in the
/// first request. If there is no request, nothing is removed.
pub(super) fn hide(view: &mut TraceSet) -> usize {
    let is_drawn = |span: &Span| *span.scope_name == *SCOPE;
    let is_own = |span: &Span| is_drawn(span) || span.attribute(OWNER).is_some();
    // The facts of stores, and node events from a log, already appear in the evidence of the requests.
    let is_background = |span: &Span| {
        names::is_background(&span.name) && is_own(span)
            || StoreFact::of(span).is_some()
            || span.attribute(Key::LogEvent.as_str()).is_some()
    };
    let roots = view.spans.iter().enumerate().filter(|(_, span)| span.parent_span_id.is_none());
    let others: Vec<_> = roots.filter(|(_, span)| is_background(span)).collect();
    let hidden: HashSet<TraceId, RandomState> =
        others.iter().map(|(_, root)| root.trace_id).collect();

    // A request may be below the span of its caller.
    let is_request = |span: &Span| {
        let embeds = || span.events.iter().any(|event| *event.name == *EVENT);
        is_drawn(span) && embeds() && !hidden.contains(&span.trace_id)
    };
    let requests = view.spans.iter().enumerate().filter(|(_, span)| is_request(span));
    let mut requests: Vec<(u64, usize)> = requests.map(|(at, span)| (span.start_ns, at)).collect();
    requests.sort();
    let Some((_, first)) = requests.first().copied() else { return 0 };

    let mut moved: Vec<(usize, SpanEvent)> = Vec::new();
    let drawn = others.iter().filter(|(_, root)| is_drawn(root)).count();
    let mut spans_of: HashMap<TraceId, Vec<&Span>, RandomState> = HashMap::default();
    for span in view.spans.iter().filter(|span| hidden.contains(&span.trace_id)) {
        spans_of.entry(span.trace_id).or_default().push(span);
    }
    for (_, root) in others {
        let before = requests.partition_point(|(since_ns, _)| *since_ns <= root.start_ns);
        let request = before.checked_sub(1).and_then(|index| requests.get(index));
        let request = request.map_or(first, |(_, request)| *request);
        // A trace with several root spans moves as a whole, with the first.
        let spans = spans_of.remove(&root.trace_id).unwrap_or_default();
        let (drawn, kept): (Vec<&Span>, Vec<&Span>) =
            spans.into_iter().partition(|span| is_drawn(span));
        let recorded = drawn.into_iter().flat_map(|span| &span.events);
        let recorded = recorded.filter(|event| *event.name == *EVENT).cloned();
        moved.extend(recorded.chain(enclose(view, &kept, 0)).map(|event| (request, event)));
    }
    for (request, event) in moved {
        let Some(request) = view.spans.get_mut(request) else { continue };
        request.events.push(SpanEvent { time_ns: request.end_ns, ..event });
    }
    view.spans.retain(|span| !hidden.contains(&span.trace_id));
    drawn
}
