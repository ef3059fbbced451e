//! What the search for causes found among all requests.

use std::ops::Range;

use raftlens_model::TraceId;
use raftlens_model::redact::Redaction;
use serde::Serialize;

use crate::prepare::defects::Defect;
use crate::results::budget::Budget;
use crate::results::cause_table::LargestStep;
use crate::results::finding::Finding;
use crate::results::tables::{FailedCalls, LoggedWarning, NewError, RequestLimit};

/// The report on all requests.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Reasons {
    /// The number of requests, weighted by their sampling probability.
    pub requests: u64,
    /// The number of slow requests.
    pub slow: u64,
    /// The number of requests whose root span failed.
    pub failed: u64,
    /// The first and the last start of a request, in nanoseconds since the Unix epoch.
    pub period_ns: Option<Range<u64>>,
    /// The number of traces in the input, if `ot=th:` says that they are a sample.
    pub sampled: Option<u64>,
    /// The number of requests that were compared, if the input has too many to keep all. Counts in
    /// findings are then estimates.
    pub compared: Option<u64>,
    /// The number of findings that were omitted because they restate the verdicts on Raft reads.
    pub explained_by_reads: u64,
    /// The number of compared requests with a slow Raft read or write that has a specific verdict.
    #[serde(skip)]
    pub with_judged_reads: u64,
    /// The thresholds, the operation with the most slow requests first.
    pub limits: Vec<RequestLimit>,
    /// The findings by excess time. Those that are chronic or already in the baseline come last.
    pub findings: Vec<Finding>,
    /// The error messages that the baseline lacks, however rare, the most frequent first.
    pub new_errors: Vec<NewError>,
    /// The defects of the instrumentation, whose time is in no figure.
    pub defects: Vec<Defect>,
    /// The slow requests. Empty without
    /// `Retain::Requests`.
    #[serde(skip)]
    pub slow_requests: Vec<TraceId>,
    /// The rows of the time budget; the report adds the counts.
    #[serde(skip)]
    pub budget: Budget,
    /// The component in which the slow requests without a finding lost the most time.
    #[serde(skip)]
    pub largest_unexplained: Option<LargestStep>,
    /// The number of requests with a finding that also lost time which no finding has.
    #[serde(skip)]
    pub shared_unexplained: u64,
    /// The calls at which failures began, the most frequent first.
    #[serde(skip)]
    pub failures: Vec<FailedCalls>,
    /// The warnings of slow requests, the most frequent first.
    #[serde(skip)]
    pub warnings: Vec<LoggedWarning>,
}

impl Reasons {
    /// Iterates over the findings that matter, and that the baseline does not have too.
    pub fn current(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.is_current())
    }

    /// Redacts all text.
    pub(crate) fn redact(&mut self, redaction: Redaction) {
        let redact = |text: &mut String| *text = redaction.text(text).into_owned();
        self.findings.iter_mut().for_each(|finding| finding.redact(redaction));
        self.budget.redact(redaction);
        self.largest_unexplained.iter_mut().for_each(|step| redact(&mut step.name));
        for failure in &mut self.failures {
            [&mut failure.operation, &mut failure.message].into_iter().for_each(redact);
        }
        for warning in &mut self.warnings {
            [&mut warning.operation, &mut warning.message].into_iter().for_each(redact);
        }
        for error in &mut self.new_errors {
            [&mut error.operation, &mut error.message].into_iter().for_each(redact);
        }
        for defect in &mut self.defects {
            [&mut defect.operation, &mut defect.description].into_iter().for_each(redact);
        }
        self.limits.iter_mut().for_each(|limit| redact(&mut limit.operation));
    }
}
