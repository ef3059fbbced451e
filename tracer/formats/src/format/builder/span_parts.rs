//! Constructors for empty spans, links and events.

use raftlens_model::{ArcStr, Link, Span, SpanEvent, SpanId, SpanKind, Status, TraceId};

/// Returns an empty span.
pub fn new_span() -> Span {
    Span {
        trace_id: TraceId(0),
        span_id: SpanId(0),
        parent_span_id: None,
        trace_state: ArcStr::default(),
        flags: 0,
        name: ArcStr::default(),
        kind: SpanKind::Unspecified,
        start_ns: 0,
        end_ns: 0,
        resource: 0,
        scope_name: ArcStr::default(),
        scope_version: ArcStr::default(),
        attributes: Vec::new(),
        dropped_attributes: 0,
        events: Vec::new(),
        dropped_events: 0,
        links: Vec::new(),
        dropped_links: 0,
        status: Status::Unset,
    }
}

/// Returns an empty event.
pub fn new_event() -> SpanEvent {
    SpanEvent { time_ns: 0, name: ArcStr::default(), attributes: Vec::new(), dropped_attributes: 0 }
}

/// Returns an empty link.
pub fn new_link() -> Link {
    Link {
        trace_id: TraceId(0),
        span_id: SpanId(0),
        trace_state: ArcStr::default(),
        attributes: Vec::new(),
        dropped_attributes: 0,
        flags: 0,
    }
}
