//! Reads Jaeger JSON: `{"data":[trace]}`, `{"data":trace}`, a bare trace, an array of traces, or a
//! concatenation of these.
//!
//! Spans are parsed one at a time, so a trace may have any size. Processes may precede or follow
//! the spans, and are resolved at the end of the trace.

use std::collections::HashMap;

use memchr::{memchr, memmem, memrchr};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{ArcStr, Attribute, Value};

use super::span::{JaegerRawSpan, Tag, attributes_of, into_span, tags};
use super::tags::UNKNOWN_SERVICE;
use crate::format::builder::Builder;
use crate::format::foreign_documents::Keys;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::json::Cursor;
use crate::format::parse::plain::Text;
use crate::format::reader::Reader;

/// Maximum document nesting, well above what any producer writes.
const MAX_LEVELS: usize = 16;
/// Bytes allowed for the trace id and whitespace before a trace's spans.
const BEFORE_SPANS_BYTES: usize = 256;

/// A batch takes the whole of a document of up to this many spans, a few megabytes.
const SMALL_DOCUMENT_SPANS: usize = 4_096;

/// The reader's position in the document structure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JaegerLevel {
    /// A list of traces.
    Traces,
    /// A trace, or the envelope whose `data` holds traces.
    Trace,
    /// The spans of a trace.
    Spans,
}

impl JaegerLevel {
    fn expected(self) -> &'static str {
        match self {
            JaegerLevel::Traces => "a list of Jaeger traces",
            JaegerLevel::Trace => "a Jaeger trace with spans and processes",
            JaegerLevel::Spans => "a list of Jaeger spans",
        }
    }

    fn is_list(self) -> bool {
        self != JaegerLevel::Trace
    }
}

/// A span's reference to its process.
#[derive(Clone, Copy)]
enum ProcessOf {
    /// An index into this trace's process names.
    Reference(u32),
    Inline(u32),
}

/// Incremental reader for Jaeger JSON.
#[derive(Default)]
pub(crate) struct JaegerJson {
    /// Stack of open levels, each with whether it is still empty.
    open: Vec<(JaegerLevel, bool)>,
    /// The index of each span of this trace, with the process that it names.
    users: Vec<(usize, ProcessOf)>,
    /// The process names that this trace's spans use.
    names: Vec<String>,
    /// The processes of this trace, as indexes of resources.
    processes: HashMap<String, u32>,
    /// Key classification of the innermost trace, or of the envelope.
    keys: Keys,
    /// Whether a whole document has been read, so that any further input is a series of them.
    has_ended_document: bool,
    /// The number of spans that the current document has had.
    spans_in_document: usize,
}

impl Reader for JaegerJson {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut cursor = Cursor::new(chunk.bytes);
        while builder.traces.spans.len() < max_spans || !self.may_pause() {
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

    fn finish(&mut self, builder: &mut Builder) {
        self.assign_processes(builder);
    }

    fn is_between_items(&self) -> bool {
        if self.has_ended_document {
            return self.open.is_empty();
        }
        self.open.last() == Some(&(JaegerLevel::Traces, false))
    }

    /// Finds the comma before a trace that has no object before its spans, as Jaeger writes them. Among
    /// several documents, finds the end of a line.
    fn item_end(&self, bytes: &[u8]) -> Option<usize> {
        if self.has_ended_document {
            return memchr(b'\n', bytes);
        }

        memmem::find_iter(bytes, b"\"spans\":").find_map(|key| {
            let near = key.saturating_sub(BEFORE_SPANS_BYTES);
            let brace = near + memrchr(b'{', &bytes[near..key])?;
            bytes[..brace].trim_ascii_end().strip_suffix(b",").map(<[u8]>::len)
        })
    }

    /// A trace is never split. Nor is a small document among several, since sections begin between those.
    fn may_pause(&self) -> bool {
        let is_in_small_document =
            !self.open.is_empty() && self.spans_in_document < SMALL_DOCUMENT_SPANS;
        self.users.is_empty() && !(self.has_ended_document && is_in_small_document)
    }
}

impl JaegerJson {
    /// Parses the next item. On failure the state is unchanged, so the call can be retried with
    /// more bytes.
    fn step(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        let Some((level, is_first)) = self.open.last().copied() else {
            return match cursor.next_document()? {
                b'[' => self.open_value(cursor, JaegerLevel::Traces),
                b'{' => self.open_value(cursor, JaegerLevel::Trace),
                _ => Err(cursor.unexpected("a Jaeger trace, or a list of them")),
            };
        };
        if level.is_list() {
            return match cursor.next_element(is_first)? {
                true if level == JaegerLevel::Spans => {
                    self.span(cursor, builder).inspect(|()| self.spans_in_document += 1)
                }
                true => self.open_value(cursor, JaegerLevel::Trace),
                false => self.close(level, builder),
            };
        }
        let Some(key) = cursor.next_key(is_first)? else { return self.close(level, builder) };
        match &*key {
            b"data" => {
                let is_list = cursor.peek()? == b'[';
                return self.open_value(
                    cursor,
                    if is_list { JaegerLevel::Traces } else { JaegerLevel::Trace },
                );
            }
            b"spans" => return self.open_value(cursor, JaegerLevel::Spans),
            b"processes" => self.take_processes(cursor, builder)?,
            b"errors" => {
                let errors = cursor.value()?;
                builder.notices.reply_error = reply_error(&errors);
            }
            _ => {
                cursor.skip()?;
                self.keys.skip();
            }
        }
        self.mark_non_empty();
        Ok(())
    }

