//! Makes requests of the spans below a long-lived root span, such as an accept loop.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

use crate::results::figures::count;
use crate::stats::span_hash;

/// Makes each outermost span with one of these names the root of a new trace, whose ID derives from that
/// span. The other spans of their traces are dropped. Returns a note that says so, or that no span matches.
pub fn split_requests(traces: &mut TraceSet, names: &[String]) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    let requests = request_of_each_span(traces, names);
    if requests.iter().all(Option::is_none) {
        return Some(format!("--request-span: no span is named {}", names.join(" or ")));
    }

    // A span that is a root already keeps the trace ID by which users know it.
    let mut new_ids: HashMap<(TraceId, SpanId), TraceId, RandomState> = HashMap::default();
    let mut divided: HashSet<TraceId, RandomState> = HashSet::default();
    for (span, request) in traces.spans.iter().zip(&requests) {
        let Some(root) = request.map(|at| &traces.spans[at]) else { continue };
        if root.parent_span_id.is_some() {
            new_ids.insert((span.trace_id, span.span_id), new_trace_id(root));
            divided.insert(span.trace_id);
        }
    }

    let before = traces.spans.len();
    let mut spans = Vec::with_capacity(before);
    for (at, mut span) in std::mem::take(&mut traces.spans).into_iter().enumerate() {
        if requests[at].is_none() && divided.contains(&span.trace_id) {
            continue;
        }
        if requests[at] == Some(at) {
            span.parent_span_id = None;
        }
        for link in &mut span.links {
            link.trace_id = *new_ids.get(&(link.trace_id, link.span_id)).unwrap_or(&link.trace_id);
        }
        span.trace_id = *new_ids.get(&(span.trace_id, span.span_id)).unwrap_or(&span.trace_id);
        spans.push(span);
    }
    traces.spans = spans;

    let dropped = before - traces.spans.len();
    (dropped > 0).then(|| {
        format!(
            "--request-span: no figure counts the {} around the requests",
            count(dropped, "span")
        )
    })
}

/// Returns the index of the outermost named span that each span is, or is below.
fn request_of_each_span(traces: &TraceSet, names: &[String]) -> Vec<Option<usize>> {
    let assembly = Assembly::new(traces);
    let mut requests = vec![None; traces.spans.len()];

    let mut open: Vec<usize> =
        (0..traces.spans.len()).filter(|at| assembly.parent(*at).is_none()).collect();
    while let Some(at) = open.pop() {
        let outer = assembly.parent(at).and_then(|parent| requests[parent]);
        let is_request = names.iter().any(|name| has_name(&traces.spans[at], name));
        requests[at] = outer.or(is_request.then_some(at));
        open.extend(assembly.children(at));
    }

    // A second copy of a span is in no tree, and goes with the first.
    for copy in assembly.sent_again() {
        let span = &traces.spans[copy];
        let Some(first) = assembly.find(span.trace_id, span.span_id) else { continue };
        requests[copy] = requests[first].map(|root| if root == first { copy } else { root });
    }
    requests
}

/// Whether a span has a name as a report gives it: also with its module, or with `*` for its IDs.
fn has_name(span: &Span, name: &str) -> bool {
    *span.name == *name
        || name.rsplit("::").next() == Some(&*span.name)
        || shape(&span.name).as_deref() == Some(name)
}

/// Returns the ID of the trace that a span starts. Both halves vary, since reports abbreviate IDs.
fn new_trace_id(root: &Span) -> TraceId {
    let low = span_hash(root.trace_id, root.span_id);
    let high = span_hash(root.trace_id, SpanId(low));
    TraceId(u128::from(high) << 64 | u128::from(low))
}
