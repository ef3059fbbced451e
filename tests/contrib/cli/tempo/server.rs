//! A mock of Tempo, written from its documented API: search, traces by id, and TraceQL metrics.

use std::collections::BTreeMap;

use raftlens_test_support::http::{Server, response};
use serde_json::{Value, json};

use super::trace_ql::{Span, parse};

/// Metrics queries that contain this text get this status and body.
pub(crate) type Refusal = (&'static str, u16, &'static str);

/// Configuration of the mock.
#[derive(Clone, Copy, Default)]
pub(crate) struct Behaviour {
    pub(crate) refusal: Option<Refusal>,
    /// Metrics cover only the last this many seconds, as without `flush_to_storage`.
    pub(crate) recent_s: Option<u64>,
    /// Maximum range of a metrics query, checked after widening it to whole steps.
    pub(crate) max_range_s: Option<u64>,
}

/// Serves traces, whose IDs count from one, until the tests end; returns the input URL.
pub(crate) fn serve(traces: Vec<Vec<Span>>, refusal: Option<Refusal>) -> String {
    serve_with(traces, Behaviour { refusal, ..Behaviour::default() })
}

pub(crate) fn serve_with(traces: Vec<Vec<Span>>, behaviour: Behaviour) -> String {
    let server = Server::start(move |_, url| match refusal(&behaviour, url) {
        Some((status, body)) => response(status, body),
        None => response(200, answer(&traces, &behaviour, url)),
    });
    format!("tempo:{}", server.url)
}

fn refusal(behaviour: &Behaviour, url: &str) -> Option<(u16, &'static str)> {
    if url.len() > 8_000 {
        return Some((414, "URI too long"));
    }
    let (_, query) = url.split_once("/metrics/")?;
    let parameter = |name: &str| {
        let value = query.split('&').find_map(|pair| pair.strip_prefix(name));
        value.map_or(0, |value| value.trim_end_matches('s').parse::<u64>().unwrap())
    };
    let range_s = parameter("end=") - parameter("start=") + parameter("step=");
    if behaviour.max_range_s.is_some_and(|max| range_s > max) {
        return Some((400, "time range exceeds the maximum allowed duration of 1h0m0s"));
    }
    behaviour
        .refusal
        .filter(|refusal| url.contains(refusal.0))
        .map(|(_, status, body)| (status, body))
}

fn decoded(text: &str) -> String {
    let text = text.replace('+', " ");
    let mut parts = text.split('%');
    let first = parts.next().unwrap().to_owned();
    parts.fold(first, |all, it| {
        format!("{all}{}{}", char::from(u8::from_str_radix(&it[..2], 16).unwrap()), &it[2..])
    })
}

fn number(span: &Span, field: &str) -> u64 {
    span[field].as_u64().unwrap()
}

fn answer(traces: &[Vec<Span>], behaviour: &Behaviour, url: &str) -> Value {
    if let Some(id) = url.strip_prefix("/api/traces/") {
        let id = usize::from_str_radix(id.split('?').next().unwrap(), 16).unwrap();
        return as_otlp(id, &traces[id - 1]);
    }
    let (path, given) = url.split_once('?').unwrap();
    let given: BTreeMap<_, _> = given.split('&').filter_map(|pair| pair.split_once('=')).collect();
    let parameter = |name: &str| given[name].trim_end_matches('s').parse::<u64>().unwrap();
    let recent_s = behaviour.recent_s.filter(|_| path != "/api/search");
    let first_s = recent_s.map_or(0, |s| std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() - s);
    let period = parameter("start").max(first_s) * 1_000_000_000..parameter("end") * 1_000_000_000;
    let traces = (1..).zip(traces).filter(|(_, it)| period.contains(&number(&it[0], "start")));
    let query = decoded(given["q"]);
    if path == "/api/search" {
        let select = parse(query.trim_end_matches(" with (most_recent=true)"));
        let found = traces.filter(|(_, it)| select(it) != 0).take(parameter("limit") as usize);
        let found = found.map(|(id, _)| json!({"traceID": format!("{id:x}")}));
        return json!({"traces": Value::from_iter(found)});
    }
    let (select, function) = query.rsplit_once(" | ").unwrap();
    let select = parse(select);
    let mut spans = Vec::new();
    for (_, trace) in traces {
        let bits = select(trace);
        spans.extend((0..).zip(trace).filter(|(at, _)| bits >> at & 1 == 1).map(|entry| entry.1));
    }
    let series = match (path, function.strip_prefix("compare(")) {
        ("/api/metrics/query_range", None) => over_time(&spans, parameter("step") * 1_000),
        ("/api/metrics/query", Some(arguments)) => compare(&spans, arguments),
        ("/api/metrics/query", None) => grouped(&spans, function),
        _ => panic!("{url}"),
    };
    if series.is_empty() { json!({"metrics": {}}) } else { json!({"series": series}) }
}

