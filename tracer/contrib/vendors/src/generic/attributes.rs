//! Extracts the attributes, events and links of a span object.

use raftlens_formats::internal::format::{
    Interner, Record, SPAN_ID_ALONE, TRACE_ID, bare_id, foreign_span_id, foreign_trace_id,
    in_union, list, new_event, new_link, normalize_key, parse_kind, text_of, timestamp, untyped,
};
use raftlens_model::{Attribute, Link, Span, SpanEvent, SpanId, SpanKind, Value, find};

/// Parses attributes from an object, or from an array of optionally typed key-value pairs.
pub(super) fn attributes(value: &Value) -> Option<Vec<Attribute>> {
    match in_union(value).filter(|value| matches!(value, Value::Map(_))).unwrap_or(value) {
        // The Rust SDK prints them together with their limit.
        Value::Map(entries) if find(entries, "evict_list").is_some() => {
            attributes(find(entries, "map")?)
        }
        Value::Map(entries) => Some(
            attribute_map(entries)
                .unwrap_or_else(|| entries.iter().map(unwrap_typed_value).collect()),
        ),
        Value::Array(values) => {
            Some(values.iter().filter_map(|value| pair(value).or_else(|| single(value))).collect())
        }
        _ => None,
    }
}

/// Parses `attributes` in the format of Google Cloud Trace and, earlier, OpenCensus.
fn attribute_map(entries: &[Attribute]) -> Option<Vec<Attribute>> {
    let map = find(entries, "attributeMap").or_else(|| find(entries, "attribute_map"))?;
    let Value::Map(map) = map else { return None };
    Some(
        map.iter()
            .map(|entry| Attribute { key: entry.key.clone(), value: untyped(&entry.value) })
            .collect(),
    )
}

/// Unwraps an attribute value of the form `{"type": "string", "value": "a"}`.
fn unwrap_typed_value(attribute: &Attribute) -> Attribute {
    let value = match &attribute.value {
        Value::Map(entries) if entries.len() == 2 && find(entries, "type").is_some() => {
            find(entries, "value")
        }
        _ => None,
    };
    let value = value.unwrap_or(&attribute.value).clone();
    Attribute { key: attribute.key.clone(), value }
}

/// Converts an object with a key and a value to an attribute.
fn pair(value: &Value) -> Option<Attribute> {
    let Value::Map(entry) = value else { return None };
    let key = find(entry, "key").or_else(|| find(entry, "Key"))?;
    let Value::Str(key) = key else { return None };
    Some(Attribute { key: key.clone(), value: untyped(value_of(entry)?) })
}

/// Converts an object with one entry, as the Go SDK prints an attribute in version 1.48.
fn single(value: &Value) -> Option<Attribute> {
    let Value::Map(entries) = value else { return None };
    entries.first().filter(|_| entries.len() == 1).cloned()
}

/// Converts an array of key-value pairs, as in Alibaba's log service, to the entries of an object.
pub(super) fn entries_of_pairs(values: &[Value]) -> Option<Vec<Attribute>> {
    let is_pair = |value: &Value| matches!(value, Value::Map(entry) if entry.len() == 2);
    if values.is_empty() || !values.iter().all(is_pair) {
        return None;
    }
    values.iter().map(pair).collect()
}

/// The value in `{"key":"n","value":5}`, or in `{"key":"n","vType":"INT64","vStr":"","vInt64":5}`.
fn value_of(entry: &[Attribute]) -> Option<&Value> {
    let values = || entry.iter().map(|entry| (entry.key.to_ascii_lowercase(), &entry.value));
    let of_values = || values().filter(|(key, _)| key.starts_with('v') && !key.ends_with("type"));
    let kind = values().find(|(key, _)| matches!(&**key, "vtype" | "value_type"));
    let names: &[&str] = match kind.and_then(|(_, kind)| kind.as_str()).unwrap_or_default() {
        kind if kind.eq_ignore_ascii_case("bool") => &["bool"],
        kind if kind.to_ascii_lowercase().starts_with("int") => &["int", "long"],
        kind if kind.eq_ignore_ascii_case("long") => &["long"],
        kind if kind.to_ascii_lowercase().starts_with("float") => &["float", "double"],
        kind if kind.eq_ignore_ascii_case("double") => &["double"],
        kind if kind.eq_ignore_ascii_case("binary") => &["binary"],
        _ => &[],
    };
    let typed = of_values().find(|(key, _)| names.iter().any(|name| key.contains(name)));
    typed.or_else(|| of_values().next()).map(|(_, value)| value)
}

