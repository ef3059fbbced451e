//! Removes links that a viewer would mistake for parents, for transports that cannot hide links.

use raftlens_formats::internal::format::enclosed::{SCOPE, enclose};
use raftlens_formats::internal::parents::Parents;
use raftlens_model::{Span, TraceSet};

/// Returns a copy of `traces` in which viewers find a root span.
///
/// A span that loses links has its original embedded, and reading it with
/// [`format`](mod@raftlens_formats::internal::format) restores it.
pub fn hide_ambiguous_links(traces: &TraceSet) -> TraceSet {
    let parents = Parents::of(traces);
    let fix = |(at, span): (usize, &Span)| {
        let is_shown = |link: &usize| !parents.hides(at, *link);
        let shown: Vec<_> = (0..span.links.len()).filter(is_shown).collect();
        if shown.len() == span.links.len() || *span.scope_name == *SCOPE {
            return span.clone();
        }
        with_links(traces, span, &shown)
    };
    TraceSet {
        resources: traces.resources.clone(),
        spans: traces.spans.iter().enumerate().map(fix).collect(),
    }
}

/// Copies a span of `traces` with only the links at the indices `shown`, and embeds the original.
pub fn with_links(traces: &TraceSet, span: &Span, shown: &[usize]) -> Span {
    let mut events = span.events.clone();
    events.extend(enclose(traces, &[span], span.start_ns));
    let links = shown.iter().filter_map(|link| span.links.get(*link).cloned()).collect();
    Span { scope_name: SCOPE.into(), events, links, ..span.clone() }
}
