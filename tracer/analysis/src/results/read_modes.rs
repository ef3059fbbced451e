//! The table of read modes: how the traced reads of a Raft store were served.

use serde::{Deserialize, Serialize};

/// The reads that were served in one way. The rows of a budget add up to its traced reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ReadModeRow {
    /// The mode and its reason, such as `ReadIndex, lease expired`.
    pub name: String,
    /// The number of its reads.
    pub reads: u64,
    /// Their median latency, in nanoseconds.
    pub p50_ns: u64,
    /// The 99th percentile of their latency, in nanoseconds.
    pub p99_ns: u64,
}

/// Why most of the reads that could have used the leader's lease needed a ReadIndex.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct LeaseMisses {
    /// The counts and the reason, in one sentence.
    pub reason: String,
    /// What to change.
    pub help: String,
}
