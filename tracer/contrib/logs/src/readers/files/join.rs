//! Joins log records with the OpenTelemetry spans of the same requests. The logged request becomes
//! a child of the span, so the client's trace shows what the store waited for.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_formats::internal::format::INSTANCE;
use raftlens_model::conventions::is_of_log;
use raftlens_model::{Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value, find};

use crate::readers::messages::matcher::is_request_of_store;
use crate::readers::messages::services::is_api_server;

/// Matching tolerance in nanoseconds. Logs have millisecond timestamps, and the server span starts
/// shortly before.
const TOLERANCE_NS: u64 = 5_000_000;

/// The server span of a request to the store.
struct ServerSpan<'a> {
    node: Option<&'a str>,
    start_ns: u64,
    end_ns: u64,
    id: (TraceId, SpanId),
}

fn node(resource: &Resource) -> Option<&str> {
    find(&resource.attributes, INSTANCE).and_then(Value::as_str)
}

/// Attaches logged requests to the server spans of the same requests. Returns a map from each
/// joined log trace to the trace that it is now part of.
pub fn join(traces: &mut TraceSet) -> HashMap<TraceId, TraceId> {
    let resource = |span: &Span| traces.resources.get(span.resource as usize);
    let is_logged = |span: &Span| resource(span).is_some_and(is_of_log);
    let is_server_span = |span: &&Span| {
        span.kind == SpanKind::Server && is_request_of_store(&span.name) && !is_logged(span)
    };
    let nodes: HashSet<&str, RandomState> =
        traces.resources.iter().filter(|resource| is_of_log(resource)).filter_map(node).collect();
    let mut servers: Vec<ServerSpan<'_>> = traces
        .spans
        .iter()
        .filter(is_server_span)
        .map(|span| ServerSpan {
            // A node whose spans and log use different names is matched by time alone.
            node: resource(span).and_then(node).filter(|node| nodes.contains(node)),
            start_ns: span.start_ns,
            end_ns: span.end_ns,
            id: (span.trace_id, span.span_id),
        })
        .collect();
    servers.sort_by_key(|server| server.start_ns);
    let mut below: HashMap<TraceId, (TraceId, SpanId), RandomState> = HashMap::default();
    let mut taken: HashSet<(TraceId, SpanId), RandomState> = HashSet::default();
    let is_request =
        |span: &&Span| span.parent_span_id.is_none() && span.attribute("log.request").is_some();
    for request in traces.spans.iter().filter(is_request).filter(|span| is_logged(span)) {
        // The API server calls etcd, so its request is no part of etcd's span.
        if resource(request).and_then(Resource::service_name).is_some_and(is_api_server) {
            continue;
        }

        let of = resource(request).and_then(node);
        let from_ns = request.start_ns.saturating_sub(TOLERANCE_NS);
        let first = servers.partition_point(|server| server.start_ns < from_ns);
        let near = servers.iter().skip(first);
        let near = near
            .take_while(|server| server.start_ns <= request.start_ns.saturating_add(TOLERANCE_NS));
        let found = near
            .filter(|server| server.node.is_none() || server.node == of)
            .filter(|server| server.end_ns.saturating_add(TOLERANCE_NS) >= request.end_ns)
            .filter(|server| !taken.contains(&server.id))
            .min_by_key(|server| server.end_ns.abs_diff(request.end_ns));
        if let Some(server) = found {
            taken.insert(server.id);
            below.insert(request.trace_id, server.id);
        }
    }
    replace_handler_spans(traces, &below);
    for span in &mut traces.spans {
        if let Some((trace_id, server)) = below.get(&span.trace_id) {
            span.trace_id = *trace_id;
            span.parent_span_id = span.parent_span_id.or(Some(*server));
        }
    }
    below.into_iter().map(|(logged, (trace_id, _))| (logged, trace_id)).collect()
}

/// Removes etcd 3.7's own `range` or `put` span where a logged request takes its place below the server
/// span. The logged request gets its name and events.
fn replace_handler_spans(
    traces: &mut TraceSet,
    below: &HashMap<TraceId, (TraceId, SpanId), RandomState>,
) {
    let spans = &mut traces.spans;
    let roots = spans.iter().enumerate().filter(|(_, span)| span.parent_span_id.is_none());
    let logged: HashMap<_, _, RandomState> =
        roots.filter_map(|(at, span)| Some((*below.get(&span.trace_id)?, at))).collect();
    if logged.is_empty() {
        return;
    }
    let parents: HashSet<_, RandomState> =
        spans.iter().filter_map(|span| Some((span.trace_id, span.parent_span_id?))).collect();
    let mut is_kept = vec![true; spans.len()];
    for (at, is_kept) in is_kept.iter_mut().enumerate() {
        let span = &spans[at];
        let Some(&request) =
            span.parent_span_id.and_then(|parent| logged.get(&(span.trace_id, parent)))
        else {
            continue;
        };
        if span.name.eq_ignore_ascii_case(&spans[request].name)
            && !parents.contains(&(span.trace_id, span.span_id))
        {
            let (name, events) = (span.name.clone(), span.events.clone());
            spans[request].name = name;
            spans[request].events = events;
            *is_kept = false;
        }
    }
    let mut is_kept = is_kept.into_iter();
    spans.retain(|_| is_kept.next().unwrap_or(true));
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_formats::internal::format;

    const LOG: &str = r#"{"level":"info","ts":"2026-12-22T09:16:01.000Z","msg":"published local member to cluster through raft","local-member-id":"a1","local-member-attributes":"{Name:n2 ClientURLs:[]}"}
{"level":"info","ts":"2026-12-22T09:16:03.872Z","msg":"trace[7] range","detail":"{range_begin:k; range_end:; response_count:1; }","duration":"2.406s","start":"2026-12-22T09:16:01.466Z","end":"2026-12-22T09:16:03.872Z","steps":["trace[7] 'agreement among raft nodes before linearized reading'  (duration: 2.4s)"]}
"#;

    #[test]
    fn a_logged_read_becomes_a_child_of_its_server_span() {
        let mut traces = format::read(LOG.as_bytes()).unwrap().traces;
        let read = traces.spans.iter().find(|span| span.attribute("log.request").is_some());
        let read = read.unwrap().clone();
        let server = |number: u64, later_ns: u64| Span {
            trace_id: TraceId(number.into()),
            span_id: SpanId(number),
            name: "etcdserverpb.KV/Range".into(),
            kind: SpanKind::Server,
            start_ns: read.start_ns + later_ns,
            end_ns: read.end_ns + later_ns,
            resource: traces.resources.len() as u32,
            ..Span::default()
        };
        let servers = [server(1, 900_000_000), server(2, 400_000), server(3, 2_000_000)];
        traces.resources.push(Resource::default());
        let handler = Span {
            span_id: SpanId(9),
            parent_span_id: Some(SpanId(2)),
            name: "range".into(),
            kind: SpanKind::Internal,
            ..servers[1].clone()
        };
        traces.spans.extend(servers.into_iter().chain([handler]));
        let joined = join(&mut traces);
        assert_eq!(joined, HashMap::from([(read.trace_id, TraceId(2))]));
        let root = traces.spans.iter().find(|span| span.span_id == read.span_id).unwrap();
        assert_eq!((root.trace_id, root.parent_span_id), (TraceId(2), Some(SpanId(2))));
        assert!(traces.spans.iter().all(|span| span.trace_id != read.trace_id));
        assert_eq!(traces.spans.iter().filter(|span| &*span.name == "range").count(), 1);
    }
}
