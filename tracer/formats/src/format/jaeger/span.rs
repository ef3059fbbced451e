//! Converts one Jaeger JSON span: references become the parent and links, and tags become
//! attributes or OpenTelemetry span fields.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{ArcStr, Attribute, Link, Span, SpanEvent, SpanKind, Status, Value};

use super::read::RawProcess;
use super::tags::*;
use crate::format::builder::Builder;
use crate::format::builder::span_parts::{new_link, new_span};
use crate::format::otlp::json_read::{attributes_from_text, links_from_text};
use crate::format::parse::ids::{ForeignId, keep_nonstandard_ids};
use crate::format::parse::interner::Interner;
use crate::format::parse::json::Cursor;
use crate::format::parse::plain::{Plain, Text};

/// Initial capacity, which suffices for the tags of most spans.
const COMMON_TAGS: usize = 16;

/// A parsed span. Keys may come in any order, unknown keys are ignored, and `null` means absent.
#[derive(Default)]
pub(super) struct JaegerRawSpan<'a> {
    trace_id: ForeignId<'a>,
    span_id: ForeignId<'a>,
    parent_span_id: ForeignId<'a>,
    flags: u32,
    operation_name: Text<'a>,
    references: Vec<SpanReference<'a>>,
    /// In microseconds, like all Jaeger times.
    start_time: u64,
    duration: u64,
    tags: Vec<Tag<'a>>,
    logs: Vec<Log<'a>>,
    pub(super) process_id: Text<'a>,
    pub(super) process: Option<RawProcess<'a>>,
}

#[derive(Default)]
struct SpanReference<'a> {
    is_child: bool,
    trace_id: ForeignId<'a>,
    span_id: ForeignId<'a>,
}

/// A tag or a log field.
#[derive(Default)]
pub(super) struct Tag<'a> {
    key: Text<'a>,
    /// The declared type of the value, if any.
    kind: Option<Text<'a>>,
    value: Plain<'a>,
}

#[derive(Default)]
struct Log<'a> {
    timestamp: u64,
    fields: Vec<Tag<'a>>,
}

impl<'a> JaegerRawSpan<'a> {
    /// Parses the next span.
    pub(super) fn read(cursor: &mut Cursor<'a>) -> Parsed<Self> {
        let mut span = JaegerRawSpan::default();
        cursor.object("a Jaeger span", |cursor, key| {
            match key {
                b"traceID" => span.trace_id = cursor.foreign_id(32)?,
                b"spanID" => span.span_id = cursor.foreign_id(16)?,
                b"parentSpanID" => span.parent_span_id = cursor.foreign_id(16)?,
                b"flags" => span.flags = cursor.int()?,
                b"operationName" => span.operation_name = cursor.label()?,
                b"references" => {
                    span.references.clear();
                    cursor.list("a list of references", |cursor| {
                        span.references.push(reference(cursor)?);
                        Ok(())
                    })?;
                }
                b"startTime" => span.start_time = cursor.int()?,
                b"duration" => span.duration = cursor.int()?,
                b"tags" => span.tags = tags(cursor)?,
                b"logs" => {
                    span.logs.clear();
                    cursor.list("a list of logs", |cursor| {
                        span.logs.push(log(cursor)?);
                        Ok(())
                    })?;
                }
                b"processID" => span.process_id = cursor.label()?,
                b"process" if !cursor.null()? => span.process = Some(RawProcess::read(cursor)?),
                b"process" => {}
                _ => cursor.skip()?,
            }
            Ok(())
        })?;
        Ok(span)
    }
}

