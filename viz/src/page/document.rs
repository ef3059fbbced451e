//! JSON schema of the page data. `viz/page/src/data.ts` documents each field; keep the two in sync.

use std::collections::BTreeMap;

use raftlens_tracer::analysis::{Budget, Place};
use serde::Serialize;

#[derive(Debug, Serialize)]
pub(super) struct Overview<'a> {
    pub(super) version: u64,
    pub(super) title: &'a str,
    pub(super) base_ns: String,
    pub(super) spans: u64,
    pub(super) requests: usize,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) streamed: bool,
    pub(super) every: usize,
    pub(super) rows: DocumentRows,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) all: Option<RequestCounts>,
    pub(super) ops: Vec<Op<'a>>,
    pub(super) whys: Vec<CauseInfo<'a>>,
    pub(super) sentences: Vec<&'a str>,
    pub(super) limits: Vec<Threshold>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) reads: Option<DocumentReads>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) log_url: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) trace_url: Option<&'a str>,
    pub(super) answers: Vec<PageFinding<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) baseline: Option<&'a BaselineLatency>,
    pub(super) budgets: &'a [Budget],
    pub(super) columns: Vec<Column>,
    pub(super) notes: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) live: Option<&'a Live>,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct RequestCounts {
    pub(super) at: Vec<u64>,
    pub(super) took: Vec<u64>,
    pub(super) requests: Vec<u64>,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct DocumentRows {
    pub(super) id: Vec<String>,
    pub(super) at: Vec<u64>,
    pub(super) took: Vec<u64>,
    pub(super) median: Vec<u64>,
    pub(super) op: Vec<u32>,
    pub(super) why: Vec<i32>,
    pub(super) sentence: Vec<i32>,
    pub(super) place: Vec<usize>,
    pub(super) slow: Vec<u8>,
    pub(super) failed: Vec<u8>,
    pub(super) spans: Vec<u32>,
    pub(super) kept: Vec<u8>,
}

#[derive(Debug, Serialize)]
pub(super) struct Op<'a> {
    pub(super) service: &'a str,
    pub(super) name: &'a str,
}

#[derive(Debug, Serialize)]
pub(super) struct CauseInfo<'a> {
    pub(super) cause: &'a str,
    pub(super) title: &'a str,
    pub(super) next: &'a str,
    /// Whether its reads are only the ordinary latency tail.
    pub(super) tail: bool,
}

/// Counts of the requests that are reads of a store.
#[derive(Debug, Serialize)]
pub(super) struct DocumentReads {
    pub(super) requests: usize,
    pub(super) slow: usize,
}

/// The latency percentiles of the baseline input, in nanoseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct BaselineLatency {
    pub(super) requests: u64,
    pub(super) p50: u64,
    pub(super) p95: u64,
    pub(super) p99: u64,
}

/// The slow threshold for one kind of request.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Threshold {
    pub(super) what: String,
    /// The threshold, in nanoseconds.
    pub(super) from: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) median: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) slow: Option<u64>,
    pub(super) requests: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct PageFinding<'a> {
    pub(super) word: String,
    pub(super) label: &'a str,
    pub(super) headline: &'a str,
    pub(super) at_fault: &'a [Place],
    pub(super) summary: Vec<String>,
    pub(super) size: Option<String>,
    pub(super) affected: u64,
    pub(super) sentence: String,
    pub(super) evidence: Vec<String>,
    pub(super) help: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) culprit: Option<Culprit<'a>>,
    pub(super) example: Option<u32>,
    /// Change point, in nanoseconds since the first request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<u64>,
    pub(super) rows: Vec<u32>,
}

#[derive(Debug, Serialize)]
pub(super) struct Culprit<'a> {
    pub(super) service: &'a str,
    pub(super) is_stall: bool,
    pub(super) holders: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Column {
    pub(super) key: String,
    pub(super) values: Vec<Cell>,
    pub(super) of: Vec<i32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) more: Vec<(usize, i32)>,
}

/// The search index, fetched on the first search.
#[derive(Debug, Serialize)]
pub(super) struct Values {
    pub(super) version: u64,
    pub(super) keys: Vec<KeyIndex>,
    /// Number of keys and values omitted because of size limits.
    pub(super) left_out: usize,
}

