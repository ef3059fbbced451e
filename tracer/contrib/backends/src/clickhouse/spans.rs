//! Converts table rows to spans.

use std::borrow::Cow;
use std::fmt;

use raftlens_formats::internal::format::{Builder, Interner};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{
    ArcStr, Attribute, Link, Span, SpanEvent, SpanId, SpanKind, Status, TraceId, Value, find,
};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;

use super::ClickHouseError;
use super::statement::read_row;

/// One span, in the order of [`Table::span_columns`](super::table::Table).
#[derive(Debug, Deserialize)]
pub(super) struct SpanRow<'a> {
    #[serde(deserialize_with = "number")]
    start_ns: i64,
    #[serde(borrow)]
    trace_id: Cow<'a, str>,
    #[serde(borrow)]
    span_id: Cow<'a, str>,
    #[serde(borrow)]
    parent_span_id: Cow<'a, str>,
    #[serde(borrow)]
    trace_state: Cow<'a, str>,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    service: Cow<'a, str>,
    resource: Entries,
    #[serde(borrow)]
    scope_name: Cow<'a, str>,
    #[serde(borrow)]
    scope_version: Cow<'a, str>,
    attributes: Entries,
    #[serde(deserialize_with = "number")]
    duration_ns: i64,
    #[serde(borrow)]
    status: Cow<'a, str>,
    #[serde(borrow)]
    status_message: Cow<'a, str>,
    #[serde(deserialize_with = "numbers")]
    event_times: Vec<i64>,
    event_names: Vec<String>,
    event_attributes: Vec<Entries>,
    link_trace_ids: Vec<String>,
    link_span_ids: Vec<String>,
    link_trace_states: Vec<String>,
    link_attributes: Vec<Entries>,
}

/// The entries of a JSON object, in recorded order. JSON columns nest dotted keys, which are joined
/// again. If one key is a prefix of another, an object has the same name twice.
#[derive(Debug, Default)]
struct Entries(Vec<(String, Json)>);

/// The value of an entry.
#[derive(Deserialize)]
#[serde(untagged)]
enum SpanEntry {
    // First, because it is the common case and each failed variant formats an error.
    Text(String),
    Object(Entries),
    Leaf(Json),
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct InOrder;
        impl<'de> Visitor<'de> for InOrder {
            type Value = Entries;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("attributes")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Entries, A::Error> {
                let mut entries = Vec::with_capacity(map.size_hint().unwrap_or(0));
                while let Some((key, entry)) = map.next_entry::<String, SpanEntry>()? {
                    match entry {
                        SpanEntry::Text(text) => entries.push((key, Json::String(text))),
                        SpanEntry::Leaf(value) => entries.push((key, value)),
                        SpanEntry::Object(Entries(inner)) => entries.extend(
                            inner.into_iter().map(|(name, value)| (format!("{key}.{name}"), value)),
                        ),
                    }
                }
                Ok(Entries(entries))
            }
        }
        from.deserialize_map(InOrder)
    }
}

/// Parses a 64-bit integer, which a server may be configured to quote. Negative values may have
/// been stored as unsigned.
fn as_number(value: &Json) -> Option<i64> {
    match value {
        Json::Number(number) => number.as_i64().or_else(|| number.as_u64().map(u64::cast_signed)),
        Json::String(text) => {
            text.parse().ok().or_else(|| text.parse::<u64>().ok().map(u64::cast_signed))
        }
        _ => None,
    }
}

/// Deserializes a quoted or unquoted integer.
pub(crate) fn number<'de, D: Deserializer<'de>>(from: D) -> Result<i64, D::Error> {
    let value = Json::deserialize(from)?;
    as_number(&value).ok_or_else(|| serde::de::Error::custom(format!("{value} is not a number")))
}

fn numbers<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<i64>, D::Error> {
    let values = Vec::<Json>::deserialize(from)?;
    Ok(values.iter().filter_map(as_number).collect())
}

