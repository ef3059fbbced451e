//! Judges the reads of a stream: which were slow, and why.
//!
//! Reads are buffered in blocks of bounded size. Each block is judged against the medians of all
//! reads so far, counted, and dropped except for the slowest reads of each group. An input that
//! fits in one block (tens of thousands of reads) is judged against its exact medians. [`Limit`]
//! reports how far the threshold moved in a longer input.
//!
//! This is the only place that decides whether a read or write is slow. Outputs that show single
//! requests get its verdicts from `report/verdicts.rs`.
//!
//! A flight recorder keeps mostly slow reads. In its dumps only the baseline samples enter the
//! medians, and a read that it kept for exceeding a latency threshold is slow.

use std::collections::{BTreeMap, HashMap};
use std::mem;

use foldhash::fast::RandomState;
use raftlens_model::SpanId;
use raftlens_model::assemble::Assembly;
use raftlens_model::stored_verdicts::StoredVerdict;
use raftlens_model::view::SpanSet;

use crate::account::raft::attribution::{Attribution, Share};
use crate::account::raft::facts::{RETRIED, ReadKind};
use crate::detect::logs::cluster::Logs;
use crate::detect::raft::surroundings::SpanContext;
use crate::detect::raft::verdict::{BaselineBuilder, ReadBaseline, judge};
use crate::detect::store::read_totals::{JudgedRead, Limit, ReadTotals};
use crate::detect::store::tail::{Runs, Slowdown};
use crate::stats::histogram::Sketch;
use crate::stats::median;
use crate::tuning::TUNING;

/// The size of a block of buffered reads, in bytes.
const BLOCK_BYTES: usize = 32 << 20;
/// The automatic threshold, as a multiple of the median latency of a kind of read.
const SLOW: u64 = 3;
/// The minimum automatic threshold, in nanoseconds.
const MIN_NS: u64 = 1_000_000;

/// Buffers, judges and counts the reads of a stream.
#[derive(Debug)]
pub(crate) struct ReadJudge {
    threshold_ns: Option<u64>,
    totals: ReadTotals,
    block: Vec<Attribution>,
    block_bytes: usize,
    /// The span of each read of the block.
    span_ids: Vec<SpanId>,
    /// Verdicts that were stored with reads of the block, by index.
    stored: HashMap<usize, StoredVerdict, RandomState>,
    /// The baseline of the block.
    baseline: BaselineBuilder,
    context: Option<ReadBaseline>,
    kinds: BTreeMap<ReadKind, KindLatencies>,
    spans: SpanContext,
}

/// The latencies of one kind of read.
#[derive(Debug, Default)]
struct KindLatencies {
    all: Sketch,
    /// The latencies of the reads that were not sampled for their latency or outcome.
    representative: Sketch,
    /// The lowest latency of a read that a flight recorder kept as slow, in nanoseconds.
    min_kept_slow_ns: Option<u64>,
}

impl KindLatencies {
    /// Returns the automatic threshold in nanoseconds, given the exact median if it is known.
    fn threshold_ns(&self, exact_median_ns: Option<u64>) -> u64 {
        let median_ns = exact_median_ns.or_else(|| self.representative.quantile_ns(0.5));
        match median_ns.map(automatic_threshold_ns).into_iter().chain(self.min_kept_slow_ns).min() {
            Some(threshold_ns) => threshold_ns,
            None => automatic_threshold_ns(self.all.quantile_ns(0.5).unwrap_or(0)),
        }
    }
}

impl ReadJudge {
    /// Creates a judge that counts reads in `totals`.
    pub(crate) fn new(threshold_ns: Option<u64>, mut totals: ReadTotals) -> Self {
        totals.logs.threshold_ns = threshold_ns;
        ReadJudge {
            threshold_ns,
            totals,
            block: Vec::new(),
            block_bytes: 0,
            span_ids: Vec::new(),
            stored: HashMap::default(),
            baseline: BaselineBuilder::default(),
            context: None,
            kinds: BTreeMap::new(),
            spans: SpanContext::default(),
        }
    }

    /// Returns the number of reads so far.
    pub(crate) fn count(&self) -> usize {
        self.totals.count()
    }

    /// Returns the events of the nodes' logs so far.
    pub(crate) fn logs(&mut self) -> &mut Logs {
        &mut self.totals.logs
    }

