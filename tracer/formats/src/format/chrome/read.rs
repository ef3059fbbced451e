//! Reads trace events from an array (whose closing bracket may be missing), an object with
//! `traceEvents`, a concatenation of these, or one event per line.
//!
//! Events are parsed one at a time. They may come in any order, so slices are assembled at the end
//! of each document. From a corrupt file, the slices that ended before the error are returned.
//!
//! Our own files are written trace by trace and have explicit parent ids, so a stream yields their
//! complete traces while it is still reading. For a large third-party file, it buffers the events
//! compactly and converts them incrementally afterwards ([`long_document`](super::long_document)).

use std::collections::VecDeque;

use crate::threads::Threads;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::document::Document;
use super::event::{Event, Last};
use super::long_document::LongDocument;
use crate::format::builder::Builder;
use crate::format::foreign_documents::Keys;
use crate::format::parse::ahead::Ahead;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::json::Cursor;
use crate::format::reader::Reader;

/// The reader's position in the document structure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Place {
    #[default]
    Between,
    /// In the object that has `traceEvents`.
    Object { is_first: bool },
    /// In the list of events.
    Events { is_first: bool, is_in_object: bool },
    /// Among events that are not in an array.
    Lines,
}

/// Incremental reader for trace events.
#[derive(Default)]
pub(crate) struct ChromeJson {
    place: Place,
    document: Document,
    /// Nesting depth below the outermost object, when searching it for documents.
    depth: Option<usize>,
    ahead: Ahead<Box<Event>>,
    last: Last,
    /// Key classification of the outermost object.
    keys: Keys,
    /// Finished documents whose conversion is deferred; `None` if deferring is not allowed.
    long: Option<VecDeque<LongDocument>>,
}

impl ChromeJson {
    /// Maximum depth at which nested documents are searched for.
    pub(crate) const MAX_DEPTH: usize = 2;

    /// Creates a reader for documents nested in an object, such as one per file of a build.
    pub(crate) fn for_nested_documents() -> Self {
        ChromeJson { depth: Some(0), ..ChromeJson::default() }
    }

    /// Returns the reader's position after an object closes.
    fn leave_object(&mut self, builder: &mut Builder) -> Place {
        let Some(depth @ 1..) = self.depth else {
            self.keys.close(builder);
            return Place::Between;
        };
        self.depth = Some(depth - 1);
        if self.document.events > 0 {
            self.end_complete_document(builder);
        }
        Place::Object { is_first: false }
    }

    /// Creates a reader for events without an enclosing array.
    pub(crate) fn for_lines() -> Self {
        ChromeJson { place: Place::Lines, ..ChromeJson::default() }
    }
}

impl Reader for ChromeJson {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut cursor = Cursor::new(chunk.bytes);
        let is_streamed = max_spans != usize::MAX;
        while !is_streamed || builder.traces.spans.len() < max_spans {
            let before = cursor.at;
            match self.step(&mut cursor, chunk.before, builder) {
                Ok(place) => self.place = place,
                Err(fault) => return (before, Err(fault)),
            }
            if is_streamed && self.document.is_own {
                self.document.finish_complete(builder);
            }
        }
        (cursor.at, Ok(()))
    }

    fn parse_ahead(&mut self, chunk: Chunk<'_>, threads: &Threads) {
        if matches!(self.place, Place::Events { .. } | Place::Lines) {
            self.ahead.parse(chunk, threads, |cursor, values, last| {
                Event::read(cursor, values, last).ok()
            });
        }
    }

    fn end(&mut self, rest: Chunk<'_>, _: &mut Builder) -> Parsed<()> {
        let text = rest.bytes.trim_ascii();
        let is_terminated = match self.place {
            Place::Between => text.is_empty(),
            Place::Lines => matches!(text, b"" | b"," | b"]"),
            // A killed process cannot write the closing bracket, or the event after a comma.
            Place::Events { is_in_object: false, .. } => matches!(text, b"" | b","),
            Place::Events { .. } | Place::Object { .. } => false,
        };
        if !is_terminated {
            return Err(Fault::cut(rest.bytes.len()));
        }
        self.document.is_terminated = true;
        Ok(())
    }

    fn finish(&mut self, builder: &mut Builder) {
        self.end_document(builder);
    }

    fn allow_deferred(&mut self) {
        self.long.get_or_insert_default();
    }

    fn has_deferred(&self) -> bool {
        self.long.as_ref().is_some_and(|queue| !queue.is_empty())
    }

    fn build_deferred(&mut self, builder: &mut Builder) -> Parsed<()> {
        let Some(long) = &mut self.long else { return Ok(()) };
        if let Some(first) = long.pop_front()
            && let Some(rest) = first.build_next(builder)?
        {
            long.push_front(rest);
        }
        Ok(())
    }

    fn may_pause(&self) -> bool {
        self.document.events == 0
    }
}

