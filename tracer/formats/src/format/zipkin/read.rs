//! Reads Zipkin JSON: an array of spans, nested or concatenated arrays, or one span per line.
//! [`super::version_1`] converts version 1 spans to version 2.
//!
//! The client and server side of a call may share a span id, and either may lack a start time. Both
//! cases are resolved once the trace is complete ([`together`](crate::format::complete)). An array
//! does not mark the end of a trace, so from a long array, traces without recent spans are emitted.

use std::collections::HashSet;

use crate::threads::Threads;
use foldhash::fast::RandomState;
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, TraceId, TraceSet, Value};

use super::raw_span::RawSpan;
use super::span::{OfService, into_span};
use super::version_1;
use crate::format::builder::Builder;
use crate::format::builder::report::Warning;
use crate::format::parse::ahead::Ahead;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::json::Cursor;
use crate::format::reader::Reader;

/// Maximum array nesting, well above what any producer writes.
const MAX_LEVELS: usize = 16;
/// Bytes of one array after which spans are emitted before it ends.
const LIST_BYTES: usize = 2 << 20;
/// A trace counts as complete if it has no span in the last 1/N of the spans.
const LAST_PART: usize = 4;

/// Incremental reader for Zipkin JSON.
#[derive(Default)]
pub(crate) struct ZipkinJson {
    /// Stack of open arrays, each with whether it is still empty.
    open: Vec<bool>,
    /// Whether more spans of the same list may come.
    is_in_trace: bool,
    /// Bytes read since the last batch.
    bytes: usize,
    /// Spans read since the last batch, and spans that were held back from it.
    spans: usize,
    left: usize,
    without_time: usize,
    ahead: Ahead<Option<OfService>>,
}

impl Reader for ZipkinJson {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut cursor = Cursor::new(chunk.bytes);
        while builder.traces.spans.len() < max_spans || !self.may_pause() {
            let before = cursor.at;
            if let Err(fault) = self.step(&mut cursor, chunk.before, builder) {
                return (before, Err(fault));
            }
            self.bytes += cursor.at - before;
        }
        (cursor.at, Ok(()))
    }

    fn parse_ahead(&mut self, chunk: Chunk<'_>, threads: &Threads) {
        self.ahead.parse(chunk, threads, |cursor, values, ()| {
            let raw = cursor.value().ok().filter(|span| !version_1::is_version_1(span))?;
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

    /// The other side of a call may be anywhere in its array.
    fn may_pause(&self) -> bool {
        // Rescan incomplete spans only after as many new ones have arrived, to amortize the cost.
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
        let going_on: HashSet<TraceId, RandomState> = last.map(|span| span.trace_id).collect();
        if spans.iter().all(|span| going_on.contains(&span.trace_id)) {
            // A longer trace is emitted in parts.
            return builder.take_batch();
        }
        let batch = builder.take_batch_without(|span| going_on.contains(&span.trace_id));
        self.left = builder.traces.spans.len();
        batch
    }
}

impl ZipkinJson {
    /// Parses the next item. On failure the state is unchanged, so the call can be retried with
    /// more bytes.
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
                    // Zipkin's API returns an array of traces.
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
                self.mark_non_empty();
                self.open.push(true);
                return Ok(());
            }
            b'n' if !self.open.is_empty() => drop(cursor.null()?),
            _ => return Err(cursor.wrong_type("a Zipkin span, or a list of them")),
        }
        self.mark_non_empty();
        Ok(())
    }

    /// Marks the innermost array as non-empty.
    fn mark_non_empty(&mut self) {
        if let Some(is_first) = self.open.last_mut() {
            *is_first = false;
        }
    }

    fn span(&mut self, cursor: &mut Cursor<'_>, builder: &mut Builder) -> Parsed<()> {
        let raw: RawSpan<'_> = cursor.value()?;
        let mut take = |raw| {
            let span = into_span(raw, &mut builder.interner);
            self.take(span, builder);
        };
        match version_1::is_version_1(&raw) {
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
