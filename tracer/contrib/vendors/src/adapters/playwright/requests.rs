//! Reads the network log of a Playwright trace, one HAR entry per line. Entries do not name their
//! action, so each is assigned to the innermost action running at its start, as in Playwright's
//! viewer.

use std::cmp::Reverse;

use raftlens_formats::internal::format::{Interner, foreign_span_id, new_span, timestamp};
use raftlens_model::{Attribute, Span, SpanId, SpanKind, Status, TraceId, Value, find};

use super::number;

/// Strips the query string from a URL, since it is not part of the name and may hold secrets.
pub(crate) fn without_query(address: &str) -> &str {
    address.split(['?', '#', ';']).next().unwrap_or(address)
}

/// Builds a request's span, still without trace and parent. `offset_ms` converts the trace's clock
/// to time since 1970, if known.
pub(crate) fn request(
    entry: &[Attribute],
    offset_ms: Option<f64>,
    interner: &mut Interner,
) -> Option<Span> {
    let inner = |outer: &str| match find(entry, outer) {
        Some(Value::Map(entries)) => &entries[..],
        _ => &[],
    };
    let (request, response) = (inner("request"), inner("response"));
    let text = |entries: &[Attribute], key| {
        find(entries, key)
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
    };
    let (method, url) = (text(request, "method")?, text(request, "url")?);
    let exact_ms = number(entry, "_monotonicTime").zip(offset_ms).map(|(own, offset)| own + offset);
    let mut span = new_span();
    span.start_ns = match exact_ms {
        Some(time_ms) => super::nanoseconds(time_ms),
        None => find(entry, "startedDateTime").and_then(timestamp)?.0,
    };
    // An unfinished request has -1.
    let duration_ms = number(entry, "time").unwrap_or(0.0).max(0.0);
    span.end_ns = span.start_ns.saturating_add(super::nanoseconds(duration_ms));
    span.kind = SpanKind::Client;
    let place = without_query(url.split_once("://").map_or(&*url, |(_, place)| place));
    // User info is no part of a name either.
    let host_end = place.find('/').unwrap_or(place.len());
    let place = &place[place[..host_end].rfind('@').map_or(0, |at| at + 1)..];
    span.name = interner.text(&format!("{method} {place}"));
    let code = number(response, "status").unwrap_or(0.0) as i64;
    // The keys used by Playwright and Chrome.
    let failure_text = |of| ["_failureText", "_error"].iter().find_map(|key| text(of, *key));
    span.status = match failure_text(entry).or_else(|| failure_text(response)) {
        Some(why) => Status::Error(interner.text(&why)),
        None if code >= 400 => Status::Error(interner.text(&format!("HTTP {code}"))),
        None => Status::Unset,
    };
    let id = format!("{method} {url} {} {:?}", span.start_ns, text(entry, "_frameref"));
    span.span_id = foreign_span_id(&id);
    let mut add = |key: &str, value: Value| {
        span.attributes.push(Attribute { key: interner.text(key), value });
    };
    add("http.request.method", Value::Str(method.into()));
    add("url.full", Value::Str(url.into()));
    if code > 0 {
        add("http.response.status_code", Value::Int(code));
    }
    for key in ["timings", "_resourceType", "serverIPAddress"] {
        if let Some(value) = find(entry, key) {
            add(key.trim_start_matches('_'), value.clone());
        }
    }
    Some(span)
}

/// Adds the requests as children of the actions in which they started.
pub(crate) fn place(mut requests: Vec<Span>, trace_id: TraceId, spans: &mut Vec<Span>) {
    let mut actions: Vec<(u64, Reverse<u64>, SpanId)> =
        spans.iter().map(|span| (span.start_ns, Reverse(span.end_ns), span.span_id)).collect();
    actions.sort();
    requests.sort_by_key(|request| request.start_ns);
    let (mut begun, mut running) = (actions.into_iter().peekable(), Vec::new());
    for mut request in requests {
        while let Some(action) = begun.next_if(|(start_ns, ..)| *start_ns <= request.start_ns) {
            running.push(action);
        }
        running.retain(|(_, Reverse(end_ns), _)| *end_ns >= request.start_ns);
        request.trace_id = trace_id;
        request.parent_span_id = running.last().map(|(.., id)| *id);
        spans.push(request);
    }
}
