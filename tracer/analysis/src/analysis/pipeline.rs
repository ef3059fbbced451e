//! Analyzes a stream of spans in one pass. Spans arrive in batches, in any order that keeps related
//! spans close together, and the results are available at the end.
//!
//! Spans first enter the window of open traces (`open_traces.rs`). Each time it fills, a *round*
//! runs (`rounds.rs`):
//!
//! - Traces that appear complete are assembled with their linked traces (`linked_traces.rs`).
//! - Clock skew is corrected (`clocks/`).
//! - Raft reads are attributed (`attribution/raft/`) and judged (`detect/store/`).
//! - The critical paths of other requests are aggregated (`path_totals.rs`), and the
//!   requests are sampled for the request analysis (`services/`), which runs after the stream ends.
//!
//! With several threads, input is read and the window refills (`intake.rs`) during a round.
//!
//! # Bounds
//!
//! The window covers [`Options::window_bytes`] bytes of spans and stores them as compact records
//! (`compact_spans.rs`) of about two fifths of that size. A round needs about twice as much again.
//! While the entire input fits in the window, the original spans are retained too.
//!
//! The remaining state takes roughly 100 MB. It includes:
//!
//! - one block of reads (32 MiB), 1,000 groups, 2,000 operations and 262,144 trace ids;
//! - up to 2^18 interned attribute values, 20,000 per key, with at most 32 MiB of text;
//! - the request sample, with up to 2^17 calls of about 130 bytes each per input.
//!
//! Memory use is therefore independent of the input length, unless `Retain::Requests` is set or
//! the input is indexed for a second pass (`index.rs`).
//!
//! If the spans of a trace, or a read and its batch leader, are more than an eighth of the window
//! apart, the analysis may have to use only the spans at hand. Such cases are counted in
//! [`Totals::unfit`] and [`Totals::missing_batch_leaders`].

use std::mem;
use std::ops::Range;

use raftlens_formats::Threads;
use raftlens_formats::internal::threads::Background;
use raftlens_model::TraceSet;

use crate::analysis::extensions;
use crate::analysis::index::Index;
use crate::analysis::intake::Intake;
use crate::analysis::options::Options;
use crate::analysis::rounds::Rounds;
use crate::detect::totals::Totals;
use crate::prepare::filter::Filter;
use crate::prepare::inputs::InputError;
use crate::prepare::inputs::batches::Inputs;
use crate::prepare::period::Period;
use crate::report::exports::restore;
use crate::results::gap::Gap;

/// The number of pending spans, or batches, that justifies a handoff to another thread.
const WAITING_SPANS: usize = 4_096;
const WAITING_BATCHES: usize = 16;

/// Runs the first three stages on a stream of spans; see its module.
pub struct Pipeline {
    /// Batches not yet passed to the intake.
    waiting: Vec<TraceSet>,
    intake: Background<Intake>,
    pub(crate) rounds: Background<Rounds>,
    pub threads: Threads,
    spans: u64,
    /// The period, until the first span with a time has given it a date.
    undated_period: Option<Period>,
    /// Whether no threshold, baseline, period or filter is set.
    is_default: bool,
}

impl Pipeline {
    pub fn new(options: &Options) -> Pipeline {
        let mut pipeline = Pipeline {
            waiting: Vec::new(),
            intake: Background::new(Intake::new(options.window_bytes)),
            rounds: Background::new(Rounds::new(options)),
            threads: options.threads.clone(),
            spans: 0,
            undated_period: options.period(),
            is_default: options.threshold_ns.is_none(),
        };
        pipeline.set_filter(options.filter.clone());
        pipeline.rounds.get().reads.totals.logs.set_moment(options.at);
        pipeline.rounds.get().writes.totals.logs.set_moment(options.at);
        pipeline.rounds.get().spans.timelines.fetched.clone_from(&options.origin.complete_ns);
        if let Some(baseline) = &options.baseline {
            pipeline.set_baseline(&baseline.totals);
        }
        pipeline
    }

    pub(crate) fn set_baseline(&mut self, baseline: &Totals) {
        self.is_default = false;
        let mut rounds = self.rounds.get();
        rounds.reads.set_baseline(&baseline.reads);
        rounds.writes.set_baseline(&baseline.writes);
    }

    pub fn set_period(&mut self, period_ns: Range<u64>) {
        self.is_default = false;
        let mut rounds = self.rounds.get();
        rounds.reads.set_period(period_ns.clone());
        rounds.writes.set_period(period_ns.clone());
        rounds.paths.explain_only(period_ns);
    }

