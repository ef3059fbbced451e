//! Reads what the attributes and events of a span say about its node, its waits and its transit time.
//!
//! Their names follow [`raftlens_model::conventions`].

use raftlens_model::conventions::{EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE, FIELDS, FLOW, LINE};
use raftlens_model::internal::view::integer;
use raftlens_model::{Span, SpanEvent, SpanKind, TraceSet, Value, find};
use raftlens_render::internal::{EdgeKind, NodeKind};

/// `RaftKV/inner` as a path; empty parts name nothing.
pub(super) fn split_owner(owner: &str) -> Vec<String> {
    owner.split('/').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}
/// Returns a node's title: the function alone if an enclosing cluster already names its type, else
/// type and function.
pub(super) fn node_title(identity: &str, owner: &[String]) -> String {
    let mut parts = identity.rsplit("::").filter(|part| !part.is_empty());
    let (Some(function), Some(type_name)) = (parts.next(), parts.next()) else {
        return identity.to_owned();
    };
    // The charts write `RaftKV` where the code says `RaftKv`.
    if owner.iter().any(|cluster| cluster.eq_ignore_ascii_case(type_name)) {
        return function.to_owned();
    }
    format!("{type_name}::{function}")
}
pub(super) fn event_kind(event: &SpanEvent) -> Option<EventKind<'_>> {
    match &*event.name {
        EVENT_CASE => Some(EventKind::Case),
        EVENT_VARIABLE => Some(EventKind::Variable),
        EVENT_STRUCT => Some(EventKind::Struct(event_text(event, FIELDS).unwrap_or(""))),
        _ => None,
    }
}
/// Returns a string attribute of an event.
pub(super) fn event_text<'a>(event: &'a SpanEvent, key: &str) -> Option<&'a str> {
    find(&event.attributes, key).and_then(Value::as_str)
}
/// The line, also where a producer wrote its number as text.
pub(super) fn source_line(span: &Span) -> Option<u32> {
    u32::try_from(integer(span.attribute(LINE)?)?).ok().filter(|line| *line > 0)
}
/// The node kind of an event.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum EventKind<'a> {
    Case,
    Variable,
    /// With its fields as they are written.
    Struct(&'a str),
}
impl EventKind<'_> {
    pub(super) fn node_kind(self) -> NodeKind {
        match self {
            EventKind::Case => NodeKind::Case,
            EventKind::Variable => NodeKind::Variable,
            EventKind::Struct(fields) => {
                let names = fields.split('|').map(str::trim);
                let fields = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
                NodeKind::Struct { fields }
            }
        }
    }
}
/// Returns an event's edge kind. A branch defaults to data, because taking it calls nothing.
pub(super) fn edge_kind(event: &SpanEvent) -> EdgeKind {
    match event_text(event, FLOW) {
        Some("call") => EdgeKind::Call,
        Some("data") => EdgeKind::Data,
        _ if &*event.name == EVENT_CASE => EdgeKind::Data,
        _ => EdgeKind::Call,
    }
}
/// Iterates over the positive attributes `wait.NAME_ns` of a span.
pub(super) fn waits(span: &Span) -> impl Iterator<Item = (&str, u64)> {
    span.attributes.iter().filter_map(|attribute| {
        let name = attribute.key.strip_prefix("wait.")?.strip_suffix("_ns")?;
        Some((name, u64::try_from(integer(&attribute.value)?).ok().filter(|ns| *ns > 0)?))
    })
}
/// Returns the time that a call spent between two processes, if it crossed any and the spans show it.
///
/// For a client span, it is the part of the round trip outside the callee. For a message, it is the time
/// from the end of the sending span to the start of the receiving one, which includes clock skew.
pub(super) fn transit_ns(traces: &TraceSet, caller: &Span, callee: &Span) -> Option<u64> {
    let resource = |span: &Span| traces.resources.get(span.resource as usize);
    if caller.resource == callee.resource || resource(caller) == resource(callee) {
        return None;
    }
    match caller.kind {
        SpanKind::Client if callee.start_ns < caller.end_ns => {
            Some(caller.duration_ns().saturating_sub(callee.duration_ns()))
        }
        SpanKind::Producer => Some(callee.start_ns.saturating_sub(caller.end_ns)),
        _ => callee.start_ns.checked_sub(caller.end_ns),
    }
}
