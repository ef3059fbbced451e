//! Parses one OTLP JSON span. Keys may come in any order, unknown keys are ignored, the last
//! duplicate wins, and `null` means absent.

use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{ArcStr, Attribute, Link, Span, SpanEvent, SpanKind, Status, Value};

use crate::format::builder::span_parts::{new_event, new_link};
use crate::format::parse::ids::{
    ORIGINAL_SPAN_ID, ORIGINAL_TRACE_ID, base64_bytes, foreign_span_id, foreign_trace_id,
};
use crate::format::parse::interner::Values;
use crate::format::parse::json::Cursor;
use crate::format::parse::number::digits;

/// Enum names in plain protobuf JSON, indexed by number.
const KINDS: [&str; 6] = [
    "SPAN_KIND_UNSPECIFIED",
    "SPAN_KIND_INTERNAL",
    "SPAN_KIND_SERVER",
    "SPAN_KIND_CLIENT",
    "SPAN_KIND_PRODUCER",
    "SPAN_KIND_CONSUMER",
];
const STATUS_CODES: [&str; 3] = ["STATUS_CODE_UNSET", "STATUS_CODE_OK", "STATUS_CODE_ERROR"];

/// Parses the next span into `blank`, which has its scope.
#[inline]
pub(super) fn span(cursor: &mut Cursor<'_>, values: &mut Values<'_>, blank: Span) -> Parsed<Span> {
    let mut span = blank;
    if cursor.take(b"{\"traceId\":").is_some() {
        common_fields(cursor, &mut span, values)?;
        cursor.rest_of_object(|cursor, key| span_field(cursor, key, &mut span, values))?;
    } else {
        cursor.object("a span", |cursor, key| span_field(cursor, key, &mut span, values))?;
    }
    if !cursor.nonstandard_ids.is_empty() {
        keep_nonstandard_ids(&mut span, std::mem::take(&mut cursor.nonstandard_ids), values);
    }
    Ok(span)
}

/// Fast path for the trace id and the following fields in the collector's order. Keys are compared
/// instead of parsed.
#[inline]
fn common_fields(cursor: &mut Cursor<'_>, span: &mut Span, values: &mut Values<'_>) -> Parsed<()> {
    span.trace_id = cursor.trace_id()?;
    if cursor.take(b",\"spanId\":").is_some() {
        span.span_id = cursor.span_id()?;
    }
    if cursor.take(b",\"parentSpanId\":").is_some() {
        span.parent_span_id = cursor.parent_id()?;
    }
    if cursor.take(b",\"flags\":").is_some() {
        span.flags = cursor.int()?;
    }
    if cursor.take(b",\"name\":").is_some() {
        span.name = cursor.shared_name(values.interner)?;
    }
    if cursor.take(b",\"kind\":").is_some() {
        span.kind = kind(cursor.choice(&KINDS)?);
    }
    if cursor.take(b",\"startTimeUnixNano\":").is_some() {
        span.start_ns = cursor.timestamp()?;
    }
    if cursor.take(b",\"endTimeUnixNano\":").is_some() {
        span.end_ns = cursor.timestamp()?;
    }
    if cursor.take(b",\"attributes\":").is_some() {
        span.attributes = attributes(cursor, values)?;
    }
    if cursor.take(b",\"events\":").is_some() {
        span.events = events(cursor, values)?;
    }
    if cursor.take(b",\"links\":").is_some() {
        span.links = links(cursor, values)?;
    }
    // An unset status, which most spans have.
    cursor.take(b",\"status\":{}");
    Ok(())
}

/// Keeps the span's own non-standard ids as attributes. The others may belong to its parent or its
/// links.
#[cold]
fn keep_nonstandard_ids(span: &mut Span, nonstandard_ids: Vec<String>, values: &mut Values<'_>) {
    let of_trace = nonstandard_ids.iter().find(|id| foreign_trace_id(id) == span.trace_id);
    let of_span = nonstandard_ids.iter().find(|id| foreign_span_id(id) == span.span_id);
    for (key, text) in [(ORIGINAL_TRACE_ID, of_trace), (ORIGINAL_SPAN_ID, of_span)] {
        if let Some(text) = text.filter(|_| span.attribute(key).is_none()) {
            let value = Value::Str(values.interner.text(text));
            span.attributes.push(Attribute { key: values.interner.text(key), value });
        }
    }
}

