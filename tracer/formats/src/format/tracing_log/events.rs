//! Gives the ordinary events of a `tracing` log to the spans that they were logged in.
//!
//! A line names its span and that span's ancestors, each with its fields, but has no ID. An event
//! therefore goes to the one span of that path which was open at the time and has those fields, in itself
//! and in its ancestors. If several were, it stays a skipped line: a message of another request would
//! explain the wrong wait. Only the event of `#[instrument(err)]` is known to be the last of its span.
//!
//! As in `tracing-opentelemetry`, an ERROR event fails its span, and a warning or an error has its level
//! in the attribute `level`.

use std::collections::HashMap;
use std::sync::Arc;

use raftlens_model::{ArcStr, Attribute, Span, SpanEvent, Status, Value};

use super::scope::{Fields, Path};
use super::tree::{LOGGING_NS, earliest_ns};
use crate::format::builder::Builder;

/// Maximum number of later spans that are examined for one event. It bounds CPU time on crafted input.
const MAX_OPEN_SPANS: usize = 256;
/// The same until the first span that fits a warning or an error. Those are rare, and are logged in slow
/// spans, which many others overtake: this is 4 s at 2,000 requests per second.
const MAX_OVERTAKING_SPANS: usize = 8_192;
/// The messages that `FmtSpan` logs itself, at the level of the span.
const LIFECYCLE: [&str; 4] = ["new", "enter", "exit", "close"];

/// The level of an event, as far as it matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Level {
    Error,
    Warn,
    /// INFO, DEBUG or TRACE, or none.
    Other,
}

impl Level {
    pub(super) fn parse(word: &str) -> Level {
        match word {
            "ERROR" => Level::Error,
            "WARN" => Level::Warn,
            _ => Level::Other,
        }
    }

    /// Returns the attribute `level` of a warning or an error.
    fn attribute(self) -> Option<Attribute> {
        let name = match self {
            Level::Error => arcstr::literal!("ERROR"),
            Level::Warn => arcstr::literal!("WARN"),
            Level::Other => return None,
        };
        Some(Attribute { key: arcstr::literal!("level"), value: Value::Str(name) })
    }
}

/// What an ordinary event says.
pub(super) struct Message {
    text: ArcStr,
    /// Whether the text is the field `error` of an event without a message.
    is_exception: bool,
    level: Level,
}

impl Message {
    /// Parses an event as the text format prints it. Returns `None` if it is empty or only marks a
    /// span's lifecycle.
    pub(super) fn parse(text: &str, level: Level) -> Option<Message> {
        if text.is_empty() || LIFECYCLE.contains(&text) {
            return None;
        }

        let error = text.strip_prefix("error=");
        Some(Message { text: error.unwrap_or(text).into(), is_exception: error.is_some(), level })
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
        event.attributes.extend(self.level.attribute());
        event
    }
}

/// An event whose span has not been found yet.
pub(super) struct TracingLogEvent {
    pub(super) path: Path,
    /// The fields that its span had at the time.
    pub(super) fields: Vec<Attribute>,
    /// The same for the ancestors of that span, the parent first.
    pub(super) ancestry: Arc<[Fields]>,
    pub(super) time_ns: Option<u64>,
    /// The number of spans that closed before its line.
    pub(super) closed_before: usize,
    pub(super) message: Message,
}

impl TracingLogEvent {
    /// Whether its line can name this span, whose ancestors have the fields `ancestry`.
    fn names(&self, span: &Span, ancestry: &[Fields]) -> bool {
        // In a JSON log, the ancestors of a task may come from a line before or after this one.
        let is_same =
            |(own, other): (&Fields, &Fields)| own.may_become(other) || other.may_become(own);

        self.fields.iter().all(|field| span.attributes.contains(field))
            && self.ancestry.iter().zip(ancestry).all(is_same)
    }
}

/// A span that has closed.
struct Closed {
    /// Its index in the builder.
    index: usize,
    /// The fields that its close event showed for its ancestors, the parent first.
    ancestry: Arc<[Fields]>,
}

/// The events of a log, and its spans by their path in the order in which they closed.
#[derive(Default)]
pub(super) struct SpanEvents {
    pending: Vec<TracingLogEvent>,
    closed: HashMap<Path, Vec<Closed>>,
}

impl SpanEvents {
    /// Records that the span at `index` of the builder has the names `path`.
    pub(super) fn add_span(&mut self, path: Path, index: usize, ancestry: Arc<[Fields]>) {
        self.closed.entry(path).or_default().push(Closed { index, ancestry });
    }

    pub(super) fn add(&mut self, event: TracingLogEvent) {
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

            if event.message.level == Level::Error && span.status == Status::Unset {
                span.status = Status::Error(event.message.text.clone());
            }

            // The start of a span is known only to three significant digits.
            let time_ns = event.time_ns.unwrap_or(span.end_ns).max(span.start_ns);
            span.events.push(event.message.into_span_event(time_ns));
        }
    }
}

/// Returns the only one of the spans `closed` that an event can be in.
fn owner(event: &TracingLogEvent, closed: &[Closed], spans: &[Span]) -> Option<usize> {
    let later = &closed[closed.partition_point(|span| span.index < event.closed_before)..];
    let is_named = |closed: &Closed| event.names(&spans[closed.index], &closed.ancestry);

    // Without a timestamp an event explains no wait, but an error still fails its span.
    let Some(time_ns) = event.time_ns else {
        let next = later.iter().take(MAX_OPEN_SPANS).find(|closed| is_named(closed))?;
        return (event.message.level == Level::Error).then_some(next.index);
    };

    let fits = |closed: &Closed| {
        let span = &spans[closed.index];
        (earliest_ns(span.start_ns, span.duration_ns())..=span.end_ns).contains(&time_ns)
            && is_named(closed)
    };
    let limit = match event.message.level {
        Level::Error | Level::Warn => MAX_OVERTAKING_SPANS,
        Level::Other => MAX_OPEN_SPANS,
    };
    let place = later.iter().take(limit).position(fits)?;
    let first = later[place].index;

    // `#[instrument(err)]` logs the error as the function returns.
    if event.message.is_exception && spans[first].end_ns - time_ns <= LOGGING_NS {
        return Some(first);
    }

    // The next span may only seem open, because its start is rounded.
    let rivals = later[place + 1..].iter().take(MAX_OPEN_SPANS);
    let apart_from_ns = spans[first].end_ns.min(time_ns.saturating_add(1));
    rivals
        .filter(|other| fits(other))
        .all(|other| spans[other.index].start_ns >= apart_from_ns)
        .then_some(first)
}
