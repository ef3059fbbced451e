//! The web page: requests over time, causes of slow requests, and a span waterfall for each
//! request. It is served incrementally or exported as one file.
//!
//! ```
//! use raftlens_viz::page::Page;
//! # let file = include_bytes!("../../../tracer/fuzz/seeds/otlp_lines/three.jsonl");
//! let mut page = Page::new("three.jsonl");
//! page.add(raftlens_tracer::format::read(&file[..])?.traces);
//! let report = page.file(5 << 20)?;
//! assert!(report.starts_with("<!doctype html>") && report.len() < 5 << 20);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Analysis: `findings.rs` runs the `raftlens slow` analysis on all spans, `requests.rs` finds the
//! requests and their time breakdown, `reasons.rs` assigns a cause to each slow request, and
//! `operations.rs` counts calls between operations. `stacks.rs` has the stacks of the flame graph.
//!
//! Page data, in the schema of `document.rs`: `overview.rs` (all requests as columns), `search.rs`
//! (the filter index), `chart.rs` (the laid-out call graph) and `timeline.rs` (one request, using
//! `waterfall.rs` and `lanes.rs`). `file.rs` bundles it into one file. The front end is TypeScript, in
//! `viz/page`; its build output is embedded in this crate.

mod chart;
mod counted;
mod document;
mod file;
mod findings;
mod lanes;
mod operations;
mod overview;
mod reasons;
mod requests;
mod search;
mod stacks;
mod timeline;
mod values;
mod waterfall;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::OnceLock;

use foldhash::HashSet;
use raftlens_tracer::Threads;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::logged::Logs;
use raftlens_tracer::explain::{Explained, Finding, ReadVerdicts, clocks, is_read, is_write};
use raftlens_tracer::model::{Resource, TraceId, TraceSet};
use raftlens_tracer::sequence::Background;
use raftlens_tracer::view::Key;
use serde::Serialize;

pub use counted::CountedRequests;
pub use document::Live;
use document::{Reads, Threshold};
pub use file::{FileError, SHELL};

use operations::Operations;
use reasons::Baseline;
use requests::{Batch, Request};

/// Maximum requests retained from a stream; the oldest normal ones are evicted first.
const MAX_LIVE_REQUESTS: usize = 40_000;
/// Maximum spans retained from a stream.
const MAX_LIVE_SPANS: usize = 600_000;
/// One in N normal requests of a stream keeps its spans.
const LIVE_SAMPLE: usize = 16;

/// The requests shown on the page.
#[derive(Debug, Default)]
pub struct Page {
    title: String,
    notes: Vec<String>,
    /// Only while the page is live.
    live: Option<Live>,
    version: u64,
    spans: u64,
    requests: Vec<Request>,
    /// The span batches in arrival order; each request stores its batch number.
    batches: VecDeque<Batch>,
    /// The number of the first of them.
    first_batch: usize,
    operations: Operations,
    baseline_stats: Baseline,
    /// Causes of slow requests, strongest first; `None` for reads and for a stream.
    findings: Option<Vec<Finding>>,
    /// The first finding of the report, which the call flow marks.
    first_finding: Option<Finding>,
    /// Processes that serve reads; their other activity is not a request.
    stores: Vec<Resource>,
    /// The slow thresholds, as in `raftlens slow`.
    thresholds: Vec<Threshold>,
    /// URL template for a request's logs.
    log_url: Option<String>,
    /// The period to analyze; earlier requests are the baseline.
    period_ns: Option<Range<u64>>,
    /// The analysis of a healthy period.
    baseline: Option<Explained>,
    /// Database counts of all requests, if the page holds only a sample.
    request_counts: Vec<CountedRequests>,
    /// The page's state before the latest, possibly incomplete requests.
    checkpoint: Option<Checkpoint>,
    /// The thread budget of the analysis; `None` for one thread per CPU.
    threads: Option<Threads>,
}

/// The state needed to roll back provisional requests.
#[derive(Debug)]
struct Checkpoint {
    spans: u64,
    requests: usize,
    operations: Operations,
    baseline_stats: Baseline,
    live: Option<Live>,
}

impl Page {
    /// A page without requests.
    pub fn new(title: impl Into<String>) -> Page {
        Page { title: title.into(), ..Page::default() }
    }

