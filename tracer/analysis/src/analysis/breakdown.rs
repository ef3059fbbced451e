//! The figures behind a report, as plain values: the tables of `--verbose`, `--totals` and
//! `--what-if`, and the fields of the JSON report.
//!
//! They are copied from the detectors once, after the ranking. An output therefore holds no detector,
//! and cannot compute a figure in a way of its own.

use raftlens_formats::internal::format::LogSource;
use raftlens_model::TraceId;
use raftlens_model::sketch::Sketch;

use crate::attribution::raft::facts::ReadKind;
use crate::attribution::raft::shared_rounds::SharedRounds;
use crate::attribution::what_if::WhatIfOutcome;
use crate::prepare::clocks::Clocks;
use crate::prepare::defects::Defect;
use crate::prepare::window::open_traces::Overflow;
use crate::results::budget::Population;
use crate::results::cause::Cause;
pub use crate::results::logs::NodeBreakdown;
use crate::results::logs::{Diagnosis, LogReport};
use crate::results::tables::{
    Difference, FailedCalls, LoggedWarning, NewError, Operation, RequestLimit, StateTotal,
};

/// The figures of an analysis, by population.
#[derive(Debug, Default)]
pub struct Breakdown {
    /// The size and the defects of the input.
    pub input: InputBreakdown,
    /// The reads of a Raft store.
    pub reads: StoreBreakdown,
    /// Its writes.
    pub writes: StoreBreakdown,
    /// All other requests.
    pub requests: RequestBreakdown,
    /// What logs and metrics say about nodes.
    pub nodes: NodeBreakdown,
    /// The tables of logs and metrics, if the input has any.
    pub logs: Option<LogReport>,
}

impl Breakdown {
    /// Returns the figures of writes for that population, and otherwise those of reads.
    pub fn store(&self, population: Population) -> &StoreBreakdown {
        if population == Population::Writes { &self.writes } else { &self.reads }
    }

    /// Returns the number of reads and writes that were judged by the logs.
    pub fn logged_requests(&self) -> usize {
        self.reads.logged + self.writes.logged
    }
}

/// The size of an input, and what the analysis had to correct or skip.
#[derive(Debug, Default)]
pub struct InputBreakdown {
    /// The number of spans received.
    pub spans: u64,
    /// The number of duplicates among them, which were analyzed once.
    pub duplicate_spans: u64,
    /// The counts of late spans, truncated traces and dropped spans.
    pub overflow: Overflow,
    /// The number of reads whose batch leader was missing or too far away in the stream.
    pub missing_batch_leaders: u64,
    /// The clock skew between nodes.
    pub clocks: Clocks,
    /// The processes whose logs or metrics the files have, with what was read of each.
    pub sources: Vec<LogSource>,
}

/// The figures of the reads, or of the writes, of a Raft store.
#[derive(Debug, Default)]
pub struct StoreBreakdown {
    /// The number of requests.
    pub requests: usize,
    /// The number of those that are slow or failed.
    pub slow_or_failed: usize,
    /// The number of those that are from logs.
    pub logged: usize,
    /// The counts of the JSON report.
    pub records: RecordCounts,
    /// The latencies of the requests.
    pub durations: Sketch,
    /// The time per wait state, largest first.
    pub states: Vec<StateTotal>,
    /// The ReadIndex rounds with several reads.
    pub shared_rounds: SharedRounds,
    /// The slow threshold of each read mode.
    pub thresholds: Vec<StoreThreshold>,
    /// The limits that are no multiple of the median of their kind in this input.
    pub own_limits: Vec<OwnLimit>,
    /// The slow and failed requests in groups, by descending total latency.
    pub groups: Vec<SlowGroup>,
    /// The number of slow and failed requests beyond the limit on groups.
    pub ungrouped: usize,
    /// The attributes and wait states that correlate with slow and failed requests.
    pub correlations: Vec<Difference>,
    /// The results of `--what-if`, in the order requested.
    pub what_if: Vec<WhatIfOutcome>,
}

/// Counts of requests that include the events which stand in for them, in logs without requests.
#[derive(Debug, Default)]
pub struct RecordCounts {
    /// All records.
    pub all: usize,
    /// The slow and the failed ones.
    pub slow_or_failed: usize,
    /// The failed ones.
    pub failed: usize,
}

/// The slow threshold of the requests of one read mode.
#[derive(Clone, Copy, Debug)]
pub struct StoreThreshold {
    /// The read mode that the callers asked for.
    pub kind: ReadKind,
    /// The number of requests.
    pub requests: u64,
    /// The threshold for the first requests, in nanoseconds.
    pub first_ns: u64,
    /// The threshold for the last requests, in nanoseconds.
    pub last_ns: u64,
}

