//! Reads OTLP JSON (`resourceSpans` > `scopeSpans` > `spans`) from one document or from
//! concatenated documents, such as JSON lines.
//!
//! The outer levels are parsed incrementally with an explicit stack, so a window of a few spans
//! suffices for a document of any size. Spans, resources and scopes are parsed whole.
//!
//! Other envelopes are accepted too: `result` (Jaeger's api_v3), `trace` and `batches` (Tempo), an
//! array of requests, and `instrumentationLibrarySpans` (files from before 2022).

use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Link, TraceSet};

use super::groups::Groups;
use super::json_span::{attributes, has_ids, links, resource, scope, span};
use crate::format::builder::Builder;
use crate::format::foreign_documents::Keys;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::interner::{Interner, Values};
use crate::format::parse::json::Cursor;
use crate::format::reader::Reader;

/// Maximum envelope nesting, well above what any producer writes; `result` inside `result` is
/// accepted.
const MAX_LEVELS: usize = 16;

/// The reader's position in the outer levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JsonReadLevel {
    /// A list of requests.
    Requests,
    /// `ExportTraceServiceRequest`, or its envelope.
    Request,
    /// `resourceSpans`.
    Groups,
    /// One of its elements: `resource` and `scopeSpans`.
    Group,
    /// `scopeSpans`.
    Scopes,
    /// One of its elements: `scope` and `spans`.
    Scope,
    /// `spans`.
    Spans,
}

impl JsonReadLevel {
    fn expected(self) -> &'static str {
        match self {
            JsonReadLevel::Requests => "a list of requests",
            JsonReadLevel::Request => "an object with resourceSpans",
            JsonReadLevel::Groups => "a list of resourceSpans",
            JsonReadLevel::Group => "an object with resource and scopeSpans",
            JsonReadLevel::Scopes => "a list of scopeSpans",
            JsonReadLevel::Scope => "an object with scope and spans",
            JsonReadLevel::Spans => "a list of spans",
        }
    }

    fn is_list(self) -> bool {
        matches!(
            self,
            JsonReadLevel::Requests
                | JsonReadLevel::Groups
                | JsonReadLevel::Scopes
                | JsonReadLevel::Spans
        )
    }
}

/// Incremental reader for OTLP JSON.
#[derive(Default)]
pub struct OtlpJson {
    /// Stack of open levels, each with whether it is still empty.
    open: Vec<(JsonReadLevel, bool)>,
    groups: Groups,
    /// Key classification of the innermost request.
    keys: Keys,
}

impl Reader for OtlpJson {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut cursor = Cursor::new(chunk.bytes);
        while builder.traces.spans.len() < max_spans {
            let before = cursor.at;
            if let Err(fault) = self.step(&mut cursor, builder) {
                return (before, Err(fault));
            }
        }
        (cursor.at, Ok(()))
    }

    fn is_inside(&self) -> bool {
        !self.open.is_empty()
    }

    fn is_between_items(&self) -> bool {
        self.open.is_empty()
    }

    /// An item ends at the end of its line.
    fn item_end(&self, bytes: &[u8]) -> Option<usize> {
        memchr::memchr(b'\n', bytes)
    }

    /// Assigns the resource to the last spans.
    fn finish(&mut self, builder: &mut Builder) {
        self.groups.end_resource(builder);
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        self.groups.take_batch(builder)
    }
}

impl OtlpJson {
    /// Parses the next item. On failure the state is unchanged, so the call can be retried with
    /// more bytes.
    #[inline]
    fn step(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        let Some((level, is_first)) = self.open.last().copied() else {
            return match cursor.next_document()? {
                b'[' => self.open_value(cursor, builder, JsonReadLevel::Requests),
                b'{' => self.open_value(cursor, builder, JsonReadLevel::Request),
                _ => Err(cursor.unexpected("a request, which begins with `{`")),
            };
        };
        if level.is_list() {
            match cursor.next_element(is_first)? {
                true => self.element(cursor, builder, level)?,
                false => return self.close(builder, level),
            }
        } else {
            match cursor.next_key(is_first)? {
                Some(key) => self.field(cursor, builder, level, &key)?,
                None => return self.close(builder, level),
            }
        }
        Ok(())
    }

    #[inline]
    fn element(
        &mut self,
        cursor: &mut Cursor<'_>,
        builder: &mut Builder,
        level: JsonReadLevel,
    ) -> Parsed<()> {
        match level {
            JsonReadLevel::Spans => {
                if cursor.peek()? == b'n' {
                    cursor.null()?;
                } else {
                    let span = span(cursor, &mut builder.values(), self.groups.blank())?;
                    match has_ids(&span) {
                        true => self.groups.push(builder, span),
                        // Nothing can refer to it.
                        false => builder.notices.without_id += 1,
                    }
                }
                self.mark_non_empty();
                Ok(())
            }
            JsonReadLevel::Groups => self.open_value(cursor, builder, JsonReadLevel::Group),
            JsonReadLevel::Scopes => self.open_value(cursor, builder, JsonReadLevel::Scope),
            _ => self.open_value(cursor, builder, JsonReadLevel::Request),
        }
    }

