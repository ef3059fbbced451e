//! Divides an input into lines, table rows and JSON values, chunk by chunk.

use memchr::{memchr, memchr_iter};
use raftlens_formats::internal::format::SkipCounts;

use super::document::{End, Index};
use super::large::{LargeDocument, MAX_VALUE_BYTES};
use super::layers::{Layers, indexed_text};
use super::sections::Section;
use super::table::Columns;
use super::{Context, Sink};

/// Turns the bytes of one input into records.
pub(crate) struct Unwrapper {
    layers: Layers,
    index: Index,
    large: LargeDocument,
    /// The columns, if the input is a table.
    columns: Option<Columns>,
    /// Whether a line that is too long is being skipped.
    is_in_long_line: bool,
    unread: SkipCounts,
}

impl Unwrapper {
    /// Prepares for the input that starts with `prefix`. `year` completes a time without one.
    pub(crate) fn new(prefix: &[u8], year: u64) -> Unwrapper {
        Unwrapper {
            layers: Layers::new(year),
            index: Index::default(),
            large: LargeDocument::default(),
            columns: Columns::find_header(prefix),
            is_in_long_line: false,
            unread: SkipCounts::default(),
        }
    }

    /// Passes the complete records of `bytes` to `sink`, and returns the number of bytes consumed.
    pub(crate) fn read(&mut self, bytes: &[u8], is_end: bool, sink: &mut dyn Sink) -> usize {
        let mut at = 0;
        while at < bytes.len()
            && let Some(length) = self.read_item(&bytes[at..], is_end, sink)
        {
            self.layers.line += memchr_iter(b'\n', &bytes[at..at + length]).count() as u64;
            at += length;
        }

        if is_end {
            self.unread.truncated += usize::from(self.large.is_open());
            self.layers.finish(sink);
        }
        at
    }

    /// Returns the counts of unusable records since the last call.
    pub(crate) fn take_skipped(&mut self) -> SkipCounts {
        std::mem::take(&mut self.unread)
    }

    /// Reads the next item, and returns its length; `None` if more input is needed.
    fn read_item(&mut self, bytes: &[u8], is_end: bool, sink: &mut dyn Sink) -> Option<usize> {
        if self.is_in_long_line {
            let end = memchr(b'\n', bytes);
            self.is_in_long_line = end.is_none();
            return Some(end.map_or(bytes.len(), |end| end + 1));
        }
        if self.large.is_open() {
            match self.large.step(bytes, is_end, &mut self.index, &mut self.layers, sink) {
                Ok(length) => return Some(length),
                Err(End::Cut) => return None,
                Err(_) => self.unread.truncated += 1,
            }
        }
        // A file that was truncated while it was open has NUL bytes in place of its old lines.
        if let zeros @ 1.. = bytes.iter().take_while(|byte| **byte == 0).count() {
            return Some(zeros);
        }

        if self.columns.as_ref().is_some_and(|columns| self.layers.line >= columns.line) {
            return self.read_row(bytes, is_end, sink);
        }
        let indent = bytes.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
        match begins_json(&bytes[indent..]) {
            Some(true) => self.read_json(bytes, indent, is_end, sink),
            None if !is_end && bytes.len() < MAX_VALUE_BYTES => None,
            _ => self.read_line(bytes, is_end, sink),
        }
    }

    fn read_line(&mut self, bytes: &[u8], is_end: bool, sink: &mut dyn Sink) -> Option<usize> {
        let end = memchr(b'\n', bytes);
        if end.unwrap_or(bytes.len()) > MAX_VALUE_BYTES {
            self.unread.skipped += 1;
            self.is_in_long_line = true;
            return Some(MAX_VALUE_BYTES);
        }

        let line = &bytes[..end.or(is_end.then_some(bytes.len()))?];
        let text = str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Into::into);
        self.layers.line(&text, Context::default(), sink);
        Some(bytes.len().min(line.len() + 1))
    }

    fn read_row(&mut self, bytes: &[u8], is_end: bool, sink: &mut dyn Sink) -> Option<usize> {
        let columns = self.columns.as_ref()?;
        let Some((cells, length)) = columns.row(bytes, is_end) else {
            // A quote that is never closed must not swallow the rest of the input.
            return if bytes.len() > MAX_VALUE_BYTES {
                self.read_line(bytes, is_end, sink)
            } else {
                None
            };
        };
        if columns.is_header(&cells) {
            return Some(length);
        }

        let named = columns.named(&cells);
        match named.len() > 1 && self.layers.row(&named, &Context::default(), sink) {
            true => Some(length),
            false => self.read_line(bytes, is_end, sink),
        }
    }

    /// Reads what begins like JSON, after `indent` bytes.
    fn read_json(
        &mut self,
        bytes: &[u8],
        indent: usize,
        is_end: bool,
        sink: &mut dyn Sink,
    ) -> Option<usize> {
        let json = &bytes[indent..];
        let end = self.index.read(json);
        let length = match end {
            End::Complete(length) | End::Invalid(length) => length,
            End::Cut if is_end => json.len(),
            End::Cut if json.len() < MAX_VALUE_BYTES => return None,
            End::Cut => {
                self.large.open(json[0]);
                return Some(indent + 1);
            }
        };

        // A line break or a comma may follow in the next chunk.
        let is_complete = end == End::Complete(length);
        let after = &json[length..];
        let separator = after.iter().position(|byte| !matches!(byte, b' ' | b'\t' | b','));
        let separator = separator.or(is_end.then_some(after.len()))?;
        let separator = separator + usize::from(after.get(separator) == Some(&b'\n'));

        // A damaged line is text, like one that only begins with an object.
        let is_line = memchr(b'\n', json[..length].trim_ascii_end()).is_none();
        if is_line && matches!(end, End::Invalid(_)) {
            return self.read_line(bytes, is_end, sink);
        }

        let text = indexed_text(&mut self.index, &json[..length]);
        let mut context = Context::default();
        self.layers.enter_section(&mut context);
        if !self.layers.document(&self.index, &text, &context, sink) {
            // The lines of a value without records need no second search.
            return match is_complete && !is_line {
                true => Some(indent + length + separator),
                false => self.read_line(bytes, is_end, sink),
            };
        }
        self.unread.truncated += usize::from(!is_complete);
        Some(indent + length + if is_complete { separator } else { 0 })
    }
}

/// Returns whether a text begins with a JSON object or array; `None` if it is too short to tell.
fn begins_json(bytes: &[u8]) -> Option<bool> {
    let (bracket, rest) = bytes.split_first()?;
    if !matches!(bracket, b'{' | b'[') {
        return Some(false);
    }

    // Many logs begin their lines with a time or a level in brackets.
    let next = rest.trim_ascii_start().first()?;
    Some(*next == b'"' || *bracket == b'[' && matches!(next, b'{' | b'['))
}

/// Returns whether `prefix` begins a table, a JSON document of several lines, a dump with sections
/// or lines that a container runtime split. Those must not be taken for wrapped lines.
pub(crate) fn has_structure(prefix: &[u8]) -> bool {
    let text = prefix.trim_ascii_start();
    let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let is_document = begins_json(text) == Some(true)
        && (text[0] == b'[' || matches!(first_line.trim_ascii_end(), [.., b'{' | b'[']));
    let is_header = |line: &[u8]| str::from_utf8(line).ok().and_then(Section::after).is_some();

    let has = |text: &str| memchr::memmem::find(prefix, text.as_bytes()).is_some();

    is_document
        || has(" stdout P ")
        || has(" stderr P ")
        || Columns::find_header(prefix).is_some()
        || text.split(|byte| *byte == b'\n').any(is_header)
}
