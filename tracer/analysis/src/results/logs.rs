//! What the logs and metrics of a store show: diagnoses, findings and events.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, NodeEvent, TraceId, WaitState};

use crate::results::causality::{Outcomes, Rejected};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::dates::{DateStyle, is_dated};
use crate::results::evidence::{Evidence, NodeName};
use crate::results::log_facts::LogFacts;
use crate::results::measured::{MeasuredCluster, MeasuredIncident};
use crate::stats::bursts::Bursts;

/// Everything that logs and metrics show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogReport {
    /// The number of nodes with a log, by store.
    pub nodes: BTreeMap<ArcStr, usize>,
    /// Their names, by store.
    pub members: BTreeMap<ArcStr, Vec<ArcStr>>,
    /// The number of nodes with metrics.
    pub dumps: usize,
    /// The time of the slow requests or, without any, of the logs, in nanoseconds since the Unix epoch.
    pub period_ns: Option<(u64, u64)>,
    /// The durations of all slow requests, by kind.
    pub durations: BTreeMap<RecordKind, Sketch>,
    /// The number of failed requests.
    pub failed: u64,
    /// The number of bursts in which the slow requests came.
    pub bursts: usize,
    /// The durations of all requests in etcd's traces, slow or not.
    pub traced: Sketch,
    /// The slow requests that are within the latency tail of a healthy cluster, and have no cause.
    pub ordinary: Sketch,
    /// The causes that the input cannot show, and the log level or the metrics that would.
    pub limits: Vec<String>,
    /// The findings, strongest first.
    pub findings: Vec<LogFinding>,
    /// All statements by digest, highest total first.
    pub digests: Vec<DigestTotals>,
    /// The unrecognized errors and then the warnings, each most frequent first.
    pub warnings: Vec<WarningGroup>,
    /// The counts of slow operations, and their bursts.
    pub facts: LogFacts,
    /// The number of failed requests among `durations`. The others were logged without a duration.
    pub failed_with_duration: u64,
    /// The slowest of all requests.
    pub slowest: Option<SlowestRequest>,
    /// What was logged and is no incident, such as a resolved-ts gap.
    pub notes: Vec<String>,
    /// The clusters whose metrics have time.
    pub clusters: Vec<MeasuredCluster>,
    /// Whether the logs have times, and none of them is in the selected period.
    pub is_period_empty: bool,
    /// The parts of their dates that the logs state, if they have timestamps.
    pub date_style: DateStyle,
    /// Whether a dump counts slow or failed operations.
    pub has_troubled_dump: bool,
}

impl LogReport {
    /// Returns how much of the date of a period the logs state. The period is in nanoseconds since the
    /// Unix epoch.
    pub fn date_style(&self, period_ns: &Range<u64>) -> DateStyle {
        if is_dated(period_ns) { self.date_style } else { DateStyle::Undated }
    }
}

/// One cause, with the requests or events that it explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFinding {
    /// The diagnosis of the slowest request, or of the events.
    pub diagnosis: Diagnosis,
    /// The durations of the slow requests, by kind; empty for events and metrics.
    pub durations: BTreeMap<RecordKind, Sketch>,
    /// The number of requests or log lines; 0 for metrics.
    pub count: u64,
    /// The total duration of the requests or, for events, the time that they cost, in nanoseconds.
    pub time_ns: u64,
    /// The slowest request.
    pub example: Option<Example>,
    /// The statements by digest, highest total first.
    pub digests: Vec<DigestTotals>,
    /// The number of its requests that failed.
    pub failed: u64,
    /// The wait states and nodes in which its requests spent most of their time.
    pub waits: Vec<(WaitState, ArcStr)>,
    /// The times of its requests or, without any, of its events.
    pub bursts: Bursts,
}

/// Warnings or errors of one template that no message table has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WarningGroup {
    /// The message, with `<*>` for its variable words.
    pub template: ArcStr,
    /// The number of lines.
    pub count: u64,
    /// The time of the first and last, in nanoseconds since the Unix epoch.
    pub period_ns: (u64, u64),
    /// Whether their level is error or higher.
    pub is_error: bool,
    /// The first line.
    pub first: Evidence,
    /// The number of its lines that came with a slow request.
    pub near_slow_requests: u64,
}

