//! Resolves parents in Tempo search results. These have no parent ids but, on request, nested set
//! numbers for each span and its parent.

use std::collections::HashMap;

use super::record::integer;
use raftlens_model::{Span, find};

const OWN: &str = "nestedSetLeft";
const CALLER: &str = "nestedSetParent";

/// Sets the parents of one response's spans from their nested set numbers.
pub(super) fn find_callers(spans: &mut [Span]) {
    let number = |span: &Span, key| find(&span.attributes, key).and_then(integer);
    let numbered: HashMap<_, _> = spans
        .iter()
        .filter_map(|span| Some(((span.trace_id, number(span, OWN)?), span.span_id)))
        .collect();
    if numbered.is_empty() {
        return;
    }
    for span in spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
        let caller = number(span, CALLER).map(|caller| (span.trace_id, caller));
        span.parent_span_id = caller.and_then(|caller| numbered.get(&caller)).copied();
    }
}
