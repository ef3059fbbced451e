//! What only the query knows about traces that were fetched from a backend.

use std::ops::Range;

/// How the spans of an input were fetched. The default describes a file.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The periods for which all traces of the Raft stores were fetched, in nanoseconds since the
    /// Unix epoch. Outside them, the absence of a span means nothing. `None` stands for all time.
    pub complete_ns: Option<Vec<Range<u64>>>,
    /// What could not be fetched, one line each.
    pub missing: Vec<String>,
    /// The number of spans that were fetched besides those of the query.
    pub context_spans: u64,
    /// Whether the query chose requests by their ID, latency or tags.
    pub is_selection: bool,
    /// The address of a trace in the backend's UI, up to its ID. It has no credentials.
    pub trace_url: Option<String>,
}
