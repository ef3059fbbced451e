//! A read that was served without a write which had been acknowledged before it began.

use raftlens_model::internal::duration::write_duration;
use raftlens_model::{ArcStr, SpanId, TraceId};

use crate::attribution::timeline::acknowledged::AcknowledgedWrite;
use crate::requests::request::Election;
use crate::results::wait_labels::mode_label;
use crate::stats::periods::Period;

/// A violation of linearizability: both requests, and the lease that served the read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MissedWrite {
    /// The earliest write that the read lacks.
    pub write: AcknowledgedWrite,
    /// The trace of the read.
    pub trace_id: TraceId,
    pub(crate) span_id: SpanId,
    /// The store that served it.
    pub store: i64,
    /// The region of both.
    pub region: Option<i64>,
    /// The start and the end of the read, in nanoseconds since the Unix epoch. One in a batch starts with that.
    pub period: Period,
    /// The applied index of its snapshot.
    pub applied_index: i64,
    /// Its `read.mode`.
    pub mode: Option<ArcStr>,
    /// The store whose lease served it, and the time left on that in nanoseconds.
    pub lease: Option<(i64, u64)>,
    /// The election that made the write's store the leader, if another store served the read.
    pub election: Option<Election>,
}

impl MissedWrite {
    /// Returns the time from the acknowledgement of the write to the start of the read, in nanoseconds.
    pub fn gap_ns(&self) -> u64 {
        self.period.start.saturating_sub(self.write.period.end)
    }

    /// Says it in one line.
    pub fn headline(&self) -> String {
        let (store, writer) = (self.store, self.write.store);
        format!("store {store} served a read without a write that store {writer} had acknowledged")
    }

    /// Returns the recorded facts, one line each.
    pub fn evidence(&self) -> Vec<String> {
        let AcknowledgedWrite { trace_id, store: writer, index, .. } = &self.write;
        let region = self.region.map(|region| format!(" of region {region}")).unwrap_or_default();
        let mode = self.mode.as_deref().map(|mode| format!(" ({})", mode_label(mode)));
        let when = match self.gap_ns() {
            0 => "right afterwards".to_owned(),
            ns => format!("{} later", write_duration(ns)),
        };

        let mut lines = vec![
            format!(
                "store {writer} acknowledged the write at index {index}{region}: trace {trace_id}"
            ),
            format!(
                "the read began {when}, and store {} served it at applied index {}{}",
                self.store,
                self.applied_index,
                mode.unwrap_or_default()
            ),
        ];
        lines.extend(self.describe_lease());
        lines
    }

    fn describe_lease(&self) -> Option<String> {
        let (holder, left_ns) = self.lease?;
        let lease = format!("the lease of store {holder} had {} left", write_duration(left_ns));
        Some(match self.election.as_ref().filter(|election| election.winner != holder) {
            Some(Election { winner, .. }) => {
                format!("{lease}, although store {winner} had been elected")
            }
            None => lease,
        })
    }
}
