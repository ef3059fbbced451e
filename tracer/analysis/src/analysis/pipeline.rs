//! Analyzes a stream of spans in one pass. Spans arrive in batches, in any order that keeps related
//! spans close together, and the results are available at the end.
//!
//! Spans first enter the window of open traces (`open_traces.rs`). Each time it fills, a *round*
//! runs (`findings.rs`):
//!
//! - Traces that appear complete are assembled with their linked traces (`linked_traces.rs`).
//! - Clock skew is corrected (`clocks/`).
//! - Raft reads are attributed (`read/attribution.rs`) and judged (`judge_reads.rs`).
//! - The critical paths of other requests are aggregated (`totals/path_totals.rs`), and the
//!   requests are sampled for the request analysis (`requests/`), which runs after the stream ends.
//!
//! With several threads, input is read and the window refills (`intake.rs`) during a round.
//!
//! # Bounds
//!
//! The window covers [`Settings::window_bytes`] bytes of spans and stores them as compact records
//! (`compact_spans.rs`) of about two fifths of that size. A round needs about twice as much again.
//! While the entire input fits in the window, the original spans are retained too.
//!
//! The remaining state takes roughly 100 MB. It includes:
//!
//! - one block of reads (32 MiB), 1,000 groups, 2,000 operations and 262,144 trace ids;
//! - up to 2^18 interned attribute values, 20,000 per key, with at most 32 MiB of text;
//! - the request sample, with up to 2^17 calls of about 130 bytes each per input.
//!
//! Memory use is therefore independent of the input length, unless `Explainer::keep_requests` lifts
//! the bound on the sample.
//!
//! If the spans of a trace, or a read and its batch leader, are more than an eighth of the window
//! apart, the analysis may have to use only the spans at hand. Such cases are counted in
//! [`Explained::unfit`] and [`Explained::missing_carriers`].

use std::mem;
use std::ops::Range;

use raftlens_model::TraceSet;
use raftlens_model::threads::{Background, Threads};

use crate::account::what_if::WhatIf;
use crate::analysis::intake::Intake;
use crate::analysis::rounds::Findings;
use crate::detect::services::paths::path_totals::PathTotals;
use crate::detect::store::judge::ReadJudge;
use crate::detect::store::read_totals::{GroupBy, ReadTotals};
use crate::detect::totals::Explained;
use crate::prepare::filter::Filter;

/// The number of pending spans, or batches, that justifies a handoff to another thread.
const WAITING_SPANS: usize = 4_096;
const WAITING_BATCHES: usize = 16;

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
        Settings {
            window_bytes: 80 << 20,
            threshold_ns: None,
            group_by: GroupBy::Cause,
            keep: 10,
            what_if: Vec::new(),
        }
    }
}

impl Settings {
    /// Creates the empty analysis state.
    fn findings(&self) -> Findings {
        let judge = |what_if, are_writes| {
            let mut totals = ReadTotals::new(self.group_by, self.keep, what_if);
            totals.are_writes = are_writes;
            ReadJudge::new(self.threshold_ns, totals)
        };
        Findings::new(
            judge(&self.what_if, false),
            judge(&[], true),
            PathTotals::new(self.threshold_ns, &self.what_if),
        )
    }
}

/// Analyzes a stream of spans; see the [module](self).
///
/// ```
/// # mod raftlens_tracer { pub use {raftlens_analysis::explain, raftlens_formats::format}; }
/// # use raftlens_tracer::explain::{Explainer, Settings};
/// # let file = include_bytes!("../../../fuzz/seeds/otlp_lines/three.jsonl");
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
pub struct Explainer {
    /// Batches not yet passed to the intake.
    waiting: Vec<TraceSet>,
    intake: Background<Intake>,
    findings: Background<Findings>,
    threads: Threads,
    spans: u64,
    /// Whether no threshold, baseline, period or filter is set, so that a stored report applies.
    is_default: bool,
}

impl Explainer {
    /// Creates an empty explainer.
    pub fn new(settings: Settings) -> Self {
        Explainer {
            waiting: Vec::new(),
            intake: Background::new(Intake::new(settings.window_bytes)),
            findings: Background::new(settings.findings()),
            threads: Threads::default(),
            spans: 0,
            is_default: settings.threshold_ns.is_none(),
        }
    }

    /// Creates an explainer without memory bounds, which [keeps all requests](Self::keep_requests).
    #[doc(hidden)]
    pub fn in_memory(settings: Settings) -> Self {
        let mut explainer = Explainer::new(Settings { window_bytes: usize::MAX / 2, ..settings });
        explainer.keep_requests();
        explainer
    }

    /// Counts a Raft read or write as slow if it would be slow in `baseline`. Call it before
    /// [`add`](Self::add), and [`Explained::compare_with`] on the result.
    pub fn set_baseline(&mut self, baseline: &Explained) {
        let mut findings = self.findings.get();
        findings.reads.set_baseline(&baseline.reads);
        findings.writes.set_baseline(&baseline.writes);
        self.is_default = false;
    }