    pub(crate) fn set_filter(&mut self, filter: Filter) {
        self.is_default &= filter.is_empty();
        self.intake.get().open.records.filter = filter;
    }

    /// Adds all batches of some inputs.
    pub(super) fn read(&mut self, inputs: &mut Inputs) -> Result<(), InputError> {
        while let Some(batch) = inputs.next_batch()? {
            self.add(batch);
            while self.undated_period.is_none() && inputs.can_feed() {
                self.add_from(|add| inputs.feed(add));
            }
        }
        Ok(())
    }

    /// Adds a batch of spans with their resources.
    pub fn add(&mut self, batch: TraceSet) {
        if let Some(period_ns) = self.undated_period.and_then(|period| period.resolve(&batch)) {
            self.undated_period = None;
            self.set_period(period_ns);
        }

        self.spans += batch.spans.len() as u64;
        self.waiting.push(batch);
        let spans: usize = self.waiting.iter().map(|batch| batch.spans.len()).sum();
        let is_large = spans >= WAITING_SPANS || self.waiting.len() >= WAITING_BATCHES;
        if is_large || !self.threads.is_parallel() {
            self.explain_full_windows();
            let ingest = |intake: &mut Intake, batches: &mut Vec<TraceSet>| {
                intake.batches.extend(batches.drain(..));
                intake.fill();
            };
            self.intake.start(&self.threads, mem::take(&mut self.waiting), ingest);
        }
    }

    /// Adds the batches that `feed` passes to its argument, on the threads that pass them.
    fn add_from(&mut self, feed: impl FnOnce(&mut (dyn FnMut(TraceSet) + Send))) {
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
            let round = intake.next_round(false, &mut self.rounds, &self.threads);
            self.rounds.start(&self.threads, round, |rounds, round| rounds.explain_round(round));
        }
    }

    /// Analyzes the remaining spans.
    pub fn finish(self) -> Totals {
        self.finish_with_index().0
    }

    /// Also returns the index of the input, if [`Options::wanted`] needs one.
    pub(super) fn finish_with_index(mut self) -> (Totals, Option<Index>) {
        self.intake.get().batches.extend(self.waiting.drain(..));
        self.explain_full_windows();
        self.intake.get().end_profile();
        self.explain_full_windows();

        let mut intake = self.intake.get();
        let mut round = intake.next_round(true, &mut self.rounds, &self.threads);
        let mut found = mem::replace(&mut *self.rounds.get(), Rounds::new(&Options::embedded()));
        found.explain_round(&mut round);

        // The requests of stores come first, so that findings on their callers do not restate them.
        let mut judged = extensions::logs().finish(&mut found);
        let (mut reads, mut writes) =
            (found.reads.finish(&mut found.spans), found.writes.finish(&mut found.spans));
        reads.take_statement_groups(&mut writes);
        judged.append(&mut reads.traces_with_specific_cause());
        judged.append(&mut writes.traces_with_specific_cause());

        if let Some(mut history) = found.spans.history.take() {
            history.add_stores(&found.spans.timelines);
            reads.logs.add_history(&mut history);
            reads.history = history;
        }

        let mut paths = found.paths;
        paths.is_profile = intake.is_whole_profile;
        for defect in mem::take(&mut intake.defects).into_list() {
            paths.add_defect(defect);
        }
        paths.finish(found.attributes);
        paths.set_judged_reads(judged);
        if !found.spare.filter.is_empty() {
            paths.set_restricted();
        }

        // An export adds nothing to its source, and its findings hold only for the default options.
        intake.stored.forget(&found.recorded_too);
        if !intake.stored.exports.is_empty() {
            paths.set_export();
            if self.is_default {
                restore(&intake.stored, &mut paths);
            }
        }

        if intake.stored.damaged > 0 {
            reads.gaps.push(Gap::damaged(intake.stored.damaged));
        }

        if let Some(index) = &mut found.index {
            index.finish(intake.open.max_distance);
        }

        let totals = Totals {
            spans: self.spans,
            sent_again: found.sent_again + intake.stored.late_copies,
            reads,
            writes,
            paths,
            clocks: found.clocks,
            unfit: intake.open.unfit,
            missing_batch_leaders: found.missing_batch_leaders,
            whole: round.whole,
        };
        (totals, found.index)
    }
}
