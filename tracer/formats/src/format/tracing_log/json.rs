//! Reads JSON logs of `tracing-subscriber` with span close events (`FmtSpan::CLOSE`), which have
//! each span's busy time and idle time.
//!
//! `ancestors.rs` recovers the ancestors that a text log states. From there on, both logs are
//! read alike by `spans.rs`.

use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Attribute, SpanKind, Value, find};

use super::ancestors::{Ancestors, Context, Interval, Label};
use super::events::{Level, Message, TracingLogEvent};
use super::line::{Time, last_time};
use super::scope::Path;
use super::spans::{ClosedSpan, Location, LoggedSpans};
use super::unclosed::Unclosed;
use super::units::is_garbled;
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::{Reader, advance_by_objects};
use crate::format::time::values::{duration_ns, timestamp};

/// The keys that `Format<Json>` writes beside the fields of a flattened event.
const METADATA: [&str; 9] = [
    "timestamp",
    "level",
    "target",
    "filename",
    "line_number",
    "span",
    "spans",
    "threadName",
    "threadId",
];

/// Returns whether the input is such a log and has a close event.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    // A flattened event may have no message.
    let is_log =
        input.has("level") && input.has_any(&["fields", "message", "target", "span", "spans"]);
    is_log && memchr::memmem::find(input.text, b"\"time.busy\"").is_some()
}

/// An ordinary event, which waits until the spans have closed.
struct PendingEvent {
    context: Context,
    time_ns: Option<u64>,
    /// The number of spans that closed before its line.
    closed_before: usize,
    message: Message,
}

/// Line-by-line reader for span close events.
#[derive(Default)]
pub struct SpanLog {
    spans: LoggedSpans,
    ancestors: Ancestors,
    events: Vec<PendingEvent>,
    /// Whether any close event has the key `spans`.
    has_span_list: bool,
    /// The events `new` of open spans.
    unclosed: Unclosed<Vec<Attribute>>,
    /// The latest timestamp of any line, in nanoseconds.
    latest_ns: u64,
}

impl Reader for SpanLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_objects(chunk, builder, usize::MAX, |value, builder| {
            let Some(Value::Map(line)) = value else { return };
            let is_used = self.take(&line, builder).is_some();
            builder.notices.no_spans += usize::from(!is_used);
        })
    }

    fn finish(&mut self, builder: &mut Builder) {
        // A span that never closed has lasted until the end of the log.
        let (hanging, others) = std::mem::take(&mut self.unclosed).finish();
        builder.notices.no_spans += others;
        builder.open_spans.never_ended += hanging.len();
        for (start_ns, line) in hanging {
            let (context, idle_ns) = (self.context(&line), self.latest_ns.saturating_sub(start_ns));
            self.add_closed(&line, context, Some(self.latest_ns), [0, idle_ns], builder);
        }

        let SpanLog { mut spans, mut ancestors, events, has_span_list, .. } = std::mem::take(self);

        // The option removes the list from every line. A second writer, as in Rspack, omits it in some.
        if !has_span_list {
            builder.notices.without_span_list += spans.count();
        }

        ancestors.resolve();
        for index in 0..spans.count() {
            let (own, parent) = ancestors.scopes(index);
            spans.link(index, own, parent, builder);
        }

        for PendingEvent { context, time_ns, closed_before, message } in events {
            let interval = time_ns.map(instant);
            let (path, fields) = ancestors.lasting(context, interval, closed_before);
            let ancestry = ancestors.ancestry_of_event(context, interval, closed_before);
            let fields = attributes(&fields);
            spans.add_event(TracingLogEvent {
                path,
                fields,
                ancestry,
                time_ns,
                closed_before,
                message,
            });
        }
        spans.finish(builder);
    }

    /// A span's parent closes after it.
    fn may_pause(&self) -> bool {
        self.spans.count() == 0
    }
}

impl SpanLog {
    /// Adds the span of a close event, or another event in a span; returns `None` for any other line.
    fn take(&mut self, line: &[Attribute], builder: &mut Builder) -> Option<()> {
        let time_ns = find(line, "timestamp").and_then(time).map(|time| self.spans.time_ns(time));
        let context = self.context(line);

        self.latest_ns = self.latest_ns.max(time_ns.unwrap_or(0));
        let text = |key| find(event_fields(line), key).and_then(Value::as_str);
        if text("message") == Some("close")
            && let Some(busy) = text("time.busy")
        {
            if let Some(duration) =
                [busy].into_iter().chain(text("time.idle")).find(|it| is_garbled(it))
            {
                builder.notices.garbled_duration.get_or_insert_with(|| duration.to_owned());
                return None;
            }

            let idle_ns = text("time.idle").and_then(duration_ns).unwrap_or(0);
            return self.add_closed(line, context, time_ns, [duration_ns(busy)?, idle_ns], builder);
        }

        if let Some(context) = context {
            self.ancestors.add_sighting(context, time_ns.map(instant));
        }
        if text("message") == Some("new") {
            let (path, fields) = identity(&label(find_last(line, "span")?)?);
            self.unclosed.open(path, time_ns?, fields, line.to_vec());
            return Some(());
        }
        self.add_event(line, context, time_ns)
    }

    /// Returns the spans that the logging thread was in.
    fn context(&mut self, line: &[Attribute]) -> Option<Context> {
        let Value::Array(entered) = find_last(line, "spans")? else { return None };
        let labels = entered.iter().filter_map(label);
        labels.fold(None, |parent, label| Some(self.ancestors.context(parent, label)))
    }