    /// Runs the analysis on several threads, concurrently with the caller. Results are identical.
    #[must_use]
    pub fn with_threads(mut self, threads: Threads) -> Self {
        self.threads = threads;
        self
    }

    /// Also retains the critical paths as folded stacks: see [`PathTotals::stacks`].
    pub fn keep_stacks(&mut self) {
        self.findings.get().paths.keep_stacks();
    }

    /// Also records the requests of each finding: see [`Reason::requests`]. This lifts the bound on
    /// the request sample, so memory grows by about 130 bytes per call of every request.
    ///
    /// [`Reason::requests`]: crate::explain::Reason::requests
    pub fn keep_requests(&mut self) {
        let mut findings = self.findings.get();
        findings.paths.keep_requests();
        findings.reads.keep_requests();
        findings.writes.keep_requests();
    }

    /// Marks this input as a baseline, which skips the search for a change point within it: see
    /// [`Explained::compare_with`].
    pub fn be_baseline(&mut self) {
        self.findings.get().paths.be_baseline();
    }

    /// Sets latency thresholds in nanoseconds, by the service and name of the root span.
    #[doc(hidden)]
    pub fn slow_from(&mut self, limits_ns: impl Iterator<Item = ([String; 2], u64)>) {
        self.findings.get().paths.slow_from(limits_ns);
    }

    /// Explains only requests that start in a period, in nanoseconds since the Unix epoch. Earlier
    /// requests form the baseline; in logs, events outside the period remain evidence.
    pub fn explain_only(&mut self, period_ns: Range<u64>) {
        self.is_default = false;
        let mut findings = self.findings.get();
        findings.reads.logs().explain_only(&period_ns);
        findings.writes.logs().explain_only(&period_ns);
        findings.paths.explain_only(period_ns);
    }

    /// Explains only the requests and Raft reads that pass a filter. Call it before
    /// [`add`](Self::add).
    pub fn restrict(&mut self, filter: Filter) {
        self.is_default &= filter.is_empty();
        self.intake.get().open.records.filter = filter;
    }

    /// Adds a batch of spans with their resources.
    pub fn add(&mut self, batch: TraceSet) {
        self.spans += batch.spans.len() as u64;
        self.waiting.push(batch);
        let spans: usize = self.waiting.iter().map(|batch| batch.spans.len()).sum();
        let is_large = spans >= WAITING_SPANS || self.waiting.len() >= WAITING_BATCHES;
        if is_large || !(self.intake.is_busy() || self.threads.has_idle()) {
            self.explain_full_windows();
            let ingest = |intake: &mut Intake, batches: &mut Vec<TraceSet>| {
                intake.batches.extend(batches.drain(..));
                intake.fill();
            };
            self.intake.start(&self.threads, mem::take(&mut self.waiting), ingest);
        }
    }

    /// Adds the batches that `feed` passes to its argument, on the threads that pass them.
    #[doc(hidden)]
    pub fn add_from(&mut self, feed: impl FnOnce(&mut (dyn FnMut(TraceSet) + Send))) {
        {
            let (intake, spans) = (&mut *self.intake.get(), &mut self.spans);
            intake.batches.extend(self.waiting.drain(..));
            feed(&mut |batch| {
                *spans += batch.spans.len() as u64;
                intake.batches.push_back(batch);
                intake.fill();
            });
        }
        // Only now is a thread idle for the round.
        self.explain_full_windows();
    }

    /// Starts a round each time the submitted batches fill the window.
    fn explain_full_windows(&mut self) {
        let mut intake = self.intake.get();
        while intake.fill() {
            let round = intake.next_round(false, &mut self.findings, &self.threads);
            self.findings
                .start(&self.threads, round, |findings, round| findings.explain_round(round));
        }
    }

    /// Analyzes the remaining spans and returns the results.
    pub fn finish(mut self) -> Explained {
        self.intake.get().batches.extend(self.waiting.drain(..));
        self.explain_full_windows();
        let mut intake = self.intake.get();
        let mut round = intake.next_round(true, &mut self.findings, &self.threads);
        let mut found = mem::replace(&mut *self.findings.get(), Settings::default().findings());
        found.explain_round(&mut round);
        let traced: Vec<_> = found.joined.traces().collect();
        found.judge_rest_of_logs();
        found.paths.finish(mem::take(&mut found.attributes), &self.threads);
        if !found.spare.filter.is_empty() {
            found.paths.set_restricted();
        }
        let (reads, writes) = (found.reads.finish(), found.writes.finish());
        let mut judged = reads.traces_with_specific_cause();
        judged.append(&mut writes.traces_with_specific_cause());
        judged.extend(traced);
        found.paths.set_judged_reads(judged);
        let mut explained = Explained {
            spans: self.spans,
            sent_again: found.sent_again,
            reads,
            writes,
            paths: found.paths,
            clocks: found.clocks,
            unfit: intake.open.unfit,
            missing_carriers: found.missing_carriers,
            whole: round.whole,
        };
        mem::take(&mut intake.stored).restore(&mut explained, self.is_default);
        explained
    }
}