#[inline]
fn span_field(
    cursor: &mut Cursor<'_>,
    key: &[u8],
    span: &mut Span,
    values: &mut Values<'_>,
) -> Parsed<()> {
    match key {
        b"traceId" => span.trace_id = cursor.trace_id()?,
        b"spanId" => span.span_id = cursor.span_id()?,
        b"parentSpanId" => span.parent_span_id = cursor.parent_id()?,
        b"traceState" => span.trace_state = cursor.shared_text(values.interner)?,
        b"flags" => span.flags = cursor.int()?,
        b"name" => span.name = cursor.shared_name(values.interner)?,
        b"kind" => span.kind = kind(cursor.choice(&KINDS)?),
        b"startTimeUnixNano" => span.start_ns = cursor.timestamp()?,
        b"endTimeUnixNano" => span.end_ns = cursor.timestamp()?,
        b"attributes" => span.attributes = attributes(cursor, values)?,
        b"droppedAttributesCount" => span.dropped_attributes = cursor.int()?,
        b"events" => span.events = events(cursor, values)?,
        b"droppedEventsCount" => span.dropped_events = cursor.int()?,
        b"links" => span.links = links(cursor, values)?,
        b"droppedLinksCount" => span.dropped_links = cursor.int()?,
        b"status" => span.status = status(cursor, values)?,
        _ => match in_json(key) {
            Some(key) => return span_field(cursor, &key, span, values),
            None => cursor.skip()?,
        },
    }
    Ok(())
}

/// Whether a span has ids, so that others can refer to it.
#[inline]
pub(super) fn has_ids(span: &Span) -> bool {
    span.trace_id.0 != 0 && span.span_id.0 != 0
}

/// Maps a protobuf field name, which some producers write, to its OTLP JSON name: `trace_id` to
/// `traceId`.
#[cold]
fn in_json(key: &[u8]) -> Option<Vec<u8>> {
    let mut words = key.split(|byte| *byte == b'_');
    let mut name = words.next()?.to_vec();
    let mut has_more = false;
    for word in words {
        has_more = true;
        name.extend(word.first().map(u8::to_ascii_uppercase));
        name.extend(word.iter().skip(1));
    }
    has_more.then_some(name)
}

/// Appends an event. Most spans have one or two, whereas a `Vec` first grows to four.
#[inline]
pub(super) fn push_event(events: &mut Vec<SpanEvent>, event: SpanEvent) {
    if events.capacity() == 0 {
        events.reserve_exact(2);
    }
    events.push(event);
}

/// Converts a span kind. An unknown number is unspecified.
pub(crate) fn kind(number: i64) -> SpanKind {
    match number {
        1 => SpanKind::Internal,
        2 => SpanKind::Server,
        3 => SpanKind::Client,
        4 => SpanKind::Producer,
        5 => SpanKind::Consumer,
        _ => SpanKind::Unspecified,
    }
}

/// A status by its code; only an error keeps its message.
pub(super) fn status_of(code: i64, message: ArcStr) -> Status {
    match code {
        1 => Status::Ok,
        2 => Status::Error(message),
        _ => Status::Unset,
    }
}

