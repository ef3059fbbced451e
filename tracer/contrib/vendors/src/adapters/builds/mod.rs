//! Reads the timing output of build tools: a root span per build and a child span per step.

pub(crate) mod cargo_timings;
pub(crate) mod go_tests;
pub(crate) mod ninja_log;

use raftlens_formats::internal::format::{Builder, fnv1a_128, foreign_span_id, new_span};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Span, Value};

/// A step of a build.
struct Step {
    name: String,
    /// Nanoseconds since the start of the build.
    start_ns: u64,
    end_ns: u64,
    attributes: Vec<Attribute>,
}

/// Adds a build of `tool` that began at `start_ns`, and its steps.
fn add_build(tool: &str, start_ns: u64, steps: Vec<Step>, builder: &mut Builder) {
    let (Some(begin), Some(end)) =
        (steps.iter().map(|span| span.start_ns).min(), steps.iter().map(|span| span.end_ns).max())
    else {
        return;
    };
    let service = Attribute {
        key: builder.interner.text(SERVICE_NAME),
        value: Value::Str(builder.interner.text(tool)),
    };
    let resource = builder.resource(vec![service]);
    builder.generated_ids += 1;
    let id =
        fnv1a_128(&format!("{tool} {start_ns} {end} {} {}", steps.len(), builder.generated_ids));
    let mut build = new_span();
    build.trace_id.0 = id;
    build.span_id = foreign_span_id(&format!("{id:x}"));
    build.name = builder.interner.text("build");
    build.start_ns = start_ns.saturating_add(begin);
    build.end_ns = start_ns.saturating_add(end);
    build.resource = resource;
    let (trace_id, build_id) = (build.trace_id, build.span_id);
    builder.traces.spans.push(build);
    for (number, step) in steps.into_iter().enumerate() {
        builder.traces.spans.push(Span {
            trace_id,
            span_id: foreign_span_id(&format!("{id:x} {number}")),
            parent_span_id: Some(build_id),
            name: builder.interner.text(&step.name),
            start_ns: start_ns.saturating_add(step.start_ns),
            end_ns: start_ns.saturating_add(step.end_ns.max(step.start_ns)),
            resource,
            attributes: step.attributes,
            ..new_span()
        });
    }
}
