//! The facts of a request that was read from a log, as plain values.

use raftlens_model::{ArcStr, WaitState};

use crate::results::evidence::NodeName;
use crate::results::stores::TIDB;
use crate::tuning::TUNING;

/// The `Facts::mode` of a node event or a metrics dump that stands in for a request.
pub const EVENT: &str = "event";

/// The origin and size of a logged request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logged {
    /// The store, such as `etcd`.
    pub store: ArcStr,
    /// The node that served it.
    pub node: NodeName,
    /// Its line number.
    pub line: i64,
    /// Whether it is a write.
    pub is_write: bool,
    /// The response size in bytes.
    pub bytes: Option<i64>,
    /// The number of keys returned.
    pub keys: Option<i64>,
}

impl Logged {
    /// Returns whether it is slow with this duration, given the user's threshold; both in nanoseconds.
    pub fn is_slow(&self, duration_ns: u64, threshold_ns: Option<u64>) -> bool {
        // A store logs a request because it was slow, but any statement can be explained or logged.
        let default_ns = if *self.store == *TIDB { TUNING.min_store_wait_ns } else { 0 };
        duration_ns >= threshold_ns.unwrap_or(default_ns)
    }
}

/// A wait within a logged request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedWait {
    /// The name of the step; empty for unattributed time.
    pub step: ArcStr,
    /// Its wait state.
    pub state: WaitState,
    /// Its approximate start, in nanoseconds since the Unix epoch.
    pub from_ns: u64,
    /// Its duration, in nanoseconds.
    pub ns: u64,
    /// The address of the store that it waited for; empty for the node that logged it.
    pub store: ArcStr,
    /// The region.
    pub region: Option<i64>,
    /// Its line number.
    pub line: i64,
    /// The fields of that line, as logged.
    pub says: ArcStr,
}

/// The logged steps and counters of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoggedWaits {
    /// The waits, the longest first.
    pub longest: Vec<LoggedWait>,
    /// Keys processed.
    pub keys: i64,
    /// MVCC versions scanned.
    pub versions: i64,
    /// Tombstones skipped.
    pub tombstones: i64,
    /// Keys written.
    pub written_keys: i64,
    /// The slowest operator of the statement's plan; empty if the plan was not decoded.
    pub plan: ArcStr,
}
