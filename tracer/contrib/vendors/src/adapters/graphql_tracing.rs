//! Reads Apollo-style resolver timings from the `extensions.tracing` field of a GraphQL response.
//! Each response is a trace with one span per step. Fields are resolved sequentially, so a field's
//! span is not nested in that of its parent field.

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, Reader, advance_by_objects, fnv1a_128, foreign_span_id, new_span,
    timestamp,
};
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Attribute, Span, SpanId, Value, find};

/// Returns whether the input is a GraphQL response with tracing.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let is_there = |key: &[u8]| memchr::memmem::find(input.text, key).is_some();
    input.has_any(&["extensions", "tracing"])
        && is_there(b"\"resolvers\"")
        && is_there(b"\"startOffset\"")
}

/// Reader for a sequence of responses.
#[derive(Default)]
pub(crate) struct GraphQlTracing;

impl Reader for GraphQlTracing {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_objects(chunk, builder, max_spans, |value, builder| {
            let found = value.and_then(|reply| reply_spans(map(Some(&reply)), builder));
            builder.notices.no_spans += usize::from(found.is_none());
        })
    }
}

fn reply_spans(reply: &[Attribute], builder: &mut Builder) -> Option<()> {
    let tracing =
        find(map(find(reply, "extensions")), "tracing").or_else(|| find(reply, "tracing"));
    let tracing = map(tracing);
    let (start_ns, _) = timestamp(find(tracing, "startTime")?)?;
    let duration_ns = number(tracing, "duration")?;
    let fields = list(find(map(find(tracing, "execution")), "resolvers"));
    let of_query = || {
        fields
            .iter()
            .map(|field| map(Some(field)))
            .filter(|field| list(find(field, "path")).len() == 1)
    };
    let operation = of_query().next().map_or("Query", |field| text(field, "parentType"));
    let names: Vec<&str> = of_query().map(|field| text(field, "fieldName")).collect();
    let name = format!("{} {}", operation.to_lowercase(), names.join(", "));
    let mut root = new_span();
    builder.generated_ids += 1;
    let id = fnv1a_128(&format!("{name} {start_ns} {}", builder.generated_ids));
    root.trace_id.0 = id;
    root.span_id = foreign_span_id(&format!("{id:x}"));
    root.name = builder.interner.text(name.trim());
    (root.start_ns, root.end_ns) = (start_ns, start_ns.saturating_add(duration_ns));
    let mut steps = Steps { reply: &root, spans: Vec::new() };
    for phase in ["parsing", "validation"] {
        steps.add(map(find(tracing, phase)), phase, root.span_id, builder);
    }
    for field in fields.iter().map(|field| map(Some(field))) {
        let name = format!("{}.{}", text(field, "parentType"), text(field, "fieldName"));
        let Some(id) = steps.add(field, &name, root.span_id, builder) else { continue };
        // Dgraph lists the steps of each field.
        for step in
            field.iter().flat_map(|entry| list(Some(&entry.value))).map(|value| map(Some(value)))
        {
            steps.add(step, text(step, "label"), id, builder);
        }
    }
    let Steps { spans, .. } = steps;
    builder.traces.spans.push(root);
    builder.traces.spans.extend(spans);
    Some(())
}

/// The steps of one response.
struct Steps<'a> {
    reply: &'a Span,
    spans: Vec<Span>,
}

impl Steps<'_> {
    /// Adds a step if it has a time, and returns its id.
    fn add(
        &mut self,
        step: &[Attribute],
        name: &str,
        parent: SpanId,
        builder: &mut Builder,
    ) -> Option<SpanId> {
        let start_ns = self.reply.start_ns.saturating_add(number(step, "startOffset")?);
        let mut span = new_span();
        span.trace_id = self.reply.trace_id;
        span.span_id = foreign_span_id(&format!("{} {}", self.reply.trace_id, self.spans.len()));
        span.parent_span_id = Some(parent);
        span.name = builder.interner.text(name);
        (span.start_ns, span.end_ns) =
            (start_ns, start_ns.saturating_add(number(step, "duration")?));
        span.attributes = step.iter().filter(|entry| &*entry.key == "path").cloned().collect();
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

/// Returns a field's value in nanoseconds.
fn number(entries: &[Attribute], key: &str) -> Option<u64> {
    match find(entries, key)? {
        Value::Int(number) => u64::try_from(*number).ok(),
        _ => None,
    }
}
