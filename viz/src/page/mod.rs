//! The web page: requests over time, causes of slow requests, and a span waterfall for each
//! request. It is served incrementally or exported as one file.
//!
//! ```
//! use raftlens_viz::page::Page;
//! # let file = include_bytes!("../../../tests/fuzz/seeds/otlp_lines/three.jsonl");
//! let mut page = Page::new("three.jsonl");
//! page.add(raftlens_tracer::format::read(&file[..])?.traces);
//! let report = page.file(5 << 20)?;
//! assert!(report.starts_with("<!doctype html>") && report.len() < 5 << 20);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The page renders an [`Analysis`]: `findings.rs` its findings and thresholds, `requests.rs` a row for
//! each trace, and `reasons.rs` the cause in that row. `operations.rs` numbers the operations,
//! and `stacks.rs` has the stacks of the flame graph. `content.rs` holds all of that, and a live page
//! also has a `window.rs` of traces.
//!
//! Page data, in the schema of `document.rs`: `overview.rs` (all requests as columns), `search.rs`
//! (the filter index), `chart.rs` (the call flow), `incident.rs` (the incident timeline)
//! and `timeline.rs` (one request, using
//! `waterfall.rs` and `lanes.rs`). `file.rs` bundles it into one file. The front end is TypeScript, in
//! `viz/page`; its build output is embedded in this crate.

mod chart;
mod content;
mod counted;
mod document;
mod file;
mod findings;
mod incident;
mod lanes;
mod metrics;
mod operations;
mod overview;
mod reasons;
mod requests;
mod search;
mod stacks;
mod timeline;
mod values;
mod waterfall;
mod window;

use std::sync::OnceLock;

use raftlens_tracer::Threads;
use raftlens_tracer::analysis::{Analysis, Options, Retain};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::redact::Redaction;
use serde::Serialize;

use self::content::Content;
use self::window::Window;

pub use counted::CountedRequests;
pub use document::Live;
pub use file::{FileError, SHELL};
pub use metrics::{METRICS_SHELL, MetricsPage};

/// The requests shown on the page.
#[derive(Debug, Default)]
pub struct Page {
    /// All that is shown, except the window.
    settled: Content,
    /// The traces of a stream that its findings are about, and provisional ones.
    window: Window,
    /// Both together, from the first query after a change.
    current: OnceLock<Content>,
    /// The options with which added traces are analyzed.
    options: Options,
}

impl Page {
    /// A page without requests.
    pub fn new(title: impl Into<String>) -> Page {
        let mut page = Page::default();
        page.settled.title = title.into();
        page
    }

    /// Creates a page for a live stream. Its findings are those of the latest 50,000 to 100,000 spans.
    /// Of older requests it retains the slow ones longest.
    pub fn live(title: impl Into<String>) -> Page {
        let mut page = Page::new(title);
        page.settled.live = Some(Live::default());
        page
    }

    /// Adds a note about the data for the reader.
    pub fn note(&mut self, note: impl Into<String>) {
        self.change().notes.push(note.into());
    }

    /// Links each request to its logs. `{trace_id}`, `{span_id}` and `{service}` in `pattern` are
    /// replaced with the values of the selected span.
    pub fn set_log_url(&mut self, pattern: impl Into<String>) {
        self.change().log_url = Some(pattern.into());
    }

    /// Limits the threads that analyze the traces.
    pub fn set_threads(&mut self, threads: Threads) {
        self.options.threads = threads;
    }

    /// Sets what is removed from the traces that are added: by default, their secrets.
    pub fn set_redaction(&mut self, redaction: Redaction) {
        self.options.redaction = redaction;
    }

    /// Updates the stream statistics.
    pub fn set_live(&mut self, live: Live) {
        let Live { requests, slow, failed, let_go, .. } =
            self.settled.live.take().unwrap_or_default();
        self.change().live = Some(Live { requests, slow, failed, let_go, ..live });
    }

    /// Shows possibly incomplete traces provisionally. The next traces that are added or shown this
    /// way replace them.
    pub fn show_provisional(&mut self, traces: TraceSet) {
        self.change();
        self.window.provisional = traces;
    }

