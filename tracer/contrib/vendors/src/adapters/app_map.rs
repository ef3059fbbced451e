//! Reads AppMap recordings: call and return events, in order per thread. A return event refers to
//! its call and has the duration.

use std::collections::HashMap;

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, LenientParser, Reader, Unit, fnv1a_128, foreign_span_id, inside,
    new_span,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Span, SpanKind, Status, TraceId, Value};

/// Returns whether the input is an AppMap recording.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let has_calls =
        || input.has_inside("events", &["thread_id"]) && input.has_inside("events", &["event"]);
    let names_methods = || memchr::memmem::find(input.text, b"\"defined_class\"").is_some();
    has_calls() && (input.has("classMap") || names_methods())
}

/// Reads the file as a whole.
pub(crate) struct AppMap;

impl Reader for AppMap {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let Some(file) = LenientParser::new(rest.bytes, 0, &mut builder.interner).value()? else {
            return Ok(());
        };
        let service = inside(Some(&file), &["metadata", "app"]).cloned();
        let service =
            service.map(|value| Attribute { key: builder.interner.text(SERVICE_NAME), value });
        let resource = builder.resource(service.into_iter().collect());
        // Event ids repeat across recordings.
        let seed = fnv1a_128(&String::from_utf8_lossy(rest.bytes));
        let Some(Value::Array(events)) = inside(Some(&file), &["events"]) else { return Ok(()) };
        // The open calls of each thread: their event ids, ascending, and their span indices.
        let mut threads: HashMap<Option<i64>, Vec<(i64, usize)>> = HashMap::new();
        for event in events.iter() {
            let open = threads.entry(integer(event, &["thread_id"])).or_default();
            if let (Some("call"), Some(id)) = (text(event, &["event"]), integer(event, &["id"])) {
                let parent = open.last().map(|call| &builder.traces.spans[call.1]);
                let span = Span {
                    trace_id: parent.map_or_else(
                        || TraceId(fnv1a_128(&format!("{seed} {id}"))),
                        |parent| parent.trace_id,
                    ),
                    span_id: foreign_span_id(&format!("call {id}")),
                    parent_span_id: parent.map(|parent| parent.span_id),
                    resource,
                    ..call(event, builder)
                };
                open.push((id, builder.traces.spans.len()));
                builder.sequential_starts.add(builder.traces.spans.len());
                builder.traces.spans.push(span);
                continue;
            }
            let id = integer(event, &["parent_id"]);
            match id.and_then(|id| open.binary_search_by_key(&id, |call| call.0).ok()) {
                Some(at) => end(event, open.remove(at).1, builder),
                None => builder.notices.no_spans += 1,
            }
        }
        builder.open_spans.never_ended += threads.values().map(Vec::len).sum::<usize>();
        Ok(())
    }
}

/// Builds the span of a call: an incoming or outgoing request, a statement, or a method.
fn call(event: &Value, builder: &mut Builder) -> Span {
    let request = |key: &str| {
        let place = ["normalized_path_info", "path_info", "url"]
            .iter()
            .find_map(|name| text(event, &[key, name]))?;
        let place = place.split('?').next().unwrap_or(place);
        Some(format!("{} {place}", text(event, &[key, "request_method"])?))
    };
    let asked = || {
        request("http_client_request")
            .or_else(|| text(event, &["sql_query", "sql"]).map(str::to_owned))
    };
    let method = || {
        let parts = ["defined_class", "method_id"].iter().filter_map(|name| text(event, &[name]));
        parts.collect::<Vec<_>>().join(".")
    };
    let (name, kind) = request("http_server_request")
        .map(|name| (name, SpanKind::Server))
        .or_else(|| asked().map(|name| (name, SpanKind::Client)))
        .unwrap_or_else(|| (method(), SpanKind::Internal));
    let places = [("path", "code.file.path"), ("lineno", "code.line.number")];
    let attributes = places.into_iter().filter_map(|(field, key)| {
        Some(Attribute {
            key: builder.interner.text(key),
            value: inside(Some(event), &[field])?.clone(),
        })
    });
    Span {
        attributes: attributes.collect(),
        name: builder.interner.text(&name),
        kind,
        ..new_span()
    }
}

fn end(event: &Value, place: usize, builder: &mut Builder) {
    let span = &mut builder.traces.spans[place];
    span.end_ns = Unit::Seconds.to_ns(match inside(Some(event), &["elapsed"]) {
        Some(Value::Double(seconds)) => *seconds,
        _ => integer(event, &["elapsed"]).unwrap_or(0) as f64,
    });
    let code = ["http_server_response", "http_client_response"].iter().find_map(|key| {
        integer(event, &[key, "status_code"]).or_else(|| integer(event, &[key, "status"]))
    });
    if let Some(Value::Array(exceptions)) = inside(Some(event), &["exceptions"])
        && let Some(first) = exceptions.first()
    {
        span.status =
            Status::Error(builder.interner.text(text(first, &["message"]).unwrap_or_default()));
    } else if let Some(code @ 500..) = code {
        span.status = Status::Error(builder.interner.text(&format!("HTTP {code}")));
    }
}

fn text<'a>(value: &'a Value, path: &[&str]) -> Option<&'a str> {
    inside(Some(value), path)?.as_str()
}

fn integer(value: &Value, path: &[&str]) -> Option<i64> {
    if let Value::Int(number) = inside(Some(value), path)? { Some(*number) } else { None }
}
