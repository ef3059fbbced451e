//! Reads JSON logs of `tracing-subscriber` with span events (`FmtSpan::CLOSE`): each span says at its
//! end how long it was busy and idle, and which spans were around it.
//!
//! Such logs have no ids. A span is inside the one that ended next after it, with the name and the
//! fields that it gives, and lasted longer on both sides; the outermost one makes a trace.

use std::collections::HashMap;

use super::builder::Builder;
use super::builder::span_parts::new_span;
use super::detect::Beginning;
use super::flat::next_object;
use super::flat::times::{duration_ns, moment};
use super::parse::fault::Parsed;
use super::parse::ids::{fnv1a_128, foreign_span_id};
use super::parse::loose::Loose;
use super::reader::{Piece, Reader};
use raftlens_model::{Attribute, Span, SpanId, SpanKind, TraceId, Value, find};

/// Whether an input begins as such a log does, and has a span that ended.
pub(super) fn is_it(it: &Beginning<'_>) -> bool {
    let is_log = it.has("level") && it.has_any(&["fields", "message"]);
    is_log && memchr::memmem::find(it.text, b"\"time.busy\"").is_some()
}

/// Reads one line after another.
#[derive(Default)]
pub(super) struct SpanLog {
    /// Spans that ended and whose caller did not, by what they say is around them, each with its index.
    inside: HashMap<String, Vec<usize>>,
    /// The span that each one is in.
    callers: Vec<Option<usize>>,
}

impl Reader for SpanLog {
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        loop {
            at = next_object(piece.bytes, at);
            let mut text = Loose::new(piece.bytes, at, &mut builder.interner);
            match text.value() {
                Ok(value) => {
                    at = text.at;
                    if let Some(Value::Map(line)) = value {
                        let is_end = self.take(&line, builder).is_some();
                        builder.notices.no_spans += usize::from(!is_end);
                    }
                }
                Err(fault) => return (at, Err(fault)),
            }
        }
    }

    fn finish(&mut self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        // Whoever called ended later, and so stands behind.
        for index in (0..self.callers.len()).rev() {
            let caller = self.callers[index];
            let (trace_id, parent) = match caller {
                Some(caller) => (spans[caller].trace_id, Some(spans[caller].span_id)),
                None => (TraceId(fnv1a_128(&format!("trace of {}", spans[index].span_id))), None),
            };
            (spans[index].trace_id, spans[index].parent_span_id) = (trace_id, parent);
        }
        self.callers.clear();
        self.inside.clear();
    }

    /// What calls a span ends behind it.
    fn may_pause(&self) -> bool {
        self.callers.is_empty()
    }
}

impl SpanLog {
    /// Takes the end of a span; `None` for any other line.
    fn take(&mut self, line: &[Attribute], builder: &mut Builder) -> Option<()> {
        let fields = match find(line, "fields") {
            Some(Value::Map(fields)) => fields,
            _ => line,
        };
        if find(fields, "message")?.as_str()? != "close" {
            return None;
        }
        let part = |key| find(fields, key).and_then(Value::as_str).and_then(duration_ns);
        let (busy_ns, idle_ns) = (part("time.busy")?, part("time.idle").unwrap_or(0));
        let (end_ns, _) = moment(find(line, "timestamp")?)?;
        let Value::Map(itself) = find(line, "span")? else { return None };
        let mut around: Vec<&Value> = match find(line, "spans") {
            Some(Value::Array(spans)) => spans.iter().collect(),
            _ => Vec::new(),
        };
        // Some versions count the span among those around it.
        around.pop_if(|last| matches!(last, Value::Map(last) if last == itself));
        let path: String = around.iter().map(|it| format!("{it:?}\n")).collect();
        let inside = format!("{path}{:?}\n", Value::Map(itself.clone()));

        let index = builder.traces.spans.len();
        let mut span = new_span();
        // What tracing-opentelemetry calls it, then what the code does.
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
        span.attributes = itself
            .iter()
            .filter(|it| !matches!(&*it.key, "name" | "otel.name" | "otel.kind"))
            .cloned()
            .collect();
        for (key, value) in [("busy_ns", busy_ns), ("idle_ns", idle_ns)] {
            let value = Value::Int(i64::try_from(value).unwrap_or(i64::MAX));
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }
        span.scope_name = find(line, "target")
            .and_then(Value::as_str)
            .map(|target| builder.interner.text(target))
            .unwrap_or_default();
        span.resource = builder.resource(Vec::new());
        self.adopt(&inside, index, &span, &builder.traces.spans);
        self.inside.entry(path).or_default().push(index);
        self.callers.push(None);
        builder.traces.spans.push(span);
        Some(())
    }

    /// Puts those that ended inside of a span into it.
    fn adopt(&mut self, path: &str, caller: usize, span: &Span, spans: &[Span]) {
        /// The times of two lines are taken one after the other.
        const SLACK_NS: u64 = 1_000_000;
        let Some(waiting) = self.inside.remove(path) else { return };
        let begins_inside = |index: &usize| spans[*index].start_ns + SLACK_NS >= span.start_ns;
        let (inside, others): (Vec<usize>, Vec<usize>) =
            waiting.into_iter().partition(begins_inside);
        for index in inside {
            self.callers[index] = Some(caller);
        }
        if !others.is_empty() {
            self.inside.insert(path.to_owned(), others);
        }
    }
}