fn status(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Status> {
    let (mut code, mut message) = (0, ArcStr::default());
    cursor.object("a status: {\"code\":0..2,\"message\":...}", |cursor, key| {
        match key {
            b"code" => code = cursor.choice(&STATUS_CODES)?,
            b"message" => message = cursor.shared_text(values.interner)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(status_of(code, message))
}

fn events(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<SpanEvent>> {
    let mut events = Vec::new();
    cursor.list("a list of events", |cursor| {
        push_event(&mut events, event(cursor, values)?);
        Ok(())
    })?;
    Ok(events)
}

fn event(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<SpanEvent> {
    let mut event = new_event();
    // The same fast path as for span fields.
    if cursor.take(b"{\"timeUnixNano\":").is_some() {
        event.time_ns = cursor.timestamp()?;
        if cursor.take(b",\"name\":").is_some() {
            event.name = cursor.shared_name(values.interner)?;
        }
        if cursor.take(b",\"attributes\":").is_some() {
            event.attributes = attributes(cursor, values)?;
        }
        cursor.rest_of_object(|cursor, key| event_field(cursor, key, &mut event, values))?;
    } else {
        cursor.object("an event", |cursor, key| event_field(cursor, key, &mut event, values))?;
    }
    Ok(event)
}

fn event_field(
    cursor: &mut Cursor<'_>,
    key: &[u8],
    event: &mut SpanEvent,
    values: &mut Values<'_>,
) -> Parsed<()> {
    match key {
        b"timeUnixNano" => event.time_ns = cursor.timestamp()?,
        b"name" => event.name = cursor.shared_name(values.interner)?,
        b"attributes" => event.attributes = attributes(cursor, values)?,
        b"droppedAttributesCount" => event.dropped_attributes = cursor.int()?,
        _ => match in_json(key) {
            Some(key) => return event_field(cursor, &key, event, values),
            None => cursor.skip()?,
        },
    }
    Ok(())
}

/// Reads a list of links.
pub(crate) fn links(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<Link>> {
    let mut links = Vec::new();
    cursor.list("a list of links", |cursor| {
        // Most spans with links have one.
        links.reserve_exact(usize::from(links.is_empty()));
        links.push(link(cursor, values)?);
        Ok(())
    })?;
    Ok(links)
}

fn link(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Link> {
    let mut link = new_link();
    if cursor.take(b"{\"traceId\":").is_none() {
        cursor.object("a link", |cursor, key| link_field(cursor, key, &mut link, values))?;
        return Ok(link);
    }

    // The same fast path as for span fields.
    link.trace_id = cursor.trace_id()?;
    if cursor.take(b",\"spanId\":").is_some() {
        link.span_id = cursor.span_id()?;
    }
    if cursor.take(b",\"attributes\":").is_some() {
        link.attributes = attributes(cursor, values)?;
    }
    cursor.rest_of_object(|cursor, key| link_field(cursor, key, &mut link, values))?;
    Ok(link)
}

fn link_field(
    cursor: &mut Cursor<'_>,
    key: &[u8],
    link: &mut Link,
    values: &mut Values<'_>,
) -> Parsed<()> {
    match key {
        b"traceId" => link.trace_id = cursor.trace_id()?,
        b"spanId" => link.span_id = cursor.span_id()?,
        b"traceState" => link.trace_state = cursor.shared_text(values.interner)?,
        b"attributes" => link.attributes = attributes(cursor, values)?,
        b"droppedAttributesCount" => link.dropped_attributes = cursor.int()?,
        b"flags" => link.flags = cursor.int()?,
        _ => match in_json(key) {
            Some(key) => return link_field(cursor, &key, link, values),
            None => cursor.skip()?,
        },
    }
    Ok(())
}

/// Reads a list of attributes.
pub(crate) fn attributes(
    cursor: &mut Cursor<'_>,
    values: &mut Values<'_>,
) -> Parsed<Vec<Attribute>> {
    let first = values.scratch.len();
    cursor.list("a list of attributes", |cursor| {
        let start = cursor.at;
        if plain_attribute(cursor, values).is_none() {
            cursor.at = start;
            let attribute = attribute(cursor, values)?;
            values.scratch.push(attribute);
        }
        Ok(())
    })?;
    Ok(values.scratch.split_off(first))
}

/// Fast path for the common attribute: a key and then a scalar value, without escapes or
/// whitespace. The bytes between key and value are compared instead of parsed, and the attribute is
/// built in place. Returns `None` for other or invalid attributes.
#[inline]
fn plain_attribute(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Option<()> {
    cursor.take(b"{\"key\":\"")?;
    let key = cursor.plain()?;
    cursor.take(b",\"value\":{\"")?;
    if cursor.take(b"stringValue\":\"").is_some() {
        let text = cursor.plain()?;
        cursor.take(b"}}")?;
        let key = values.interner.name(key)?;
        let value = Value::Str(values.interner.value(text)?);
        values.scratch.push(Attribute { key, value });
        return Some(());
    }
    let value = if cursor.take(b"intValue\":\"").is_some() {
        Value::Int(digits(cursor.plain()?).and_then(|number| i64::try_from(number).ok())?)
    } else if cursor.take(b"boolValue\":").is_some() {
        Value::Bool(cursor.truth().ok()??)
    } else {
        cursor.take(b"doubleValue\":")?;
        Value::Double(cursor.float().ok()??)
    };
    cursor.take(b"}}")?;
    values.scratch.push(Attribute { key: values.interner.name(key)?, value });
    Some(())
}

fn attribute(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Attribute> {
    let (mut name, mut content) = (None, None);
    cursor.object("an attribute: {\"key\":...,\"value\":{...}}", |cursor, key| {
        match key {
            b"key" => name = Some(cursor.shared_name(values.interner)?),
            b"value" => content = Some(value(cursor, values)?),
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(Attribute { key: name.unwrap_or_default(), value: content.unwrap_or_else(no_value) })
}

/// Returns the stand-in for OTLP's empty value, which has no variant in the model.
pub(super) fn no_value() -> Value {
    Value::Str(ArcStr::default())
}

/// Parses an `AnyValue`; the field name gives its type.
fn value(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Value> {
    // Hand-written exporters omit the type.
    match cursor.peek()? {
        b'"' => return Ok(Value::Str(cursor.shared_text(values.interner)?)),
        b't' | b'f' => return Ok(cursor.truth()?.map_or_else(no_value, Value::Bool)),
        b'-' | b'0'..=b'9' => {
            let number = cursor.float()?.unwrap_or_default();
            let is_whole = number.fract() == 0.0 && number.abs() < 2f64.powi(53);
            return Ok(if is_whole { Value::Int(number as i64) } else { Value::Double(number) });
        }
        _ => {}
    }
    let mut found = None;
    cursor.object("a value: {\"stringValue\":...} or one of its kinds", |cursor, key| {
        // A `null` field does not overwrite the actual value.
        if !cursor.null()? {
            found = value_of_kind(cursor, key, values)?.or(found.take());
        }
        Ok(())
    })?;
    Ok(found.unwrap_or_else(no_value))
}

fn value_of_kind(
    cursor: &mut Cursor<'_>,
    kind: &[u8],
    values: &mut Values<'_>,
) -> Parsed<Option<Value>> {
    Ok(Some(match kind {
        b"stringValue" => Value::Str(cursor.shared_text(values.interner)?),
        b"intValue" => Value::Int(cursor.int()?),
        b"boolValue" => return Ok(cursor.truth()?.map(Value::Bool)),
        b"doubleValue" => return Ok(cursor.float()?.map(Value::Double)),
        b"bytesValue" => {
            let text = cursor.text()?;
            Value::from(base64_bytes(&text).map_err(|error| {
                Fault::invalid(cursor.at, format!("bytesValue is not base64: {error}"))
            })?)
        }
        b"arrayValue" => array(cursor, values)?.into(),
        b"kvlistValue" => map(cursor, values)?.into(),
        _ => match in_json(kind) {
            Some(kind) => return value_of_kind(cursor, &kind, values),
            None => return cursor.skip().map(|()| None),
        },
    }))
}

fn array(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<Value>> {
    let mut list = Vec::new();
    cursor.object("{\"values\":[...]}", |cursor, key| match key {
        b"values" => cursor.list("a list of values", |cursor| {
            list.push(value(cursor, values)?);
            Ok(())
        }),
        _ => cursor.skip(),
    })?;
    Ok(list)
}

fn map(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<Attribute>> {
    let mut list = Vec::new();
    cursor.object("{\"values\":[...]}", |cursor, key| {
        match key {
            b"values" => list = attributes(cursor, values)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(list)
}

/// Reads a resource: its attributes.
pub(crate) fn resource(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<Attribute>> {
    let mut list = Vec::new();
    cursor.object("a resource", |cursor, key| {
        match key {
            b"attributes" => list = attributes(cursor, values)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(list)
}

/// A parsed instrumentation scope.
#[derive(Default)]
pub(crate) struct JsonSpanScope {
    pub(crate) name: ArcStr,
    pub(crate) version: ArcStr,
    /// Number of its attributes, which the model cannot hold.
    pub(crate) attributes: usize,
}

/// Reads a scope.
pub(crate) fn scope(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<JsonSpanScope> {
    let mut scope = JsonSpanScope::default();
    cursor.object("an instrumentation scope", |cursor, key| {
        match key {
            b"name" => scope.name = cursor.shared_name(values.interner)?,
            b"version" => scope.version = cursor.shared_name(values.interner)?,
            b"attributes" => scope.attributes = attributes(cursor, values)?.len(),
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(scope)
}
