//! Traces without the links that a viewer would take for parents wrongly, for ways on which links cannot
//! be hidden from it.

use raftlens_formats::format::enclosed::{SCOPE, enclose};
use raftlens_model::parents::Parents;
use raftlens_model::{Span, TraceSet};

/// The same traces with a root that viewers find. A span that had links which would make a ring has
/// them packed inside, with all that it was; who reads it with [`format`](mod@raftlens_formats::format) gets it back.
pub fn mended(traces: &TraceSet) -> TraceSet {
    let parents = Parents::of(traces);
    let mend = |(at, span): (usize, &Span)| {
        let is_shown = |link: &usize| !parents.hides(at, *link);
        let shown: Vec<_> = (0..span.links.len()).filter(is_shown).collect();
        if shown.len() == span.links.len() || *span.scope_name == *SCOPE {
            return span.clone();
        }
        with_links(traces, span, &shown)
    };
    TraceSet {
        resources: traces.resources.clone(),
        spans: traces.spans.iter().enumerate().map(mend).collect(),
    }
}

/// A span of `traces` with these links alone, by their places, and with all that it was packed inside.
#[doc(hidden)]
pub fn with_links(traces: &TraceSet, span: &Span, shown: &[usize]) -> Span {
    let mut events = span.events.clone();
    events.extend(enclose(traces, &[span], span.start_ns));
    let links = shown.iter().filter_map(|link| span.links.get(*link).cloned()).collect();
    Span { scope_name: SCOPE.into(), events, links, ..span.clone() }
}
