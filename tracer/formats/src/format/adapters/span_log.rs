//! Reads JSON logs of `tracing-subscriber` with span close events (`FmtSpan::CLOSE`), which have
//! each span's busy time, idle time and ancestors.
//!
//! These logs have no IDs, so `span_tree.rs` finds the parents. Each root span starts a trace.

use raftlens_model::{Attribute, SpanId, SpanKind, Value, find};

use super::span_events::SpanEvents;
use super::span_tree::{Scope, SpanTree, earliest_ns};
use crate::fault::Parsed;
use crate::format::builder::Builder;
use crate::format::builder::span_parts::new_span;
use crate::format::generic::next_object;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::ids::foreign_span_id;
use crate::format::parse::loose::LenientParser;
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::Reader;
use crate::format::time::values::{duration_ns, timestamp};

/// Returns whether the input is such a log and has a close event.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let is_log = input.has("level") && input.has_any(&["fields", "message"]);
    is_log && memchr::memmem::find(input.text, b"\"time.busy\"").is_some()
}

/// Line-by-line reader for span close events.
#[derive(Default)]
pub(crate) struct SpanLog {
    tree: SpanTree,
    events: SpanEvents,
}

impl Reader for SpanLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        loop {
            at = next_object(chunk.bytes, at);
            let mut text = LenientParser::new(chunk.bytes, at, &mut builder.interner);
            match text.value() {
                Ok(value) => {
                    at = text.at;
                    if let Some(Value::Map(line)) = value {
                        let is_used = self.take(&line, builder).is_some();
                        builder.notices.no_spans += usize::from(!is_used);
                    }
                }
                Err(fault) => return (at, Err(fault)),
            }
        }
    }

    fn finish(&mut self, builder: &mut Builder) {
        std::mem::take(&mut self.events).finish(builder);
        std::mem::take(&mut self.tree).finish(builder);
    }

    /// A span's parent closes after it.
    fn may_pause(&self) -> bool {
        self.tree.is_empty()
    }
}

impl SpanLog {
    /// Adds the span of a close event, or another event in a span; returns `None` for any other line.
    fn take(&mut self, line: &[Attribute], builder: &mut Builder) -> Option<()> {
        let fields = match find(line, "fields") {
            Some(Value::Map(fields)) => fields,
            _ => line,
        };
        let message = find(fields, "message")?.as_str()?;
        let (end_ns, _) = timestamp(find(line, "timestamp")?)?;
        let Value::Map(itself) = find(line, "span")? else { return None };
        let mut enclosing: Vec<&Value> = match find(line, "spans") {
            Some(Value::Array(spans)) => spans.iter().collect(),
            _ => Vec::new(),
        };
        // Some versions list a span among its own ancestors.
        enclosing.pop_if(|last| matches!(last, Value::Map(last) if last == itself));

        let names = names(&enclosing, itself);
        let attributes = itself
            .iter()
            .filter(|entry| !matches!(&*entry.key, "name" | "otel.name" | "otel.kind"))
            .cloned()
            .collect();
        if message != "close" {
            return self.events.add((&names, attributes), end_ns, message);
        }

        let part = |key| find(fields, key).and_then(Value::as_str).and_then(duration_ns);
        let (busy_ns, idle_ns) = (part("time.busy")?, part("time.idle").unwrap_or(0));
        let path: String = enclosing.iter().map(|outer| format!("{outer:?}\n")).collect();
        let inside = format!("{path}{:?}\n", Value::Map(itself.clone()));

        let index = builder.traces.spans.len();
        let mut span = new_span();
        // Prefer the tracing-opentelemetry name to the name in the code.
        let name = find(itself, "otel.name").or_else(|| find(itself, "name"));
        span.name = builder.interner.text(name.and_then(Value::as_str).unwrap_or("span"));
        span.kind = match find(itself, "otel.kind").and_then(Value::as_str) {
            Some(kind) if kind.eq_ignore_ascii_case("server") => SpanKind::Server,
            Some(kind) if kind.eq_ignore_ascii_case("client") => SpanKind::Client,
            Some(kind) if kind.eq_ignore_ascii_case("producer") => SpanKind::Producer,
            Some(kind) if kind.eq_ignore_ascii_case("consumer") => SpanKind::Consumer,
            _ => SpanKind::Internal,
        };
        span.start_ns = end_ns.saturating_sub(busy_ns.saturating_add(idle_ns));
        span.end_ns = end_ns;
        span.span_id = SpanId(foreign_span_id(&format!("{index} {inside}{end_ns}")).0);
        span.attributes = attributes;
        for (key, value) in [("busy_ns", busy_ns), ("idle_ns", idle_ns)] {
            let value = Value::Int(i64::try_from(value).unwrap_or(i64::MAX));
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }
        span.scope_name = find(line, "target")
            .and_then(Value::as_str)
            .map(|target| builder.interner.text(target))
            .unwrap_or_default();
        span.resource = builder.resource(Vec::new());

        let [own, parent] = [&inside, &path].map(|path| Scope { path, fields: "" });
        let earliest_ns = Some(earliest_ns(span.start_ns, span.duration_ns()));
        self.tree.add(
            own,
            (!path.is_empty()).then_some(parent),
            earliest_ns,
            &builder.traces.spans,
        );
        self.events.add_span(&names, index);
        builder.traces.spans.push(span);
        Some(())
    }
}

/// Returns the names of a span's ancestors and its own, one per line.
fn names(enclosing: &[&Value], itself: &[Attribute]) -> String {
    let outer = enclosing.iter().filter_map(|span| match span {
        Value::Map(fields) => Some(&fields[..]),
        _ => None,
    });
    let names = outer.chain([itself]).filter_map(|fields| find(fields, "name")?.as_str());
    names.flat_map(|name| [name, "\n"]).collect()
}
