//! The counterpart of `raftlens_cluster::tracer` for simulated runs, where the recorder has the span IDs.

use raftlens_core::{HandOver, Propagator, TraceContext};
use raftlens_model::{SpanId, TraceId};
use raftlens_record::simulated;
use tracing::Span;

/// Gives `core` the span IDs assigned by the simulation recorder.
#[derive(Clone, Copy, Debug)]
pub struct RecordedPropagator;

impl Propagator for RecordedPropagator {
    fn context_of(&self, span: &Span) -> Option<TraceContext> {
        let context = simulated::context_of(span)?;
        let (trace_id, span_id) = (context.trace_id.0, context.span_id.0);
        Some(TraceContext { trace_id, span_id, flags: context.flags })
    }

    fn link(&self, span: &Span, from: TraceContext, kind: HandOver) {
        simulated::link(span, to_tracer(from), kind.as_str());
    }

    fn follow(&self, span: &Span, from: TraceContext, kind: HandOver) {
        simulated::follow(span, to_tracer(from), kind.as_str());
    }

    fn on_crash(&self, store: u64) {
        simulated::crash(store);
    }
}

fn to_tracer(
    TraceContext { trace_id, span_id, flags }: TraceContext,
) -> raftlens_record::TraceContext {
    raftlens_record::TraceContext { trace_id: TraceId(trace_id), span_id: SpanId(span_id), flags }
}
