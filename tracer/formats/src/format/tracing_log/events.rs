//! Gives the ordinary events of a `tracing` log to the spans that they were logged in.
//!
//! A line names its span and that span's fields, but has no ID. An event therefore goes to the one span
//! of that name which was open at the time and has those fields. If several were, it stays a skipped
//! line: a message of another request would explain the wrong wait. Only the event of
//! `#[instrument(err)]` is known to be the last of its span.
//!
//! As in `tracing-opentelemetry`, an ERROR event fails its span.

use std::collections::HashMap;

use raftlens_model::{ArcStr, Attribute, Span, SpanEvent, Status, Value};

use super::scope::Path;
use super::tree::{LOGGING_NS, earliest_ns};
use crate::format::builder::Builder;

/// Maximum number of later spans that are examined for one event. It bounds CPU time on crafted input.
const MAX_OPEN_SPANS: usize = 256;
/// The messages that `FmtSpan` logs itself, at the level of the span.
const LIFECYCLE: [&str; 4] = ["new", "enter", "exit", "close"];

/// What an ordinary event says.
pub(super) struct Message {
    text: ArcStr,
    /// Whether the text is the field `error` of an event without a message.
    is_exception: bool,
    /// Whether the level is ERROR.
    is_error: bool,
}

impl Message {
    /// Parses an event as the text format prints it. Returns `None` if it is empty or only marks a
    /// span's lifecycle.
    pub(super) fn parse(text: &str, is_error: bool) -> Option<Message> {
        if text.is_empty() || LIFECYCLE.contains(&text) {
            return None;
        }

        let error = text.strip_prefix("error=");
        Some(Message {
            text: error.unwrap_or(text).into(),
            is_exception: error.is_some(),
            is_error,
        })
    }

    /// Returns the span event, which for a bare error follows OpenTelemetry's conventions.
    fn into_span_event(self, time_ns: u64) -> SpanEvent {
        let mut event =
            SpanEvent { time_ns, name: self.text, attributes: Vec::new(), dropped_attributes: 0 };
        if self.is_exception {
            let error = std::mem::replace(&mut event.name, arcstr::literal!("exception"));
            let key = arcstr::literal!("exception.message");
            event.attributes.push(Attribute { key, value: Value::Str(error) });
        }
        event
    }
}

/// An event whose span has not been found yet.
pub(super) struct Event {
    pub(super) path: Path,
    /// The fields that its span had at the time.
    pub(super) fields: Vec<Attribute>,
    pub(super) time_ns: Option<u64>,
    /// The number of spans that closed before its line.
    pub(super) closed_before: usize,
    pub(super) message: Message,
}

/// The events of a log, and its spans by their path in the order in which they closed.
#[derive(Default)]
pub(super) struct SpanEvents {
    pending: Vec<Event>,
    closed: HashMap<Path, Vec<usize>>,
}

impl SpanEvents {
    /// Records that the span at `index` of the builder has the names `path`.
    pub(super) fn add_span(&mut self, path: Path, index: usize) {
        self.closed.entry(path).or_default().push(index);
    }

    pub(super) fn add(&mut self, event: Event) {
        self.pending.push(event);
    }

    /// Moves each event to its span, and counts the others as skipped lines.
    pub(super) fn finish(self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        for event in self.pending {
            let closed = self.closed.get(&event.path).map_or(&[][..], Vec::as_slice);
            let Some(span) = owner(&event, closed, spans).map(|at| &mut spans[at]) else {
                builder.notices.no_spans += 1;
                continue;
            };

            if event.message.is_error && span.status == Status::Unset {
                span.status = Status::Error(event.message.text.clone());
            }

            // The start of a span is known only to three significant digits.
            let time_ns = event.time_ns.unwrap_or(span.end_ns).max(span.start_ns);
            span.events.push(event.message.into_span_event(time_ns));
        }
    }
}

/// Returns the only one of the spans `closed` that an event can be in.
fn owner(event: &Event, closed: &[usize], spans: &[Span]) -> Option<usize> {
    let later = &closed[closed.partition_point(|at| *at < event.closed_before)..];
    let has_fields =
        |at: &usize| event.fields.iter().all(|field| spans[*at].attributes.contains(field));
    let mut later = later.iter().copied().take(MAX_OPEN_SPANS).filter(has_fields);

    // Without a timestamp an event explains no wait, but an error still fails its span.
    let Some(time_ns) = event.time_ns else {
        return later.next().filter(|_| event.message.is_error);
    };

    let mut open = later.filter(|at| {
        let span = &spans[*at];
        (earliest_ns(span.start_ns, span.duration_ns())..=span.end_ns).contains(&time_ns)
    });
    let first = open.next()?;

    // `#[instrument(err)]` logs the error as the function returns.
    if event.message.is_exception && spans[first].end_ns - time_ns <= LOGGING_NS {
        return Some(first);
    }

    // The next span may only seem open, because its start is rounded.
    open.all(|other| spans[other].start_ns >= spans[first].end_ns.min(time_ns.saturating_add(1)))
        .then_some(first)
}
