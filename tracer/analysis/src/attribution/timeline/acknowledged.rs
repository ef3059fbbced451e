//! The acknowledged writes of each region, by their log index.
//!
//! A read has missed a write if that has a higher index than its snapshot, and ended before it began. So a
//! write does not matter if its store acknowledged a higher index no later. Those that remain ascend by
//! both index and time, and the first above a snapshot's index is the earliest that it lacks.

use std::collections::BTreeMap;

use raftlens_model::{SpanId, TraceId};

use super::MAX_ENTRIES;
use crate::attribution::raft::attribution::Attribution;
use crate::stats::periods::Period;

/// A write whose client got its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgedWrite {
    /// Its trace.
    pub trace_id: TraceId,
    /// The span of its last attempt.
    pub span_id: SpanId,
    /// The store that acknowledged it.
    pub store: i64,
    /// Its log index.
    pub index: i64,
    /// Its start and its end, in nanoseconds since the Unix epoch.
    pub period: Period,
}

/// The writes of one region that one store acknowledged, by their index.
type Log = BTreeMap<i64, AcknowledgedWrite>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AcknowledgedWrites {
    /// By region and store.
    logs: BTreeMap<(Option<i64>, i64), Log>,
    count: usize,
}

impl AcknowledgedWrites {
    /// Adds the last attempt of a request, if that is a write with a recorded index.
    pub(super) fn add(&mut self, attempt: &Attribution) {
        let facts = &attempt.facts;
        let (Some(store), Some(index)) = (facts.store, facts.log_index) else { return };
        if !facts.is_write() || facts.error.is_some() || facts.waits_in.is_some() {
            return;
        }

        let (log, end_ns) = (self.logs.entry((facts.region, store)).or_default(), attempt.end_ns());
        if log.range(index..).next().is_some_and(|(_, higher)| higher.period.end <= end_ns) {
            return;
        }

        let before = log.len();
        while let Some((&lower, write)) = log.range(..index).next_back()
            && write.period.end >= end_ns
        {
            log.remove(&lower);
        }
        let (trace_id, period) = (attempt.trace_id, attempt.start_ns..end_ns);
        log.insert(
            index,
            AcknowledgedWrite { trace_id, span_id: facts.span_id, store, index, period },
        );

        // The oldest write is forgotten first.
        if self.count >= MAX_ENTRIES / 2 && log.len() > before.max(1) {
            log.pop_first();
        }
        self.count = self.count + log.len() - before;
    }

    /// Iterates over the earliest write of each store that a snapshot of a region lacks.
    pub(crate) fn beyond(
        &self,
        region: Option<i64>,
        applied_index: i64,
    ) -> impl Iterator<Item = &AcknowledgedWrite> {
        let logs = self.logs.range((region, i64::MIN)..=(region, i64::MAX));
        logs.filter_map(move |(_, log)| Some(log.range(applied_index.checked_add(1)?..).next()?.1))
    }
}
