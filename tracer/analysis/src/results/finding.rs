//! A finding: which requests lost how much time, where, and in what way.

mod component;
mod remarks;
mod request_rate;
mod selection;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use raftlens_model::redact::Redaction;
use raftlens_model::{TraceId, WaitState};
use serde::{Deserialize, Serialize, Serializer};

use super::finding_json::{by_name, hexadecimal, label};
use crate::results::cause::Cause;
use crate::results::cause_table::CauseRow;
use crate::results::changes::Change;
use crate::results::confidence::Confidence;
use crate::results::estimate::Estimate;
use crate::results::evidence::Evidence;
use crate::results::figures::{count, percent, whole_percent};
use crate::results::measured::MeasuredIncident;
use crate::results::place::Place;
use crate::stats::significance::Counts;
pub use component::{Component, ComponentPart};
pub use request_rate::RequestRate;
pub use selection::Window;
pub use selection::{Predicate, Test};

/// The alias keeps serde from borrowing a label from its input.
type Label = &'static str;

/// One cause of slow or failed requests, Raft reads or writes, or one problem in logs and metrics.
///
/// Most programs need one field for each question. The others add detail, and are in the same order.
///
/// | question | start with | detail |
/// |---|---|---|
/// | what | [`headline`](Self::headline) | `kind`, `label`, `cause`, `wait_state`, `exit`, `pattern` |
/// | where | [`at_fault`](Self::at_fault) | `awaited`, `component`, `parts`, `predicate`, `also`, `callers` |
/// | when | [`windows_ns`](Self::windows_ns) | `period_ns`, `window` |
/// | how much | [`excess_ns`](Self::excess_ns) | `share`, `affected`, `counts`, `error_rates`, `estimate` |
/// | how sure | [`confidence`](Self::confidence) | `basis`, `novelty`, `is_inconclusive` |
/// | evidence | [`evidence`](Self::evidence) | `cited`, `changes`, `table`, `examples`, `culprits`, `requests` |
/// | advice | [`help`](Self::help) | |
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default = "Finding::empty")]
pub struct Finding {
    // What.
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
    /// The labels of the fault and of what it led to, such as `disk_sync` and `leader_change`. It is empty
    /// unless a Raft store recorded the fault.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub chain: Vec<String>,
    /// The wait state in which the affected reads or writes lost the most time; `None` if all were refused at once.
    #[serde(with = "by_name")]
    pub wait_state: Option<WaitState>,
    /// That of the reads alone, if the writes lost more time in another.
    #[serde(with = "by_name", skip_serializing_if = "Option::is_none")]
    pub read_wait_state: Option<WaitState>,
    /// The error with which a store refused them within 1 ms, if it did so with at least half of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit: Option<String>,
    /// The way in which the time is lost.
    pub pattern: Option<Pattern>,

    // Where.
    /// The places at fault, the most suspect first; empty if the input does not show any.
    pub at_fault: Vec<Place>,
    /// The other voters that a slow or failed quorum waited for, for another or an unknown reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awaited: Vec<Place>,
    /// Those of them that were down or cut off meanwhile.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<Place>,
    /// Where most of the time goes, or where the failures start.
    pub component: Component,
    /// The components that regressed, the one with the most excess time first.
    pub parts: Vec<ChangedPart>,
    /// The attribute that sets the affected requests or calls apart.
    pub predicate: Option<Predicate>,
    /// Other attributes that select the same requests or calls.
    pub also: Vec<Predicate>,
    /// The root operations of the application's requests that a cause in a Raft store slows.
    pub callers: Vec<String>,

    /// The rate of the requests to a Raft store meanwhile, if that was at least three times the usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_rate: Option<RequestRate>,
    // When.
    /// The episodes of its requests or events, in nanoseconds since the Unix epoch.
    pub windows_ns: Vec<Range<u64>>,
    /// The time from one episode to the next in nanoseconds, if they recur regularly.
    pub period_ns: Option<u64>,
    /// When it started and ended, if that is within the input.
    pub window: Option<Window>,

    // How much.
    /// The time that its requests lost, in nanoseconds: that of its row in the
    /// [table by cause](crate::analysis::Report::causes), if it has one.
    pub excess_ns: u64,
    /// The fraction that it accounts for, of the total that `share_of` names.
    pub share: f64,
    /// The total that `share` is a fraction of.
    pub share_of: ShareOf,
    /// The number of requests that it slows down or fails.
    pub affected: u64,
    /// The numbers of slow and other requests that have the predicate, or else are affected.
    pub counts: Counts,
    /// The fractions of calls that fail or end early, in the reference and in the affected group.
    pub error_rates: Option<[f64; 2]>,
    /// What a fix would gain, if the input has enough unselected requests to tell.
    pub estimate: Option<Estimate>,

