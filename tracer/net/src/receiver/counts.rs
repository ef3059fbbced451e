//! Receiver statistics.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use super::refusal::Reason;

/// Cumulative statistics since the receiver started.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Counts {
    /// Requests that were acknowledged.
    pub requests: u64,
    /// Spans that were written.
    pub spans: u64,
    /// Spans dropped from acknowledged requests because they have no valid IDs.
    pub rejected_spans: u64,
    /// Bytes that were written, as OTLP JSON.
    pub bytes: u64,
    /// Rejected requests by reason; reasons with a zero count are omitted.
    pub refused: Vec<(Reason, u64)>,
    /// Completed files in order of completion, excluding those deleted since.
    pub files: Vec<PathBuf>,
    /// The latest write, rename or delete error, if any.
    pub last_fault: Option<String>,
}

impl Counts {
    /// Total number of rejected requests.
    pub fn refused_total(&self) -> u64 {
        self.refused.iter().map(|(_, count)| count).sum()
    }
}

/// Thread-safe rejection counters.
#[derive(Debug, Default)]
pub(super) struct Refusals([AtomicU64; Reason::ALL.len()]);

impl Refusals {
    pub(super) fn count(&self, reason: Reason) {
        self.0[reason as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn snapshot(&self) -> Vec<(Reason, u64)> {
        let counts =
            Reason::ALL.map(|reason| (reason, self.0[reason as usize].load(Ordering::Relaxed)));
        counts.into_iter().filter(|(_, count)| *count > 0).collect()
    }
}