/// Why a logged request was slow or failed, or what was wrong with a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnosis {
    /// The best supported cause.
    pub cause: Cause,
    /// Its row, which may be more specific.
    pub id: Cause,
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// The cause in one sentence.
    pub summary: String,
    /// The supporting lines; that of the request is first.
    pub evidence: Vec<Evidence>,
    /// The reasoning, and the limits of the input.
    pub notes: Vec<String>,
    /// The next step, in the terms of the store.
    pub help: Vec<String>,
    /// Whether it names a cause.
    pub kind: DiagnosisKind,
    /// The members at fault, the most suspect first: a link has two ends.
    pub members: Vec<ArcStr>,
    /// The member that all slow links lead from, if each of `members` is the other end of one.
    pub hub: Option<ArcStr>,
    /// The key of the advice, if it is more specific than the cause.
    pub topic: Option<&'static str>,
    /// The size of a large read, in words.
    pub size: Option<String>,
    /// The wait state with the most time, and that time in nanoseconds.
    pub longest_wait: Option<(WaitState, u64)>,
    /// The incident in metrics, if the cause is from there.
    pub incident: Option<Arc<MeasuredIncident>>,
    /// The tests of the logged event that it blames, if there is one.
    pub outcomes: Option<Box<Outcomes>>,
    /// The events during the request that failed a test.
    pub rejected: Vec<Rejected>,
}

/// What a [`Diagnosis`] claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiagnosisKind {
    /// A cause, on one of the kinds of evidence of a log or from metrics.
    Cause,
    /// Only where the request waited, or what a line states.
    NotShown,
    /// Nothing: the request is part of the latency tail of a healthy cluster.
    Ordinary,
}

/// The slow statements with one digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestTotals {
    /// TiDB's digest; empty if the log has none.
    pub digest: ArcStr,
    /// The statement, with `?` for its literals.
    pub statement: String,
    /// Their durations.
    pub durations: Sketch,
    /// The total time in the longest wait state of each, in nanoseconds.
    pub wait_ns: u64,
    /// The cause that accounts for most of their time.
    pub cause: Cause,
    /// Its row, which may be more specific.
    pub id: Cause,
}

/// The slowest request with a cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    /// Its trace.
    pub trace_id: TraceId,
    /// Its operation, such as `range`.
    pub operation: ArcStr,
    /// Its request text or SQL.
    pub request: Option<ArcStr>,
    /// Its start, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// Its duration in nanoseconds.
    pub duration_ns: u64,
}

impl Example {
    /// Returns a key that is greatest for the slowest request. Of equally slow ones that is the earlier,
    /// in whatever order they are read.
    pub fn slowness(&self) -> (u64, Reverse<u64>) {
        (self.duration_ns, Reverse(self.start_ns))
    }
}

/// The slowest request of an input, whatever its cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowestRequest {
    pub example: Example,
    /// Its own line.
    pub line: Evidence,
}

/// The subject of a log record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RecordKind {
    /// A read request.
    Read,
    /// A write request.
    Write,
    /// An SQL statement.
    Statement,
    /// One coprocessor request of a statement.
    StoreRequest,
    /// The apply phase of a write on one member.
    Apply,
    /// A node event, such as a late heartbeat.
    Event,
}

/// The events of one kind on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Occurrence {
    /// The node.
    pub node: NodeName,
    /// The kind of event.
    pub what: NodeEvent,
    /// The number of events.
    pub count: usize,
    /// The longest logged duration, in nanoseconds.
    pub longest_ns: Option<u64>,
    /// The file and line of the longest.
    pub place: String,
    /// The advice, if such events can delay requests.
    pub next: Option<&'static str>,
}

/// The reads that took one branch of TiKV's read path, summed over all stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadBranch {
    /// Its name, such as `local read`.
    pub name: &'static str,
    /// Its function in the documented charts.
    pub function: &'static str,
    /// The number of reads.
    pub count: u64,
    /// Their total time in nanoseconds; 0 if the dump lacks it.
    pub total_ns: u64,
    /// The upper bound of the p99 on the slowest store, in nanoseconds.
    pub p99_ns: Option<u64>,
    /// The reasons for which the local reader rejected reads, if they lead to this branch.
    pub reasons: Option<String>,
}

/// What logs and metrics say about nodes, whether or not it explains a request.
#[derive(Debug, Default)]
pub struct NodeBreakdown {
    /// The nodes that have a log.
    pub names: Vec<NodeName>,
    /// The events that can delay requests, by node and kind.
    pub occurrences: Vec<Occurrence>,
    /// What their metrics measured, one line each.
    pub measurements: Vec<String>,
    /// The corrections of their clocks, one line each.
    pub clock_notes: Vec<String>,
    /// The reads on each branch of TiKV's read path.
    pub read_branches: Vec<ReadBranch>,
}