    // How sure.
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// The kind of evidence that it rests on.
    pub basis: Basis,
    /// Whether the baseline has it too; `None` without a baseline, or if that is inconclusive.
    pub novelty: Option<Novelty>,
    /// Whether the baseline lacks it, but it is too rare or too small to be called new.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_inconclusive: bool,
    /// Whether the difference is real, but its requests stay within the latency of ordinary ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_minor: bool,

    // Evidence.
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// The lines of logs and metrics that support it. Exports do not store them.
    #[serde(skip_deserializing)]
    pub cited: Vec<Evidence>,
    /// What changed in the metrics of a store at that time: the cause, and then the most upstream first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
    /// Durations with and without it.
    pub table: Option<FindingTable>,
    /// Traces that show it, the clearest first.
    #[serde(with = "hexadecimal")]
    pub examples: Vec<TraceId>,
    /// Traces that caused it for others, such as the holder of a lock: one per example, if known.
    #[serde(with = "hexadecimal")]
    pub culprits: Vec<TraceId>,
    /// The requests counted in `counts.slow_with`, or in `counts.others_with` if that is zero.
    /// Complete only with [`Retain::Requests`](crate::analysis::Retain::Requests).
    #[serde(skip)]
    pub requests: Vec<TraceId>,

    // Advice.
    /// The next checks, including those that distinguish alternative causes.
    pub help: Vec<String>,

    // For the ranking and the pictures.
    /// Its row in the table by cause. A detector proposes it, and the report has the last word.
    #[serde(skip)]
    pub row: Option<CauseRow>,
    /// On a store: its lost time in nanoseconds, in which a failed request counts as at least a slow one.
    #[serde(skip)]
    pub harm_ns: u64,
    /// On a store: the highest latency of its requests, in nanoseconds.
    #[serde(skip)]
    pub max_ns: u64,
    /// Whether it only says where logged requests waited, because no line shows why.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unexplained: bool,
    /// All wait states and places in which they lost much time.
    #[serde(skip)]
    pub waits: Vec<(WaitState, String)>,
    /// The main verdict on each store at fault, in one line.
    #[serde(skip)]
    pub verdicts: Vec<(Place, String)>,
    /// The incident in metrics that it is, or that it explains.
    #[serde(skip)]
    pub measured: Option<Arc<MeasuredIncident>>,

    // The JSON has these, which repeat `at_fault`.
    /// The store or link at which they waited, such as `store 1`; for logs, the first node at fault.
    pub place: Option<String>,
    /// The service at fault, if one component does not say it all: a transit time has two ends.
    pub suspects: Vec<String>,
}

impl Finding {
    /// Returns its [`chain`](Self::chain) in one line, which follows the counts in its evidence.
    pub fn chain_line(&self) -> Option<&str> {
        self.chain.first()?;
        self.evidence.get(1).map(String::as_str)
    }

    /// Returns a finding without content, whose fields the caller sets.
    pub fn empty() -> Finding {
        Finding {
            kind: ReasonKind::SlowOperation,
            label: "",
            cause: None,
            chain: Vec::new(),
            wait_state: None,
            read_wait_state: None,
            exit: None,
            awaited: Vec::new(),
            absent: Vec::new(),
            at_fault: Vec::new(),
            place: None,
            windows_ns: Vec::new(),
            period_ns: None,
            estimate: None,
            callers: Vec::new(),
            cited: Vec::new(),
            basis: Basis::Traces,
            row: None,
            harm_ns: 0,
            max_ns: 0,
            is_unexplained: false,
            request_rate: None,
            waits: Vec::new(),
            verdicts: Vec::new(),
            measured: None,
            changes: Vec::new(),
            headline: String::new(),
            confidence: Confidence::Possible,
            novelty: None,
            is_inconclusive: false,
            is_minor: false,
            component: Component { part: ComponentPart::Request, ..Component::default() },
            suspects: Vec::new(),
            pattern: None,
            predicate: None,
            also: Vec::new(),
            window: None,
            excess_ns: 0,
            share: 0.0,
            share_of: ShareOf::ExcessTime,
            affected: 0,
            counts: Counts::default(),
            error_rates: None,
            table: None,
            parts: Vec::new(),
            evidence: Vec::new(),
            help: Vec::new(),
            examples: Vec::new(),
            culprits: Vec::new(),
            requests: Vec::new(),
        }
    }

    /// Returns a finding on a Raft store, without figures.
    pub fn from_cause(id: Cause, headline: String, confidence: Confidence) -> Finding {
        let (kind, cause) = (ReasonKind::Cause(id.nearest()), Some(id.nearest()));
        Finding { kind, label: id.as_str(), cause, headline, confidence, ..Finding::empty() }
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
            && self.measured.as_ref().map_or(self.is_of_dumps(), is_guideline)
    }

