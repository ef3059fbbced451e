//! A finding: which requests lost how much time, where, and in what way.

mod component;
mod details;
mod impact;
mod kind;
mod remarks;
mod request_rate;
mod selection;

use std::ops::Range;
use std::sync::Arc;

use raftlens_model::TraceId;
use raftlens_model::redact::Redaction;
use serde::{Deserialize, Serialize};

use super::finding_json::{by_name, hexadecimal, label};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::figures::{count, percent, whole_percent};
use crate::results::measured::MeasuredIncident;
use crate::results::place::Place;
use crate::stats::significance::Counts;
pub use component::{Component, ComponentPart};
pub use details::{
    ChangedPart, Details, FindingLatency, FindingTable, ServiceDetails, StoreDetails,
};
pub use impact::{Impact, Novelty, ShareOf};
pub use kind::{Pattern, ReasonKind};
pub use request_rate::RequestRate;
pub use selection::{Predicate, Test, Window};

/// The alias keeps serde from borrowing a label from its input.
type Label = &'static str;

/// One cause of slow or failed requests, Raft reads or writes, or one problem in logs and metrics.
///
/// Its JSON is one flat object, which also has the fields of its impact and of both kinds of details.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default = "Finding::empty")]
pub struct Finding {
    /// The finding in one line, without the label.
    pub headline: String,
    /// The category.
    pub kind: ReasonKind,
    /// A short term for reports, such as `regression`, `N+1` or `errors`.
    #[serde(deserialize_with = "label")]
    pub label: Label,
    /// The cause, for a finding on a Raft store. `label` may name a more specific one.
    #[serde(with = "by_name")]
    pub cause: Option<Cause>,
    /// The places at fault, the most suspect first; empty if the input does not show any.
    pub at_fault: Vec<Place>,
    /// Where most of the time goes, or where the failures start.
    pub component: Component,
    /// The episodes of its requests or events, in nanoseconds since the Unix epoch.
    pub windows_ns: Vec<Range<u64>>,
    /// How much harm it did.
    #[serde(flatten)]
    pub impact: Impact,
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// The kind of evidence that it rests on.
    pub basis: Basis,
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// Traces that show it, the clearest first.
    #[serde(with = "hexadecimal")]
    pub examples: Vec<TraceId>,
    /// The requests counted in `impact.counts.slow_with`, or in `others_with` if that is zero.
    /// Complete only with [`Retain::Requests`](crate::analysis::Retain::Requests).
    #[serde(skip)]
    pub requests: Vec<TraceId>,
    /// The next checks, including those that distinguish alternative causes.
    pub help: Vec<String>,
    /// What only findings of its family have; see [`store`](Self::store) and [`service`](Self::service).
    #[serde(flatten)]
    pub details: Details,
}

impl Finding {
    /// Returns its [`chain`](StoreDetails::chain) in one line, which follows the counts in its evidence.
    pub fn chain_line(&self) -> Option<&str> {
        self.store().chain.first()?;
        self.evidence.get(1).map(String::as_str)
    }

    /// Returns a finding without content, whose fields the caller sets.
    pub fn empty() -> Finding {
        Finding {
            headline: String::new(),
            kind: ReasonKind::SlowOperation,
            label: "",
            cause: None,
            at_fault: Vec::new(),
            component: Component { part: ComponentPart::Request, ..Component::default() },
            windows_ns: Vec::new(),
            impact: Impact::default(),
            confidence: Confidence::Possible,
            basis: Basis::Traces,
            evidence: Vec::new(),
            examples: Vec::new(),
            requests: Vec::new(),
            help: Vec::new(),
            details: Details::Service(ServiceDetails::default()),
        }
    }

    /// Returns a finding on a Raft store, without figures.
    pub fn from_cause(id: Cause, headline: String, confidence: Confidence) -> Finding {
        let (kind, cause) = (ReasonKind::Cause(id.nearest()), Some(id.nearest()));
        let details = Details::Store(StoreDetails::default());
        Finding {
            kind,
            label: id.as_str(),
            cause,
            headline,
            confidence,
            details,
            ..Finding::empty()
        }
    }

    /// Returns the row of its cause. An export stores only the label and the base cause.
    pub fn cause_id(&self) -> Option<Cause> {
        let cause = self.cause?;
        Some(Cause::parse(self.label).filter(|id| id.nearest() == cause).unwrap_or(cause))
    }

    /// Whether it rests only on a metric above its guideline, and so shows no slow request.
    pub fn is_guideline(&self) -> bool {
        let is_guideline = |incident: &Arc<MeasuredIncident>| incident.is_guideline;
        self.basis == Basis::Metrics
            && self.store().measured.as_ref().map_or(self.is_of_dumps(), is_guideline)
    }

    /// Whether it rests only on metrics without time.
    pub(crate) fn is_of_dumps(&self) -> bool {
        self.basis == Basis::Metrics && self.windows_ns.is_empty()
    }

    /// Whether it is about a Raft store instead of other requests.
    pub fn is_on_store(&self) -> bool {
        self.cause.is_some() || self.store().wait_state.is_some()
    }
}