/// Takes a missing span kind from the attribute `name`, or else from the events.
pub(super) fn apply_tags(span: &mut Span, name: &str) {
    if span.kind == SpanKind::Unspecified
        && let Some(at) = span.attributes.iter().position(|attribute| &*attribute.key == name)
        && let Some(kind) = parse_kind(&span.attributes[at].value)
    {
        span.kind = kind;
        span.attributes.remove(at);
    }
    // Zipkin's original annotations for the sides of a call, which distinguish two spans with one
    // id.
    let side = |event: &SpanEvent| match &*event.name {
        "cs" => Some(SpanKind::Client),
        "sr" => Some(SpanKind::Server),
        _ => None,
    };
    if span.kind == SpanKind::Unspecified {
        span.kind = span.events.iter().find_map(side).unwrap_or_default();
    }
}

pub(super) fn event(value: &Value, interner: &mut Interner) -> Option<SpanEvent> {
    let Value::Map(entries) = value else { return None };
    let record = Record::new(entries);
    let mut event = new_event();
    event.time_ns = record
        .first(&["timeunixnano", "time", "timestamp", "ts"], timestamp)
        .map_or(0, |timestamp| timestamp.0);
    let fields = record.first(&["attributes", "fields", "data"], attributes);
    event.attributes = fields.unwrap_or_default();
    let name = record.text(&["name", "event"]);
    let name = name.or_else(|| find(&event.attributes, "event").and_then(text_of));
    event.name = interner.text(&name.unwrap_or_else(|| "log".to_owned()));
    Some(event)
}

fn names_references(path: &str) -> Option<()> {
    let bare = path.strip_prefix("span").or_else(|| path.strip_prefix("event")).unwrap_or(path);
    matches!(bare, "references" | "refs" | "reflist").then_some(())
}

/// Adds links and Jaeger references, one of which is the parent.
pub(super) fn add_links(record: &Record<'_>, span: &mut Span) {
    let links = record.first(&["links"], list).into_iter().flatten().map(|link| (link, false));
    let references = record
        .find_by_path(names_references, |value, ()| list(value).filter(|list| !list.is_empty()))
        .into_iter()
        .flatten()
        .map(|link| (link, true));
    for (value, is_reference) in links.chain(references) {
        let Value::Map(entries) = value else { continue };
        let link = Record::new(entries);
        let of_span = || is_reference.then(|| span.trace_id.to_string());
        let ids = (
            link.text(TRACE_ID).or_else(of_span),
            link.text(SPAN_ID_ALONE).or_else(|| link.text(&["eventid"])),
        );
        let (Some(trace_id), Some(span_id)) = ids else { continue };
        let (trace_id, span_id) =
            (foreign_trace_id(&bare_id(&trace_id)), foreign_span_id(&bare_id(&span_id)));
        // Protobuf omits zero values, and this reference type is zero.
        let kind = link.text(&["reftype", "referencetype"]);
        // Other keys may hold anything, but not this value by coincidence.
        let follows = |text: &String| normalize_key(text) == "followsfrom";
        let kind = kind.or_else(|| link.text(&["type", "kind"]).filter(follows));
        let is_child = is_reference
            && kind.is_none_or(|kind| matches!(&*normalize_key(&kind), "childof" | "0"));
        if is_child
            && trace_id == span.trace_id
            && span.parent_span_id.is_none_or(|id: SpanId| id.0 == 0)
        {
            span.parent_span_id = Some(span_id);
            continue;
        }
        let attributes = link.first(&["attributes"], attributes);
        span.links.push(Link {
            trace_id,
            span_id,
            attributes: attributes.unwrap_or_default(),
            ..new_link()
        });
    }
}