fn reference<'a>(cursor: &mut Cursor<'a>) -> Parsed<SpanReference<'a>> {
    let mut reference = SpanReference::default();
    cursor.object("a reference to a span", |cursor, key| {
        match key {
            b"refType" => reference.is_child = cursor.label()?.0 == "CHILD_OF",
            b"traceID" => reference.trace_id = cursor.foreign_id(32)?,
            b"spanID" => reference.span_id = cursor.foreign_id(16)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(reference)
}

/// Reads a list of tags.
pub(super) fn tags<'a>(cursor: &mut Cursor<'a>) -> Parsed<Vec<Tag<'a>>> {
    let mut tags = Vec::new();
    cursor.list("a list of tags", |cursor| {
        if tags.is_empty() {
            tags.reserve_exact(COMMON_TAGS);
        }
        tags.push(Tag::default());
        let Some(tag) = tags.last_mut() else { return Ok(()) };
        let start = cursor.at;
        if common_tag(cursor, tag).is_some() {
            return Ok(());
        }
        cursor.at = start;
        cursor.object("a tag with key, type and value", |cursor, key| {
            match key {
                b"key" => tag.key = cursor.label()?,
                b"type" if !cursor.null()? => tag.kind = Some(cursor.label()?),
                b"type" => {}
                b"value" => tag.value = cursor.plain_value()?,
                _ => cursor.skip()?,
            }
            Ok(())
        })
    })?;
    Ok(tags)
}

/// Fast path for a tag in Jaeger's own layout, which compares keys instead of parsing them. Returns
/// `None` for other layouts.
#[inline]
fn common_tag<'a>(cursor: &mut Cursor<'a>, tag: &mut Tag<'a>) -> Option<()> {
    cursor.take(b"{\"key\":")?;
    tag.key = cursor.label().ok()?;
    tag.kind = Some(Text(match cursor.take(b",\"type\":\"string\",\"value\":") {
        Some(()) => "string".into(),
        None => cursor.take(b",\"type\":\"int64\",\"value\":").map(|()| "int64".into())?,
    }));
    tag.value = cursor.plain_value().ok()?;
    cursor.take(b"}")
}

