//! The recorder's counters: all traces, and all losses by cause.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use raftlens_model::internal::view::recorded::DROPPED_TRACES;
use raftlens_model::{Attribute, Span, TraceSet, Value};

use crate::recorder::memory::thread::{EXCLUSIVE_NUMBERS, SHARED_NUMBER};

/// A rarely updated counter.
#[derive(Default)]
pub(super) struct Counter(AtomicU64);

impl Counter {
    pub(super) fn add(&self) {
        self.add_many(1);
    }

    pub(super) fn add_many(&self, many: u64) {
        self.0.fetch_add(many, Ordering::Relaxed);
    }

    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Per-thread counters, padded to avoid false sharing.
#[repr(align(128))]
#[derive(Default)]
struct PerThreadCounts {
    traces: AtomicU64,
    /// The number of traces until the next baseline sample.
    until_sample: AtomicU64,
    /// The number of spans that were dropped, also below others that were.
    unrecorded: Counter,
}

/// All counters of a recorder.
pub(super) struct Counters {
    threads: Box<[PerThreadCounts]>,
    /// The baseline sampling interval: one trace in N is kept. Zero disables sampling.
    sample_every: AtomicU64,
    /// The tick until which everything is kept.
    keep_all_until: AtomicU64,
    /// Whether the sampling rules have left out a trace of this run.
    has_sampled_out: AtomicBool,
    /// The number of traces that earlier runs have lost.
    lost_before_run: AtomicU64,
    pub(super) traces_without_room: Counter,
    pub(super) spans_without_room: Counter,
    pub(super) spans_in_full_traces: Counter,
    pub(super) spans_too_late: Counter,
    pub(super) entries_lost: Counter,
    pub(super) kept_without_room: Counter,
    pub(super) evicted: Counter,
    /// The traces that a quota has refused, and those of them that a kept trace has then linked to.
    pub(super) over_quota: Counter,
    pub(super) kept_after_all: Counter,
    /// The traces and spans without room that a chart had admitted.
    pub(super) refusals_of_pool: Counter,
}

impl Counters {
    pub(super) fn new() -> Self {
        Counters {
            threads: (0..=EXCLUSIVE_NUMBERS).map(|_| PerThreadCounts::default()).collect(),
            sample_every: AtomicU64::new(0),
            keep_all_until: AtomicU64::new(0),
            has_sampled_out: AtomicBool::new(false),
            lost_before_run: AtomicU64::new(0),
            traces_without_room: Counter::default(),
            spans_without_room: Counter::default(),
            spans_in_full_traces: Counter::default(),
            spans_too_late: Counter::default(),
            entries_lost: Counter::default(),
            kept_without_room: Counter::default(),
            evicted: Counter::default(),
            over_quota: Counter::default(),
            kept_after_all: Counter::default(),
            refusals_of_pool: Counter::default(),
        }
    }

    /// Counts a span that is dropped.
    pub(super) fn count_unrecorded(&self, thread: usize) {
        self.threads[thread.min(SHARED_NUMBER)].unrecorded.add();
    }

    /// Returns the number of spans that a chart has dropped.
    pub(super) fn unrecorded(&self) -> u64 {
        self.threads.iter().map(|thread| thread.unrecorded.get()).sum()
    }

    /// Resets the losses that a chart reports.
    pub(super) fn forget_losses(&self) {
        let by_thread = self.threads.iter().map(|thread| &thread.unrecorded);
        let shared = [
            &self.traces_without_room,
            &self.spans_without_room,
            &self.spans_in_full_traces,
            &self.evicted,
            &self.refusals_of_pool,
        ];
        by_thread.chain(shared).for_each(|counter| counter.0.store(0, Ordering::Relaxed));
    }

    /// Counts a finished trace, and returns how many this thread had before.
    #[inline(always)]
    pub(super) fn count_trace(&self, thread: usize) -> u64 {
        let traces = &self.threads[thread.min(SHARED_NUMBER)].traces;
        if thread < EXCLUSIVE_NUMBERS {
            let before = traces.load(Ordering::Relaxed);
            traces.store(before + 1, Ordering::Relaxed);
            before
        } else {
            traces.fetch_add(1, Ordering::Relaxed)
        }
    }

    /// Notes on the first span how many whole traces were dropped, if any.
    pub(super) fn with_losses(&self, mut traces: TraceSet) -> TraceSet {
        let lost = self.uncollected() + self.evicted.get();
        let lost = lost.saturating_sub(self.lost_before_run.load(Ordering::Relaxed));

        note_dropped_traces(&mut traces.spans, lost);
        traces
    }

    /// Returns the number of traces that never reached the collector, for lack of a block, of quota or of room
    /// in its queue.
    pub(super) fn uncollected(&self) -> u64 {
        let over_quota = self.over_quota.get().saturating_sub(self.kept_after_all.get());
        self.traces_without_room.get() + self.kept_without_room.get() + over_quota
    }