/// The slow or failed requests with one cause, region, store or read mode.
#[derive(Debug)]
pub struct SlowGroup {
    /// The value that they share.
    pub name: String,
    /// The number of requests.
    pub count: usize,
    /// Their total latency, in nanoseconds.
    pub total_ns: u64,
    /// Whether they are more than the ordinary latency tail.
    pub stands_out: bool,
    /// Their headlines, each with its number of requests, most frequent first.
    pub headlines: Vec<(String, usize)>,
    /// The same for the regions and stores that served them.
    pub places: Vec<(String, usize)>,
    /// The slowest requests, in descending order.
    pub slowest: Vec<SlowRequest>,
    /// The traces of up to 2,000 of the slowest requests, in the same order.
    pub traces: Vec<TraceId>,
    /// What the logs say about the cause, if the group is named after one.
    pub diagnosis: Option<Diagnosis>,
}

/// One of the slowest requests of a group.
#[derive(Debug)]
pub struct SlowRequest {
    /// Its trace.
    pub trace_id: TraceId,
    /// Its duration, in nanoseconds.
    pub duration_ns: u64,
    /// Why it was slow or failed.
    pub cause: Cause,
    /// The cause in one sentence.
    pub headline: String,
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// The next step.
    pub help: &'static str,
}

/// The figures of the requests other than the reads and writes of a Raft store.
#[derive(Debug, Default)]
pub struct RequestBreakdown {
    /// The number of requests in the input.
    pub received: u64,
    /// Their latencies; with `--threshold`, of those that reach it.
    pub durations: Sketch,
    /// The operations, by descending time on the critical path.
    pub operations: Vec<Operation>,
    /// The operations whose names had IDs, each with its number of span names, most first.
    pub renamed: Vec<(String, usize)>,
    /// If all these requests are the background work of a Raft store: each name with its longest
    /// duration in nanoseconds, the longest first.
    pub store_background_ns: Vec<(String, u64)>,
    /// The number of requests whose root span has a missing parent.
    pub without_root: usize,
    /// The number of requests with async work after their end.
    pub with_async_work: u64,
    /// The total duration of that work, in nanoseconds.
    pub async_work_ns: u64,
    /// The results of `--what-if`, in the order requested.
    pub what_if: Vec<WhatIfOutcome>,
    /// What the search for causes counted. It is empty for a baseline, which is not searched.
    pub search: CauseSearch,
}

/// The counts and the by-products of the search for the causes of slow requests.
#[derive(Debug, Default)]
pub struct CauseSearch {
    /// The number of requests, weighted by their sampling probability.
    pub requests: u64,
    /// The number of slow ones.
    pub slow: u64,
    /// The number of those whose root span failed.
    pub failed: u64,
    /// The number of traces in the input, if `ot=th:` says that they are a sample.
    pub sampled_traces: Option<u64>,
    /// The number of requests that were compared, if there were too many to compare all.
    pub compared: Option<u64>,
    /// The number of findings that were omitted because they restate those on Raft reads.
    pub explained_by_reads: u64,
    /// The number of compared requests with a slow Raft read or write that has a specific verdict.
    pub with_judged_reads: u64,
    /// The slow thresholds, the operation with the most slow requests first.
    pub thresholds: Vec<RequestLimit>,
    /// The error messages that the baseline lacks, most frequent first.
    pub new_errors: Vec<NewError>,
    /// The calls at which failures began, most frequent first.
    pub failures: Vec<FailedCalls>,
    /// The warnings of slow requests, most frequent first.
    pub warnings: Vec<LoggedWarning>,
    /// The defects of the instrumentation.
    pub defects: Vec<Defect>,
    /// The findings in the flat form of the JSON field `reasons`.
    pub reasons: Vec<serde_json::Value>,
}

/// A slow threshold for one kind of request, or for those on one store.
#[derive(Clone, Debug)]
pub struct OwnLimit {
    /// What the caller asked for.
    pub kind: ReadKind,
    /// The store that got them and its leader, if only those requests have this limit.
    pub stores: [Option<i64>; 2],
    /// The latency from which they are slow, in nanoseconds.
    pub limit_ns: u64,
}

impl StoreBreakdown {
    /// Returns its own limits in nanoseconds, each with a name such as `replica reads on store 3`.
    pub(crate) fn named_limits(&self, population: Population) -> Vec<(String, u64)> {
        let name = |OwnLimit { kind, stores: [store, leader], .. }: &OwnLimit| {
            let mut name = match population {
                Population::Writes => "writes".to_owned(),
                _ => format!("{} reads", kind.as_str()),
            };
            name.extend(store.map(|store| format!(" on store {store}")));
            name.extend(leader.filter(|_| leader != store).map(|it| format!(" under leader {it}")));
            name
        };
        self.own_limits.iter().map(|limit| (name(limit), limit.limit_ns)).collect()
    }
}
