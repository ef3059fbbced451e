//! The generic reader for spans that are self-contained objects, with any envelope and key spelling.
//!
//! An object is a span if it has ids, a name and times. Enclosing objects may supply the trace id
//! and the service. [`Record`] looks up fields by normalized name, and `span_times` infers units.
//! Rules for particular producers belong in `dialects`, not here.

mod attributes;
mod calls;
mod children;
mod column_formats;
mod columns;
mod dotted;
pub(super) mod durations;
mod enclosing_root;
mod ends;
pub(super) mod key_words;
mod pairs;
mod parents;
pub(super) mod request_names;
mod services;
mod span;
mod span_times;
mod status;
mod translate;
mod undated;
pub(crate) mod unreadable_times;
mod unrecognized;
mod wrapped;
mod zones;

use raftlens_formats::internal::format::outcome::was_not_started;
use raftlens_formats::internal::format::{
    Builder, Chunk, LenientParser, MAX_DEPTH, Meaning, Reader, Record, bare_id, foreign_trace_id,
    holds_parts, key_matches, otlp, separators,
};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Value};

use super::dialects;
use attributes::entries_of_pairs;
use children::{has_times, holds_children, holds_timed_events, is_child_list_key};
pub use column_formats::{ColumnFormats, Lookahead};
pub(super) use columns::{
    can_be_requests, can_be_spans, can_hold_spans, must_be_exact, names_id, without_prefix,
};
use enclosing_root::promote_to_root;
use ends::end_open_span;
use pairs::Pairs;
use span::{Enclosing, span};
use translate::{Boundary, span_boundary};
use unrecognized::looks_like_span;
use wrapped::unwrapped;

/// Incremental reader for span objects.
#[derive(Default)]
pub(super) struct GenericSpans {
    /// The service from a metadata line that applies to all spans, if there is one.
    service: Option<String>,
    pairs: Pairs,
    formats: ColumnFormats,
    lookahead: Lookahead,
}

impl Reader for GenericSpans {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        self.read(chunk, false, builder, max_spans)
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let (taken, outcome) = self.read(rest, true, builder, usize::MAX);
        match outcome {
            Err(fault) if !fault.is_truncated() || taken < rest.bytes.len() => Err(fault),
            _ => Ok(()),
        }
    }
}

impl GenericSpans {
    /// Reads objects like [`Reader::advance`]; `is_end` says that nothing follows the piece.
    fn read(
        &mut self,
        chunk: Chunk<'_>,
        is_end: bool,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while builder.traces.spans.len() < max_spans {
            at = next_object(chunk.bytes, at);
            let mut text = LenientParser::new(chunk.bytes, at, &mut builder.interner);
            let mut value = match text.value() {
                Ok(value) => value,
                Err(fault) => return (at, Err(fault)),
            };
            let end = text.at;
            if let Some(value) = &mut value
                && self.formats.observe_json(value)
            {
                let limit = if is_end { 0 } else { builder.lookahead_bytes };
                let observe = |formats: &mut ColumnFormats, bytes: &[u8]| {
                    let mut next =
                        LenientParser::new(bytes, next_object(bytes, 0), &mut builder.interner);
                    next.value().ok()?.inspect(|value| _ = formats.observe_json(value));
                    Some(next.at)
                };
                if !self.lookahead.resolve_pending(&mut self.formats, chunk, end, limit, observe) {
                    return (at, Err(Fault::cut(chunk.bytes.len())));
                }
                self.formats.normalize_json(value, &mut builder.notices);
            }
            at = end;
            if let Some(value) = value {
                let service = dialects::header_service(&value);
                let has_service = service.is_some();
                self.service = service.or(self.service.take());
                let enclosing = Enclosing {
                    service: self.service.clone(),
                    is_top: true,
                    ..Enclosing::new(builder)
                };
                let before = builder.traces.spans.len();
                let left_out = builder.notices.skipped_timed_objects;
                let found = take(&value, &enclosing, (builder, 0));
                if found == 0 {
                    // It is counted as a whole.
                    builder.notices.skipped_timed_objects = left_out;
                }
                let found = found.max(add_paired_span(found, &value, &mut self.pairs, builder));
                dialects::link_parents(&mut builder.traces.spans[before..]);
                let is_object = matches!(value, Value::Map(_) | Value::Array(_));
                let is_missed =
                    found == 0 && is_object && !has_service && !dialects::is_control_line(&value);
                builder.notices.no_spans += usize::from(is_missed);
            }
        }
        (at, Ok(()))
    }
}