/// The kind of evidence that a finding rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Basis {
    /// The slowest of too few traces to compare.
    OneTrace,
    /// Slow requests in logs, with the events and metrics around them.
    LoggedRequests,
    /// Events in logs, such as an election, without a slow request.
    Events,
    /// A change in metrics, or a metric that exceeds its guideline, without a single slow request.
    Metrics,
    /// Traced requests.
    #[serde(other)]
    Traces,
}

impl Basis {
    /// Whether the evidence is from logs or metrics.
    pub fn is_logged(self) -> bool {
        matches!(self, Basis::LoggedRequests | Basis::Events | Basis::Metrics)
    }
}

impl Finding {
    /// Returns the subject in a few words: the predicate, the service or the operation.
    pub fn subject(&self) -> String {
        match (self.kind, &self.service().predicate) {
            (ReasonKind::Attribute | ReasonKind::Failures, Some(predicate)) => {
                predicate.to_string()
            }
            (ReasonKind::Pattern(Pattern::Standstill), _) => self.component.service.clone(),
            (ReasonKind::Changed, _) if !self.service().suspects.is_empty() => {
                self.service().suspects.join(" -> ")
            }
            _ if self.component
                == Component { part: ComponentPart::Request, ..Component::default() } =>
            {
                "all services".to_owned()
            }
            _ => self.component.to_string(),
        }
    }

    /// Whether it is about failed or truncated requests, and so measured by count, not by time.
    pub fn is_counted(&self) -> bool {
        self.impact.error_rates.is_some()
    }

    /// Whether it is reported as a cause: it matters, and a baseline does not have it too.
    pub fn is_current(&self) -> bool {
        self.impact.novelty != Some(Novelty::Preexisting)
            && !self.impact.is_inconclusive
            && !self.impact.is_minor
    }

    /// Returns what reports print before the headline: `cause[disk_sync]` or `N+1`. It is `None` if the
    /// input shows where the requests waited, but not why.
    pub fn tag(&self) -> Option<String> {
        match self.cause {
            None => Some(self.label.to_owned()),
            Some(_) if self.store().is_unexplained || self.label == Cause::Unknown.as_str() => None,
            Some(_) => Some(format!("cause[{}]", self.label)),
        }
    }

    /// Returns the headline, and in brackets whatever weakens it: `... (likely)`.
    pub fn qualified_headline(&self) -> String {
        // The time of one trace is a fact; it only lacks a comparison.
        let is_claim = self.tag().is_some() && self.basis != Basis::OneTrace;
        let is_doubtful = is_claim && self.confidence < Confidence::Confirmed;
        let standing = match self.impact.novelty {
            Some(Novelty::Preexisting) => Some("already in the baseline"),
            _ if self.impact.is_minor => Some("minor"),
            _ => self.impact.is_inconclusive.then_some("too rare to compare"),
        };

        let remarks = is_doubtful.then(|| self.confidence.as_str()).into_iter().chain(standing);
        match remarks.collect::<Vec<_>>().join(", ") {
            remarks if remarks.is_empty() => self.headline.clone(),
            remarks => format!("{} ({remarks})", self.headline),
        }
    }

    /// Describes its size as every output does: `31 requests, 30% of the lost time`. It is `None` for a
    /// finding that has no requests of its own.
    pub fn size(&self) -> Option<String> {
        let (requests, share) = match self.impact.row {
            Some(row) if row.lost_ns == 0 => return Some(count(row.requests, "request")),
            Some(row) => (
                row.requests + row.shared_requests,
                format!("{} of {}", whole_percent(row.percent, row.lost_ns), ShareOf::ExcessTime),
            ),
            None if self.impact.affected == 0 || !self.is_current() => return None,
            None if self.basis == Basis::OneTrace && self.impact.counts.others == 0 => return None,
            None if self.impact.share_of == ShareOf::Requests => {
                return Some(count(self.impact.affected, "request"));
            }
            // A message may wait after the response, which is no part of the time of all requests.
            None if self.impact.share_of == ShareOf::AllTime
                && self.service().pattern == Some(Pattern::Queue) =>
            {
                return Some(count(self.impact.affected, "request"));
            }
            None if self.impact.share_of == ShareOf::AllTime => {
                (self.impact.affected, percent(self.impact.share) + " of all time")
            }
            None => return None,
        };
        Some(format!("{}, {share}", count(requests, "request")))
    }

    /// Describes [`counts`](Impact::counts); `None` if no request is slow or failed.
    pub fn describe_counts(&self) -> Option<String> {
        let Counts { slow_with, slow, others_with, others } = self.impact.counts;
        let group = if self.is_counted() { "failed" } else { "slow" };
        let subject = match &self.service().predicate {
            Some(predicate) => format!("{predicate} in"),
            None => "affects".to_owned(),
        };
        (slow_with > 0).then(|| {
            format!(
                "{subject} {slow_with} of {slow} {group} requests, {others_with} of {others} others"
            )
        })
    }

    /// Redacts all text.
    pub(crate) fn redact(&mut self, redaction: Redaction) {
        let redact = |text: &mut String| *text = redaction.text(text).into_owned();
        self.at_fault.iter_mut().for_each(|place| place.redact(redaction));
        let Component { operation, statement, .. } = &mut self.component;
        [&mut self.headline, operation]
            .into_iter()
            .chain(statement)
            .chain(&mut self.evidence)
            .for_each(redact);
        self.details.redact(redaction);
    }
}
