//! The requests of a large input that an output asks the analysis to retain.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::TraceId;

use crate::prepare::trace_query::TraceQuery;

/// The number of the slowest reads of each group that are retained for its chart; enough for a p99.
pub const SLOWEST_PER_GROUP: usize = 200;

/// A set of traces.
pub type TraceIds = HashSet<TraceId, RandomState>;

/// The requests to retain beyond the examples of findings, the longest ones and a sample.
#[derive(Clone, Copy, Debug, Default)]
pub struct Wanted {
    /// Those of this trace.
    pub trace: Option<TraceQuery>,
    /// All slow and failed ones. Memory grows with their number.
    pub all_slow: bool,
}

impl Wanted {
    pub fn has_trace(self, trace: TraceId) -> bool {
        self.trace.is_some_and(|query| query.matches(trace))
    }
}