    fn add_event(
        &mut self,
        line: &[Attribute],
        context: Option<Context>,
        time_ns: Option<u64>,
    ) -> Option<()> {
        let level = Level::parse(find(line, "level").and_then(Value::as_str).unwrap_or_default());
        let message = Message::parse(&event_text(line), level)?;

        // An event is in the entered span, unless it names another parent.
        let label = label(find_last(line, "span")?)?;
        let context = match context {
            Some(context) if self.ancestors.ends_in(context, &label) => context,
            _ => self.ancestors.context(context, label),
        };

        let closed_before = self.spans.count();
        self.events.push(PendingEvent { context, time_ns, closed_before, message });
        Some(())
    }

    fn add_closed(
        &mut self,
        line: &[Attribute],
        context: Option<Context>,
        end_ns: Option<u64>,
        [busy_ns, idle_ns]: [u64; 2],
        builder: &mut Builder,
    ) -> Option<()> {
        let Some(label) = find_last(line, "span").and_then(label) else {
            builder.notices.without_current_span += 1;
            return None;
        };
        self.has_span_list |= find(line, "spans").is_some();

        let text = |key| find(&label.fields, key).and_then(Value::as_str);
        let closed = ClosedSpan {
            process: ("", ""),
            // Prefer the tracing-opentelemetry name to the name in the code.
            name: text("otel.name").unwrap_or(&label.name),
            kind: text("otel.kind").and_then(SpanKind::from_name).unwrap_or(SpanKind::Internal),
            target: find_last(line, "target").and_then(Value::as_str).unwrap_or_default(),
            location: Location {
                file: find_last(line, "filename").and_then(Value::as_str),
                line: find_last(line, "line_number").and_then(Value::as_int),
            },
            attributes: attributes(&label.fields),
            end_ns,
            busy_ns,
            idle_ns,
            seed: &format!("{} {:?} {end_ns:?} {busy_ns} {idle_ns}", label.name, label.fields),
        };
        let index = self.spans.push(closed, builder);

        if !self.unclosed.is_empty() {
            let (path, fields) = identity(&label);
            self.unclosed.close(path, builder.traces.spans[index].start_ns, &fields);
        }

        let dated_span = end_ns.map(|_| &builder.traces.spans[index]);
        self.ancestors.add_closed(label, context, dated_span);
        Some(())
    }
}

/// Returns what the events `new` and `close` of a span have in common: its name, and mostly its fields.
fn identity(label: &Label) -> (Path, String) {
    (Path::of_process("").child(&label.name), format!("{:?}", label.fields))
}

/// Returns the last value of a key. The formatter writes its own keys after the user's fields, which
/// may have the same names.
fn find_last<'a>(entries: &'a [Attribute], key: &str) -> Option<&'a Value> {
    entries.iter().rfind(|entry| entry.key == key).map(|entry| &entry.value)
}

/// Parses `span`, or an entry of `spans`.
fn label(span: &Value) -> Option<Label> {
    let Value::Map(entries) = span else { return None };
    let mut fields = entries.to_vec();

    // The name follows the fields, one of which may be called `name` too.
    let name = fields.iter().rposition(|entry| entry.key == "name").map(|at| fields.remove(at));
    let name = match name {
        Some(Attribute { value: Value::Str(name), .. }) => name,
        _ => arcstr::literal!("span"),
    };

    fields.sort_by(|a, b| a.key.cmp(&b.key));
    Some(Label { name, fields: fields.into() })
}

/// Returns the fields of a span without those that become its name and its kind.
fn attributes(fields: &[Attribute]) -> Vec<Attribute> {
    let is_attribute = |field: &&Attribute| !matches!(&*field.key, "otel.name" | "otel.kind");
    fields.iter().filter(is_attribute).cloned().collect()
}

/// Returns the object with the fields of an event: the line itself under `flatten_event(true)`.
fn event_fields(line: &[Attribute]) -> &[Attribute] {
    match find(line, "fields") {
        Some(Value::Map(fields)) => fields,
        _ => line,
    }
}

/// Returns the message of an event, or else its fields as `key=value`, as in a text log.
fn event_text(line: &[Attribute]) -> String {
    let fields = event_fields(line);
    if let Some(message) = find(fields, "message").and_then(Value::as_str) {
        return message.to_owned();
    }

    let is_flattened = std::ptr::eq(fields, line);
    let is_field = |field: &&Attribute| !is_flattened || !METADATA.contains(&&*field.key);
    let pair = |Attribute { key, value }: &Attribute| match value {
        Value::Str(text) => format!("{key}={text}"),
        Value::Bool(flag) => format!("{key}={flag}"),
        Value::Int(number) => format!("{key}={number}"),
        Value::Double(number) => format!("{key}={number}"),
        _ => format!("{key}={value:?}"),
    };
    fields.iter().filter(is_field).map(pair).collect::<Vec<_>>().join(" ")
}

/// Parses the timestamp of any timer.
fn time(value: &Value) -> Option<Time> {
    match value {
        Value::Str(text) => last_time(text.trim()),
        _ => timestamp(value).map(|(ns, _)| Time::Elapsed(ns)),
    }
}

fn instant(time_ns: u64) -> Interval {
    Interval { start_ns: time_ns, end_ns: time_ns }
}