/// The values of one attribute.
#[derive(Debug, Default, Serialize)]
pub(super) struct KeyIndex {
    pub(super) key: String,
    pub(super) values: Vec<Cell>,
    /// Delta-encoded rows that have one of the values.
    pub(super) rows: Vec<u32>,
    /// The value index for each of those rows.
    pub(super) of: Vec<u32>,
    #[serde(skip)]
    pub(super) text_bytes: usize,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub(super) enum Cell {
    Text(String),
    Whole(i64),
    Number(f64),
}

/// Statistics of a live stream.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Live {
    /// Spans received.
    pub received: u64,
    /// Spans dropped for lack of capacity, or because they arrived long after their request ended.
    pub dropped: u64,
    /// Total requests received. The page maintains this count, `slow` and `failed`.
    pub requests: u64,
    /// Slow requests received.
    pub slow: u64,
    /// Failed requests received.
    pub failed: u64,
    /// Requests evicted by newer ones; maintained by the page.
    pub let_go: u64,
    /// Addresses that accept spans.
    pub addresses: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Work {
    pub(super) version: u64,
    pub(super) start: Vec<u32>,
    pub(super) op: Vec<u32>,
    pub(super) ns: Vec<u64>,
    pub(super) stacks: Stacks,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Stacks {
    pub(super) frames: Vec<DocumentFrame>,
    pub(super) start: Vec<u32>,
    pub(super) frame: Vec<u32>,
    pub(super) ns: Vec<u64>,
}

/// A stack as its parent stack (-1 for none), its operation, and the wait state if it is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(untagged)]
pub(super) enum DocumentFrame {
    Call(i32, u32),
    Wait(i32, u32, &'static str),
}

#[derive(Debug, Serialize)]
pub(super) struct Chart {
    pub(super) open: String,
    pub(super) width: f64,
    pub(super) height: f64,
    pub(super) boxes: Vec<ChartNode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ids: Option<Vec<String>>,
    /// The chart of `raftlens draw`, with the first finding marked.
    pub(super) svg: String,
}

#[derive(Debug, Serialize)]
pub(super) struct ChartNode {
    pub(super) title: String,
    pub(super) service: String,
    pub(super) folded: usize,
    pub(super) identity: String,
    pub(super) rows: Vec<u32>,
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) w: f64,
    pub(super) h: f64,
}

#[derive(Debug, Serialize)]
pub(super) struct Timeline<'a> {
    pub(super) id: String,
    pub(super) start_ns: String,
    pub(super) took: u64,
    #[serde(flatten)]
    pub(super) shown: Waterfall,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) recorded: Option<Waterfall>,
    pub(super) waits: Vec<(String, i64, i64)>,
    pub(super) verdict: Option<Verdict<'a>>,
    pub(super) lanes: Vec<Lane>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sequence: Option<Diagram>,
}

/// The sequence diagram of a request, as `raftlens explain -o` writes it.
#[derive(Debug, Serialize)]
pub(super) struct Diagram {
    pub(super) title: String,
    pub(super) svg: String,
    pub(super) mermaid: String,
    pub(super) strip: String,
}

#[derive(Debug, Serialize)]
pub(super) struct IncidentPicture {
    pub(super) title: String,
    pub(super) svg: String,
    pub(super) width: f64,
    pub(super) height: f64,
    pub(super) plot: [f64; 2],
    pub(super) time_ns: [String; 2],
    pub(super) dots: Vec<(f64, f64, String)>,
    pub(super) lanes: Vec<IncidentLane>,
}

#[derive(Debug, Serialize)]
pub(super) struct IncidentLane {
    pub(super) name: String,
    pub(super) key: &'static str,
    pub(super) value: String,
    pub(super) y: f64,
    pub(super) h: f64,
}

#[derive(Debug, Serialize)]
pub(super) struct Lane {
    pub(super) service: String,
    pub(super) instance: String,
    pub(super) spans: Vec<LaneSpan>,
}

#[derive(Debug, Serialize)]
pub(super) struct LaneSpan {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) trace: Option<String>,
    pub(super) name: String,
    pub(super) at: i64,
    pub(super) took: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct Waterfall {
    pub(super) spans: Vec<TimelineSpan>,
    /// The attributes of the spans' processes.
    pub(super) processes: Vec<Vec<(String, String)>>,
    pub(super) left_out: usize,
    pub(super) path: Vec<(usize, i64, i64)>,
    pub(super) links: Vec<TimelineLink>,
}

#[derive(Debug, Serialize)]
pub(super) struct TimelineSpan {
    pub(super) id: String,
    pub(super) parent: i64,
    pub(super) process: usize,
    pub(super) service: String,
    pub(super) name: String,
    pub(super) at: i64,
    pub(super) took: u64,
    pub(super) failed: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_cause: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) wait: Option<&'static str>,
    pub(super) attributes: Vec<(String, String)>,
    pub(super) events: Vec<TimelineEvent>,
}

#[derive(Debug, Serialize)]
pub(super) struct TimelineEvent {
    pub(super) at: i64,
    pub(super) name: String,
    pub(super) attributes: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
pub(super) struct TimelineLink {
    pub(super) to: usize,
    pub(super) kind: String,
    pub(super) from: i64,
    pub(super) other: Option<OtherSpan>,
}

#[derive(Debug, Serialize)]
pub(super) struct OtherSpan {
    pub(super) trace: String,
    pub(super) service: String,
    pub(super) name: String,
    pub(super) at: i64,
    pub(super) took: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct Verdict<'a> {
    pub(super) cause: &'a str,
    pub(super) sentence: &'a str,
    pub(super) evidence: Vec<String>,
    pub(super) next: &'a str,
}

/// Maps each request to the file chunk that holds its timeline.
pub(super) type ChunkIndex = BTreeMap<String, usize>;
