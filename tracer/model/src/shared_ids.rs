//! Calls whose two halves have one id: B3 propagation, which Zipkin, Envoy and Istio use, gives the
//! server the span id of its client, and a collector keeps it in whatever format.
//!
//! Of spans with one id, servers are called by the client. What names that id as its caller is called by
//! the half that is of its own service, or else by the server.

use std::collections::HashMap;
use std::mem;

use crate::view::{SpanSet, SpanView};
use crate::{SpanId, SpanKind, TraceId};

/// So many halves of a side are looked at; more are made up, and would take time without end.
const MAX_HALVES: usize = 16;

/// The spans that have one id, as indices of the set.
#[derive(Debug, Default)]
struct Halves {
    clients: Vec<usize>,
    servers: Vec<usize>,
}

impl Halves {
    fn with(mut self, spans: &impl SpanSet, at: u32) -> Self {
        let is_server = spans.view(at as usize).is_some_and(|it| it.kind() == SpanKind::Server);
        let half = if is_server { &mut self.servers } else { &mut self.clients };
        if half.len() < MAX_HALVES {
            half.push(at as usize);
        }
        self
    }
}

/// The call of a span by another one, as indices of the set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    pub caller: usize,
    pub span: usize,
}

/// Who calls whom where ids are shared. `again` has each span with the ids of an earlier one, and that
/// one. Spans that have nothing to do with shared ids are not in the result.
pub fn calls(spans: &impl SpanSet, again: &[(u32, u32)]) -> Vec<Call> {
    let mut shared: HashMap<(TraceId, SpanId), Halves> = HashMap::new();
    for (later, first) in again {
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
            return Some(Call { caller: nearest(spans, &halves.clients, span)?, span });
        }
        let halves = shared.get(&(view.trace_id(), view.parent_span_id()?))?;
        // What a server is called by is a client, which the other server has called.
        let is_of = |half: &[usize]| {
            view.kind() != SpanKind::Server
                && half.iter().any(|it| is_of_one_service(spans, *it, span))
        };
        let is_clients = is_of(&halves.clients) && !is_of(&halves.servers);
        let half = if is_clients { &halves.clients } else { &halves.servers };
        Some(Call { caller: nearest(spans, half, span)?, span })
    };
    (0..spans.count()).filter_map(call).filter(|it| it.caller != it.span).collect()
}

fn ids<'a>(span: impl SpanView<'a>) -> (TraceId, SpanId) {
    (span.trace_id(), span.span_id())
}

/// The one of several callers that is of the span's service and ran when it began.
fn nearest(spans: &impl SpanSet, callers: &[usize], span: usize) -> Option<usize> {
    let start_ns = spans.view(span)?.start_ns();
    let ran = |at: usize| {
        spans.view(at).is_some_and(|it| (it.start_ns()..=it.end_ns()).contains(&start_ns))
    };
    let fit = |at: &&usize| (is_of_one_service(spans, **at, span), ran(**at));
    // Of equal ones the first.
    callers.iter().rev().max_by_key(fit).copied()
}

/// Whether two spans are of one service; several files have a resource each for it.
fn is_of_one_service(spans: &impl SpanSet, one: usize, other: usize) -> bool {
    let (Some(one), Some(other)) = (spans.view(one), spans.view(other)) else { return false };
    let name = |at: u32| spans.resources().get(at as usize).and_then(|it| it.service_name());
    one.resource() == other.resource()
        || name(one.resource()).is_some_and(|it| Some(it) == name(other.resource()))
}