    /// Adds the context from the spans of a round. Call it before adding the round's reads.
    pub(crate) fn observe<S: SpanSet>(&mut self, parts: &[Assembly<'_, S>]) {
        self.spans.observe(parts);
        self.totals.store_spans.observe(parts);
    }

    /// Retains the verdict on every slow or failed read.
    pub(crate) fn keep_requests(&mut self) {
        self.totals.keeps_requests = true;
    }

    /// Also judges reads against the thresholds of `baseline`.
    pub(crate) fn set_baseline(&mut self, baseline: &ReadTotals) {
        self.totals.baseline = baseline.to_baseline();
    }

    /// Adds a request that another judge counts, as context only.
    pub(crate) fn add_context(&mut self, request: &Attribution) {
        self.baseline.add_context(request);
    }

    /// Adds a read, with the id of its span and the verdict that was stored with it, if any.
    pub(crate) fn add(&mut self, read: Attribution, span: SpanId, stored: Option<StoredVerdict>) {
        self.stored.extend(stored.map(|stored| (self.block.len(), stored)));
        self.span_ids.push(span);
        let read = self.spans.split_write(read);
        let selection = self.spans.selection(&read);
        self.totals.is_tail_sampled |= selection.is_some();
        let latencies = self.kinds.entry(read.facts.asked).or_default();
        let extended = self.spans.with_socket_wait(&read);
        // A read that waited in the socket was slow, although its own process could not see that.
        let is_slow = selection.is_some_and(|selection| selection.is_slow || extended.is_some());
        let read = extended.unwrap_or(read);
        if is_slow {
            let min_ns = latencies.min_kept_slow_ns.get_or_insert(read.duration_ns);
            *min_ns = read.duration_ns.min(*min_ns);
        }
        self.totals.add(&read);
        latencies.all.add(read.duration_ns);
        if is_representative(&self.spans, &read) {
            latencies.representative.add(read.duration_ns);
            self.baseline.add(&read);
        } else {
            self.baseline.add_context(&read);
        }
        self.block_bytes += bytes_of(&read);
        self.block.push(read);
        if self.block_bytes >= BLOCK_BYTES {
            self.judge_block();
        }
    }

    /// Judges the remaining reads.
    pub(crate) fn finish(mut self) -> ReadTotals {
        self.judge_block();
        self.totals.finish();
        self.totals
    }

    /// Judges and clears the block.
    fn judge_block(&mut self) {
        let mut block = mem::take(&mut self.block);
        let mut stored = mem::take(&mut self.stored);
        let baseline = mem::take(&mut self.baseline);
        let is_full = mem::take(&mut self.block_bytes) >= BLOCK_BYTES;
        // A short last block keeps the previous medians, but has its own context.
        let mut context = match self.context.take().filter(|_| !is_full) {
            Some(context) => ReadBaseline { around: baseline.into_surroundings(), ..context },
            None => baseline.build(),
        };
        self.totals.logs.settle();
        context.around.take_logs(mem::take(&mut self.totals.logs));
        self.set_limits(&block);
        context.around.spans = mem::take(&mut self.spans);
        let first = self.totals.count() - block.len();
        let mut runs = Runs::default();
        // Too few reads show no tail.
        let has_tail = self.threshold_ns.is_none() && self.count() >= TUNING.min_median_requests;
        let span_ids = mem::take(&mut self.span_ids);
        for (place, (read, span)) in block.drain(..).zip(span_ids).enumerate() {
            // Retried reads can be most of their kind, as in an election, and so their own median.
            let is_retried = read.facts.mode.as_deref() == Some(RETRIED);
            let limits = self.totals.limits.values();
            let limits = limits.filter(|limit| is_retried || limit.asked == read.facts.asked);
            let limit_ns = limits.map(|limit| limit.last_ns).min().unwrap_or(MIN_NS);
            // A store logs a request because it was slow.
            let is_logged = read.facts.logged.is_some() && self.threshold_ns.is_none();
            let stored_verdict = stored.remove(&place);
            let stored_tail = stored_verdict.as_ref().and_then(|stored| stored.is_tail);
            // A flight recorder stored its verdict knowing only one process and a few kept reads.
            let selection = context.around.spans.selection(&read);
            let is_sampled = selection.is_some() && stored_tail.is_none();
            let is_automatic = self.threshold_ns.is_none() && self.totals.baseline.is_none();
            let is_slow = match &stored_verdict {
                Some(stored_verdict) if is_automatic && !is_sampled => stored_verdict.is_slow,
                _ => is_logged || read.duration_ns >= limit_ns,
            };
            if !is_slow && read.facts.error.is_none() {
                runs.add(&read, None);
                context.around.spans.forget(&read);
                context.around.logs.details.take(read.trace_id);
                self.totals.add_normal(&read);
                continue;
            }
            let keeps_all = self.totals.keeps_requests;
            let is_kept = |verdict: &_| keeps_all || self.totals.is_among_slowest(&read, verdict);
            let judged = context.around.logs.judge_and_count(&read, is_kept);
            let judged = judged.unwrap_or_else(|| judge(&read, &context));
            let verdict = match stored_verdict.filter(|_| !is_sampled || judged.cause.is_coarse()) {
                Some(stored_verdict) => judged.replaced_by(stored_verdict),
                None => judged,
            };
            context.around.spans.forget(&read);
            let stored_tail = stored_tail.filter(|_| is_automatic);
            // An export lacks the normal reads between the slow ones.
            runs.add(&read, Some(verdict.cause).filter(|_| stored_tail.is_none()));
            let is_kept_as_slow = selection.is_some_and(|selection| selection.is_slow);
            let has_other_reason =
                is_logged || is_retried || is_kept_as_slow || read.facts.error.is_some();
            let slowdown = match stored_tail {
                Some(true) => Slowdown::Tail,
                None if has_tail && !has_other_reason => Slowdown::Automatic(limit_ns),
                _ => Slowdown::Certain,
            };
            if keeps_all {
                self.totals.verdicts.push(((read.trace_id, span), verdict.clone(), is_slow));
            }
            let median_ns = context.answered_ns.get(&read.facts.asked).copied().unwrap_or(0);
            let median_ns = median_ns.min(limit_ns / SLOW);
            self.totals.add_slow(
                first + place,
                JudgedRead { read, verdict },
                (median_ns, slowdown),
            );
        }
        self.totals.add_runs(runs);
        self.totals.logs = mem::take(&mut context.around.logs);
        self.spans = mem::take(&mut context.around.spans);
        self.context = Some(context);
        // Reuse the allocation.
        self.block = block;
    }

    fn set_limits(&mut self, block: &[Attribution]) {
        let is_first = self.totals.limits.is_empty();
        let representative = block.iter().filter(|read| is_representative(&self.spans, read));
        let exact = if is_first { exact_medians(representative) } else { BTreeMap::new() };
        for (asked, latencies) in &self.kinds {
            let before = self.totals.baseline.as_ref();
            let before_ns = before.and_then(|baseline| baseline.limits_ns.get(asked).copied());
            let automatic = || {
                latencies.threshold_ns(exact.get(asked).copied()).min(before_ns.unwrap_or(u64::MAX))
            };
            let last_ns = self.threshold_ns.unwrap_or_else(automatic);
            let new = Limit { asked: *asked, reads: 0, first_ns: last_ns, last_ns };
            let limit = self.totals.limits.entry(*asked).or_insert(new);
            (limit.last_ns, limit.reads) = (last_ns, latencies.all.count());
        }
    }
}

/// Whether a read is in the input regardless of its latency and outcome.
fn is_representative(spans: &SpanContext, read: &Attribution) -> bool {
    spans.selection(read).is_none_or(|selection| selection.is_baseline)
}

/// Returns the automatic threshold for a median latency, both in nanoseconds.
fn automatic_threshold_ns(median: u64) -> u64 {
    median.saturating_mul(SLOW).max(MIN_NS)
}

/// Returns the median latency of each kind of read, in nanoseconds.
fn exact_medians<'a>(reads: impl Iterator<Item = &'a Attribution>) -> BTreeMap<ReadKind, u64> {
    let mut durations: BTreeMap<ReadKind, Vec<u64>> = BTreeMap::new();
    for read in reads {
        durations.entry(read.facts.asked).or_default().push(read.duration_ns);
    }
    durations.into_iter().filter_map(|(asked, all)| Some((asked, median(all)?))).collect()
}

/// Estimates the memory of a read in bytes, including its strings.
fn bytes_of(read: &Attribution) -> usize {
    const TEXTS: usize = 200;
    let shares = read.shares.capacity() * size_of::<Share>();
    let facts = &read.facts;
    let lists = size_of_val(&facts.acks[..])
        + size_of_val(&facts.questions_ns[..])
        + size_of_val(&facts.hop_stays[..]);
    size_of::<Attribution>() + TEXTS + shares + lists
}