    /// Whether it rests only on metrics without time.
    pub(crate) fn is_of_dumps(&self) -> bool {
        self.basis == Basis::Metrics && self.windows_ns.is_empty()
    }

    /// Whether it is about a Raft store instead of other requests.
    pub fn is_on_store(&self) -> bool {
        self.cause.is_some() || self.wait_state.is_some()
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

/// Whether a finding is absent from the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Novelty {
    /// Significantly more frequent or more severe than in the baseline.
    New,
    /// Measured in the baseline too, at a similar rate.
    Preexisting,
}

/// The total that the share of a finding is a fraction of. It displays as `the lost time`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShareOf {
    /// The time that requests take beyond typical requests, or beyond the baseline.
    #[default]
    ExcessTime,
    /// The duration of all requests, for time that typical requests lose too.
    AllTime,
    /// The number of all requests, for failures.
    Requests,
}

impl fmt::Display for ShareOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ShareOf::ExcessTime => "the lost time",
            ShareOf::AllTime => "all time",
            ShareOf::Requests => "requests",
        })
    }
}

/// Durations of the reference group and of the affected group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingTable {
    /// The names of both groups, such as `before` and `after`.
    pub columns: [String; 2],
    /// The measured components, with their durations in both groups.
    pub rows: Vec<(String, [FindingLatency; 2])>,
}

/// A summary of durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingLatency {
    /// The number of durations.
    pub count: u64,
    /// Their median, in nanoseconds.
    pub p50_ns: u64,
    /// Their 99th percentile, in nanoseconds.
    pub p99_ns: u64,
}

/// A component that regressed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedPart {
    /// The service; for a transit time, the caller.
    pub service: String,
    /// The operation.
    pub operation: String,
    /// The called service, for a transit time.
    pub to: Option<String>,
    /// Added time per call, in nanoseconds.
    pub more_ns: u64,
    /// The number of calls.
    pub calls: u64,
}

/// The category of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReasonKind {
    /// Requests or calls with an attribute value, or a number in a range, are slow.
    Attribute,
    /// Time is lost to a pattern.
    Pattern(Pattern),
    /// The excess time is the self time of one operation.
    SlowOperation,
    /// Slow requests call an operation that others do not call.
    OtherCalls,
    /// Requests or calls fail.
    Failures,
    /// A regression against a baseline, or since a change point.
    Changed,
    /// The request mix or the load changed.
    Traffic,
    /// A cause in a Raft store.
    Cause(Cause),
    /// A cause in a Raft store that is more specific than the finding's [`cause`](Finding::cause).
    MetricCause(Cause),
    /// The time passes between spans.
    Pause,
}

impl ReasonKind {
    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            ReasonKind::Attribute => "attribute",
            ReasonKind::Pattern(pattern) => pattern.as_str(),
            ReasonKind::SlowOperation => "slow_operation",
            ReasonKind::OtherCalls => "other_calls",
            ReasonKind::Failures => "failures",
            ReasonKind::Changed => "changed",
            ReasonKind::Traffic => "traffic",
            ReasonKind::Pause => "pause",
            ReasonKind::Cause(cause) => cause.as_str(),
            ReasonKind::MetricCause(cause) => cause.as_str(),
        }
    }
}

impl Serialize for ReasonKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

raftlens_model::enum_table! {
    /// A way of losing time that the shape of traces shows.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Pattern {
        /// N+1: the same call many times in sequence.
        RepeatedCalls = ["repeated_calls", "N+1"],
        /// Failed calls that were retried.
        Retries = ["retries", "retries"],
        /// A straggler among parallel calls.
        OneSlowOfMany = ["one_slow_of_many", "straggler"],
        /// Calls in sequence that could run in parallel.
        CallsInSequence = ["calls_in_sequence", "sequential calls"],
        /// Transit time between two services.
        OnTheWay = ["on_the_way", "transit time"],
        /// A message that waited for its consumer.
        Queue = ["queue", "queue wait"],
        /// A slow first call, which opens a connection or fills a cache.
        FirstCall = ["first_call", "cold start"],
        /// A gap between two log events of a span.
        BetweenMessages = ["between_messages", "wait"],
        /// A gap before the first query, typically a connection-pool wait.
        BeforeFirstCall = ["before_first_call", "pool wait"],
        /// A stall of a whole process, such as a GC pause.
        Standstill = ["standstill", "stall"],
        /// A database call that waited for another request's lock.
        HeldLock = ["held_lock", "lock wait"],
        /// A TCP delayed ACK, which interacts with Nagle's algorithm.
        DelayedAcknowledgement = ["delayed_acknowledgement", "delayed ACK"],
        /// A wait for one of a limited number of slots: a mutex, a worker pool or a connection pool.
        ConcurrencyLimit = ["concurrency_limit", "concurrency limit"],
    }

    /// Every pattern.
    pub(crate) const ALL;
    /// Returns the name used in JSON.
    pub fn as_str = 0;
    /// Returns the term used in reports.
    pub fn label = 1;
}