/// Adds the span of a row.
pub(super) fn add(row: &str, builder: &mut Builder) -> Result<(), ClickHouseError> {
    let row: SpanRow<'_> = read_row(row)?;
    let texts = &mut builder.interner;
    let mut resource = attributes(&row.resource, texts);
    if find(&resource, SERVICE_NAME).is_none() && !row.service.is_empty() {
        let value = Value::Str(texts.text(&row.service));
        resource.insert(0, Attribute { key: texts.text(SERVICE_NAME), value });
    }
    let start_ns = u64::try_from(row.start_ns).unwrap_or(0);
    let events = row.event_times.iter().enumerate().map(|(at, time_ns)| SpanEvent {
        time_ns: u64::try_from(*time_ns).unwrap_or(0),
        name: row.event_names.get(at).map_or_else(ArcStr::new, |name| texts.text(name)),
        attributes: row
            .event_attributes
            .get(at)
            .map_or_else(Vec::new, |entries| attributes(entries, texts)),
        dropped_attributes: 0,
    });
    let events = events.collect();
    let ids = row.link_trace_ids.iter().zip(&row.link_span_ids).enumerate();
    let links = ids.map(|(at, (trace_id, span_id))| Link {
        trace_id: TraceId(u128::from_str_radix(trace_id, 16).unwrap_or(0)),
        span_id: SpanId(u64::from_str_radix(span_id, 16).unwrap_or(0)),
        trace_state: row
            .link_trace_states
            .get(at)
            .map_or_else(ArcStr::new, |state| texts.text(state)),
        attributes: row
            .link_attributes
            .get(at)
            .map_or_else(Vec::new, |entries| attributes(entries, texts)),
        dropped_attributes: 0,
        flags: 0,
    });
    let links = links.collect();
    let span = Span {
        trace_id: TraceId(u128::from_str_radix(&row.trace_id, 16).unwrap_or(0)),
        span_id: SpanId(u64::from_str_radix(&row.span_id, 16).unwrap_or(0)),
        parent_span_id: u64::from_str_radix(&row.parent_span_id, 16)
            .ok()
            .filter(|id| *id > 0)
            .map(SpanId),
        trace_state: texts.text(&row.trace_state),
        name: texts.text(&row.name),
        kind: kind(&row.kind),
        start_ns,
        // The duration is negative if the clock went backwards.
        end_ns: start_ns.saturating_add(u64::try_from(row.duration_ns).unwrap_or(0)),
        scope_name: texts.text(&row.scope_name),
        scope_version: texts.text(&row.scope_version),
        attributes: attributes(&row.attributes, texts),
        events,
        links,
        status: match strip_enum_prefix(&row.status) {
            word if word.eq_ignore_ascii_case("error") => {
                Status::Error(texts.text(&row.status_message))
            }
            word if word.eq_ignore_ascii_case("ok") => Status::Ok,
            _ => Status::Unset,
        },
        ..Span::default()
    };
    let resource = builder.resource(resource);
    builder.traces.spans.push(Span { resource, ..span });
    Ok(())
}

/// Strips the prefix that older exporters wrote, as in `SPAN_KIND_SERVER`.
fn strip_enum_prefix(text: &str) -> &str {
    text.rsplit('_').next().unwrap_or(text)
}

fn kind(text: &str) -> SpanKind {
    SpanKind::from_name(strip_enum_prefix(text)).unwrap_or_default()
}

fn attributes(Entries(all): &Entries, texts: &mut Interner) -> Vec<Attribute> {
    let mut found = Vec::with_capacity(all.len());
    all.iter().for_each(|(key, value)| add_attribute(key, value, texts, &mut found));
    found
}

/// Adds an attribute, flattening the nested objects that JSON columns use for dotted keys.
fn add_attribute(key: &str, value: &Json, texts: &mut Interner, into: &mut Vec<Attribute>) {
    match value {
        Json::Object(inner) => {
            for (deeper, value) in inner {
                add_attribute(&format!("{key}.{deeper}"), value, texts, into);
            }
        }
        Json::Null => {}
        value => {
            let value = match value {
                Json::String(text) => typed(key, text, texts),
                value => plain(value, texts),
            };
            into.push(Attribute { key: texts.text(key), value });
        }
    }
}

