//! The interface of a format reader, which consumes the input in chunks and adds spans to a
//! [`Builder`].

use std::ops::Range;

use crate::threads::Threads;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{TraceSet, Value};

use super::builder::Builder;
use super::parse::chunk::Chunk;
use super::parse::loose::LenientParser;

/// An incremental reader for one format.
pub trait Reader: Send {
    /// Parses `chunk` into `builder` until that has `max_spans` spans or a fault occurs. Reaching
    /// the end of the chunk is always a fault ([`Fault::cut`]). Returns the number of bytes
    /// consumed; the next chunk starts there.
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>);

    /// Handles the end of the input. `rest` is what [`advance`](Self::advance) did not consume.
    ///
    /// # Errors
    ///
    /// Returns a fault if the input may not end here.
    fn end(&mut self, rest: Chunk<'_>, _builder: &mut Builder) -> Parsed<()> {
        // A fragment of an array may end with a comma.
        let is_blank = |byte: &u8| byte.is_ascii_whitespace() || *byte == b',';
        match !self.is_inside() && rest.bytes.iter().all(is_blank) {
            true => Ok(()),
            false => Err(Fault::cut(rest.bytes.len())),
        }
    }

    /// Returns whether the reader is inside an unfinished item.
    fn is_inside(&self) -> bool {
        false
    }

    /// Flushes buffered data to the builder, after the end of the input or a fault.
    fn finish(&mut self, _builder: &mut Builder) {}

    /// Returns whether a batch may end here. Related data, such as the spans of a Jaeger trace and
    /// the processes that follow them, must be complete first.
    fn may_pause(&self) -> bool {
        true
    }

    /// Returns whether the reader is at an item boundary, from which a new reader would behave
    /// identically.
    fn is_between_items(&self) -> bool {
        false
    }

    /// Guesses the offset of the first item boundary in `bytes`, which may start anywhere.
    fn item_end(&self, _bytes: &[u8]) -> Option<usize> {
        None
    }

    /// Optionally parses `chunk` on other threads, so that [`advance`](Self::advance) can reuse the
    /// results.
    fn parse_ahead(&mut self, _chunk: Chunk<'_>, _threads: &Threads) {}

    /// Allows the reader to defer building spans; the caller will call
    /// [`build_deferred`](Self::build_deferred).
    fn allow_deferred(&mut self) {}

    /// Returns whether deferred spans remain.
    fn has_deferred(&self) -> bool {
        false
    }

    /// Builds some of the deferred spans.
    fn build_deferred(&mut self, _builder: &mut Builder) -> Parsed<()> {
        Ok(())
    }

    /// Returns the spans read so far as a batch.
    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        builder.take_batch()
    }
}

/// Implements [`Reader::advance`] for a format of lines: passes each complete line to `read_line`,
/// without its line feed.
pub fn advance_by_lines(
    chunk: Chunk<'_>,
    builder: &mut Builder,
    max_spans: usize,
    mut read_line: impl FnMut(&[u8], &mut Builder),
) -> (usize, Parsed<()>) {
    let mut at = 0;
    while builder.traces.spans.len() < max_spans {
        let Some(length) = memchr::memchr(b'\n', &chunk.bytes[at..]) else {
            return (at, Err(Fault::cut(chunk.bytes.len())));
        };
        read_line(&chunk.bytes[at..at + length], builder);
        at += length + 1;
    }
    (at, Ok(()))
}

/// Implements [`Reader::advance`] for a sequence of objects: passes each complete one to `read_object`.
pub fn advance_by_objects(
    chunk: Chunk<'_>,
    builder: &mut Builder,
    max_spans: usize,
    mut read_object: impl FnMut(Option<Value>, &mut Builder),
) -> (usize, Parsed<()>) {
    let mut at = 0;
    while builder.traces.spans.len() < max_spans {
        at = separators(chunk.bytes, at).end;
        let mut text = LenientParser::new(chunk.bytes, at, &mut builder.interner);
        let value = match text.value() {
            Ok(value) => value,
            Err(fault) => return (at, Err(fault)),
        };

        at = text.at;
        read_object(value, builder);
    }
    (at, Ok(()))
}

/// Returns the bytes from `at` to the next object: commas, and enclosing arrays, which may be truncated.
pub fn separators(bytes: &[u8], mut at: usize) -> Range<usize> {
    // Some producers write a literal `\n` between objects instead of a line break.
    while bytes.get(at..at + 2) == Some(b"\\n") {
        at += 2;
    }

    let is_between = |byte: &u8| {
        matches!(byte, b'[' | b']' | b',' | b';' | 0xef | 0xbb | 0xbf) || byte.is_ascii_whitespace()
    };
    let rest = bytes.get(at..).unwrap_or_default();
    at..at + rest.iter().position(|byte| !is_between(byte)).unwrap_or(rest.len())
}
