//! Reads JSON documents embedded in other text: program output, log prefixes, HTTP response headers
//! or a pasted shell prompt.

use memchr::{memchr, memmem};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::{KINDS, Kind};
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::json::Cursor;
use crate::format::parse::loose::LenientParser;
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::Reader;

/// Returns the offset and kind of the first trace document in `text`.
pub(super) fn first_document(text: &[u8]) -> Option<(usize, &'static Kind)> {
    let mut at = 0;
    while let Some(next) = memchr(b'{', &text[at..]) {
        let start = at + next;
        let prefix = InputPrefix::new(&text[start..]);
        // An empty object may be anything.
        let is_empty = text[start + 1..].trim_ascii_start().starts_with(b"}");
        // A store's log is read as a whole, including the lines in between.
        let is_document = |kind: &&Kind| !matches!(kind.name, EMBEDDED | STORE_LOG);
        let is_match = |kind: &&Kind| !is_empty && is_document(kind) && (kind.recognizes)(&prefix);
        if let Some(kind) = KINDS.iter().copied().find(is_match) {
            return Some((start, kind));
        }
        // A line may hold more documents, but rarely many.
        at = start + 1;
        if start > MAX_BYTES {
            break;
        }
    }
    None
}

/// Name of this reader in the table of kinds.
pub(super) const EMBEDDED: &str = "JSON embedded in text";
/// Name of the store log reader in the table of kinds.
pub const STORE_LOG: &str = "the log of a store";
/// Maximum number of bytes searched for the first document.
const MAX_BYTES: usize = 64 << 10;

/// Finds embedded documents and delegates each to the reader for its kind.
pub struct EmbeddedJson {
    inner: Option<Box<dyn Reader>>,
    line: EmbeddedLine,
}

/// State of the current line. Lines without a usable document and corrupt lines are counted.
#[derive(Default)]
struct EmbeddedLine {
    has_text: bool,
    has_document: bool,
    is_damaged: bool,
}

impl EmbeddedLine {
    /// Skips `text`, and ends a line at each of its line breaks.
    fn skip(&mut self, text: &[u8], builder: &mut Builder) {
        for part in text.split_inclusive(|byte| *byte == b'\n') {
            // The brackets and commas of a list of documents are no content.
            self.has_text |= part.iter().any(|byte| !b"[], \t\r\n".contains(byte));
            // The end of a JSON document whose start is missing.
            self.is_damaged |= memmem::find(part, b"]}").is_some();
            if part.ends_with(b"\n") {
                let EmbeddedLine { has_text, has_document, is_damaged } = std::mem::take(self);
                builder.notices.no_spans += usize::from(is_damaged || has_text && !has_document);
            }
        }
    }
}

impl EmbeddedJson {
    /// Creates a reader for documents of the same kind as the first one in `prefix`.
    pub(super) fn new(prefix: &[u8]) -> Self {
        let inner = first_document(prefix).map(|(_, kind)| (kind.reader)(prefix));
        EmbeddedJson { inner, line: EmbeddedLine::default() }
    }

    /// Creates a reader that passes each document to `inner`.
    pub fn of(inner: Box<dyn Reader>) -> Self {
        EmbeddedJson { inner: Some(inner), line: EmbeddedLine::default() }
    }
}

impl Reader for EmbeddedJson {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let Some(inner) = &mut self.inner else {
            return (0, Err(Fault::invalid(0, "the first 64 KB hold no trace document")));
        };
        let mut cursor = Cursor::new(chunk.bytes);
        while builder.traces.spans.len() < max_spans || !inner.may_pause() {
            let Some(next) = memchr(b'{', &chunk.bytes[cursor.at..]) else {
                self.line.skip(&chunk.bytes[cursor.at..], builder);
                return (chunk.bytes.len(), Err(Fault::cut(chunk.bytes.len())));
            };
            let start = cursor.at + next;
            self.line.skip(&chunk.bytes[cursor.at..start], builder);
            cursor = Cursor::new(chunk.bytes);
            cursor.at = start;
            let outcome = cursor.skip().or_else(|fault| match fault.is_truncated() {
                true => Err(fault),
                false => {
                    // Not JSON: an object printed by Node.js, or a brace in prose.
                    let mut text = LenientParser::new(chunk.bytes, start, &mut builder.interner);
                    text.value()?;
                    cursor.at = text.at;
                    Ok(())
                }
            });
            match outcome {
                Ok(()) => {}
                Err(fault) if fault.is_truncated() => return (start, Err(fault)),
                Err(_) => {
                    self.line.has_text = true;
                    self.line.is_damaged |= chunk.bytes[start..].starts_with(b"{\"");
                    cursor.at = start + 1;
                    continue;
                }
            }
            let document =
                Chunk { bytes: &chunk.bytes[start..cursor.at], before: chunk.before + start };
            let (counted, spans) = (builder.notices.no_spans, builder.whole_spans());
            let (_, outcome) = inner.advance(document, builder, usize::MAX);
            // An unusable document is counted with its line, which may have many of them.
            if builder.notices.no_spans > counted && builder.whole_spans() == spans {
                builder.notices.no_spans = counted;
                self.line.is_damaged = true;
            } else {
                self.line.has_document = true;
            }
            match outcome {
                Err(mut fault) if !fault.is_truncated() => {
                    fault.at += start;
                    return (start, Err(fault));
                }
                _ => {}
            }
        }
        (cursor.at, Ok(()))
    }

    /// An incomplete document may be a sentence with a brace, so it is counted and not an error.
    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line.skip(rest.bytes, builder);
        self.line.skip(b"\n", builder);
        match &mut self.inner {
            Some(inner) => inner.end(Chunk { bytes: b"", before: 0 }, builder),
            None => Ok(()),
        }
    }

    fn finish(&mut self, builder: &mut Builder) {
        if let Some(inner) = &mut self.inner {
            inner.finish(builder);
        }
    }

    fn may_pause(&self) -> bool {
        self.inner.as_ref().is_none_or(|inner| inner.may_pause())
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        match &mut self.inner {
            Some(inner) => inner.take_batch(builder),
            None => builder.take_batch(),
        }
    }
}
