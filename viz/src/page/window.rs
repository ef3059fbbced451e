//! The latest traces of a stream, which a live page analyzes together.
//!
//! A second of spans has too few requests to compare, and lacks the fsync or the lock holder that
//! began before it. So the whole window is analyzed again, but only when a browser asks for it.

use std::collections::VecDeque;

use foldhash::HashSet;
use raftlens_tracer::model::{TraceId, TraceSet};

/// Maximum number of spans: about a second of analysis.
pub(super) const MAX_WINDOW_SPANS: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Window {
    /// The complete traces, in arrival order.
    batches: VecDeque<TraceSet>,
    /// The traces that may still get spans.
    pub(super) provisional: TraceSet,
}

impl Window {
    /// Adds complete traces. If the window overflows, returns its older half.
    pub(super) fn add(&mut self, traces: TraceSet) -> Option<TraceSet> {
        self.provisional = TraceSet::default();
        self.batches.push_back(traces);

        let mut spans: usize = self.batches.iter().map(|batch| batch.spans.len()).sum();
        if spans <= MAX_WINDOW_SPANS || self.batches.len() == 1 {
            return None;
        }

        let mut older = TraceSet::default();
        while spans > MAX_WINDOW_SPANS / 2 && self.batches.len() > 1 {
            let batch = self.batches.pop_front()?;
            spans -= batch.spans.len();
            older.append(batch);
        }
        Some(older)
    }

    pub(super) fn remove(&mut self, traces: &HashSet<TraceId>) {
        for batch in &mut self.batches {
            batch.spans.retain(|span| !traces.contains(&span.trace_id));
        }
        self.batches.retain(|batch| !batch.spans.is_empty());
    }

    /// Copies all spans.
    pub(super) fn traces(&self) -> TraceSet {
        let mut all = TraceSet::default();
        for batch in self.batches.iter().chain([&self.provisional]) {
            all.append(batch.clone());
        }
        all
    }
}