/// Adds the span that this object ends and an earlier one started, if no span was `found` in it.
/// Returns the number of spans.
fn add_paired_span(found: usize, value: &Value, pairs: &mut Pairs, builder: &mut Builder) -> usize {
    let (0, Value::Map(entries)) = (found, value) else { return 0 };
    let Some((all, field)) = pairs.take(entries) else { return 0 };
    if !add_request(&all, builder) {
        return 0;
    }
    builder.notices.guessed_field(&field, Meaning::End);
    // Its start record was counted as a non-span.
    builder.notices.no_spans = builder.notices.no_spans.saturating_sub(1);
    1
}

/// Returns the offset of the next object, skipping enclosing arrays, which may be truncated. An
/// array of key-value pairs or of the parts of a span counts as an object.
pub(super) fn next_object(bytes: &[u8], at: usize) -> usize {
    let between = separators(bytes, at);
    let list = bytes.get(between.clone()).unwrap_or_default().trim_ascii_end();
    let rest = bytes.get(between.end..).unwrap_or_default();

    let begins_with_pair = || {
        let object = rest.strip_prefix(b"{").unwrap_or_default().trim_ascii_start();
        object.get(..5).is_some_and(|key| key.eq_ignore_ascii_case(b"\"key\""))
    };
    if list.ends_with(b"[") && (begins_with_pair() || dialects::starts_span_array(rest)) {
        return between.start + list.len() - 1;
    }
    between.end
}

/// Whether there are spans in the objects that `text` begins with.
pub(super) fn has_spans(text: &[u8]) -> bool {
    /// Maximum number of other objects before the first span.
    const MAX_OTHERS: usize = 64;
    let mut builder = Builder::default();
    let (mut at, mut pairs, mut formats) = (0, Pairs::default(), ColumnFormats::default());
    for _ in 0..MAX_OTHERS {
        at = next_object(text, at);
        let mut next = LenientParser::new(text, at, &mut builder.interner);
        let Ok(value) = next.value() else { return false };
        at = next.at;
        let Some(mut value) = value else { continue };
        if formats.observe_json(&value) {
            formats.normalize_json(&mut value, &mut builder.notices);
        }
        let enclosing = Enclosing { is_top: true, ..Enclosing::new(&builder) };
        let found = take(&value, &enclosing, (&mut builder, 0));
        if found + add_paired_span(found, &value, &mut pairs, &mut builder) > 0 {
            return true;
        }
    }
    false
}

/// Adds the span that an object describes; returns whether there was one.
pub(super) fn add_span(entries: &[Attribute], builder: &mut Builder) -> bool {
    add_in_context(entries, &Enclosing::new(builder), builder)
}

/// Like [`add_span`], for an object whose ids and name come from a mapping.
pub(super) fn add_mapped_span(entries: &[Attribute], builder: &mut Builder) -> bool {
    add_in_context(
        entries,
        &Enclosing { is_mapped: true, is_unwrapped: true, ..Enclosing::default() },
        builder,
    )
}

/// Adds a log line's span, or its start or end; returns whether the line had any of these.
pub(super) fn take_line(entries: &[Attribute], builder: &mut Builder) -> bool {
    add_object(entries, &Enclosing::new(builder), builder, 0) > 0
}

