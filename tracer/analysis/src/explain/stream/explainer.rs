//! Explains a stream of spans in one pass: spans come in batches, in any order that keeps what belongs
//! together near each other, and what is found out is there at the end.
//!
//! The way of a span: into the window of open traces (`open_traces.rs`); when the window is full, the
//! traces that seem complete are put together with those that links connect with them
//! (`linked_traces.rs`), the clocks are corrected (`clocks/`), their reads are attributed
//! (`read/attribution.rs`) and judged (`judge_reads.rs`), and the
//! critical paths of their other requests are counted (`totals/path_totals.rs`). That is a round (`findings.rs`);
//! with several threads, the window fills again meanwhile (`intake.rs`), and more is read.
//!
//! # Bounds
//!
//! The window holds briefs (`compact_spans.rs`) of so many bytes of spans
//! ([`Settings::window_bytes`]), which
//! take about two fifths of that; a round takes about twice as much again, and all that is kept
//! beside it some 100 MB at most: a block of reads, up to 2,000 operations, 1,000 groups, 20,000
//! attribute values, 262,144 ids of traces. As long as the whole input fits into the window, its spans
//! are kept as well. So memory does not depend on the length of the input. A trace whose spans lie
//! further apart than an eighth of the window, or a read further from its carrier, is explained from
//! what is there, which is counted in [`Explained::unfit`] and [`Explained::missing_carriers`].

use std::mem;
use std::ops::Range;

use crate::explain::clocks::Clocks;
use crate::explain::requests::{CallsBetween, Filter};
use crate::explain::stream::findings::Findings;
use crate::explain::stream::intake::Intake;
use crate::explain::stream::judge_reads::JudgeReads;
use crate::explain::stream::open_traces::Unfit;
use crate::explain::totals::WorseThan;
use crate::explain::totals::path_totals::PathTotals;
use crate::explain::totals::read_totals::{GroupBy, ReadTotals};
use crate::explain::totals::what_if::WhatIf;
use raftlens_model::TraceSet;
use raftlens_model::redact::Redaction;
use raftlens_model::threads::{Background, Threads};

/// So many spans, or batches, make handing them to another thread worth it.
const WAITING_SPANS: usize = 4_096;
const WAITING_BATCHES: usize = 16;

/// How to explain.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How many bytes of spans the window covers, which waits for traces to be complete; 80 MB. An
    /// input that is no larger is kept whole.
    pub window_bytes: usize,
    /// From which duration on a read is slow, or a request counts, in nanoseconds. Without it a read
    /// is slow from three times the median of its kind on, and from 1 ms on; all requests count.
    pub threshold_ns: Option<u64>,
    /// What slow reads are grouped by.
    pub group_by: GroupBy,
    /// How many reads of each group are kept to be told; 10.
    pub keep: usize,
    /// What would be.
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
    /// Those of no span.
    fn findings(&self) -> Findings {
        let judge = |what_if| {
            JudgeReads::new(self.threshold_ns, ReadTotals::new(self.group_by, self.keep, what_if))
        };
        Findings::new(
            judge(&self.what_if),
            judge(&[]),
            PathTotals::new(self.threshold_ns, &self.what_if),
        )
    }
}

/// Explains a stream; see the [module](self).
///
/// ```
/// # mod raftlens_tracer { pub use {raftlens_analysis::explain, raftlens_formats::format}; }
/// # use raftlens_tracer::explain::{Explainer, Settings};
/// # let file = include_bytes!("../../../../fuzz/seeds/otlp_lines/three.jsonl");
/// let mut explainer = Explainer::new(Settings::default());
/// for batch in raftlens_tracer::format::stream(&file[..])? {
///     explainer.add(batch?);
/// }
/// let explained = explainer.finish();
/// println!("{} reads, {} slow or failed", explained.reads.count(), explained.reads.judged());
/// # Ok::<(), raftlens_tracer::format::FormatError>(())
/// ```
pub struct Explainer {
    /// Batches that were not handed to the intake yet.
    waiting: Vec<TraceSet>,
    intake: Background<Intake>,
    findings: Background<Findings>,
    threads: Threads,
    spans: u64,
}

/// What was found out.
#[derive(Debug)]
pub struct Explained {
    /// Spans that came.
    pub spans: u64,
    /// Those of them that had come before, as exporters send again what nobody has acknowledged. They
    /// count once.
    pub sent_again: u64,
    /// All reads.
    pub reads: ReadTotals,
    /// Writes that the logs of a store tell, judged as reads are.
    pub writes: ReadTotals,
    /// The critical paths of all requests. If there were reads, the work of stores is not among them.
    pub paths: PathTotals,
    /// The clocks of the nodes.
    pub clocks: Clocks,
    /// What could not be used as it should.
    pub unfit: Unfit,
    /// Reads that joined a carrier whose spans were not there, or not near enough.
    pub missing_carriers: u64,
    /// The whole input, if it fitted into the window.
    pub whole: Option<TraceSet>,
}

impl Explained {
    /// Where there are too few requests to compare and nothing was found, takes as
    /// [reasons](PathTotals::reasons) where the time of the slowest one went. That says nothing of whether it
    /// was slow.
    pub fn explain_few(&mut self) {
        self.paths.explain_few(self.whole.as_ref());
    }

