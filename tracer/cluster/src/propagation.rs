//! Connects two independent crates: the store needs span IDs, and the recorder has them.

use raftlens_core::{HandOver, Propagator, TraceContext as StoreContext, Tracer};
use raftlens_record::TraceContext;
use raftlens_record::model::{SpanId, TraceId};
use tracing::Span;

/// Returns the value of `ClusterConfig::tracer` for a program that installs its own subscriber: a flight
/// recorder, or the OpenTelemetry layer of `raftlens_record::init`.
///
/// Without it, the trace of a read ends at `route`, because no context reaches the Raft thread.
///
/// ```
/// let mut config = raftlens_cluster::ClusterConfig::new("data", Vec::new());
/// config.tracer = raftlens_cluster::tracer();
/// ```
pub fn tracer() -> Tracer {
    Tracer::new(RecordedIds)
}

/// Gives the store the IDs with which its spans are recorded.
struct RecordedIds;

impl Propagator for RecordedIds {
    fn context_of(&self, span: &Span) -> Option<StoreContext> {
        let TraceContext { trace_id, span_id, flags } = TraceContext::of(span)?;
        Some(StoreContext { trace_id: trace_id.0, span_id: span_id.0, flags })
    }

    fn link(&self, span: &Span, from: StoreContext, kind: HandOver) {
        TraceContext::link(span, from_store(from), kind.as_str());
    }

    fn follow(&self, span: &Span, from: StoreContext, kind: HandOver) {
        TraceContext::follow(span, from_store(from), kind.as_str());
    }
}

fn from_store(StoreContext { trace_id, span_id, flags }: StoreContext) -> TraceContext {
    TraceContext { trace_id: TraceId(trace_id), span_id: SpanId(span_id), flags }
}
