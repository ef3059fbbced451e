//! Turns the close events and ordinary events of a `tracing` log into spans, for its text and JSON
//! readers alike.

use raftlens_model::conventions::{FILE, LINE, SERVICE_NAME};
use raftlens_model::{Attribute, SpanKind, Value};

use super::events::{SpanEvents, TracingLogEvent};
use super::line::Time;
use super::scope::{Parent, TracingLogScope};
use super::tree::{SpanTree, earliest_ns};
use crate::format::builder::Builder;
use crate::format::builder::span_parts::new_span;
use crate::format::parse::ids::foreign_span_id;

const DAY_NS: u64 = 86_400_000_000_000;

/// The code that creates a span. A subscriber may log either part alone.
#[derive(Clone, Copy, Default)]
pub(super) struct Location<'a> {
    pub(super) file: Option<&'a str>,
    pub(super) line: Option<i64>,
}

impl<'a> Location<'a> {
    /// Parses `src/db.rs:7`, `src/db.rs` or `7`. Any other word has neither part.
    pub(super) fn parse(word: &'a str) -> Location<'a> {
        if word.ends_with(".rs") {
            return Location { file: Some(word), line: None };
        }
        match word.rsplit_once(':') {
            Some((file, line)) if file.ends_with(".rs") => {
                Location { file: Some(file), line: line.parse().ok() }
            }
            _ => Location { file: None, line: word.parse().ok() },
        }
    }
}

/// What a close event says about its span.
pub(super) struct ClosedSpan<'a> {
    /// The service and the instance that logged it; both empty if unknown.
    pub(super) process: (&'a str, &'a str),
    pub(super) name: &'a str,
    pub(super) kind: SpanKind,
    /// Its target, by default its module; empty if that is not logged.
    pub(super) target: &'a str,
    pub(super) location: Location<'a>,
    pub(super) attributes: Vec<Attribute>,
    pub(super) end_ns: Option<u64>,
    pub(super) busy_ns: u64,
    pub(super) idle_ns: u64,
    /// The text from which its ID is derived.
    pub(super) seed: &'a str,
}

/// The spans of a log. Each is [pushed](Self::push) and then [linked](Self::link), both in the order
/// of the log.
#[derive(Default)]
pub(super) struct LoggedSpans {
    tree: SpanTree,
    events: SpanEvents,
    /// Whether each pushed span has a timestamp.
    is_dated: Vec<bool>,
    /// The end of the latest span without a timestamp, in nanoseconds.
    clock_ns: u64,
    /// The latest time of day, in nanoseconds since the first midnight.
    latest_ns: u64,
}

impl LoggedSpans {
    /// Returns the number of pushed spans.
    pub(super) fn count(&self) -> usize {
        self.is_dated.len()
    }

    /// Returns a timestamp in nanoseconds. A time of day that goes back by half a day has passed
    /// midnight.
    pub(super) fn time_ns(&mut self, time: Time) -> u64 {
        let of_day_ns = match time {
            Time::Elapsed(ns) => return ns,
            Time::OfDay(ns) => ns,
        };
        let midnight_ns =
            self.latest_ns.saturating_sub(of_day_ns).saturating_add(DAY_NS / 2) / DAY_NS * DAY_NS;
        self.latest_ns = midnight_ns.saturating_add(of_day_ns);
        self.latest_ns
    }

    /// Adds the span of a close event to the builder, and returns its index.
    pub(super) fn push(&mut self, closed: ClosedSpan<'_>, builder: &mut Builder) -> usize {
        let index = builder.traces.spans.len();
        let length_ns = closed.busy_ns.saturating_add(closed.idle_ns);

        let mut span = new_span();
        // Next to dated spans, zero would mean a missing start.
        span.start_ns = closed.end_ns.unwrap_or(0).saturating_sub(length_ns).max(1);
        span.end_ns = span.start_ns.saturating_add(length_ns);
        span.name = builder.interner.text(closed.name);
        span.scope_name = builder.interner.text(closed.target);
        span.kind = closed.kind;
        span.span_id = foreign_span_id(&format!("{index} {}", closed.seed));
        let process = process_attributes(closed.process, builder);
        span.resource = builder.resource(process);

        span.attributes = closed.attributes;
        for (key, ns) in [("busy_ns", closed.busy_ns), ("idle_ns", closed.idle_ns)] {
            let value = Value::Int(i64::try_from(ns).unwrap_or(i64::MAX));
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }

        if let Some(file) = closed.location.file {
            let value = Value::Str(builder.interner.text(file));
            span.attributes.push(Attribute { key: arcstr::literal!(FILE), value });
        }
        if let Some(line) = closed.location.line {
            span.attributes
                .push(Attribute { key: arcstr::literal!(LINE), value: Value::Int(line) });
        }

        builder.traces.spans.push(span);
        self.is_dated.push(closed.end_ns.is_some());
        index
    }

    /// Puts the span at `index` into the tree, below the span that `parent` names.
    pub(super) fn link(
        &mut self,
        index: usize,
        own: TracingLogScope,
        parent: Option<Parent>,
        builder: &mut Builder,
    ) {
        let spans = &mut builder.traces.spans;
        let (is_dated, length_ns) = (self.is_dated[index], spans[index].duration_ns());
        let earliest_ns = is_dated.then(|| earliest_ns(spans[index].start_ns, length_ns));
        let ancestry = parent.as_ref().map(|parent| parent.ancestry.clone());
        self.events.add_span(own.path, index, ancestry.unwrap_or_default());
        let first_child_ns = self.tree.add(own, parent, earliest_ns, spans);
        if is_dated {
            return;
        }

        // Without timestamps, spans are laid out sequentially.
        let span = &mut spans[index];
        span.start_ns = first_child_ns.unwrap_or(self.clock_ns.max(1));
        span.end_ns = span.start_ns.saturating_add(length_ns);
        self.clock_ns = span.end_ns;
        builder.notices.sequential += 1;
    }

    /// Adds an ordinary event.
    pub(super) fn add_event(&mut self, event: TracingLogEvent) {
        self.events.add(event);
    }

    /// Gives each span its events, its parent and its trace.
    pub(super) fn finish(self, builder: &mut Builder) {
        self.events.finish(builder);
        self.tree.finish(builder);
    }
}

/// Returns the resource attributes of a service and its instance.
fn process_attributes((service, instance): (&str, &str), builder: &mut Builder) -> Vec<Attribute> {
    let names = [(SERVICE_NAME, service), ("service.instance.id", instance)];
    let attribute = |(key, name)| Attribute {
        key: builder.interner.text(key),
        value: Value::Str(builder.interner.text(name)),
    };
    names.into_iter().filter(|(_, name)| !name.is_empty()).map(attribute).collect()
}
