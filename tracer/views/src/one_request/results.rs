//! Where the time of one request went, and how two requests differ.

use raftlens_analysis::{ComponentPart, ReasonKind};
use serde::Serialize;

/// The critical-path time of one operation and target in one request.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct TimeRow {
    /// The service of its spans.
    pub service: String,
    /// Their name, with `*` for IDs that differ.
    pub operation: String,
    /// What they call or work on: a service, host, table, queue, model or tool.
    pub target: Option<String>,
    /// Whether it is time within the spans, in transit to their target, or before they start.
    pub part: ComponentPart,
    /// For a queue wait or a pause, the service and the operation that had ended.
    pub after: Option<String>,
    /// The number of its spans, on the critical path or not.
    pub calls: u64,
    /// Their time on the critical path, in nanoseconds.
    pub ns: u64,
    /// The same as a fraction of the request.
    pub share: f64,
    /// Their self time, on the critical path or not, in nanoseconds. It is zero for time before a span.
    pub self_ns: u64,
    /// The labels of the patterns that account for most of it, such as `N+1`.
    pub patterns: Vec<&'static str>,
    /// Whether an inferred parent or wait put its longest call on the critical path.
    pub is_inferred: bool,
    /// Whether its spans may be polls of a future, and so are no calls.
    #[serde(skip)]
    pub(crate) has_polls: bool,
    /// Its spans, as ascending indices into the span set.
    #[serde(skip)]
    pub spans: Vec<usize>,
    /// The one with the most critical-path time, and that time in nanoseconds.
    #[serde(skip)]
    pub span: usize,
    #[serde(skip)]
    pub longest_ns: u64,
}

impl TimeRow {
    /// Returns the noun for one of its spans.
    pub fn noun(&self) -> &'static str {
        if self.has_polls { "slice" } else { "call" }
    }

    /// Returns the service and the operation, such as `payment POST bank`.
    pub fn label(&self) -> String {
        format!("{} {}", self.service, self.operation).trim().to_owned()
    }

    /// Returns the target, unless it repeats the service or a word of the operation.
    pub fn distinct_target(&self) -> Option<&str> {
        let target = self.target.as_deref()?;
        let host = target.split(':').next().unwrap_or(target);

        let mut words = self.operation.split([' ', '/', ':']);
        let is_repeated = host == self.service || words.any(|word| word == host);
        (self.part == ComponentPart::Transit || !is_repeated).then_some(target)
    }

    /// Returns the label with the target, such as `chat complete (small-1)`.
    pub fn name(&self) -> String {
        match self.distinct_target() {
            Some(target) => format!("{} ({target})", self.label()),
            None => self.label(),
        }
    }

    /// Whether its time lies before its spans.
    pub fn is_wait(&self) -> bool {
        matches!(self.part, ComponentPart::Queue | ComponentPart::Pause)
    }

    /// Returns its kind of time unless that is self time, its patterns, and whether it is inferred.
    pub fn remark(&self) -> String {
        let mut remarks = match (self.part, &self.after) {
            (ComponentPart::Transit, _) => vec!["in transit".to_owned()],
            (ComponentPart::Queue, _) => vec!["queue wait".to_owned()],
            (ComponentPart::Pause, Some(after)) => vec![format!("pause after {after}")],
            _ => Vec::new(),
        };

        remarks.extend(self.patterns.iter().map(|label| (*label).to_owned()));
        if self.is_inferred {
            remarks.push("inferred".to_owned());
        }
        remarks.join(", ")
    }
}

/// Where time of one request went, and why.
#[derive(Clone, Debug, Serialize)]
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
    pub peers_ns: u64,
    /// The inferred wait or parent that put it on the critical path.
    #[serde(skip)]
    pub inferred: Option<String>,
    /// For the time of a row, all its spans. A pattern has none.
    #[serde(skip)]
    pub spans: Vec<usize>,
    /// Whether it is a pattern that accounts for most of the largest row.
    #[serde(skip)]
    pub explains_largest_row: bool,
    #[serde(skip)]
    pub label: &'static str,
    #[serde(skip)]
    pub help: Option<&'static str>,
}

impl TimeReason {
    /// Returns a short term for reports, as `Finding::label` is.
    pub fn label(&self) -> &'static str {
        self.label
    }

    /// Returns what to check next.
    pub fn help(&self) -> Option<&'static str> {
        self.help
    }
}

/// Returns the reason that says the most: the pattern behind the largest row, or else that row.
pub(crate) fn most_specific(reasons: &[TimeReason]) -> Option<&TimeReason> {
    reasons.iter().find(|reason| reason.explains_largest_row).or(reasons.first())
}

/// The comparison of two requests.
#[derive(Clone, Debug, Serialize)]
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
pub enum PartChange {
    /// Only the second request has it.
    New,
    /// Only the first one has it.
    Missing,
    /// Both have it.
    Both,
}
