//! What a reader can recompute from a log: who was slow, when, and with which errors.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_model::ArcStr;
use serde::Serialize;

use crate::results::dates::is_dated;
use crate::results::statement::RowTime;
use crate::stats::periods::hull;

/// A longer pause between slow requests ends a burst, in nanoseconds. Kubernetes renews its leases every
/// 10 s, so even an idle cluster makes several requests in this time.
pub const BURST_GAP_NS: u64 = 30_000_000_000;

/// The facts of all logs in an input. None of them depends on a cause.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogFacts {
    /// Each kind of slow operation: the requests first, and then the longest total.
    pub operations: Vec<SlowOperations>,
    /// The bursts of slow and failed requests, the longest total first.
    pub bursts: Vec<Burst>,
    /// The errors of the failed operations, the most frequent first.
    pub errors: Vec<LoggedError>,
    /// The number of parts that do not count as requests, because a whole request was logged near them.
    pub uncounted_parts: u64,
    /// Whether a request is counted that failed without being slow.
    pub has_fast_failure: bool,
}

/// The slow or failed operations of one kind in one program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SlowOperations {
    /// The program that logged them.
    pub program: String,
    /// Their kind in the plural, such as `reads`.
    pub name: &'static str,
    /// Their number.
    pub count: u64,
    /// The number of those that the log says have failed.
    pub failed: u64,
    /// Their median duration in nanoseconds, to within 1%; `None` if they have no durations.
    pub p50_ns: Option<u64>,
    /// Their longest duration in nanoseconds.
    pub max_ns: Option<u64>,
    /// The first start and the last end, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// Their total duration in nanoseconds.
    #[serde(skip)]
    pub total_ns: u64,
    /// That time by step; empty for events.
    #[serde(skip)]
    pub steps: Vec<StepTime>,
    /// That time by row instead, if they are TiDB's.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub statement_rows: Vec<RowTime>,
    /// Whether they are only parts of requests, as applies are.
    #[serde(skip)]
    pub is_part: bool,
}

impl SlowOperations {
    /// Returns the number of steps or rows into which their time is divided.
    pub fn step_count(&self) -> usize {
        self.steps.len() + self.statement_rows.len()
    }

    /// Returns whether it is a single statement of TiDB.
    pub fn is_one_statement(&self) -> bool {
        self.count == 1 && !self.statement_rows.is_empty()
    }
}

/// The operations of one program that failed with one message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedError {
    pub program: ArcStr,
    pub message: String,
    pub count: u64,
}

/// The time that the requests of one kind spent in one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepTime {
    /// The step and its node, such as `prewrite on TiKV`.
    pub name: String,
    pub time_ns: u64,
}

/// Slow or failed requests without a long pause between them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Burst {
    /// The first start and the last end, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// The number of requests by program. A caller and its store each log their own.
    #[serde(serialize_with = "by_name")]
    pub requests: BTreeMap<ArcStr, u64>,
    /// The longest duration in nanoseconds.
    pub max_ns: u64,
}

/// Returns the period that covers two others, but ignores one that the log does not date.
pub fn dated_hull(one: Range<u64>, other: Range<u64>) -> Range<u64> {
    match (is_dated(&one), is_dated(&other)) {
        (true, false) => one,
        (false, true) => other,
        _ => hull(one, other),
    }
}

fn by_name<S: serde::Serializer>(
    counts: &BTreeMap<ArcStr, u64>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(counts.iter().map(|(name, count)| (&**name, count)))
}