fn pair(key: &str, value: &Value) -> Value {
    let value = match value {
        Value::String(_) => json!({"stringValue": value}),
        _ if value.is_f64() => json!({"doubleValue": value}),
        _ => json!({"intValue": value.to_string()}),
    };
    json!({"key": key, "value": value})
}

/// A series for each list of labels, the most frequent first.
fn counted(all: impl Iterator<Item = Value>) -> Vec<Value> {
    let mut counts = BTreeMap::new();
    all.for_each(|value| counts.entry(value.to_string()).or_insert((value, 0)).1 += 1);
    let mut counts: Vec<(Value, i64)> = counts.into_values().collect();
    counts.sort_by_key(|entry| -entry.1);
    counts.iter().map(|(labels, count)| json!({"labels": labels, "value": count})).collect()
}

fn grouped(spans: &[&Span], function: &str) -> Vec<Value> {
    let (function, by) = function.split_once(" by (").unwrap_or((function, ""));
    counted(spans.iter().map(|span| {
        let most_s = number(span, "duration").next_power_of_two() as f64 / 1e9;
        let bucket = match function {
            "histogram_over_time(duration)" => Some(pair("__bucket", &most_s.into())),
            "count_over_time()" => None,
            _ => panic!("{function}"),
        };
        let keys = by.trim_end_matches(')').split_terminator(", ");
        keys.map(|key| pair(key, &span[key])).chain(bucket).collect()
    }))
}

fn over_time(spans: &[&Span], step_ms: u64) -> Vec<Value> {
    let mut counts: BTreeMap<u64, u64> = BTreeMap::new();
    for span in spans {
        *counts
            .entry((number(span, "start") / 1_000_000).next_multiple_of(step_ms))
            .or_default() += 1;
    }
    let samples = counts.iter().map(|(at, it)| json!({"timestampMs": at.to_string(), "value": it}));
    vec![json!({"samples": Value::from_iter(samples)})]
}

fn compare(spans: &[&Span], arguments: &str) -> Vec<Value> {
    let (select, most) = arguments.trim_end_matches(')').rsplit_once(", ").unwrap();
    let select = parse(select);
    let mut all: BTreeMap<_, Vec<Value>> = BTreeMap::new();
    for span in spans {
        let side = ["baseline", "selection"][usize::from(select(std::slice::from_ref(span)))];
        for (key, value) in span.iter().filter(|(key, _)| key.contains('.')) {
            let labels = json!([pair("__meta_type", &side.into()), pair(key, value)]);
            all.entry((side, key)).or_default().push(labels);
        }
    }
    let most = most.parse().unwrap();
    all.into_values()
        .flat_map(|values| counted(values.into_iter()).into_iter().take(most))
        .collect()
}

fn as_otlp(id: usize, trace: &[Span]) -> Value {
    let batch = |(at, span): (usize, &Span)| {
        let of = |scope: &str| -> Value {
            span.iter().filter_map(|(key, it)| Some(pair(key.strip_prefix(scope)?, it))).collect()
        };
        let start = number(span, "start");
        let span = json!({
            "traceId": format!("{id:032x}"),
            "spanId": format!("{:016x}", id * 8 + at),
            "parentSpanId": if span["nestedSetParent"] == -1 { String::new() } else { format!("{:016x}", id * 8 + at - 1) },
            "name": span["name"],
            "startTimeUnixNano": start.to_string(),
            "endTimeUnixNano": (start + number(span, "duration")).to_string(),
            "attributes": of("span."),
            "status": {"code": if span.contains_key("status") { 2 } else { 0 }},
        });
        json!({"resource": {"attributes": of("resource.")}, "scopeSpans": [{"spans": [span]}]})
    };
    json!({"batches": Value::from_iter(trace.iter().enumerate().map(batch))})
}
