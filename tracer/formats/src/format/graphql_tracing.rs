//! Reads what GraphQL servers add to a reply to say how long each field took: `extensions.tracing`, which began
//! with Apollo. The reply is a trace, and what it did are spans in it: fields are found one after another, so none
//! runs inside the one around it.

use super::builder::Builder;
use super::builder::span_parts::new_span;
use super::detect::Beginning;
use super::flat::next_object;
use super::flat::times::moment;
use super::parse::fault::Parsed;
use super::parse::ids::{fnv1a_128, foreign_span_id};
use super::parse::loose::Loose;
use super::reader::{Piece, Reader};
use raftlens_model::{Attribute, Span, SpanId, Value, find};

/// Whether an input is such a reply.
pub(super) fn is_it(it: &Beginning<'_>) -> bool {
    let is_there = |key: &[u8]| memchr::memmem::find(it.text, key).is_some();
    it.has_any(&["extensions", "tracing"])
        && is_there(b"\"resolvers\"")
        && is_there(b"\"startOffset\"")
}

/// Reads one reply after another.
#[derive(Default)]
pub(super) struct GraphQlTracing;

impl Reader for GraphQlTracing {
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while builder.traces.spans.len() < max_spans {
            at = next_object(piece.bytes, at);
            let mut text = Loose::new(piece.bytes, at, &mut builder.interner);
            let value = match text.value() {
                Ok(value) => value,
                Err(fault) => return (at, Err(fault)),
            };
            at = text.at;
            let found = value.and_then(|reply| reply_spans(map(Some(&reply)), builder));
            builder.notices.no_spans += usize::from(found.is_none());
        }
        (at, Ok(()))
    }
}

fn reply_spans(reply: &[Attribute], builder: &mut Builder) -> Option<()> {
    let tracing =
        find(map(find(reply, "extensions")), "tracing").or_else(|| find(reply, "tracing"));
    let tracing = map(tracing);
    let (start_ns, _) = moment(find(tracing, "startTime")?)?;
    let lasted_ns = number(tracing, "duration")?;
    let fields = list(find(map(find(tracing, "execution")), "resolvers"));
    let of_query =
        || fields.iter().map(|it| map(Some(it))).filter(|it| list(find(it, "path")).len() == 1);
    let operation = of_query().next().map_or("Query", |it| text(it, "parentType"));
    let names: Vec<&str> = of_query().map(|it| text(it, "fieldName")).collect();
    let name = format!("{} {}", operation.to_lowercase(), names.join(", "));
    let mut root = new_span();
    builder.made_ids += 1;
    let id = fnv1a_128(&format!("{name} {start_ns} {}", builder.made_ids));
    root.trace_id.0 = id;
    root.span_id = foreign_span_id(&format!("{id:x}"));
    root.name = builder.interner.text(name.trim());
    (root.start_ns, root.end_ns) = (start_ns, start_ns.saturating_add(lasted_ns));
    let mut steps = Steps { reply: &root, spans: Vec::new() };
    for phase in ["parsing", "validation"] {
        steps.add(map(find(tracing, phase)), phase, root.span_id, builder);
    }
    for field in fields.iter().map(|it| map(Some(it))) {
        let name = format!("{}.{}", text(field, "parentType"), text(field, "fieldName"));
        let Some(id) = steps.add(field, &name, root.span_id, builder) else { continue };
        // Dgraph says what it did for a field.
        for step in field.iter().flat_map(|it| list(Some(&it.value))).map(|it| map(Some(it))) {
            steps.add(step, text(step, "label"), id, builder);
        }
    }
    let Steps { spans, .. } = steps;
    builder.traces.spans.push(root);
    builder.traces.spans.extend(spans);
    Some(())
}

/// What was done for a reply.
struct Steps<'a> {
    reply: &'a Span,
    spans: Vec<Span>,
}

impl Steps<'_> {
    /// Adds a step if it says when it was done, and gives its id.
    fn add(
        &mut self,
        step: &[Attribute],
        name: &str,
        caller: SpanId,
        builder: &mut Builder,
    ) -> Option<SpanId> {
        let start_ns = self.reply.start_ns.saturating_add(number(step, "startOffset")?);
        let mut span = new_span();
        span.trace_id = self.reply.trace_id;
        span.span_id = foreign_span_id(&format!("{} {}", self.reply.trace_id, self.spans.len()));
        span.parent_span_id = Some(caller);
        span.name = builder.interner.text(name);
        (span.start_ns, span.end_ns) =
            (start_ns, start_ns.saturating_add(number(step, "duration")?));
        span.attributes = step.iter().filter(|it| &*it.key == "path").cloned().collect();
        let id = span.span_id;
        self.spans.push(span);
        Some(id)
    }
}

fn map(value: Option<&Value>) -> &[Attribute] {
    if let Some(Value::Map(entries)) = value { entries } else { &[] }
}

fn list(value: Option<&Value>) -> &[Value] {
    if let Some(Value::Array(values)) = value { values } else { &[] }
}

fn text<'a>(entries: &'a [Attribute], key: &str) -> &'a str {
    find(entries, key).and_then(Value::as_str).unwrap_or_default()
}

/// Nanoseconds.
fn number(entries: &[Attribute], key: &str) -> Option<u64> {
    match find(entries, key)? {
        Value::Int(number) => u64::try_from(*number).ok(),
        _ => None,
    }
}
