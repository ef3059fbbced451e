//! The options of a chart of spans, and the reasons that it cannot be drawn.

use raftlens_model::TraceId;
use raftlens_model::redact::Redaction;
use thiserror::Error;

/// Selects the spans to draw.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Chart title.
    pub title: String,
    /// Only this trace.
    pub trace_id: Option<TraceId>,
    /// Only spans with this name or function identity, plus their descendants and the spans reached
    /// from those by links.
    pub root: Option<String>,
    /// Only nodes with these identities, and the edges between them. An entry that matches no
    /// identity may match a title (`inspect`).
    pub boxes: Option<Vec<String>>,
    /// If not empty, a call flow has only these steps, and the paths to them. Names are those of `draw --show`.
    pub show: Vec<String>,
    /// Steps, modules and services that a call flow leaves out. Their callees go to their callers.
    pub hide: Vec<String>,
    /// What is removed from the spans before they are drawn: by default, their secrets.
    pub redaction: Redaction,
}

/// The reason that there is nothing to draw.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum FromTraceError {
    /// The input holds no span at all.
    #[error("the input has no spans to draw")]
    Empty,
    /// No span belongs to the requested trace.
    #[error("trace {trace_id} not found; traces in the input ({traces}): {}", known.join(", "))]
    TraceNotFound {
        /// The requested trace ID.
        trace_id: String,
        /// Number of traces in the input.
        traces: usize,
        /// The first few of them.
        known: Vec<String>,
    },
    /// No span has the requested name.
    #[error("no span or function is named {root:?}; similar names: {}", near.join(", "))]
    RootNotFound {
        /// The requested name.
        root: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
    /// A step to show does not exist.
    #[error("no step is named {name:?}; similar names: {}", near.join(", "))]
    StepNotFound {
        /// The requested name.
        name: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
    /// None of the requested nodes exists.
    #[error("no selected node (of {asked}) occurs in the trace; similar names: {}", near.join(", "))]
    NoBoxSelected {
        /// Number of nodes requested.
        asked: usize,
        /// Names similar to the first of them, best match first.
        near: Vec<String>,
    },
}
