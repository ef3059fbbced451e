//! A reason why requests are slow, with counts that can be checked.

use serde::{Serialize, Serializer};

use crate::explain::change::Changed;
use crate::explain::requests::chance::Counts;
use crate::explain::requests::patterns::Pattern;
use raftlens_model::TraceId;

/// What a reason is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReasonKind {
    /// Slow requests have an attribute that others do not have, or a number in a range.
    Attribute,
    /// Their time goes into a pattern.
    Pattern(Pattern),
    /// Their extra time is in one operation.
    SlowOperation,
    /// They call something that others do not call.
    OtherCalls,
    /// Requests fail, and have something in common.
    Failures,
    /// A piece of them is not what it was before.
    Changed,
}

impl ReasonKind {
    /// A word for programs.
    pub fn as_str(self) -> &'static str {
        match self {
            ReasonKind::Attribute => "attribute",
            ReasonKind::Pattern(pattern) => pattern.as_str(),
            ReasonKind::SlowOperation => "slow_operation",
            ReasonKind::OtherCalls => "other_calls",
            ReasonKind::Failures => "failures",
            ReasonKind::Changed => "changed",
        }
    }
}

impl Serialize for ReasonKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// One reason, with counts that can be checked.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Reason {
    /// What it is about.
    pub kind: ReasonKind,
    /// The attribute as `region=eu-2`, or the operation as `payment POST bank`.
    pub what: String,
    /// How much of the slowness it accounts for; 1 is all of it.
    pub share: f64,
    /// Slow requests that have it.
    pub slow_with: u64,
    /// All slow requests.
    pub slow: u64,
    /// Other requests that have it.
    pub others_with: u64,
    /// All other requests.
    pub others: u64,
    /// What the same requests have as well.
    pub also: Vec<String>,
    /// The reason in a sentence.
    pub sentence: String,
    /// What it rests on, a line each.
    pub evidence: Vec<String>,
    /// Traces that show it, the plainest first.
    pub traces: Vec<String>,
    /// All requests that it is about, if [`Explainer::keep_requests`] asked for them: the slow ones that
    /// have it, or all where most requests of an operation have it.
    ///
    /// [`Explainer::keep_requests`]: crate::explain::Explainer::keep_requests
    #[serde(skip)]
    pub requests: Vec<TraceId>,
    /// Since when, and which parts of requests, if it is about a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed: Option<Changed>,
}

impl Reason {
    /// A reason that explains a part of the slowness: what it is about, how many requests have it, and its
    /// sentence with evidence and traces.
    #[doc(hidden)]
    pub fn new(
        (kind, what): (ReasonKind, String),
        share: f64,
        counts: &Counts,
        sentence: String,
        evidence: Vec<String>,
        traces: Vec<String>,
    ) -> Reason {
        Reason {
            kind,
            what,
            share: share.clamp(0.0, 1.0),
            slow_with: counts.slow_with,
            slow: counts.slow,
            others_with: counts.others_with,
            others: counts.others,
            also: Vec::new(),
            sentence,
            evidence,
            traces,
            requests: Vec::new(),
            changed: None,
        }
    }
}

/// What counts as slow among the requests that begin with one operation.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct RequestLimit {
    /// Service and name.
    pub operation: String,
    /// How many there are.
    pub requests: u64,
    /// How many of them are slow.
    pub slow: u64,
    /// From which duration on they are, in nanoseconds.
    pub limit_ns: u64,
    /// Their median, in nanoseconds.
    pub median_ns: u64,
}

impl RequestLimit {
    /// Builds the limit of an operation of which `slow` of `requests` reach `limit_ns`.
    #[doc(hidden)]
    pub fn new(
        operation: String,
        (slow, requests): (u64, u64),
        limit_ns: u64,
        median_ns: u64,
    ) -> Self {
        RequestLimit { operation, requests, slow, limit_ns, median_ns }
    }
}

/// Why requests are slow.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Reasons {
    /// How many requests there are.
    pub requests: u64,
    /// How many of them are slow.
    pub slow: u64,
    /// What counts as slow, the operations with the most slow requests first.
    pub limits: Vec<RequestLimit>,
    /// The reasons, the strongest first.
    pub reasons: Vec<Reason>,
    /// Which requests are slow, if [`Explainer::keep_requests`] asked for them.
    ///
    /// [`Explainer::keep_requests`]: crate::explain::Explainer::keep_requests
    #[serde(skip)]
    pub slow_requests: Vec<TraceId>,
}
