//! Where the time of one request went, and how two requests differ.

use serde::Serialize;

use crate::results::finding::ReasonKind;

/// Where time of one request went, and why.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TimeReason {
    /// The category.
    pub kind: ReasonKind,
    /// The operation, such as `payment POST bank`.
    pub what: String,
    /// The index of the span in the span set.
    pub span: usize,
    /// The critical-path time that it accounts for, in nanoseconds.
    pub ns: u64,
    /// The same as a fraction of the request's duration.
    pub share: f64,
    /// The reason in one line.
    pub sentence: String,
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// The time of the calls that a pattern compares it with, in nanoseconds.
    #[serde(skip)]
    pub(crate) peers_ns: u64,
    /// The inferred wait that put it on the critical path.
    #[serde(skip)]
    pub(crate) inferred: Option<String>,
    /// Whether it is the self time of all calls of its operation.
    #[serde(skip)]
    pub(crate) is_sum: bool,
    #[serde(skip)]
    pub(crate) help: Option<&'static str>,
}

/// The comparison of two requests.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Comparison {
    /// The durations of both, in nanoseconds.
    pub duration_ns: [u64; 2],
    /// Why they differ, in one sentence.
    pub reason: String,
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// All parts, those that account for the most first.
    pub parts: Vec<ComparedPart>,
    /// Attributes of the requests that differ, as `region: eu-1 -> eu-2`.
    pub attributes: Vec<String>,
}

/// The calls of one operation under one parent, in both requests.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ComparedPart {
    /// Which of the requests has it.
    pub change: PartChange,
    /// The service and name of each ancestor, followed by its own.
    pub path: Vec<String>,
    /// The number of calls, before and after.
    pub calls: [u64; 2],
    /// Its self time on the critical path, before and after, in nanoseconds; for a new or missing
    /// call, including its descendants.
    pub own_ns: [u64; 2],
    /// Its additional time in the second request, as a fraction of the whole difference.
    pub share: f64,
}

/// Which of the two requests has a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PartChange {
    /// Only the second request has it.
    New,
    /// Only the first one has it.
    Missing,
    /// Both have it.
    Both,
}
