//! Adapter for Tempo search results, which have no parent ids but, on request, nested set
//! numbers for each span and its parent.

use std::collections::HashMap;

use raftlens_formats::internal::format::integer;
use raftlens_model::{Span, find};

const OWN: &str = "nestedSetLeft";
const PARENT: &str = "nestedSetParent";

/// Sets the parents of one response's spans from their nested set numbers.
pub(crate) fn link_parents(spans: &mut [Span]) {
    let number = |span: &Span, key| find(&span.attributes, key).and_then(integer);
    let numbered: HashMap<_, _> = spans
        .iter()
        .filter_map(|span| Some(((span.trace_id, number(span, OWN)?), span.span_id)))
        .collect();
    if numbered.is_empty() {
        return;
    }
    for span in spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        let parent = number(span, PARENT).map(|parent| (span.trace_id, parent));
        span.parent_span_id = parent.and_then(|parent| numbered.get(&parent)).copied();
    }
}
