//! The released way to analyze a stream: [`Explainer`], its [`Settings`] and its result.

use std::ops::Range;

use raftlens_model::TraceSet;
use raftlens_model::threads::Threads;

use crate::account::what_if::WhatIf;
use crate::analysis::options::{Options, Retain, UNBOUNDED_WINDOW};
use crate::analysis::pipeline::Pipeline;
use crate::plugins::{LogDetector as _, LogRules, ServiceDetector as _, ServiceRules};
use crate::prepare::filter::Filter;
use crate::requests::reasons::CallsBetween;
use crate::results::report::Report;
use crate::results::tables::GroupBy;

pub use crate::detect::totals::Totals as Explained;

/// The settings of the analysis.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The size of the window in which traces wait to complete, in bytes of spans; 80 MiB by
    /// default. An input that fits is retained in full.
    pub window_bytes: usize,
    /// The latency in nanoseconds at or above which a read is slow or a request is counted. If
    /// unset, the threshold for a read is three times the median of its kind, but at least 1 ms,
    /// and all requests are counted.
    pub threshold_ns: Option<u64>,
    /// The grouping key for slow reads.
    pub group_by: GroupBy,
    /// The number of slowest reads retained per group for the report; 10 by default.
    pub keep: usize,
    /// The what-if scenarios to evaluate.
    pub what_if: Vec<WhatIf>,
}

impl Default for Settings {
    fn default() -> Self {
        Settings::from(&Options::embedded())
    }
}

impl From<&Options> for Settings {
    fn from(options: &Options) -> Settings {
        Settings {
            window_bytes: options.window_bytes,
            threshold_ns: options.threshold_ns,
            group_by: options.group_by,
            keep: options.top,
            what_if: options.what_if.clone(),
        }
    }
}

impl From<&Settings> for Options {
    fn from(settings: &Settings) -> Options {
        let Settings { window_bytes, threshold_ns, group_by, keep, what_if } = settings.clone();
        Options {
            window_bytes,
            threshold_ns,
            group_by,
            top: keep,
            what_if,
            retain: Retain::Report,
            ..Options::embedded()
        }
    }
}

/// Analyzes a stream of spans in one pass and bounded memory.
///
/// ```
/// # mod raftlens_tracer { pub use {raftlens_analysis::explain, raftlens_formats::format}; }
/// # use raftlens_tracer::explain::{Explainer, Settings};
/// # let file = include_bytes!("../../../../tests/fuzz/seeds/otlp_lines/three.jsonl");
/// let mut explainer = Explainer::new(Settings::default());
/// for batch in raftlens_tracer::format::stream(&file[..])? {
///     explainer.add(batch?);
/// }
/// let explained = explainer.finish();
/// for finding in explained.report().findings {
///     println!("{}: {}", finding.label, finding.headline);
/// }
/// # Ok::<(), raftlens_tracer::format::FormatError>(())
/// ```
pub struct Explainer(Pipeline);

impl Explainer {
    /// Creates an empty explainer.
    pub fn new(settings: Settings) -> Self {
        Explainer(Pipeline::new(&Options::from(&settings)))
    }

    /// Counts a Raft read or write as slow if it would be slow in `baseline`. Call it before
    /// [`add`](Self::add), and [`Explained::compare_with`] on the result.
    pub fn set_baseline(&mut self, baseline: &Explained) {
        self.0.set_baseline(baseline);
    }

    /// Runs the analysis on several threads, concurrently with the caller. Results are identical.
    #[must_use]
    pub fn with_threads(mut self, threads: Threads) -> Self {
        self.0.threads = threads;
        self
    }

    /// Also retains the critical paths as folded stacks: see [`PathTotals::stacks`](crate::explain::PathTotals::stacks).
    pub fn keep_stacks(&mut self) {
        self.0.rounds.get().paths.keep_stacks();
    }

    /// Also records the requests of each finding: see [`Reason::requests`]. This lifts the bound on
    /// the request sample, so memory grows by about 130 bytes per call of every request.
    ///
    /// [`Reason::requests`]: crate::explain::Reason::requests
    pub fn keep_requests(&mut self) {
        self.0.rounds.get().retain(Retain::Requests);
    }

    /// Marks this input as a baseline, which skips the search for a change point within it: see
    /// [`Explained::compare_with`].
    pub fn be_baseline(&mut self) {
        self.0.rounds.get().paths.be_baseline();
    }

    /// Explains only requests that start in a period, in nanoseconds since the Unix epoch. Earlier
    /// requests form the baseline; in logs, events outside the period remain evidence.
    pub fn explain_only(&mut self, period_ns: Range<u64>) {
        self.0.set_period(period_ns);
    }

    /// Explains only the requests and Raft reads that pass a filter. Call it before
    /// [`add`](Self::add).
    pub fn restrict(&mut self, filter: Filter) {
        self.0.set_filter(filter);
    }

    /// Adds a batch of spans with their resources, and redacts its secrets.
    pub fn add(&mut self, mut batch: TraceSet) {
        raftlens_model::redact::Redaction::SECRETS.apply(&mut batch);
        self.0.add(batch);
    }

    /// Analyzes the remaining spans and returns the results.
    pub fn finish(self) -> Explained {
        self.0.finish()
    }
}

impl Explained {
    /// Analyzes traces that are in memory, with the default settings. [`Explained::whole`] returns
    /// them with clock skew corrected, and findings list their requests.
    pub fn from_traces(traces: TraceSet) -> Explained {
        let mut explainer =
            Explainer::new(Settings { window_bytes: UNBOUNDED_WINDOW, ..Settings::default() });
        explainer.keep_requests();
        explainer.add(traces);
        explainer.finish()
    }

    /// If there are no findings and too few requests to compare, reports the latency breakdown of
    /// the slowest request as the findings. This does not imply that the
    /// request was slow.
    pub fn explain_few(&mut self) {
        ServiceRules::explain_few(&mut self.paths, self.whole.as_ref());
    }

    /// Returns the edges of the service graph, most frequent first. For an input with one service,
    /// returns the calls between its operations.
    pub fn calls_between(&self) -> Vec<CallsBetween> {
        self.paths.calls_between()
    }

    /// Returns the report: where the time went, and the causes of slow and failed requests.
    pub fn report(&self) -> Report {
        crate::report::build(self, LogRules::findings(self).as_ref())
    }
}