    /// Adds complete traces. Each batch is analyzed by itself, except those of a stream.
    pub fn add(&mut self, traces: TraceSet) {
        self.show_provisional(TraceSet::default());
        if self.settled.live.is_none() {
            return self.show(self.analyze(traces));
        }

        if let Some(older) = self.window.add(traces) {
            self.settled.archive(self.analyze(older));
        }
    }

    /// Replaces the previously added `before` with `traces`, which holds all spans of the same
    /// traces. Rows and verdicts are updated.
    pub fn replace(&mut self, before: &TraceSet, traces: TraceSet) {
        let replaced = before.spans.iter().map(|span| span.trace_id).collect();
        self.change().remove(&replaced);
        self.window.remove(&replaced);
        self.add(traces);
    }

    /// Shows an analysis. The page has a row for each trace whose [requests](Retain::Requests) and spans
    /// it retained.
    pub fn show(&mut self, analysis: Analysis) {
        self.settled.trace_url.clone_from(&analysis.options().origin.trace_url);
        self.change().show(analysis);
    }

    fn analyze(&self, traces: TraceSet) -> Analysis {
        let mut options = self.options.clone();
        options.retain = Retain::Requests;
        Analysis::from_traces(traces, &options)
    }

    /// Begins a new version.
    fn change(&mut self) -> &mut Content {
        self.current.take();
        self.settled.version += 1;
        &mut self.settled
    }

    /// Returns what is shown, with the window analyzed.
    fn content(&self) -> &Content {
        if self.settled.live.is_none() && self.window.provisional.spans.is_empty() {
            return &self.settled;
        }

        self.current.get_or_init(|| {
            let (mut content, traces) = (self.settled.clone(), self.window.traces());
            if content.spans > 0 {
                content.notes.push(format!(
                    "the findings and the time budget are those of the latest {} spans",
                    traces.spans.len()
                ));
            }

            content.show(self.analyze(traces));
            if content.live.is_some() {
                content.evict();
            }
            content
        })
    }

    /// Returns a counter that increases whenever data is added.
    pub fn version(&self) -> u64 {
        self.settled.version
    }

    /// Returns the number of requests.
    pub fn request_count(&self) -> usize {
        self.content().requests.len()
    }

    /// All requests, as JSON.
    pub fn overview(&self) -> String {
        json(&overview::Rows::select(self.content(), overview::MAX_ROWS).overview(self.content()))
    }

    /// The time breakdown of each request in the overview, as JSON.
    pub fn work(&self) -> String {
        json(&overview::Rows::select(self.content(), overview::MAX_ROWS).work(self.content()))
    }

    /// Every value of the spans and processes of the requests of the overview, for its filter, as JSON.
    pub fn values(&self) -> String {
        json(&search::values(
            self.content(),
            &overview::Rows::select(self.content(), overview::MAX_ROWS),
        ))
    }

    /// The call graph as JSON, with the service `open` expanded: `""` for whatever fits, `*` for
    /// all.
    pub fn chart(&self, open: &str) -> Option<String> {
        let rows = overview::Rows::select(self.content(), overview::MAX_ROWS);
        chart::chart(self.content(), &rows, open).map(|chart| json(&chart))
    }

    /// The incident timeline of the finding with this index, or of the input if it has none, as JSON.
    pub fn incident(&self, finding: usize) -> Option<String> {
        let rows = overview::Rows::select(self.content(), overview::MAX_ROWS);
        incident::incident(self.content(), &rows, finding).map(|incident| json(&incident))
    }

    /// The timeline of one request, by trace ID or ID prefix, as JSON.
    pub fn timeline(&self, id: &str) -> Option<String> {
        let request = self.content().find(id)?;
        let mut found = timeline::timeline(self.content(), request, timeline::MAX_SPANS, true)?;
        found.sequence = timeline::diagram(self.content(), request);
        Some(json(&found))
    }

    /// Exports the page as one file of at most `max_bytes`, as far as its requests allow. Slow
    /// requests take priority.
    ///
    /// # Errors
    /// Fails if the data cannot be compressed.
    pub fn file(&self, max_bytes: usize) -> Result<String, FileError> {
        file::write(self.content(), max_bytes)
    }
}

/// Serialization cannot fail, because all map keys are strings.
fn json(document: &impl Serialize) -> String {
    serde_json::to_string(document).unwrap_or_else(|error| format!("{{\"error\":\"{error}\"}}"))
}

#[cfg(test)]
mod tests;
