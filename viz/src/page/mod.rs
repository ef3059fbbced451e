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
//! The page renders an [`Analysis`]: `findings.rs` its findings and thresholds, `requests.rs` a row for
//! each trace, and `reasons.rs` the cause in that row. `operations.rs` counts calls between operations,
//! and `stacks.rs` has the stacks of the flame graph. A live page is analyzed one second at a time, too
//! little to compare the requests of a service, and so has `live_baseline.rs` for those.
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
mod live_baseline;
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
use std::sync::Arc;

use document::{Reads, Threshold};
use foldhash::HashSet;
use operations::Operations;
use raftlens_tracer::Threads;
use raftlens_tracer::analysis::{Analysis, Budget, Finding, Moment, Options, Population, Retain};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::{Resource, TraceId, TraceSet};
use requests::{Batch, Request};
use serde::Serialize;

use crate::page::document::BaselineLatency;
use crate::page::live_baseline::LiveBaseline;

pub use counted::CountedRequests;
pub use document::Live;
pub use file::{FileError, SHELL};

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
    live_baseline: LiveBaseline,
    /// The findings of the report that a baseline lacks; `None` for a stream.
    findings: Option<Vec<Finding>>,
    budgets: Vec<Budget>,
    /// Processes that serve reads; their other activity is not a request.
    stores: Vec<Resource>,
    /// The slow thresholds, as in `raftlens slow`.
    thresholds: Vec<Threshold>,
    /// URL template for a request's logs.
    log_url: Option<String>,
    /// The options with which added traces are analyzed.
    options: Options,
    baseline_latency: Option<BaselineLatency>,
    /// Database counts of all requests, if the page holds only a sample.
    request_counts: Vec<CountedRequests>,
    /// The page's state before the latest, possibly incomplete requests.
    checkpoint: Option<Checkpoint>,
}

/// The state needed to roll back provisional requests.
#[derive(Debug)]
struct Checkpoint {
    spans: u64,
    requests: usize,
    operations: Operations,
    live_baseline: LiveBaseline,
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
        self.options.threads = threads;
    }

    /// Restricts the analysis to requests that start in `period_ns` (nanoseconds since the Unix
    /// epoch). Earlier requests are the baseline.
    pub fn explain_only(&mut self, period_ns: Range<u64>) {
        self.options.since = Some(Moment::At(period_ns.start));
        self.options.until = Some(Moment::At(period_ns.end));
    }

    /// Compares the traces that are added afterwards with these, from a healthy period.
    pub fn set_baseline(&mut self, traces: TraceSet) {
        let mut baseline = Analysis::from_traces(traces, &self.options.for_baseline());
        baseline.take_traces();
        self.options.baseline = Some(Arc::new(baseline));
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
            live_baseline: self.live_baseline.clone(),
            live: self.live.clone(),
        };
        self.ingest(traces, false);
        self.checkpoint = Some(checkpoint);
    }

    /// Rolls back the provisional requests.
    fn roll_back(&mut self) {
        let Some(checkpoint) = self.checkpoint.take() else { return };
        let Checkpoint { spans, requests, operations, live_baseline, live } = checkpoint;
        self.version += 1;
        self.batches.pop_back();
        self.requests.truncate(requests);
        (self.spans, self.operations, self.live_baseline) = (spans, operations, live_baseline);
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

    /// Analyzes and adds traces. Complete traces of a stream are sampled.
    fn ingest(&mut self, traces: TraceSet, is_complete: bool) {
        self.options.retain = Retain::Requests;
        let analysis = Analysis::from_traces(traces, &self.options);
        if self.live.is_none() {
            return self.show(analysis);
        }

        let first = self.requests.len();
        self.add_rows(analysis);
        self.update_live(first, is_complete);
    }

    /// Shows an analysis. The page has a row for each trace whose [requests](Retain::Requests) and spans
    /// it retained.
    pub fn show(&mut self, analysis: Analysis) {
        let report = analysis.report();
        let current = report.findings.iter().filter(|finding| finding.is_current());
        self.findings.get_or_insert_default().extend(current.cloned());
        self.budgets.extend_from_slice(&report.budgets);
        self.thresholds = findings::thresholds(&analysis);
        self.baseline_latency = analysis.options().baseline.as_deref().and_then(findings::latency);
        self.notes.extend(findings::notes(&analysis));
        self.add_rows(analysis);
    }

    fn add_rows(&mut self, analysis: Analysis) {
        self.version += 1;
        self.spans += analysis.traces().map_or(0, |traces| traces.spans.len() as u64);

        let batch = Batch::new(analysis);
        let number = self.first_batch + self.batches.len();
        let mut rows = requests::find(&batch, number, &mut self.operations);
        if self.live.is_some() {
            requests::drop_store_work(&mut rows, &batch, &mut self.stores);
        }
        self.requests.extend(rows);
        self.batches.push_back(batch);
    }

    /// Classifies and counts the rows of a stream from index `first` on, and samples their spans.
    fn update_live(&mut self, first: usize, is_complete: bool) {
        let (Some(live), Some(batch)) = (&mut self.live, self.batches.back_mut()) else { return };
        let new = self.requests.get_mut(first..).unwrap_or_default();
        self.live_baseline.classify(new, &self.operations);
        live.requests += new.len() as u64;
        live.slow += new.iter().filter(|request| request.is_slow).count() as u64;
        live.failed += new.iter().filter(|request| request.has_failed).count() as u64;

        let normal = new.iter_mut().filter(|request| is_complete && request.reason.is_none());
        for (number, request) in normal.enumerate() {
            request.is_kept =
                number % LIVE_SAMPLE == 0 || self.live_baseline.is_warming_up(request);
        }
        let indices = batch.retain_traces(
            new.iter().filter(|request| request.is_kept).map(|request| request.trace_id),
        );
        for request in new {
            request.root = indices.get(&request.root).copied().unwrap_or_default();
        }

        if is_complete {
            live.slow += self.live_baseline.reclassify(&mut self.requests, &self.operations);
        }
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
        limits.extend(self.live_baseline.thresholds(&self.operations));
        limits
    }

    /// Returns the counts of the reads, if the page has traced ones.
    fn reads(&self) -> Option<Reads> {
        let budgets = self.budgets.iter().filter(|budget| budget.population == Population::Reads);
        let requests = budgets.clone().map(|budget| budget.requests as usize).sum();
        let slow = budgets.map(|budget| budget.slow as usize).sum();
        let is_traced = self.requests.iter().any(|request| !request.is_logged && request.is_raft);
        (requests > 0 && is_traced).then_some(Reads { requests, slow })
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
