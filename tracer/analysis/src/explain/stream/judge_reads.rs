//! Judges the reads of a stream: which were slow, and why.
//!
//! Reads are buffered in blocks of bounded size. Each block is judged against the medians of all
//! reads so far, counted, and dropped except for the slowest reads of each group. An input that
//! fits in one block (tens of thousands of reads) is judged against its exact medians. [`Limit`]
//! reports how far the threshold moved in a longer input.
//!
//! A flight recorder keeps mostly slow reads. In its dumps only the baseline samples enter the
//! medians, and a read that it kept for exceeding a latency threshold is slow.

use std::collections::{BTreeMap, HashMap};
use std::mem;

use foldhash::fast::RandomState;

use crate::explain::logged::Logs;
use crate::explain::read::RETRIED;
use crate::explain::read::SpanContext;
use crate::explain::read::attribution::{Attribution, Share};
use crate::explain::read::facts::ReadKind;
use crate::explain::read::verdict::{BaselineBuilder, ReadBaseline, judge, median};
use crate::explain::requests::TUNING;
use crate::explain::totals::histogram::Sketch;
use crate::explain::totals::read_totals::{JudgedRead, Limit, ReadTotals};
use crate::explain::totals::tail::Runs;
use raftlens_model::assemble::Assembly;
use raftlens_model::stored_verdicts::StoredVerdict;
use raftlens_model::view::SpanSet;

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
    pub(crate) fn new(threshold_ns: Option<u64>, totals: ReadTotals) -> Self {
        ReadJudge {
            threshold_ns,
            totals,
            block: Vec::new(),
            block_bytes: 0,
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
    }

    /// Adds a read, with the verdict that was stored with it, if any.
    pub(crate) fn add_with_stored_verdict(
        &mut self,
        read: Attribution,
        stored_verdict: Option<StoredVerdict>,
    ) {
        if let Some(stored_verdict) = stored_verdict {
            self.stored.insert(self.block.len(), stored_verdict);
        }
        self.add(read);
    }

    pub(crate) fn add(&mut self, read: Attribution) {
        let read = self.spans.split_write(read);
        let selection = self.spans.selection(&read);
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
        for (place, read) in block.drain(..).enumerate() {
            // Retried reads can be most of their kind, as in an election, and so their own median.
            let is_retried = read.facts.mode.as_deref() == Some(RETRIED);
            let limits = self.totals.limits.values();
            let limits = limits.filter(|limit| is_retried || limit.asked == read.facts.asked);
            let limit_ns = limits.map(|limit| limit.last_ns).min().unwrap_or(MIN_NS);
            // A store logs a request because it was slow.
            let is_logged = read.facts.logged.is_some() && self.threshold_ns.is_none();
            let stored_verdict = stored.remove(&place);
            // A flight recorder stored its verdict knowing only one process and a few kept reads.
            let selection = context.around.spans.selection(&read);
            let is_sampled = selection.is_some();
            let is_slow = match &stored_verdict {
                Some(stored_verdict) if self.threshold_ns.is_none() && !is_sampled => {
                    stored_verdict.is_slow
                }
                _ => is_logged || read.duration_ns >= limit_ns,
            };
            if is_slow || read.facts.error.is_some() {
                let is_kept = |verdict: &_| self.totals.is_among_slowest(&read, verdict);
                let judged = context.around.logs.judge_and_count(&read, is_kept);
                let judged = judged.unwrap_or_else(|| judge(&read, &context));
                let verdict =
                    match stored_verdict.filter(|_| !is_sampled || judged.cause.is_coarse()) {
                        Some(stored_verdict) => judged.replaced_by(stored_verdict),
                        None => judged,
                    };
                context.around.spans.forget(&read);
                runs.add(&read, Some(verdict.cause));
                let is_kept_as_slow = selection.is_some_and(|selection| selection.is_slow);
                let has_other_reason =
                    is_logged || is_retried || is_kept_as_slow || read.facts.error.is_some();
                let threshold_ns = (has_tail && !has_other_reason).then_some(limit_ns);
                self.totals.add_slow(first + place, JudgedRead { read, verdict }, threshold_ns);
            } else {
                runs.add(&read, None);
                context.around.spans.forget(&read);
                context.around.logs.details.take(read.trace_id);
                self.totals.add_normal(&read);
            }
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
            let automatic = || latencies.threshold_ns(exact.get(asked).copied());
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
pub(crate) fn automatic_threshold_ns(median: u64) -> u64 {
    median.saturating_mul(SLOW).max(MIN_NS)
}

/// Returns the automatic threshold of each kind of read, in nanoseconds.
#[doc(hidden)]
pub fn slow_from_ns(reads: &[Attribution]) -> BTreeMap<ReadKind, u64> {
    exact_medians(reads.iter())
        .into_iter()
        .map(|(asked, median_ns)| (asked, automatic_threshold_ns(median_ns)))
        .collect()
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