impl ChromeJson {
    /// Parses the next item and returns the new position.
    fn step(
        &mut self,
        cursor: &mut Cursor<'_>,
        before: usize,
        builder: &mut Builder,
    ) -> Parsed<Place> {
        match self.place {
            Place::Between => {
                let first = cursor.next_document()?;
                if !matches!(first, b'{' | b'[') {
                    return Err(cursor.unexpected("a list of trace events, or an object with them"));
                }
                // Each document has its own time origin.
                self.end_complete_document(builder);
                self.keys = Keys::None;
                cursor.at += 1;
                Ok(match first {
                    b'[' => Place::Events { is_first: true, is_in_object: false },
                    _ => Place::Object { is_first: true },
                })
            }
            Place::Object { is_first } => {
                let Some(key) = cursor.next_key(is_first)? else {
                    return Ok(self.leave_object(builder));
                };
                match &*key {
                    b"traceEvents" => self.keys = Keys::Accounted,
                    _ => self.keys.skip(),
                }
                match &*key {
                    b"traceEvents" if cursor.peek()? == b'[' => {
                        cursor.at += 1;
                        return Ok(Place::Events { is_first: true, is_in_object: true });
                    }
                    b"traceEvents" if !cursor.null()? => {
                        return Err(cursor.wrong_type("a list of trace events"));
                    }
                    b"traceEvents" => {}
                    b"baseTimeNanoseconds" => self.document.take_base(cursor)?,
                    b"otherData" => self.document.take_anchor(cursor, &mut builder.values())?,
                    _ if self.depth.is_some_and(|depth| depth < Self::MAX_DEPTH)
                        && cursor.peek()? == b'{' =>
                    {
                        cursor.at += 1;
                        self.depth = self.depth.map(|depth| depth + 1);
                        return Ok(Place::Object { is_first: true });
                    }
                    _ => cursor.skip()?,
                }
                Ok(Place::Object { is_first: false })
            }
            Place::Events { is_first, is_in_object } => {
                if !next_event(cursor, is_first)? {
                    return Ok(match is_in_object {
                        true => Place::Object { is_first: false },
                        false => Place::Between,
                    });
                }
                self.event(cursor, before, builder)?;
                Ok(Place::Events { is_first: false, is_in_object })
            }
            Place::Lines => {
                cursor.next_document()?;
                self.event(cursor, before, builder)?;
                Ok(Place::Lines)
            }
        }
    }

    /// Parses the next event. `before` is the input offset of the cursor's bytes.
    fn event(
        &mut self,
        cursor: &mut Cursor<'_>,
        before: usize,
        builder: &mut Builder,
    ) -> Parsed<()> {
        cursor.peek()?;
        let event = match self.ahead.take(cursor, before) {
            Some(event) => event,
            None => Event::read(cursor, &mut builder.values(), &mut self.last)?,
        };
        self.document.add(event, cursor.at, self.long.is_some())
    }

    /// Converts the document to spans, or defers that if it is large.
    fn end_document(&mut self, builder: &mut Builder) {
        let mut document = std::mem::take(&mut self.document);
        match (document.packed.take(), &mut self.long) {
            (Some(packed), Some(long)) => long.push_back(LongDocument::new(document, packed)),
            _ => document.finish(builder),
        }
    }

    /// Like `end_document`, for a document that ended properly.
    fn end_complete_document(&mut self, builder: &mut Builder) {
        self.document.is_terminated = true;
        self.end_document(builder);
    }
}

/// Like [`Cursor::next_element`], but accepts a trailing comma, which many producers write, and events
/// without commas, as I/O tracers write them.
fn next_event(cursor: &mut Cursor<'_>, is_first: bool) -> Parsed<bool> {
    if cursor.peek()? == b'{' {
        return Ok(true);
    }
    if !is_first && cursor.peek()? == b',' {
        cursor.at += 1;
        return match cursor.peek()? {
            b']' => cursor.next_element(true),
            b',' => Err(cursor.unexpected("another event after the comma")),
            _ => Ok(true),
        };
    }
    cursor.next_element(is_first)
}
