//! Resolves parents where the client and server spans of a call share one span id.
//!
//! B3 propagation, which Zipkin, Envoy and Istio use, gives the server the span id of its client,
//! and collectors preserve it in every format. The server span becomes a child of the client span.
//! A span whose parent id is shared becomes a child of the half in its own service, or else of the
//! server.

use std::collections::HashMap;
use std::mem;

use crate::view::{SpanSet, SpanView};
use crate::{SpanId, SpanKind, TraceId};

/// Maximum number of client or server spans considered per id. Bounds the time spent on malformed
/// input.
const MAX_HALVES: usize = 16;

/// The indices of the spans that share one id.
#[derive(Debug, Default)]
struct Halves {
    clients: Vec<usize>,
    servers: Vec<usize>,
}

impl Halves {
    fn with(mut self, spans: &impl SpanSet, at: u32) -> Self {
        let is_server = spans.view(at as usize).is_some_and(|span| span.kind() == SpanKind::Server);
        let half = if is_server { &mut self.servers } else { &mut self.clients };
        if half.len() < MAX_HALVES {
            half.push(at as usize);
        }
        self
    }
}

/// A parent-child edge, as span indices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    pub caller: usize,
    pub span: usize,
}

/// Returns the edges that involve shared ids. `duplicates` pairs each span with duplicate ids with the
/// first span that has them.
pub fn calls(spans: &impl SpanSet, duplicates: &[(u32, u32)]) -> Vec<Call> {
    let mut shared: HashMap<(TraceId, SpanId), Halves> = HashMap::new();
    for (later, first) in duplicates {
        let Some(ids) = spans.view(*later as usize).map(ids) else { continue };
        let halves = shared.entry(ids).or_insert_with(|| Halves::default().with(spans, *first));
        *halves = mem::take(halves).with(spans, *later);
    }
    shared.retain(|_, halves| !halves.clients.is_empty() && !halves.servers.is_empty());
    if shared.is_empty() {
        return Vec::new();
    }
    let call = |span: usize| {
        let view = spans.view(span)?;
        if let (SpanKind::Server, Some(halves)) = (view.kind(), shared.get(&ids(view))) {
            return Some(Call { caller: best_caller(spans, &halves.clients, span)?, span });
        }
        let halves = shared.get(&(view.trace_id(), view.parent_span_id()?))?;
        // The caller of a server span is a client span, which is a child of the upstream server.
        let is_in_service = |half: &[usize]| {
            view.kind() != SpanKind::Server
                && half.iter().any(|index| is_same_service(spans, *index, span))
        };
        let belongs_to_client = is_in_service(&halves.clients) && !is_in_service(&halves.servers);
        let half = if belongs_to_client { &halves.clients } else { &halves.servers };
        Some(Call { caller: best_caller(spans, half, span)?, span })
    };
    (0..spans.count()).filter_map(call).filter(|edge| edge.caller != edge.span).collect()
}

fn ids<'a>(span: impl SpanView<'a>) -> (TraceId, SpanId) {
    (span.trace_id(), span.span_id())
}

/// Picks a caller, preferring one in the span's service, then one that was running at its start.
fn best_caller(spans: &impl SpanSet, callers: &[usize], span: usize) -> Option<usize> {
    let start_ns = spans.view(span)?.start_ns();
    let was_running = |at: usize| {
        spans
            .view(at)
            .is_some_and(|caller| (caller.start_ns()..=caller.end_ns()).contains(&start_ns))
    };
    let fit = |at: &&usize| (is_same_service(spans, **at, span), was_running(**at));
    // On a tie, the first wins.
    callers.iter().rev().max_by_key(fit).copied()
}

/// Whether two spans belong to the same service, which has a separate resource in each input file.
fn is_same_service(spans: &impl SpanSet, one: usize, other: usize) -> bool {
    let (Some(one), Some(other)) = (spans.view(one), spans.view(other)) else { return false };
    let name =
        |at: u32| spans.resources().get(at as usize).and_then(|resource| resource.service_name());
    one.resource() == other.resource()
        || name(one.resource()).is_some_and(|service| Some(service) == name(other.resource()))
}