fn log<'a>(cursor: &mut Cursor<'a>) -> Parsed<Log<'a>> {
    let mut log = Log::default();
    cursor.object("a log with timestamp and fields", |cursor, key| {
        match key {
            b"timestamp" => log.timestamp = cursor.int()?,
            b"fields" => log.fields = tags(cursor)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(log)
}

/// Converts a parsed span to the model, still without its resource. Returns `None` if it has no id.
pub(super) fn into_span(raw: JaegerRawSpan<'_>, builder: &mut Builder) -> Option<Span> {
    if raw.trace_id.is_empty() || raw.span_id.is_empty() {
        return None;
    }
    let mut span = new_span();
    (span.trace_id, span.span_id) = (raw.trace_id.trace_id(), raw.span_id.span_id());
    span.name = name(&raw.operation_name.0, &mut builder.interner);
    span.flags = raw.flags;
    span.start_ns = raw.start_time.saturating_mul(1000);
    span.end_ns = raw.start_time.saturating_add(raw.duration).saturating_mul(1000);
    take_references(&mut span, raw.references, builder);
    if raw.parent_span_id.is_id() && span.links.is_empty() {
        // Deprecated by Jaeger, and the only hint in files that old.
        span.parent_span_id.get_or_insert(raw.parent_span_id.span_id());
    }
    let interner = &mut builder.interner;
    apply_tags(&mut span, raw.tags, interner);
    for log in raw.logs {
        span.events.push(event(log, interner));
    }
    keep_nonstandard_ids(&mut span, [&raw.trace_id, &raw.span_id], interner);
    Some(span)
}

/// Interns a low-cardinality string.
fn name(text: &str, interner: &mut Interner) -> ArcStr {
    // A `str` is UTF-8.
    interner.name(text.as_bytes()).unwrap_or_default()
}

/// The first CHILD_OF within the trace is the parent; everything else is a link.
fn take_references(span: &mut Span, references: Vec<SpanReference<'_>>, builder: &mut Builder) {
    for reference in references.iter().filter(|reference| reference.span_id.is_id()) {
        let (trace_id, span_id) = (reference.trace_id.trace_id(), reference.span_id.span_id());
        if reference.is_child && span.parent_span_id.is_none() && trace_id == span.trace_id {
            span.parent_span_id = Some(span_id);
            continue;
        }
        let mut link = Link { trace_id, span_id, ..new_link() };
        if reference.is_child {
            let value = Value::Str(builder.interner.text(CHILD_OF_LINK));
            let key = builder.interner.text(REFERENCE_TYPE);
            link.attributes.push(Attribute { key, value });
        }
        span.links.push(link);
    }
}

fn apply_tags(span: &mut Span, mut tags: Vec<Tag<'_>>, interner: &mut Interner) {
    let mut status = StatusTags::default();
    let mut exact = (None, None);
    // The remaining tags become attributes.
    tags.retain(|tag| {
        let text = tag.value.as_str();
        match &*tag.key.0 {
            KIND => match text.and_then(SpanKind::from_name) {
                Some(kind) => span.kind = kind,
                None => return true,
            },
            STATUS_CODE => status.code = text.map(str::to_owned),
            STATUS_DESCRIPTION => status.description = text.map(str::to_owned),
            // Jaeger adds its own tag next to a more informative attribute of the same name.
            ERROR if truth(&tag.value) == Some(true) => status.failed = true,
            SCOPE_NAME | LIBRARY_NAME => span.scope_name = interner.text(text.unwrap_or_default()),
            SCOPE_VERSION | LIBRARY_VERSION => {
                span.scope_version = interner.text(text.unwrap_or_default());
            }
            TRACE_STATE => span.trace_state = interner.text(text.unwrap_or_default()),
            DROPPED_ATTRIBUTES => span.dropped_attributes = count(tag),
            DROPPED_EVENTS => span.dropped_events = count(tag),
            DROPPED_LINKS => span.dropped_links = count(tag),
            START_NS => exact.0 = wide(tag),
            DURATION_NS => exact.1 = wide(tag),
            LINKS => restore_links(span, text.unwrap_or_default(), interner),
            _ => return true,
        }
        false
    });
    status.apply(span, interner);
    span.attributes = attributes_of(tags, interner);
    restore_times(span, exact);
}

/// The status tags of a span.
#[derive(Default)]
struct StatusTags {
    code: Option<String>,
    description: Option<String>,
    failed: bool,
}

impl StatusTags {
    fn apply(self, span: &mut Span, interner: &mut Interner) {
        let message = self.description.unwrap_or_default();
        span.status = match self.code.as_deref() {
            Some("ERROR") => Status::Error(interner.text(&message)),
            Some("OK") => Status::Ok,
            _ if self.failed => Status::Error(interner.text(&message)),
            _ => Status::Unset,
        };
    }
}

fn truth(value: &Plain<'_>) -> Option<bool> {
    match value {
        Plain::Text(text) => text.parse().ok(),
        Plain::Other(value) => value.as_bool(),
    }
}

/// Restores nanosecond precision, unless the microsecond times were modified after export.
fn restore_times(span: &mut Span, exact: (Option<i128>, Option<i128>)) {
    let (Some(start), Some(duration)) = exact else { return };
    let (Ok(start_ns), Ok(end_ns)) = (u64::try_from(start), u64::try_from(start + duration)) else {
        return;
    };
    let same_start = start_ns / 1000 == span.start_ns / 1000;
    let same_end = end_ns / 1000 == span.end_ns / 1000 || end_ns < start_ns;
    if same_start && same_end {
        span.start_ns = start_ns;
        span.end_ns = end_ns;
    }
}

/// Restores the details of links that came from references, and adds the links that were kept out
/// of the references so as not to be mistaken for parents.
fn restore_links(span: &mut Span, text: &str, interner: &mut Interner) {
    let detailed = links_from_text(text, interner).unwrap_or_default();
    let mut references = std::mem::replace(&mut span.links, detailed);
    for link in &span.links {
        let same = |other: &Link| (other.trace_id, other.span_id) == (link.trace_id, link.span_id);
        if let Some(position) = references.iter().position(same) {
            references.remove(position);
        }
    }
    // These references were added after export.
    span.links.append(&mut references);
}

fn event(log: Log<'_>, interner: &mut Interner) -> SpanEvent {
    let mut time_ns = log.timestamp.saturating_mul(1000);
    let mut fields = log.fields;
    // Use the first of the two keys that is present; a later `event` is a regular attribute.
    let name = [EVENT, MESSAGE]
        .iter()
        .find_map(|key| fields.iter().position(|field| field.key.0 == *key))
        .map(|position| fields.remove(position));
    let name = name.as_ref().and_then(|field| field.value.as_str()).unwrap_or("log");
    let name = interner.text(name);
    let mut dropped_attributes = 0;
    fields.retain(|field| match &*field.key.0 {
        TIME_NS => {
            let exact = wide(field).and_then(|exact| u64::try_from(exact).ok());
            time_ns = exact.filter(|exact| exact / 1000 == time_ns / 1000).unwrap_or(time_ns);
            false
        }
        DROPPED_ATTRIBUTES => {
            dropped_attributes = count(field);
            false
        }
        _ => true,
    });
    SpanEvent { time_ns, name, attributes: attributes_of(fields, interner), dropped_attributes }
}

/// Turns tags into attributes, with escaped keys and nested values restored.
pub(super) fn attributes_of(tags: Vec<Tag<'_>>, interner: &mut Interner) -> Vec<Attribute> {
    let mut nested = Vec::new();
    let mut attributes = Vec::with_capacity(tags.len());
    for tag in tags {
        if tag.key.0 == NESTED {
            nested = attributes_from_text(tag.value.as_str().unwrap_or_default(), interner)
                .unwrap_or_default();
            continue;
        }
        let key = tag.key.0.strip_prefix(ESCAPE).unwrap_or(&tag.key.0);
        let key = name(key, interner);
        attributes.push(Attribute { key, value: value(&tag, interner) });
    }
    for original in nested {
        // Only a string can be the readable copy of a nested value.
        let copy = attributes.iter_mut().find(|attribute| {
            attribute.key == original.key && matches!(attribute.value, Value::Str(_))
        });
        if let Some(copy) = copy {
            copy.value = original.value;
        }
    }
    attributes
}

/// Converts a tag's value by its declared type, or infers the type if there is none.
fn value(tag: &Tag<'_>, interner: &mut Interner) -> Value {
    let text = tag.value.as_str();
    let stated = match tag.kind.as_ref().map(|kind| &*kind.0) {
        Some("bool") => truth(&tag.value).map(Value::Bool),
        Some("int64") => wide(tag).and_then(|wide| i64::try_from(wide).ok()).map(Value::Int),
        Some("float64") => match &tag.value {
            Plain::Text(text) => text.parse().ok(),
            Plain::Other(value) => value.as_f64(),
        }
        .map(Value::Double),
        Some("binary") => text.and_then(|text| STANDARD.decode(text).ok()).map(Value::from),
        _ => None,
    };
    stated.unwrap_or_else(|| match &tag.value {
        Plain::Text(text) => Value::Str(interner.text(text)),
        Plain::Other(serde_json::Value::Bool(truth)) if tag.kind.is_none() => Value::Bool(*truth),
        Plain::Other(serde_json::Value::Number(number)) if tag.kind.is_none() => {
            number.as_i64().map_or(Value::Double(number.as_f64().unwrap_or_default()), Value::Int)
        }
        Plain::Other(serde_json::Value::Null) => Value::Str(ArcStr::default()),
        Plain::Other(other) => Value::Str(interner.text(&other.to_string())),
    })
}

/// Parses an optionally quoted integer.
fn wide(tag: &Tag<'_>) -> Option<i128> {
    let json = match &tag.value {
        Plain::Text(text) => return text.parse().ok(),
        Plain::Other(json) => json,
    };
    let float = json.as_f64().filter(|float| float.fract() == 0.0 && float.abs() < 1e15);
    json.as_i64()
        .map(i128::from)
        .or_else(|| json.as_u64().map(i128::from))
        .or_else(|| float.map(|float| float as i128))
}

fn count(tag: &Tag<'_>) -> u32 {
    wide(tag).and_then(|count| u32::try_from(count).ok()).unwrap_or(0)
}