/// Adds a request that has no id; returns whether there was one.
pub(super) fn add_request(entries: &[Attribute], builder: &mut Builder) -> bool {
    add_in_context(entries, &Enclosing { is_part: true, ..Enclosing::new(builder) }, builder)
}

fn add_in_context(entries: &[Attribute], enclosing: &Enclosing, builder: &mut Builder) -> bool {
    let found = span(entries, enclosing, builder);
    let is_span = found.is_some();
    builder.traces.spans.extend(found.map(|(span, _)| span));
    is_span
}

/// Parses the JSON embedded in an object's strings, as databases return object columns. Returns
/// `None` if there is none.
fn parse_embedded_json(entries: &[Attribute], builder: &mut Builder) -> Option<Vec<Attribute>> {
    let is_packed = |entry: &Attribute| {
        matches!(&entry.value, Value::Str(text) if text.starts_with(['{', '[']))
            && holds_parts(&entry.key)
    };
    entries.iter().any(is_packed).then(|| {
        let mut open = |entry: &Attribute| {
            let text = entry.value.as_str().filter(|_| is_packed(entry))?;
            let inner =
                LenientParser::new(text.as_bytes(), 0, &mut builder.interner).value().ok()??;
            Some(Attribute { key: entry.key.clone(), value: inner })
        };
        entries.iter().map(|entry| open(entry).unwrap_or_else(|| entry.clone())).collect()
    })
}

/// Adds the spans at any depth in a value, and returns their number.
fn take(value: &Value, enclosing: &Enclosing, (builder, depth): (&mut Builder, usize)) -> usize {
    if depth > MAX_DEPTH {
        return 0;
    }
    match value {
        Value::Array(values) => {
            let entries = entries_of_pairs(values).or_else(|| dialects::merge_span_array(values));
            if let Some(entries) = entries {
                return add_object(&entries, enclosing, builder, depth + 1);
            }
            let (mut found, mut missed) = (0, 0);
            let mut timed = 0;
            for value in values.iter() {
                let more = take(value, enclosing, (builder, depth + 1));
                found += more;
                let (0, Value::Map(entries)) = (more, value) else { continue };
                missed += usize::from(has_span_id(entries) || has_run(value));
                timed += usize::from(enclosing.parent_id.is_none() && looks_like_span(entries));
            }
            // An array without spans holds something else, such as links.
            match found {
                0 => builder.notices.skipped_timed_objects += timed,
                _ => builder.notices.no_spans += missed,
            }
            found
        }
        Value::Map(entries) => add_object(entries, enclosing, builder, depth),
        // APIs and container logs embed documents in strings.
        Value::Str(text) if text.trim_start().starts_with('{') => {
            let text = text.trim();
            if text.contains("\"resourceSpans\"") || text.contains("\"scopeSpans\"") {
                let before = builder.traces.spans.len();
                let _ = otlp::json_read::document(text.as_bytes(), builder);
                return builder.traces.spans.len() - before;
            }
            let inner = LenientParser::new(text.as_bytes(), 0, &mut builder.interner).value();
            match inner {
                Ok(Some(inner @ Value::Map(_))) => take(&inner, enclosing, (builder, depth + 1)),
                _ => 0,
            }
        }
        _ => 0,
    }
}