    /// Creates a page for a live stream. It retains the most recent requests, and slow ones
    /// longest.
    pub fn live(title: impl Into<String>) -> Page {
        Page { live: Some(Live::default()), ..Page::new(title) }
    }

    /// Adds a note about the data for the reader.
    pub fn note(&mut self, note: impl Into<String>) {
        self.version += 1;
        self.notes.push(note.into());
    }

    /// Links each request to its logs. `{trace_id}`, `{span_id}` and `{service}` in `pattern` are
    /// replaced with the values of the selected span.
    pub fn set_log_url(&mut self, pattern: impl Into<String>) {
        self.log_url = Some(pattern.into());
    }

    /// Limits the threads that analyze the traces.
    #[doc(hidden)]
    pub fn set_threads(&mut self, threads: Threads) {
        self.threads = Some(threads);
    }

    /// Restricts the analysis to requests that start in `period_ns` (nanoseconds since the Unix
    /// epoch). Earlier requests are the baseline.
    pub fn explain_only(&mut self, period_ns: Range<u64>) {
        self.period_ns = Some(period_ns);
    }

    /// Compares the traces that are added afterwards with these, from a healthy period.
    pub fn set_baseline(&mut self, traces: TraceSet) {
        self.baseline = Some(findings::baseline(traces, self.threads.as_ref()));
    }

    /// Updates the stream statistics.
    pub fn set_live(&mut self, live: Live) {
        let Live { requests, slow, failed, let_go, .. } = self.live.take().unwrap_or_default();
        self.live = Some(Live { requests, slow, failed, let_go, ..live });
    }

    /// Shows possibly incomplete traces provisionally. The next traces that are added or shown this
    /// way replace them.
    pub fn show_provisional(&mut self, traces: TraceSet) {
        self.roll_back();
        if traces.spans.is_empty() {
            return;
        }
        let checkpoint = Checkpoint {
            spans: self.spans,
            requests: self.requests.len(),
            operations: self.operations.clone(),
            baseline_stats: self.baseline_stats.clone(),
            live: self.live.clone(),
        };
        self.ingest(traces, false);
        self.checkpoint = Some(checkpoint);
    }

    /// Rolls back the provisional requests.
    fn roll_back(&mut self) {
        let Some(checkpoint) = self.checkpoint.take() else { return };
        let Checkpoint { spans, requests, operations, baseline_stats, live } = checkpoint;
        self.version += 1;
        self.batches.pop_back();
        self.requests.truncate(requests);
        (self.spans, self.operations, self.baseline_stats) = (spans, operations, baseline_stats);
        if let (Some(now), Some(before)) = (&mut self.live, live) {
            (now.requests, now.slow, now.failed) = (before.requests, before.slow, before.failed);
        }
    }

    /// Adds complete traces. Attributes correlated with slow requests are searched for within each
    /// batch, but not in a stream, which is only partly retained.
    pub fn add(&mut self, traces: TraceSet) {
        self.roll_back();
        self.ingest(traces, true);
        if self.live.is_some() {
            self.evict();
        }
    }

    /// Replaces the previously added `before` with `traces`, which holds all spans of the same
    /// traces. Rows and verdicts are updated.
    pub fn replace(&mut self, before: &TraceSet, traces: TraceSet) {
        self.roll_back();
        self.remove(before);
        self.ingest(traces, true);
        if self.live.is_some() {
            self.evict();
        }
    }

    /// Removes previously added traces. The baseline is kept, since a few double-counted requests
    /// barely affect it.
    fn remove(&mut self, traces: &TraceSet) {
        let numbers = self.operations.intern_all(traces);
        self.operations.subtract(&Assembly::new(traces), &numbers);
        self.spans = self.spans.saturating_sub(traces.spans.len() as u64);
        let removed: HashSet<TraceId> = traces.spans.iter().map(|span| span.trace_id).collect();
        let Page { requests, operations, live, .. } = self;
        requests.retain(|request| {
            if !removed.contains(&request.trace_id) {
                return true;
            }
            for work in &request.work {
                if let Some(operation) = operations.list.get_mut(work.operation as usize) {
                    operation.path_ns = operation.path_ns.saturating_sub(work.ns);
                }
            }
            if let Some(live) = live {
                let is_slow = request.reason.is_some() && !request.has_failed;
                live.requests = live.requests.saturating_sub(1);
                live.slow = live.slow.saturating_sub(u64::from(is_slow));
                live.failed = live.failed.saturating_sub(u64::from(request.has_failed));
            }
            false
        });
    }

