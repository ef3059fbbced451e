//! The report on all requests, and [`Reason`], the flat form of a [`Finding`].

use std::ops::Range;

use raftlens_model::TraceId;
use raftlens_model::redact::Redaction;
use serde::Serialize;

use crate::prepare::defects::Defect;
use crate::results::budget::Budget;
use crate::results::confidence::Confidence;
use crate::results::finding::{ChangedPart, Finding, ReasonKind, Window};
use crate::stats::significance::Counts;

/// A [`Finding`] as text and counts.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Reason {
    /// The category.
    pub kind: ReasonKind,
    /// The attribute as `region=eu-2`, the operation as `payment POST bank`, or the service.
    pub what: String,
    /// The fraction of the excess latency that it explains.
    pub share: f64,
    /// Slow requests that have it.
    pub slow_with: u64,
    /// All slow requests.
    pub slow: u64,
    /// Other requests that have it.
    pub others_with: u64,
    /// All other requests.
    pub others: u64,
    /// Other attributes of the same requests.
    pub also: Vec<String>,
    /// The label and the headline.
    pub sentence: String,
    /// Supporting facts and next steps, one line each.
    pub evidence: Vec<String>,
    /// Traces that show it, the clearest first.
    pub traces: Vec<String>,
    /// See [`Finding::requests`].
    #[serde(skip)]
    pub requests: Vec<TraceId>,
    /// The window and the components of a regression.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed: Option<Changed>,
    /// The strength of the evidence.
    pub confidence: Confidence,
}

impl Reason {
    /// Builds a `likely` reason from its parts.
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
            confidence: Confidence::Likely,
        }
    }
}

impl Finding {
    /// Returns the flat form.
    pub fn to_reason(&self) -> Reason {
        let sentence = format!("{}: {}", self.label, self.headline);
        let facts = self.evidence.iter().chain(&self.help).cloned();
        let evidence = self.describe_counts().into_iter().chain(facts).collect();
        let traces = self.examples.iter().map(ToString::to_string).collect();
        let about = (self.kind, self.subject());
        let is_change = self.kind == ReasonKind::Changed || self.window.is_some();
        Reason {
            also: self.also.iter().map(ToString::to_string).collect(),
            requests: self.requests.clone(),
            changed: (is_change || !self.parts.is_empty()).then(|| Changed {
                since_ns: self.window.map(|window| window.since_ns),
                until_ns: self.window.and_then(|window| window.until_ns),
                parts: self.parts.clone(),
            }),
            confidence: self.confidence,
            ..Reason::new(about, self.share, &self.counts, sentence, evidence, traces)
        }
    }
}

/// The window and the components of a regression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// The start in nanoseconds since the Unix epoch, if it is within the input.
    pub since_ns: Option<u64>,
    /// The end, if it is within the input.
    pub until_ns: Option<u64>,
    /// The components that regressed, the one with the most excess time first.
    pub parts: Vec<ChangedPart>,
}

impl Changed {
    /// Returns the window as text, such as `since 14:02:10 UTC`.
    pub fn when(&self) -> Option<String> {
        Some(Window { since_ns: self.since_ns?, until_ns: self.until_ns }.to_string())
    }
}

/// The calls between two services; in an input with one service, between two of its operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CallsBetween {
    /// The caller.
    pub from: String,
    /// The callee.
    pub to: String,
    /// The number of calls.
    pub calls: u64,
}

/// The latency threshold of one root operation.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct RequestLimit {
    /// The service and the operation.
    pub operation: String,
    /// The number of its requests.
    pub requests: u64,
    /// The number of slow ones.
    pub slow: u64,
    /// The duration from which a request is slow, in nanoseconds; `u64::MAX` with too few requests.
    pub limit_ns: u64,
    /// The median duration, in nanoseconds.
    pub median_ns: u64,
    /// The service, and the operation without the IDs in its name.
    #[serde(skip)]
    pub(crate) identity: (String, String),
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
#[non_exhaustive]
pub struct NewError {
    /// The service and the operation at which the error starts.
    pub operation: String,
    /// The message, with `*` for its numbers.
    pub message: String,
    /// The number of requests that have it.
    pub requests: u64,
}

/// The report on all requests.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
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
    /// The thresholds, the operation with the most slow requests first.
    pub limits: Vec<RequestLimit>,
    /// The findings by excess time. Those that are chronic or already in the baseline come last.
    pub findings: Vec<Finding>,
    /// The error messages that the baseline lacks, however rare, the most frequent first.
    pub new_errors: Vec<NewError>,
    /// The defects of the instrumentation, whose time is in no figure.
    pub defects: Vec<Defect>,
    /// The flat form of the findings, without those already in the baseline.
    pub reasons: Vec<Reason>,
    /// The slow requests. Empty without
    /// [`Explainer::keep_requests`](crate::explain::Explainer::keep_requests).
    #[serde(skip)]
    pub slow_requests: Vec<TraceId>,
    /// The rows of the time budget; the report adds the counts.
    #[doc(hidden)]
    #[serde(skip)]
    pub budget: Budget,
}

impl Reasons {
    /// Replaces the findings and their flat form.
    pub fn set_findings(&mut self, findings: Vec<Finding>) {
        let current = findings.iter().filter(|finding| finding.is_current());
        self.reasons = current.map(Finding::to_reason).collect();
        self.findings = findings;
    }

    /// Redacts all text.
    pub(crate) fn redact(&mut self, redaction: Redaction) {
        let redact = |text: &mut String| *text = redaction.text(text).into_owned();
        self.findings.iter_mut().for_each(|finding| finding.redact(redaction));
        self.budget.redact(redaction);
        for reason in &mut self.reasons {
            let Reason { what, sentence, also, evidence, changed, .. } = reason;
            let operations = changed
                .iter_mut()
                .flat_map(|change| &mut change.parts)
                .map(|part| &mut part.operation);
            [what, sentence]
                .into_iter()
                .chain(also)
                .chain(evidence)
                .chain(operations)
                .for_each(redact);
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
