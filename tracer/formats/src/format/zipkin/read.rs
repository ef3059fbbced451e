//! Reads Zipkin's JSON: a list of spans, lists in a list, several lists one after another, or one span a
//! line. What is of version 1 is turned into version 2 by [`super::version_1`].
//!
//! Two halves of a call may share one id, and a half may say no start: both is settled when all of their
//! trace are there ([`together`](crate::format::together)). A list does not say when a trace is
//! complete, so of a long one those are handed out of which nothing came for a while.

use std::collections::HashSet;

use foldhash::fast::RandomState;

use super::raw_span::RawSpan;
use super::span::{OfService, into_span};
use super::version_1;
use crate::format::builder::Builder;
use crate::format::builder::report::Warning;
use crate::format::parse::ahead::Ahead;
use crate::format::parse::fault::{Fault, Parsed};
use crate::format::parse::json::Cursor;
use crate::format::reader::{Piece, Reader};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::threads::Threads;
use raftlens_model::{Attribute, TraceId, TraceSet, Value};

/// More lists in one another than any program writes.
const MAX_LEVELS: usize = 16;
/// After so many bytes of one list, spans are handed out before it ends.
const LIST_BYTES: usize = 2 << 20;
/// Of which traces are complete: those without a span in the last part of so many.
const LAST_PART: usize = 4;

/// Reads one span after another.
#[derive(Default)]
pub(crate) struct ZipkinJson {
    /// The lists that are open, each with whether nothing in it was read yet.
    open: Vec<bool>,
    /// Whether more spans of the same list may come.
    is_in_trace: bool,
    /// How many bytes were read since spans were handed out.
    bytes: usize,
    /// How many spans were read since then, and how many were not complete.
    spans: usize,
    left: usize,
    without_time: usize,
    ahead: Ahead<Option<OfService>>,
}

impl Reader for ZipkinJson {
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut cursor = Cursor::new(piece.bytes);
        while builder.traces.spans.len() < max_spans || !self.may_pause() {
            let before = cursor.at;
            if let Err(fault) = self.step(&mut cursor, piece.before, builder) {
                return (before, Err(fault));
            }
            self.bytes += cursor.at - before;
        }
        (cursor.at, Ok(()))
    }

    fn parse_ahead(&mut self, piece: Piece<'_>, threads: &Threads) {
        self.ahead.parse(piece, threads, |cursor, values, ()| {
            let raw = RawSpan::read(cursor).ok().filter(|it| !version_1::is_it(it))?;
            Some(into_span(raw, values.interner))
        });
    }

    fn is_inside(&self) -> bool {
        !self.open.is_empty()
    }

    fn finish(&mut self, builder: &mut Builder) {
        let without_time = std::mem::take(&mut self.without_time);
        builder.notice([Warning::WithoutTime(without_time)]);
    }

    /// The other half of a call may stand anywhere in its list.
    fn may_pause(&self) -> bool {
        // What is not complete is looked at again only when as much has come.
        !self.is_in_trace || self.bytes >= LIST_BYTES && self.spans >= self.left
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        let is_long = std::mem::take(&mut self.bytes) >= LIST_BYTES;
        (self.spans, self.left) = (0, 0);
        if !is_long || !self.is_in_trace {
            return builder.take_batch();
        }
        let spans = &builder.traces.spans;
        let last = spans.iter().skip(spans.len() - spans.len() / LAST_PART);
        let going_on: HashSet<TraceId, RandomState> = last.map(|it| it.trace_id).collect();
        if spans.iter().all(|it| going_on.contains(&it.trace_id)) {
            // What is longer than that is handed out in parts.
            return builder.take_batch();
        }
        let batch = builder.take_batch_without(|it| going_on.contains(&it.trace_id));
        self.left = builder.traces.spans.len();
        batch
    }
}

impl ZipkinJson {
    /// Reads one more thing. Nothing changes when that fails, so it can be tried again with more
    /// bytes.
    fn step(
        &mut self,
        cursor: &mut Cursor<'_>,
        before: usize,
        builder: &mut Builder,
    ) -> Parsed<()> {
        let next = match self.open.last() {
            None => cursor.next_document()?,
            Some(is_first) => match cursor.next_element(*is_first)? {
                true => cursor.peek()?,
                false => {
                    self.open.pop();
                    // What Zipkin's API returns is a list of traces.
                    self.is_in_trace &= self.open.len() != 1;
                    return Ok(());
                }
            },
        };
        match next {
            b'{' => match self.ahead.take(cursor, before) {
                Some(span) => self.take(span, builder),
                None => self.span(cursor, builder)?,
            },
            b'[' if self.open.len() == MAX_LEVELS => {
                return Err(Fault::syntax(cursor.at, "recursion limit: lists in lists"));
            }
            b'[' => {
                cursor.at += 1;
                self.went_on();
                self.open.push(true);
                return Ok(());
            }
            b'n' if !self.open.is_empty() => drop(cursor.null()?),
            _ => return Err(cursor.wrong_type("a Zipkin span, or a list of them")),
        }
        self.went_on();
        Ok(())
    }

    /// The innermost list has had something.
    fn went_on(&mut self) {
        if let Some(is_first) = self.open.last_mut() {
            *is_first = false;
        }
    }

    fn span(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        let raw = RawSpan::read(cursor)?;
        let mut take = |raw| {
            let span = into_span(raw, &mut builder.interner);
            self.take(span, builder);
        };
        match version_1::is_it(&raw) {
            true => version_1::sides(raw).into_iter().for_each(take),
            false => take(raw),
        }
        Ok(())
    }

    fn take(&mut self, span: Option<OfService>, builder: &mut Builder) {
        let Some(OfService { mut span, service, lacks_time }) = span else {
            builder.notices.without_id += 1;
            return;
        };
        let key = arcstr::literal!(SERVICE_NAME);
        span.resource = builder.resource(match service.is_empty() {
            true => Vec::new(),
            false => vec![Attribute { key, value: Value::Str(service) }],
        });
        builder.traces.spans.push(span);
        self.is_in_trace = true;
        self.spans += 1;
        self.without_time += usize::from(lacks_time);
    }
}
