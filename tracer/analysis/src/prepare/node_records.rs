//! Takes log events and time series out of a batch, in which they are encoded as spans.
//!
//! They belong to a node, and not to a trace. The extension for logs decodes them into its own types, and they
//! never enter the window of open traces.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::conventions::is_of_log;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::{Span, TraceId, TraceSet};

/// The number of recent records among which a duplicate is found. Their IDs take 17 MB.
const MAX_REMEMBERED: usize = 900_000;

/// Finds the encoded records of a stream.
#[derive(Default)]
pub(crate) struct NodeRecordFilter {
    seen: HashSet<TraceId, RandomState>,
    /// The records that the input has again, as when it has both a log and its export.
    pub(crate) duplicates: Vec<TraceId>,
}

impl NodeRecordFilter {
    /// Removes the encoded records from `batch`, and returns the new ones.
    pub(crate) fn take(&mut self, batch: &mut TraceSet) -> Vec<Span> {
        if !batch.resources.iter().any(is_of_log) {
            return Vec::new();
        }
        if self.seen.len() + batch.spans.len() > MAX_REMEMBERED {
            self.seen.clear();
        }

        let mut records = Vec::new();
        for span in batch.spans.extract_if(.., |span| (&*span).has(Key::LogEvent)) {
            if self.seen.insert(span.trace_id) {
                records.push(span);
            } else {
                self.duplicates.push(span.trace_id);
            }
        }
        records
    }
}