/// Infers the type of a value; the exporter stores all attributes as strings.
fn typed(key: &str, text: &str, texts: &mut Interner) -> Value {
    match text.as_bytes().first() {
        Some(b't' | b'f') => match text {
            "true" => return Value::Bool(true),
            "false" => return Value::Bool(false),
            _ => {}
        },
        Some(b'0'..=b'9' | b'-') => {
            if let Some(number) =
                text.parse::<i64>().ok().filter(|number| number.to_string() == text)
            {
                return Value::Int(number);
            }
            // Version 1.2 is not a number.
            let is_version = key.to_ascii_lowercase().ends_with("version");
            let number = text.parse::<f64>().ok().filter(|number| number.to_string() == text);
            if let Some(number) = number.filter(|_| !is_version) {
                return Value::Double(number);
            }
        }
        Some(b'[') => {
            if let Ok(list @ Json::Array(_)) = serde_json::from_str(text) {
                return plain(&list, texts);
            }
        }
        _ => {}
    }
    Value::Str(texts.text(text))
}

/// Converts a JSON value without type inference.
fn plain(value: &Json, texts: &mut Interner) -> Value {
    match value {
        Json::Null => Value::Str(ArcStr::new()),
        Json::Bool(truth) => Value::Bool(*truth),
        Json::Number(number) => match number.as_i64() {
            Some(number) => Value::Int(number),
            None => Value::Double(number.as_f64().unwrap_or(0.0)),
        },
        Json::String(text) => Value::Str(texts.text(text)),
        Json::Array(values) => {
            values.iter().map(|item| plain(item, texts)).collect::<Vec<Value>>().into()
        }
        Json::Object(inner) => {
            let mut found = Vec::new();
            inner.iter().for_each(|(key, value)| add_attribute(key, value, texts, &mut found));
            found.into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROW: &str = r#"["1790000000000000000", "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331",
        "00f067aa0ba902b7", "", "GET /cart", "SPAN_KIND_SERVER", "cart", {"host.name":"n1"}, "http", "2.1",
        {"items":"17","ok":"true","service.version":"1.2","ratio":"0.25","codes":"[1,2]","zip":"01067"},
        250, "STATUS_CODE_ERROR", "no stock", [1790000000000000100], ["exception"], [{"exception.type":"X"}],
        ["0af7651916cd43dd8448eb211c80319c"], ["00f067aa0ba902b7"], [""], [{"link.kind":"queue"}]]"#;

    #[test]
    fn a_row_is_the_span_that_was_exported() {
        let mut builder = Builder::default();
        add(&ROW.replace('\n', " "), &mut builder).unwrap();
        let span = &builder.traces.spans[0];
        assert_eq!(span.trace_id.to_string(), "0af7651916cd43dd8448eb211c80319c");
        assert_eq!(span.parent_span_id, Some(SpanId(0x00f0_67aa_0ba9_02b7)));
        assert_eq!((span.kind, span.duration_ns()), (SpanKind::Server, 250));
        assert_eq!(span.status, Status::Error("no stock".into()));
        assert_eq!(builder.traces.resources[0].service_name(), Some("cart"));
        assert_eq!(span.attribute("items"), Some(&Value::Int(17)));
        assert_eq!(span.attribute("ok"), Some(&Value::Bool(true)));
        assert_eq!(span.attribute("ratio"), Some(&Value::Double(0.25)));
        for text in ["service.version", "zip"] {
            assert!(span.text(text).is_some(), "{text}");
        }
        assert!(matches!(span.attribute("codes"), Some(Value::Array(_))));
        assert_eq!(span.events[0].time_ns, 1_790_000_000_000_000_100);
        assert_eq!(span.links[0].span_id, SpanId(0x00f0_67aa_0ba9_02b7));
    }

    #[test]
    fn columns_of_json_give_the_same_keys() {
        let mut builder = Builder::default();
        let row = ROW.replace(
            r#""items":"17""#,
            r#""http":{"response":{"status_code":200},"route":"/a","route":{"id":7}}"#,
        );
        add(&row.replace('\n', " "), &mut builder).unwrap();
        let span = &builder.traces.spans[0];
        assert_eq!(span.attribute("http.response.status_code"), Some(&Value::Int(200)));
        assert_eq!(span.text("http.route"), Some("/a"));
        assert_eq!(span.attribute("http.route.id"), Some(&Value::Int(7)));
    }
}