impl Pattern {
    /// Whether the detector has evidence besides a long duration. The other patterns only describe
    /// time that a comparison has found to be excess, unless they dominate all requests.
    pub fn is_structural(self) -> bool {
        use Pattern::{CallsInSequence, FirstCall, HeldLock, RepeatedCalls, Retries, Standstill};
        self == Pattern::ConcurrencyLimit
            || matches!(
                self,
                RepeatedCalls | Retries | CallsInSequence | FirstCall | Standstill | HeldLock
            )
    }
}

impl Finding {
    /// Returns the subject in a few words: the predicate, the service or the operation.
    pub fn subject(&self) -> String {
        match (self.kind, &self.predicate) {
            (ReasonKind::Attribute | ReasonKind::Failures, Some(predicate)) => {
                predicate.to_string()
            }
            (ReasonKind::Pattern(Pattern::Standstill), _) => self.component.service.clone(),
            (ReasonKind::Changed, _) if !self.suspects.is_empty() => self.suspects.join(" -> "),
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
        self.error_rates.is_some()
    }

    /// Whether it is reported as a cause: it matters, and a baseline does not have it too.
    pub fn is_current(&self) -> bool {
        self.novelty != Some(Novelty::Preexisting) && !self.is_inconclusive && !self.is_minor
    }

    /// Returns what reports print before the headline: `cause[disk_sync]` or `N+1`. It is `None` if the
    /// input shows where the requests waited, but not why.
    pub fn tag(&self) -> Option<String> {
        match self.cause {
            None => Some(self.label.to_owned()),
            Some(_) if self.is_unexplained || self.label == Cause::Unknown.as_str() => None,
            Some(_) => Some(format!("cause[{}]", self.label)),
        }
    }

    /// Returns the headline, and in brackets whatever weakens it: `... (likely)`.
    pub fn qualified_headline(&self) -> String {
        // The time of one trace is a fact; it only lacks a comparison.
        let is_claim = self.tag().is_some() && self.basis != Basis::OneTrace;
        let is_doubtful = is_claim && self.confidence < Confidence::Confirmed;
        let standing = match self.novelty {
            Some(Novelty::Preexisting) => Some("already in the baseline"),
            _ if self.is_minor => Some("minor"),
            _ => self.is_inconclusive.then_some("too rare to compare"),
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
        let (requests, share) = match self.row {
            Some(row) if row.lost_ns == 0 => return Some(count(row.requests, "request")),
            Some(row) => (
                row.requests + row.shared_requests,
                format!("{} of {}", whole_percent(row.percent, row.lost_ns), ShareOf::ExcessTime),
            ),
            None if self.affected == 0 || !self.is_current() => return None,
            None if self.basis == Basis::OneTrace && self.counts.others == 0 => return None,
            None if self.is_counted() => return Some(count(self.affected, "request")),
            // A message may wait after the response, which is no part of the time of all requests.
            None if self.share_of == ShareOf::AllTime && self.pattern == Some(Pattern::Queue) => {
                return Some(count(self.affected, "request"));
            }
            None if self.share_of == ShareOf::AllTime => {
                (self.affected, percent(self.share) + " of all time")
            }
            None => return None,
        };
        Some(format!("{}, {share}", count(requests, "request")))
    }

    /// Describes [`counts`](Self::counts); `None` if no request is slow or failed.
    pub fn describe_counts(&self) -> Option<String> {
        let Counts { slow_with, slow, others_with, others } = self.counts;
        let group = if self.is_counted() { "failed" } else { "slow" };
        let subject = match &self.predicate {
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
        self.callers.iter_mut().chain(&mut self.exit).for_each(redact);
        let Finding { headline, component, evidence, table, parts, predicate, also, .. } = self;
        let rows = table.iter_mut().flat_map(|table| &mut table.rows).map(|(name, _)| name);
        let operations = parts.iter_mut().map(|part| &mut part.operation);
        [headline, &mut component.operation]
            .into_iter()
            .chain(&mut component.statement)
            .chain(evidence)
            .chain(rows)
            .chain(operations)
            .for_each(redact);
        for predicate in predicate.iter_mut().chain(also) {
            // The key decides whether the value is a secret.
            let text = redaction.text(&predicate.to_string()).into_owned();
            if let Test::Equals(value) = &mut predicate.test {
                let redacted =
                    text.strip_prefix(&predicate.key).and_then(|rest| rest.strip_prefix('='));
                *value = redacted.unwrap_or(&text).to_owned();
            }
        }
    }
}