    /// Adds traces. Complete traces of a stream are sampled.
    fn ingest(&mut self, mut traces: TraceSet, is_complete: bool) {
        let verdicts = match self.live {
            Some(_) => {
                clocks::correct(&mut traces);
                let is_store = traces.spans.iter().any(|span| is_read(span) || is_write(span));
                if is_store { ReadVerdicts::new(traces.clone()) } else { ReadVerdicts::default() }
            }
            None => self.explain(&mut traces),
        };
        self.add_requests(traces, &verdicts, is_complete);
    }

    /// Finds the requests of traces that are explained.
    fn add_requests(&mut self, mut traces: TraceSet, verdicts: &ReadVerdicts, is_complete: bool) {
        self.version += 1;
        self.spans += traces.spans.len() as u64;
        let number = self.first_batch + self.batches.len();
        let first = self.requests.len();
        // A logged node event is not a request, but may explain a slow one.
        let background = OnceLock::new();
        if !Logs::from_traces(&traces).is_empty() {
            background.get_or_init(|| Background::new(&Assembly::new(&traces)));
            traces.spans.retain(|span| span.attribute(Key::LogEvent.as_str()).is_none());
        }
        let mut batch = Batch::new(traces);
        let mut found = requests::find(&batch, number, &mut self.operations, &mut self.stores);
        requests::drop_sub_requests(&mut found, verdicts);
        self.requests.extend(found);
        let new = self.requests.get_mut(first..).unwrap_or_default();
        reasons::classify(&batch, verdicts, new, &self.operations, &mut self.baseline_stats);
        if let Some(live) = &mut self.live {
            let failed = new.iter().filter(|request| request.has_failed).count();
            live.requests += new.len() as u64;
            live.slow += new.iter().filter(|request| request.is_slow).count() as u64;
            live.failed += failed as u64;
            let mut normal = 0;
            for request in new.iter_mut().filter(|request| is_complete && request.reason.is_none())
            {
                normal += 1;
                request.is_kept =
                    normal % LIVE_SAMPLE == 1 || self.baseline_stats.is_warming_up(request);
            }
            let indices = batch.retain_traces(
                new.iter().filter(|request| request.is_kept).map(|request| request.trace_id),
            );
            for request in new.iter_mut() {
                request.root = indices.get(&request.root).copied().unwrap_or_default();
            }
            if is_complete {
                live.slow += self.baseline_stats.reclassify(&mut self.requests, &self.operations);
            }
        }
        self.batches.push_back(Batch { background, verdicts: verdicts.clone(), ..batch });
    }

    /// Runs the `raftlens slow` analysis on the traces.
    fn explain(&mut self, traces: &mut TraceSet) -> ReadVerdicts {
        let explained = findings::explain(
            traces,
            self.period_ns.clone(),
            self.baseline.as_ref(),
            self.threads.as_ref(),
        );
        self.apply_analysis(explained)
    }

    fn apply_analysis(&mut self, explained: findings::Analysis) -> ReadVerdicts {
        for pair in explained.clocks.iter().filter(|pair| pair.ahead_ns != Some(0)) {
            let note =
                format!("clock skew between {} and {} was corrected", pair.node, pair.against);
            self.notes.push(note);
        }
        if explained.orphans > 0 {
            let count = explained.orphans;
            let note = format!("orphan spans: {count}; the input may be incomplete");
            self.notes.push(note);
        }
        self.thresholds = explained.thresholds;
        self.first_finding = self.first_finding.take().or(explained.first_finding);
        self.baseline_stats.is_analyzed = true;
        let Some(found) = explained.reasons else { return explained.verdicts };
        self.baseline_stats.slow = Some(found.slow_requests.into_iter().collect());
        let is_new = |finding: &Finding| finding.is_current();
        self.findings.get_or_insert_default().extend(found.findings.into_iter().filter(is_new));
        explained.verdicts
    }

