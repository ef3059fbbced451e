//! The rows of the tables behind a report: wait states, operations, thresholds and errors.

use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, WaitState};
use serde::Serialize;

/// The grouping key for slow reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupBy {
    /// The cause.
    #[default]
    Cause,
    /// The region that was read.
    Region,
    /// The store that served the read.
    Store,
    /// The read mode.
    Mode,
}

/// The time of all reads in one wait state.
#[derive(Clone, Debug)]
pub struct StateTotal {
    /// The state.
    pub state: WaitState,
    /// The time that each read spent in the state, for the reads that entered it.
    pub times: Sketch,
}

/// A wait state or attribute value that correlates with slow reads.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// The label, such as `wait quorum` or `region 4`.
    pub what: String,
    /// The fraction of the mean excess latency that it accounts for; 1 is all of it.
    pub share: f64,
    /// The number of slow reads that have it.
    pub slow_with: usize,
    /// The total number of slow reads.
    pub slow: usize,
    /// The number of normal reads that have it.
    pub normal_with: usize,
    /// The total number of normal reads.
    pub normal: usize,
}

/// The aggregates of one operation over all critical paths.
#[derive(Clone, Debug, Default)]
pub struct Operation {
    /// The service name; empty if unknown.
    pub service: ArcStr,
    /// The name of its spans.
    pub name: ArcStr,
    /// Its self time on each critical path that it is on.
    pub on_path: Sketch,
    /// The number of its spans on critical paths.
    pub spans: usize,
    /// The slack of its spans off the critical path.
    pub slack: Sketch,
}

/// The latency threshold of one root operation.
#[derive(Clone, Debug, Serialize)]
pub struct RequestLimit {
    /// The service and the operation.
    pub operation: String,
    /// The number of its requests.
    pub requests: u64,
    /// The number of slow ones.
    pub slow: u64,
    /// The duration from which a request is slow, in nanoseconds; `u64::MAX` if none can be.
    pub limit_ns: u64,
    /// The median duration, in nanoseconds.
    pub median_ns: u64,
    /// The service, and the operation without the IDs in its name.
    #[serde(skip)]
    pub identity: (String, String),
}

impl RequestLimit {
    /// Builds the limit of an operation of which `slow` of `requests` reach `limit_ns`.
    pub fn new(
        operation: String,
        (slow, requests): (u64, u64),
        limit_ns: u64,
        median_ns: u64,
    ) -> Self {
        RequestLimit {
            operation,
            requests,
            slow,
            limit_ns,
            median_ns,
            identity: Default::default(),
        }
    }
}

/// An error message that the input has and its baseline lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewError {
    /// The service and the operation at which the error starts.
    pub operation: String,
    /// The message, with `*` for its numbers.
    pub message: String,
    /// The number of requests that have it.
    pub requests: u64,
}

/// The calls of one operation at which a failure began with one message.
#[derive(Clone, Debug)]
pub struct FailedCalls {
    /// The service and the operation.
    pub operation: String,
    /// The message, with `*` for its numbers; empty if the spans have none.
    pub message: String,
    /// The number of those calls.
    pub failed: u64,
    /// The number of all calls of the operation.
    pub calls: u64,
    /// The number of such failed calls in the baseline.
    pub baseline_failed: u64,
    /// The number of all calls of the operation in the baseline.
    pub baseline_calls: u64,
}

/// A warning that was logged within the spans of one operation.
#[derive(Clone, Debug)]
pub struct LoggedWarning {
    /// The service and the operation.
    pub operation: String,
    /// The message, with `*` for its numbers.
    pub message: String,
    /// The number of slow requests that have it.
    pub slow: u64,
    /// The number of other requests that have it.
    pub others: u64,
}