fn add_object(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
    depth: usize,
) -> usize {
    let opened = parse_embedded_json(entries, builder).or_else(|| dialects::restructure(entries));
    let entries = opened.as_deref().unwrap_or(entries);
    if span_boundary(entries) == Some(Boundary::End) && end_open_span(entries, enclosing, builder) {
        return 1;
    }
    if let Some(found) = add_with_children(entries, enclosing, builder, depth) {
        return found;
    }
    if end_open_span(entries, enclosing, builder) {
        return 1;
    }
    let take_unwrapped = |builder: &mut Builder| {
        let entries = unwrapped(entries, enclosing.key.as_ref())?;
        add_with_children(
            &entries,
            &Enclosing { is_unwrapped: true, ..enclosing.clone() },
            builder,
            depth,
        )
    };
    // An object without a span id may be a mere envelope.
    let has_id = has_span_id(entries);
    if has_id && let Some(found) = take_unwrapped(builder) {
        return found;
    }
    let inside = enclosing.inside(entries);
    if let Some(rows) = columns::rows(entries) {
        return rows.iter().map(|row| add_object(row, &inside, builder, depth + 1)).sum();
    }
    let (mut found, first) = (0, builder.traces.spans.len());
    for entry in entries.iter().filter(|entry| !inside.vendors.skips(&entry.key, entries)) {
        let mut nested = Enclosing {
            trace_id: inside.trace_id.clone().or_else(|| trace_in_key(entry)),
            key: matches!(entry.value, Value::Map(_)).then(|| entry.key.clone()),
            is_part: holds_children(entry) || holds_timed_events(entry),
            ..inside.clone()
        };
        nested.vendors.enter(entry);
        found += take(&entry.value, &nested, (builder, depth + 1));
    }
    if found > 0 && promote_to_root(entries, &inside, builder, first) {
        return found + 1;
    }
    // An object with the id of their trace is only a summary.
    let is_call = || inside.trace_id == enclosing.trace_id && looks_like_span(entries);
    builder.notices.skipped_timed_objects += usize::from(found > 0 && is_call());
    if found == 0 && !has_id { take_unwrapped(builder).unwrap_or(0) } else { found }
}

/// Returns the trace id, if it is the key of the trace's spans.
fn trace_in_key(entry: &Attribute) -> Option<String> {
    const MIN_DIGITS: usize = 16;
    let digits = entry.key.bytes().filter(u8::is_ascii_hexdigit).count();
    let is_id = digits >= MIN_DIGITS && 4 * digits >= 3 * entry.key.len();
    // A span may be keyed by its own id.
    let holds_spans = || match &entry.value {
        Value::Map(inner) => !has_span_id(inner) && !has_times(&entry.value),
        value => matches!(value, Value::Array(_)),
    };
    (is_id && holds_spans()).then(|| entry.key.to_string())
}

/// Returns whether an object describes work that ran, not merely scheduled work.
fn has_run(value: &Value) -> bool {
    has_times(value)
        && matches!(value, Value::Map(entries) if !entries.iter().any(|entry| was_not_started(&entry.value)))
}

fn has_span_id(entries: &[Attribute]) -> bool {
    entries.iter().any(|entry| key_matches(&entry.key, "spanid"))
}

/// Adds an object's span and the spans nested in it. Returns their number, or `None` if it is not a
/// span.
fn add_with_children(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
    depth: usize,
) -> Option<usize> {
    let (span, id) = span(entries, enclosing, builder)?;
    let trace = span.trace_id;
    builder.traces.spans.push(span);
    let mut parts = entries.iter().filter(|entry| holds_children(entry)).peekable();
    if parts.peek().is_none() {
        return Some(1);
    }
    let inside = enclosing.inside(entries);
    // Use the raw id, unless the span interpreted that field differently.
    let written = inside.trace_id.clone().filter(|id| foreign_trace_id(&bare_id(id)) == trace);
    let trace_id = written.or_else(|| Some(trace.to_string()));
    let first_start = enclosing.first_start.or_else(|| span_times::start(&Record::new(entries)));
    let inside = Enclosing { parent_id: Some(id), trace_id, first_start, ..inside };
    let mut found = 1;
    for part in parts {
        let more = take(&part.value, &inside, (builder, depth + 1));
        if let (0, Value::Array(missed)) = (more, &part.value) {
            let is_missed = |value: &&Value| {
                matches!(value, Value::Map(_)) && is_child_list_key(&part.key) || has_run(value)
            };
            builder.notices.no_spans += missed.iter().filter(is_missed).count();
        }
        found += more;
    }
    Some(found)
}
