//! Reads documents that stand among other lines: what a program printed beside its spans, what a logger
//! put before each line, the headers of a reply, or a prompt that was copied along.

use memchr::{memchr, memmem};

use super::builder::Builder;
use super::detect::{Beginning, KINDS, Kind};
use super::parse::fault::{Fault, Parsed};
use super::parse::json::Cursor;
use super::parse::loose::Loose;
use super::reader::{Piece, Reader};
use raftlens_model::TraceSet;

/// Where the first document with traces in `text` begins, and what it is.
pub(super) fn first_document(text: &[u8]) -> Option<(usize, &'static Kind)> {
    let mut at = 0;
    while let Some(next) = memchr(b'{', &text[at..]) {
        let start = at + next;
        let beginning = Beginning::new(&text[start..]);
        // An empty object may be anything.
        let is_empty = text[start + 1..].trim_ascii_start().starts_with(b"}");
        // Lines of a store's log are read with those between them.
        let is_document = |kind: &&Kind| !matches!(kind.name, AMONG | STORE_LOG);
        let is_it = |kind: &&Kind| !is_empty && is_document(kind) && (kind.is_it)(&beginning);
        if let Some(kind) = KINDS.iter().find(is_it) {
            return Some((start, kind));
        }
        // The line may have another one, but rarely more than a few.
        at = start + 1;
        if start > MAX_BYTES {
            break;
        }
    }
    None
}

/// What the table calls this reader.
pub(super) const AMONG: &str = "JSON among other lines";
/// What it calls that of a store's log.
pub(super) const STORE_LOG: &str = "the log of a store";
/// How far the first document is looked for.
const MAX_BYTES: usize = 64 << 10;

/// Finds the documents, and has them read by the reader of their kind.
pub(super) struct AmongText {
    inner: Option<Box<dyn Reader>>,
    line: Line,
}

/// What the current line holds. One without a usable document is counted, and so is a damaged one.
#[derive(Default)]
struct Line {
    has_text: bool,
    has_document: bool,
    is_damaged: bool,
}

impl Line {
    /// Skips `text`, and ends a line at each of its line breaks.
    fn skip(&mut self, text: &[u8], builder: &mut Builder) {
        for part in text.split_inclusive(|byte| *byte == b'\n') {
            // The brackets and commas of a list of documents are no content.
            self.has_text |= part.iter().any(|byte| !b"[], \t\r\n".contains(byte));
            // The end of a JSON document whose start is missing.
            self.is_damaged |= memmem::find(part, b"]}").is_some();
            if part.ends_with(b"\n") {
                let Line { has_text, has_document, is_damaged } = std::mem::take(self);
                builder.notices.no_spans += usize::from(is_damaged || has_text && !has_document);
            }
        }
    }
}

impl AmongText {
    /// Reads documents of the kind that the first one in `prefix` is of.
    pub(super) fn new(prefix: &[u8]) -> Self {
        let inner = first_document(prefix).map(|(_, kind)| (kind.reader)(prefix));
        AmongText { inner, line: Line::default() }
    }
}

impl Reader for AmongText {
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let Some(inner) = &mut self.inner else { return (piece.bytes.len(), Ok(())) };
        let mut cursor = Cursor::new(piece.bytes);
        while builder.traces.spans.len() < max_spans || !inner.may_pause() {
            let Some(next) = memchr(b'{', &piece.bytes[cursor.at..]) else {
                self.line.skip(&piece.bytes[cursor.at..], builder);
                return (piece.bytes.len(), Err(Fault::cut(piece.bytes.len())));
            };
            let start = cursor.at + next;
            self.line.skip(&piece.bytes[cursor.at..start], builder);
            cursor = Cursor::new(piece.bytes);
            cursor.at = start;
            let outcome = cursor.skip().or_else(|fault| match fault.is_cut() {
                true => Err(fault),
                false => {
                    // No JSON: an object as Node.js prints it, or a brace in a sentence.
                    let mut text = Loose::new(piece.bytes, start, &mut builder.interner);
                    text.value()?;
                    cursor.at = text.at;
                    Ok(())
                }
            });
            match outcome {
                Ok(()) => {}
                Err(fault) if fault.is_cut() => return (start, Err(fault)),
                Err(_) => {
                    self.line.has_text = true;
                    self.line.is_damaged |= piece.bytes[start..].starts_with(b"{\"");
                    cursor.at = start + 1;
                    continue;
                }
            }
            let document =
                Piece { bytes: &piece.bytes[start..cursor.at], before: piece.before + start };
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
                Err(mut fault) if !fault.is_cut() => {
                    fault.at += start;
                    return (start, Err(fault));
                }
                _ => {}
            }
        }
        (cursor.at, Ok(()))
    }

    /// An incomplete document may be a sentence with a brace, so it is counted and not an error.
    fn end(&mut self, rest: Piece<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line.skip(rest.bytes, builder);
        self.line.skip(b"\n", builder);
        match &mut self.inner {
            Some(inner) => inner.end(Piece { bytes: b"", before: 0 }, builder),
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
