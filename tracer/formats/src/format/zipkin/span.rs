//! Converts a Zipkin version 2 span to the span model without loss, using OpenTelemetry's fields
//! and attribute names where they exist. Times are in microseconds.

use std::net::Ipv4Addr;

use super::raw_span::{Endpoint, RawSpan};
use crate::format::builder::span_parts::new_span;
use crate::format::jaeger::tags::{
    ERROR, LIBRARY_NAME, LIBRARY_VERSION, SCOPE_NAME, SCOPE_VERSION, STATUS_CODE, TRACE_STATE,
};
use crate::format::parse::ids::keep_nonstandard_ids;
use crate::format::parse::interner::Interner;
use crate::format::parse::plain::{Plain, Text};
use raftlens_model::{ArcStr, Attribute, Span, SpanEvent, SpanKind, Status, Value};

const PEER_SERVICE: &str = "peer.service";
const PEER_ADDRESS: &str = "network.peer.address";
const PEER_PORT: &str = "network.peer.port";
const LOCAL_ADDRESS: &str = "network.local.address";
const LOCAL_PORT: &str = "network.local.port";
const DEBUG: &str = "zipkin.debug";

/// A span that has no resource yet.
pub(super) struct OfService {
    pub(super) span: Span,
    /// Empty if it is not stated.
    pub(super) service: ArcStr,
    pub(super) lacks_time: bool,
}

/// Converts a parsed span to the model. Returns `None` if it has no id.
pub(super) fn into_span(raw: RawSpan<'_>, interner: &mut Interner) -> Option<OfService> {
    if raw.trace_id.is_empty() || raw.id.is_empty() {
        return None;
    }
    let lacks_time = raw.timestamp.is_none_or(|timestamp| timestamp == 0) || raw.duration.is_none();
    let mut span = new_span();
    span.trace_id = raw.trace_id.trace_id();
    span.span_id = raw.id.span_id();
    span.parent_span_id = raw.parent_id.is_id().then(|| raw.parent_id.span_id());
    span.name = name(&raw.name.0, interner);
    // Only a server uses the id of its client.
    span.kind = match kind(&raw.kind.0) {
        SpanKind::Unspecified if raw.shared == Some(true) => SpanKind::Server,
        kind => kind,
    };
    for annotation in raw.annotations {
        span.events.push(SpanEvent {
            time_ns: annotation.timestamp.unwrap_or_default().saturating_mul(1000),
            name: interner.text(&annotation.value.0),
            attributes: Vec::new(),
            dropped_attributes: 0,
        });
    }
    set_times(&mut span, raw.timestamp.filter(|time| *time != 0), raw.duration);
    apply_tags(&mut span, raw.tags, interner);
    // The service is the resource; addresses differ between spans of one service and stay with them.
    let local = raw.local_endpoint.unwrap_or_default();
    add_address(&mut span, &local, [LOCAL_ADDRESS, LOCAL_PORT], interner);
    take_remote(&mut span, raw.remote_endpoint.unwrap_or_default(), interner);
    if raw.debug == Some(true) {
        add(&mut span, DEBUG, Value::Bool(true), interner);
    }
    keep_nonstandard_ids(&mut span, [&raw.trace_id, &raw.id], interner);
    Some(OfService { span, service: name(&local.service_name.0, interner), lacks_time })
}

/// Sets the span's times, deriving missing ones from its events.
fn set_times(span: &mut Span, start_us: Option<u64>, duration_us: Option<u64>) {
    // Brave notes when it gave up on a span that was never finished, which may be minutes later.
    let own = || span.events.iter().filter(|event| event.name != "brave.flush");
    let noted = || own().map(|event| event.time_ns).filter(|time_ns| *time_ns != 0);
    let start_ns = start_us.map(|us| us.saturating_mul(1000)).or_else(|| noted().min());
    let start_ns = start_ns.or_else(|| Some(span.events.first()?.time_ns));
    let start_ns = start_ns.unwrap_or(0);
    let end_ns = match duration_us {
        Some(us) => start_ns.saturating_add(us.saturating_mul(1000)),
        None => noted().max().unwrap_or(0).max(start_ns),
    };
    (span.start_ns, span.end_ns) = (start_ns, end_ns);
}

fn kind(text: &str) -> SpanKind {
    match text {
        "CLIENT" => SpanKind::Client,
        "SERVER" => SpanKind::Server,
        "PRODUCER" => SpanKind::Producer,
        "CONSUMER" => SpanKind::Consumer,
        _ => SpanKind::Unspecified,
    }
}

/// Converts tags to attributes, and restores the span fields that OpenTelemetry's exporter wrote as
/// tags.
fn apply_tags(span: &mut Span, tags: Vec<(Text<'_>, Plain<'_>)>, interner: &mut Interner) {
    let mut error = None;
    let mut code = None;
    span.attributes.reserve_exact(tags.len());
    for (Text(key), value) in tags {
        let text = match value {
            Plain::Text(text) => interner.text(&text),
            Plain::Other(serde_json::Value::Null) => ArcStr::default(),
            Plain::Other(other) => ArcStr::from(other.to_string()),
        };
        match &*key {
            ERROR if &*text != "false" => error = Some(text),
            STATUS_CODE if matches!(&*text, "OK" | "ERROR") => code = Some(text),
            SCOPE_NAME | LIBRARY_NAME => span.scope_name = text,
            SCOPE_VERSION | LIBRARY_VERSION => span.scope_version = text,
            TRACE_STATE => span.trace_state = text,
            _ => {
                let key = name(&key, interner);
                span.attributes.push(Attribute { key, value: Value::Str(text) });
            }
        }
    }
    // A bare `true` is only a flag, not a message.
    let message = error.clone().filter(|text| &**text != "true").unwrap_or_default();
    span.status = match code.as_deref() {
        Some("OK") => Status::Ok,
        None if error.is_none() => Status::Unset,
        _ => Status::Error(message),
    };
}

/// Interns a low-cardinality string.
fn name(text: &str, interner: &mut Interner) -> ArcStr {
    // A `str` is UTF-8.
    interner.name(text.as_bytes()).unwrap_or_default()
}

fn take_remote(span: &mut Span, remote: Endpoint<'_>, interner: &mut Interner) {
    if !remote.service_name.0.is_empty() {
        let name = Value::Str(interner.text(&remote.service_name.0));
        add(span, PEER_SERVICE, name, interner);
    }
    add_address(span, &remote, [PEER_ADDRESS, PEER_PORT], interner);
}

fn add_address(
    span: &mut Span,
    endpoint: &Endpoint<'_>,
    [address_key, port_key]: [&str; 2],
    interner: &mut Interner,
) {
    // OpenTelemetry has one address field; IPv4 wins if both are present.
    for address in [&endpoint.ipv4.0, &endpoint.ipv6.0] {
        if !address.is_empty() && span.attribute(address_key).is_none() {
            // Thrift has the four bytes as a number.
            let number = address.parse::<i32>().map(|number| Ipv4Addr::from(number as u32));
            let number = number.map(|address| address.to_string());
            let value = Value::Str(interner.text(number.as_deref().unwrap_or(address)));
            add(span, address_key, value, interner);
        }
    }
    if let Some(port) = endpoint.port.filter(|port| *port != 0) {
        add(span, port_key, Value::Int(i64::from(port)), interner);
    }
}

/// Adds an attribute unless a tag with that key exists.
fn add(span: &mut Span, key: &str, value: Value, interner: &mut Interner) {
    if span.attribute(key).is_none() {
        span.attributes.push(Attribute { key: name(key, interner), value });
    }
}