    /// Compares the requests with those of ordinary time, and puts what changed first among the
    /// [reasons](PathTotals::reasons).
    pub fn compare_with(&mut self, ordinary: &Explained) {
        self.paths.compare_with(&ordinary.paths);
    }

    /// Whether requests take longer than those of ordinary time, or fail more often; `tolerance` is the part
    /// of a duration that may come on top, such as 0.1.
    pub fn worse_than(&self, ordinary: &Explained, tolerance: f64) -> WorseThan {
        let mut found = WorseThan::default();
        self.reads.compare(&ordinary.reads, tolerance, &mut found);
        self.paths.compare(&ordinary.paths, tolerance, &mut found);
        found.sorted()
    }

    /// Redacts the findings and the retained spans. Use it where the spans could not be redacted before
    /// the analysis, because a database counted requests by their values.
    pub fn redact(&mut self, redaction: Redaction) {
        self.paths.redact(redaction);
        self.whole.iter_mut().for_each(|traces| redaction.apply(traces));
    }

    /// Which services call each other in the requests, the most frequent calls first; in an input with
    /// one service, which of its operations do.
    pub fn calls_between(&self) -> Vec<CallsBetween> {
        self.paths.calls_between()
    }
}

impl Explainer {
    /// An explainer that has seen nothing.
    pub fn new(settings: Settings) -> Self {
        Explainer {
            waiting: Vec::new(),
            intake: Background::new(Intake::new(settings.window_bytes)),
            findings: Background::new(settings.findings()),
            threads: Threads::default(),
            spans: 0,
        }
    }

    /// Explains on several threads, and while the caller reads on. What is found is the same.
    #[must_use]
    pub fn with_threads(mut self, threads: Threads) -> Self {
        self.threads = threads;
        self
    }

    /// Keeps the critical paths as stacks, too: see [`PathTotals::stacks`].
    pub fn keep_stacks(&mut self) {
        self.findings.get().paths.keep_stacks();
    }

    /// Keeps which requests each reason is about, too: see [`Reason::requests`]. That takes memory for
    /// every request, some hundred bytes each.
    ///
    /// [`Reason::requests`]: crate::explain::Reason::requests
    pub fn keep_requests(&mut self) {
        self.findings.get().paths.keep_requests();
    }

    /// Looks for no change within, since other requests are compared with these: see
    /// [`Explained::compare_with`].
    pub fn be_baseline(&mut self) {
        self.findings.get().paths.be_baseline();
    }

    /// Takes requests for slow from these durations on, by the service and the name of their first span.
    #[doc(hidden)]
    pub fn slow_from(&mut self, limits_ns: impl Iterator<Item = ([String; 2], u64)>) {
        self.findings.get().paths.slow_from(limits_ns);
    }

    /// Explains only requests that begin in a period, in nanoseconds since the Unix epoch. Those that
    /// came before it are ordinary time, with which they are compared.
    pub fn explain_only(&mut self, period_ns: Range<u64>) {
        self.findings.get().paths.explain_only(period_ns);
    }

    /// Explains only the requests and Raft reads that pass a filter. Call it before [`add`](Self::add).
    pub fn restrict(&mut self, filter: Filter) {
        self.intake.get().open.briefs.filter = filter;
    }

    /// Takes a batch of spans, with the resources that they are of.
    pub fn add(&mut self, batch: TraceSet) {
        self.spans += batch.spans.len() as u64;
        self.waiting.push(batch);
        let spans: usize = self.waiting.iter().map(|it| it.spans.len()).sum();
        let is_much = spans >= WAITING_SPANS || self.waiting.len() >= WAITING_BATCHES;
        if is_much || !(self.intake.is_busy() || self.threads.has_idle()) {
            self.explain_full_windows();
            let take_in = |intake: &mut Intake, batches: &mut Vec<TraceSet>| {
                intake.batches.extend(batches.drain(..));
                intake.fill();
            };
            self.intake.start(&self.threads, mem::take(&mut self.waiting), take_in);
        }
    }

    /// Begins a round for each time that the batches which were handed over fill the window.
    fn explain_full_windows(&mut self) {
        let mut intake = self.intake.get();
        while intake.fill() {
            let round = intake.next_round(false, &mut self.findings, &self.threads);
            self.findings
                .start(&self.threads, round, |findings, round| findings.explain_round(round));
        }
    }

    /// Explains what is left.
    pub fn finish(mut self) -> Explained {
        self.intake.get().batches.extend(self.waiting.drain(..));
        self.explain_full_windows();
        let mut intake = self.intake.get();
        let mut round = intake.next_round(true, &mut self.findings, &self.threads);
        let mut found = mem::replace(&mut *self.findings.get(), Settings::default().findings());
        found.explain_round(&mut round);
        found.judge_rest_of_logs();
        found.paths.finish(mem::take(&mut found.attributes), &self.threads);
        if !found.spare.filter.is_empty() {
            found.paths.set_restricted();
        }
        Explained {
            spans: self.spans,
            sent_again: found.sent_again,
            reads: found.reads.finish(),
            writes: found.writes.finish(),
            paths: found.paths,
            clocks: found.clocks,
            unfit: intake.open.unfit,
            missing_carriers: found.missing_carriers,
            whole: round.whole,
        }
    }
}
