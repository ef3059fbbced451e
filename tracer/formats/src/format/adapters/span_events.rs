//! Gives the ordinary events of a `tracing` log to the spans that they were logged in.
//!
//! A line names its span and that span's fields, but has no ID. An event therefore goes to the one span
//! of that name which was open at the time and has those fields. If several were, it stays a skipped
//! line: a message of another request would explain the wrong wait.

use std::collections::HashMap;

use raftlens_model::{ArcStr, Attribute, Span, SpanEvent};

use super::span_tree::earliest_ns;
use crate::format::builder::Builder;
use crate::format::parse::ids::fnv1a_128;

/// Maximum number of later spans that are examined for one event. It bounds CPU time on crafted input.
const MAX_OPEN_SPANS: usize = 256;
/// The messages that `FmtSpan` logs itself.
const LIFECYCLE: [&str; 4] = ["new", "enter", "exit", "close"];

/// An event whose span has not been found yet.
struct Pending {
    /// The hash of the span names from the root down.
    path: u128,
    /// The fields that its span had at the time.
    fields: Vec<Attribute>,
    time_ns: u64,
    message: ArcStr,
}

/// The events of a log, and its spans by their path in the order in which they closed.
#[derive(Default)]
pub(super) struct SpanEvents {
    pending: Vec<Pending>,
    closed: HashMap<u128, Vec<usize>>,
}

impl SpanEvents {
    /// Records that the span at `index` of the builder has the names `path`.
    pub(super) fn add_span(&mut self, path: &str, index: usize) {
        self.closed.entry(fnv1a_128(path)).or_default().push(index);
    }

    /// Adds an event in the span `path`. Returns `None` for one that only marks a span's lifecycle.
    pub(super) fn add(
        &mut self,
        (path, fields): (&str, Vec<Attribute>),
        time_ns: u64,
        message: &str,
    ) -> Option<()> {
        if message.is_empty() || LIFECYCLE.contains(&message) {
            return None;
        }
        self.pending.push(Pending {
            path: fnv1a_128(path),
            fields,
            time_ns,
            message: message.into(),
        });
        Some(())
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

            // The start of a span is known only to three significant digits.
            let time_ns = event.time_ns.max(span.start_ns);
            span.events.push(SpanEvent {
                time_ns,
                name: event.message,
                attributes: Vec::new(),
                dropped_attributes: 0,
            });
        }
    }
}

/// Returns the only one of the spans `closed` that an event can be in.
fn owner(event: &Pending, closed: &[usize], spans: &[Span]) -> Option<usize> {
    let later = &closed[closed.partition_point(|at| spans[*at].end_ns < event.time_ns)..];
    let mut open = later.iter().copied().take(MAX_OPEN_SPANS).filter(|at| {
        let span = &spans[*at];
        (earliest_ns(span.start_ns, span.duration_ns())..=span.end_ns).contains(&event.time_ns)
            && event.fields.iter().all(|field| span.attributes.contains(field))
    });

    let first = open.next()?;
    // The next span may only seem open, because its start is rounded.
    open.all(|other| spans[other].start_ns >= spans[first].end_ns.min(event.time_ns + 1))
        .then_some(first)
}