    /// Evicts old requests above the limit. Normal ones go first, as long as half of the remainder
    /// is normal, because slow requests are only recognizable against them.
    fn evict(&mut self) {
        let before = self.requests.len();
        if before > MAX_LIVE_REQUESTS {
            let capacity = MAX_LIVE_REQUESTS * 9 / 10;
            let slow = self.requests.iter().filter(|request| request.reason.is_some()).count();
            let normal = before - slow;
            let slow_retained = slow.min(capacity.saturating_sub(normal).max(capacity / 2));
            let (mut slow_to_evict, mut normal_to_evict) =
                (slow - slow_retained, normal.saturating_sub(capacity - slow_retained));
            self.requests.retain(|request| {
                let quota = if request.reason.is_some() {
                    &mut slow_to_evict
                } else {
                    &mut normal_to_evict
                };
                let is_evicted = *quota > 0;
                *quota -= usize::from(is_evicted);
                !is_evicted
            });
        }
        let mut spans: usize = self.batches.iter().map(|batch| batch.traces.spans.len()).sum();
        while spans > MAX_LIVE_SPANS
            && let Some(batch) = self.batches.pop_front()
        {
            spans -= batch.traces.spans.len();
            self.first_batch += 1;
        }
        for request in &mut self.requests {
            request.is_kept &= request.batch >= self.first_batch;
        }
        if let Some(live) = &mut self.live {
            live.let_go += (before - self.requests.len()) as u64;
        }
    }

    /// Returns the slow thresholds: those of `raftlens slow`, and the streaming ones for requests
    /// that it does not analyze.
    fn thresholds(&self) -> Vec<Threshold> {
        let mut limits = self.thresholds.clone();
        if self.baseline_stats.slow.is_none() {
            limits.extend(self.baseline_stats.thresholds(&self.operations));
        }
        limits
    }

    fn reads(&self) -> Option<Reads> {
        let traced =
            || self.requests.iter().filter(|request| request.is_raft && !request.is_logged);
        let reads = || traced().filter(|request| !request.is_write);
        let requests = reads().count();
        let slow = reads().filter(|request| request.is_slow).count();
        (self.live.is_none() && requests > 0).then_some(Reads { requests, slow })
    }

    /// Returns a counter that increases whenever data is added.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the number of requests.
    pub fn request_count(&self) -> usize {
        self.requests.len()
    }

    /// All requests, as JSON.
    pub fn overview(&self) -> String {
        json(&overview::Rows::select(self, overview::MAX_ROWS).overview(self))
    }

    /// The time breakdown of each request in the overview, as JSON.
    pub fn work(&self) -> String {
        json(&overview::Rows::select(self, overview::MAX_ROWS).work(self))
    }

    /// Every value of the spans and processes of the requests of the overview, for its filter, as JSON.
    pub fn values(&self) -> String {
        json(&search::values(self, &overview::Rows::select(self, overview::MAX_ROWS)))
    }

    /// The call graph as JSON, with the service `open` expanded: `""` for whatever fits, `*` for
    /// all.
    pub fn chart(&self, open: &str) -> Option<String> {
        chart::chart(self, open).map(|chart| json(&chart))
    }

    /// The timeline of one request, by trace ID or ID prefix, as JSON.
    pub fn timeline(&self, id: &str) -> Option<String> {
        let request = self.find(id)?;
        let mut found = timeline::timeline(self, request, timeline::MAX_SPANS, true)?;
        found.sequence = timeline::diagram(self, request);
        Some(json(&found))
    }

    /// Exports the page as one file of at most `max_bytes`, as far as its requests allow. Slow
    /// requests take priority.
    ///
    /// # Errors
    /// Fails if the data cannot be compressed.
    pub fn file(&self, max_bytes: usize) -> Result<String, FileError> {
        file::write(self, max_bytes)
    }

    fn find(&self, id: &str) -> Option<&Request> {
        let id = id.to_lowercase();
        let is_match = |trace: TraceId| {
            let known = trace.to_string();
            !id.is_empty() && known.starts_with(&id)
        };
        self.requests.iter().rev().find(|request| is_match(request.trace_id))
    }

    fn batch(&self, number: usize) -> Option<&Batch> {
        self.batches.get(number.checked_sub(self.first_batch)?)
    }
}

/// Serialization cannot fail, because all map keys are strings.
fn json(document: &impl Serialize) -> String {
    serde_json::to_string(document).unwrap_or_else(|error| format!("{{\"error\":\"{error}\"}}"))
}

#[cfg(test)]
mod tests;