    fn field(
        &mut self,
        cursor: &mut Cursor<'_>,
        builder: &mut Builder,
        level: JsonReadLevel,
        key: &[u8],
    ) -> Parsed<()> {
        match (level, key) {
            (JsonReadLevel::Request, b"resourceSpans" | b"batches" | b"resource_spans") => {
                return self.open_value(cursor, builder, JsonReadLevel::Groups);
            }
            (JsonReadLevel::Request, b"result" | b"trace") => {
                let is_list = cursor.peek()? == b'[';
                let inner = if is_list { JsonReadLevel::Requests } else { JsonReadLevel::Request };
                return self.open_value(cursor, builder, inner);
            }
            (
                JsonReadLevel::Group,
                b"scopeSpans"
                | b"scope_spans"
                | b"instrumentationLibrarySpans"
                | b"instrumentation_library_spans",
            ) => return self.open_value(cursor, builder, JsonReadLevel::Scopes),
            // The OpenTelemetry Java exporter logs a bare group.
            (
                JsonReadLevel::Request,
                b"resource" | b"scopeSpans" | b"scope_spans" | b"instrumentationLibrarySpans",
            ) if self.open.len() == 1
                || self.open[self.open.len() - 2].0 == JsonReadLevel::Requests =>
            {
                if let Some((level, _)) = self.open.last_mut() {
                    *level = JsonReadLevel::Group;
                }
                self.groups.begin_resource(builder);
                return self.field(cursor, builder, JsonReadLevel::Group, key);
            }
            (JsonReadLevel::Scope, b"spans") => {
                return self.open_value(cursor, builder, JsonReadLevel::Spans);
            }
            (JsonReadLevel::Group, b"resource") => {
                let attributes = resource(cursor, &mut builder.values())?;
                self.groups
                    .set_resource(builder, attributes)
                    .map_err(|reason| Fault::invalid(cursor.at, reason))?;
            }
            (
                JsonReadLevel::Scope,
                b"scope" | b"instrumentationLibrary" | b"instrumentation_library",
            ) => {
                let scope = scope(cursor, &mut builder.values())?;
                builder.lost_scope_attributes += scope.attributes;
                self.groups
                    .set_scope(builder, scope.name, scope.version)
                    .map_err(|reason| Fault::invalid(cursor.at, reason))?;
            }
            (JsonReadLevel::Request | JsonReadLevel::Group, key) => {
                cursor.skip()?;
                self.keys.skip();
                if is_other_signal(key) {
                    builder.notices.other_signals += 1;
                    self.keys = Keys::Accounted;
                }
            }
            _ => cursor.skip()?,
        }
        self.mark_non_empty();
        Ok(())
    }

    /// Opens the next object or array, or skips a `null`.
    fn open_value(
        &mut self,
        cursor: &mut Cursor<'_>,
        builder: &Builder,
        level: JsonReadLevel,
    ) -> Parsed<()> {
        let bracket = if level.is_list() { b'[' } else { b'{' };
        if cursor.peek()? != bracket {
            return match cursor.null()? {
                true => {
                    self.keys = Keys::Accounted;
                    self.mark_non_empty();
                    Ok(())
                }
                false => Err(cursor.wrong_type(level.expected())),
            };
        }
        if self.open.len() == MAX_LEVELS {
            return Err(Fault::syntax(cursor.at, "recursion limit: requests in requests"));
        }
        cursor.at += 1;
        self.mark_non_empty();
        self.open.push((level, true));
        self.keys = if level == JsonReadLevel::Request { Keys::None } else { Keys::Accounted };
        match level {
            JsonReadLevel::Group => self.groups.begin_resource(builder),
            JsonReadLevel::Scope => self.groups.begin_scope(builder),
            _ => {}
        }
        Ok(())
    }

    fn close(&mut self, builder: &mut Builder, level: JsonReadLevel) -> Parsed<()> {
        self.open.pop();
        match level {
            JsonReadLevel::Group => self.groups.end_resource(builder),
            JsonReadLevel::Request => self.keys.close(builder),
            _ => {}
        }
        Ok(())
    }

    /// Marks the innermost level as non-empty.
    fn mark_non_empty(&mut self) {
        if let Some((_, is_first)) = self.open.last_mut() {
            *is_first = false;
        }
    }
}

/// Returns whether a key belongs to logs, metrics or profiles, which a collector may write to the
/// same file.
fn is_other_signal(key: &[u8]) -> bool {
    let rest = key.strip_prefix(b"resource").or_else(|| key.strip_prefix(b"scope"));
    let signal = rest.map(|rest| rest.strip_prefix(b"_").unwrap_or(rest).to_ascii_lowercase());
    signal.is_some_and(|signal| matches!(&*signal, b"logs" | b"metrics" | b"profiles"))
}

/// Reads requests that fill the whole of `bytes`.
pub fn document(bytes: &[u8], builder: &mut Builder) -> Parsed<()> {
    let mut reader = OtlpJson::default();
    let (at, outcome) = reader.advance(Chunk { bytes, before: 0 }, builder, usize::MAX);
    let outcome = match outcome {
        Err(fault) if fault.is_truncated() => reader
            .end(Chunk { bytes: &bytes[at..], before: at }, builder)
            .map_err(|_| Fault::cut(bytes.len())),
        outcome => outcome,
    };
    reader.finish(builder);
    outcome
}

/// Parses a list of links from a standalone string, as in a Jaeger tag.
pub(crate) fn links_from_text(text: &str, interner: &mut Interner) -> Option<Vec<Link>> {
    let mut cursor = Cursor::new(text.as_bytes());
    let mut values = Values { interner, scratch: &mut Vec::new() };
    let links = links(&mut cursor, &mut values).ok()?;
    cursor.end().ok().map(|()| links)
}

/// Parses a list of attributes from a standalone string, as in a Jaeger tag.
pub(crate) fn attributes_from_text(text: &str, interner: &mut Interner) -> Option<Vec<Attribute>> {
    let mut cursor = Cursor::new(text.as_bytes());
    let mut values = Values { interner, scratch: &mut Vec::new() };
    let attributes = attributes(&mut cursor, &mut values).ok()?;
    cursor.end().ok().map(|()| attributes)
}