    /// Begins a run, whose recording says nothing of the earlier losses and sampling decisions.
    pub(super) fn begin_run(&self) {
        self.lost_before_run.store(self.uncollected() + self.evicted.get(), Ordering::Relaxed);
        self.has_sampled_out.store(false, Ordering::Relaxed);
    }

    /// Notes that the sampling rules did not keep a trace.
    #[inline(always)]
    pub(super) fn note_sampled_out(&self) {
        // Only the first one writes, so the cache line stays shared.
        if !self.has_sampled_out.load(Ordering::Relaxed) {
            self.has_sampled_out.store(true, Ordering::Relaxed);
        }
    }

    /// Whether the kept traces are a sample. They are not if the program asked for all, and no rule left one out.
    pub(super) fn is_sample(&self) -> bool {
        self.keep_all_until.load(Ordering::Relaxed) == 0
            || self.has_sampled_out.load(Ordering::Relaxed)
    }

    /// Returns the number of finished traces.
    pub(super) fn traces(&self) -> u64 {
        self.threads.iter().map(|thread| thread.traces.load(Ordering::Relaxed)).sum()
    }

    /// Whether to keep this trace as a baseline sample.
    #[inline(always)]
    pub(super) fn is_baseline_sample(&self, thread: usize) -> bool {
        let every = self.sample_every.load(Ordering::Relaxed);
        if every == 0 {
            return false;
        }
        let until = &self.threads[thread.min(SHARED_NUMBER)].until_sample;
        let left = until.load(Ordering::Relaxed);
        if left > 0 && left <= every {
            until.store(left - 1, Ordering::Relaxed);
            return false;
        }
        until.store(every - 1, Ordering::Relaxed);
        true
    }

    pub(super) fn sample_every(&self, every: u64) {
        self.sample_every.store(every, Ordering::Relaxed);
    }

    /// Whether everything is kept now.
    #[inline(always)]
    pub(super) fn keeps_all(&self, now: impl FnOnce() -> u64) -> bool {
        let until = self.keep_all_until.load(Ordering::Relaxed);
        until != 0 && now() < until
    }

    pub(super) fn keep_all_until(&self, tick: u64) {
        self.keep_all_until.fetch_max(tick, Ordering::Relaxed);
    }

    pub(super) fn stop_keeping_all(&self) {
        self.keep_all_until.store(0, Ordering::Relaxed);
    }
}

/// Notes a number of lost traces on the first span, unless it is zero.
pub(super) fn note_dropped_traces(spans: &mut [Span], lost: u64) {
    if let Some(first) = spans.first_mut().filter(|_| lost > 0) {
        let value = Value::Int(i64::try_from(lost).unwrap_or(i64::MAX));
        first.attributes.push(Attribute { key: DROPPED_TRACES.into(), value });
    }
}

/// Cumulative trace and loss counts; see
/// [`FlightRecorder::counts`](crate::recorder::FlightRecorder::counts).
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RecorderCounts {
    /// Traces that have ended, kept or not.
    pub traces: u64,
    /// Kept traces, by reason.
    pub kept: Vec<(crate::recorder::Reason, u64)>,
    /// Traces dropped because the quota of their reason was exhausted.
    pub over_quota: Vec<(crate::recorder::Reason, u64)>,
    /// Traces not recorded because the block pool was exhausted.
    pub traces_without_room: u64,
    /// Spans dropped because the block pool was exhausted.
    pub spans_without_room: u64,
    /// Spans dropped because their trace reached its limit of blocks or open spans.
    pub spans_in_full_traces: u64,
    /// Spans that started after their trace had finished.
    pub spans_too_late: u64,
    /// Events, fields and links dropped for lack of space, or because their trace had finished.
    pub entries_lost: u64,
    /// Spans missing from the histograms because the histogram memory was exhausted.
    pub uncounted_spans: u64,
    /// Kept traces dropped because the collector's backlog had reached half the number of blocks.
    pub kept_without_room: u64,
    /// Kept traces evicted by newer ones before they were taken.
    pub evicted: u64,
}

impl RecorderCounts {
    /// Returns the number of traces kept for `reason`.
    pub fn kept_for(&self, reason: crate::recorder::Reason) -> u64 {
        self.kept.iter().find(|(other, _)| *other == reason).map_or(0, |(_, count)| *count)
    }

    /// Returns the total of traces, spans, events, fields and links that were lost, as opposed to
    /// discarded by a sampling decision.
    pub fn lost(&self) -> u64 {
        self.traces_without_room
            + self.spans_without_room
            + self.spans_in_full_traces
            + self.spans_too_late
            + self.entries_lost
            + self.kept_without_room
    }
}