    /// Opens the next object or array, or skips a `null`.
    fn open_value(&mut self, cursor: &mut Cursor<'_>, level: JaegerLevel) -> Parsed<()> {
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
            return Err(Fault::syntax(cursor.at, "recursion limit: traces in traces"));
        }
        cursor.at += 1;
        self.mark_non_empty();
        self.open.push((level, true));
        self.keys = if level == JaegerLevel::Trace { Keys::None } else { Keys::Accounted };
        Ok(())
    }

    fn close(&mut self, level: JaegerLevel, builder: &mut Builder) -> Parsed<()> {
        self.open.pop();
        if self.open.is_empty() {
            (self.has_ended_document, self.spans_in_document) = (true, 0);
        }
        if level == JaegerLevel::Trace {
            self.assign_processes(builder);
            self.keys.close(builder);
        }
        Ok(())
    }

    /// Marks the innermost level as non-empty.
    fn mark_non_empty(&mut self) {
        if let Some((_, is_first)) = self.open.last_mut() {
            *is_first = false;
        }
    }

    fn span(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        if cursor.null()? {
            self.mark_non_empty();
            return Ok(());
        }
        let mut raw = JaegerRawSpan::read(cursor)?;
        self.mark_non_empty();
        let process = match raw.process.take() {
            Some(process) => ProcessOf::Inline(resource(builder, process)),
            None => ProcessOf::Reference(self.name(&raw.process_id.0)),
        };
        match into_span(raw, builder) {
            Some(span) => {
                self.users.push((builder.traces.spans.len(), process));
                builder.traces.spans.push(span);
            }
            None => builder.notices.without_id += 1,
        }
        Ok(())
    }

    /// Returns the index of a process name in this trace, which has few of them.
    fn name(&mut self, name: &str) -> u32 {
        let known = self.names.iter().rposition(|alias| alias == name);
        let place = known.unwrap_or_else(|| {
            self.names.push(name.to_owned());
            self.names.len() - 1
        });
        place as u32
    }

    fn take_processes(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        let mut processes = Vec::new();
        cursor.named("an object of processes", |cursor, name| {
            processes.push((name, RawProcess::read(cursor)?));
            Ok(())
        })?;
        for (name, process) in processes {
            let index = resource(builder, process);
            self.processes.insert(name.0.into_owned(), index);
        }
        Ok(())
    }

    fn assign_processes(&mut self, builder: &mut Builder) {
        let of_name = |name: String| match self.processes.get(&name) {
            Some(resource) => *resource,
            None => builder.resource(Vec::new()),
        };
        let named: Vec<u32> = self.names.drain(..).map(of_name).collect();
        for (index, process) in self.users.drain(..) {
            builder.traces.spans[index].resource = match process {
                ProcessOf::Inline(resource) => resource,
                ProcessOf::Reference(place) => named[place as usize],
            };
        }
        self.processes.clear();
    }
}

/// Returns the error in a Jaeger API response: `{"code":404,"msg":"trace not found"}`.
fn reply_error(errors: &serde_json::Value) -> Option<String> {
    let first = errors.as_array().and_then(|list| list.first()).unwrap_or(errors);
    let error_message = first.get("msg").unwrap_or(first);
    let text = error_message.as_str().map_or_else(|| error_message.to_string(), str::to_owned);
    match (error_message.is_null(), first.get("code").and_then(serde_json::Value::as_i64)) {
        (true, _) => None,
        (false, Some(code)) => Some(format!("{text} ({code})")),
        (false, None) => Some(text),
    }
}

/// A parsed process, before conversion to a resource.
#[derive(Default)]
pub(super) struct RawProcess<'a> {
    service_name: Text<'a>,
    tags: Vec<Tag<'a>>,
}

impl<'a> RawProcess<'a> {
    pub(super) fn read(cursor: &mut Cursor<'a>) -> Parsed<Self> {
        let mut process = RawProcess::default();
        cursor.object("a process with serviceName", |cursor, key| {
            match key {
                b"serviceName" => process.service_name = cursor.label()?,
                b"tags" => process.tags = tags(cursor)?,
                _ => cursor.skip()?,
            }
            Ok(())
        })?;
        Ok(process)
    }
}

/// The index of the resource that `process` describes.
fn resource(builder: &mut Builder, process: RawProcess<'_>) -> u32 {
    let name = &*process.service_name.0;
    let mut attributes = Vec::new();
    if !name.is_empty() && name != UNKNOWN_SERVICE {
        let value = Value::Str(builder.interner.text(name));
        attributes.push(Attribute { key: ArcStr::from(SERVICE_NAME), value });
    }
    let rest = attributes_of(process.tags, &mut builder.interner);
    attributes.extend(rest);
    builder.resource(attributes)
}
