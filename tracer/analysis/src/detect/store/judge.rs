//! Judges the reads of a stream: which were slow, and why.
//!
//! Reads are buffered in blocks of bounded size. Each block is judged against the medians of all
//! reads so far, counted, and dropped except for the slowest reads of each group. An input that
//! fits in one block (tens of thousands of reads) is judged against its exact medians. [`Limit`]
//! reports how far the threshold moved in a longer input.
//!
//! This is the only place that decides whether a read or write is slow. Outputs that show single
//! requests get them as [`Request`]s.
//!
//! A flight recorder keeps mostly slow reads. In its dumps only the baseline samples enter the
//! medians, and a read that it kept for exceeding a latency threshold is slow. If that threshold is
//! near the median, its causes must still stand out from the tail.

use std::collections::BTreeMap;
use std::mem;
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::stored_verdicts::StoredVerdict;
use raftlens_model::internal::view::SpanSet;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, SpanId};

use super::norms::Norm;
use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::raft::facts::ReadKind;
use crate::attribution::raft::logged::EVENT;
use crate::attribution::raft::sampling::SamplingSelection;
use crate::attribution::timeline::store::{LONG_NS, MIN_SLOW_NS};
use crate::detect::extensions;
use crate::detect::raft::surroundings::SpanContext;
use crate::detect::raft::verdict::{BaselineBuilder, ReadBaseline, explain_traced};
use crate::detect::raft::waits::is_in_recorded_fault;
use crate::detect::raft::walk::outages::outages;
use crate::detect::retention::thin;
use crate::detect::store::read_totals::{Limit, ReadTotals};
use crate::detect::store::tail::{Runs, Slowdown};
use crate::prepare::wanted::{SLOWEST_PER_GROUP, TraceIds, Wanted};
use crate::requests::explanation::Explanation;
use crate::requests::request::{Class, Election, InStore, Request};
use crate::results::budget::Population;
use crate::results::confidence::Confidence;
use crate::stats::bursts::BURST_GAP_NS;
use crate::stats::lower_median;
use crate::tuning::TUNING;

/// The size of a block of buffered reads, in bytes.
const BLOCK_BYTES: usize = 32 << 20;
/// The automatic threshold, as a multiple of the median latency of a kind of read.
const SLOW: u64 = 3;
/// The multiple of the median up to which a busy machine has a tail: twice the automatic threshold.
const TAIL_RATIO: u64 = 2 * SLOW;

/// Buffers, judges and counts the reads of a stream.
#[derive(Debug)]
pub struct ReadJudge {
    threshold_ns: Option<u64>,
    pub totals: ReadTotals,
    /// The start times of the reads to count, in nanoseconds since the Unix epoch.
    period_ns: Range<u64>,
    block: Vec<Pending>,
    block_bytes: usize,

    /// The baseline of the block.
    baseline: BaselineBuilder,
    context: Option<ReadBaseline>,
    kinds: BTreeMap<ReadKind, KindLatencies>,

    /// The reads to retain, if not all.
    wanted: Option<Wanted>,
    /// The number of retained reads after they were last thinned.
    thinned_len: usize,
}

/// A read that waits for its block to be judged.
#[derive(Debug)]
pub struct Pending {
    pub(crate) read: Attribution,
    pub(crate) span: SpanId,
    /// The verdict that an export stored with it.
    pub(crate) stored: Option<Box<StoredVerdict>>,
    /// The root operation of the application's request that it is part of.
    pub(crate) caller: Option<ArcStr>,
}

impl Pending {
    pub fn new(read: Attribution, span: SpanId, stored: Option<StoredVerdict>) -> Pending {
        Pending { read, span, stored: stored.map(Box::new), caller: None }
    }
}

/// What is collected over one block, for tests that need its reads in time order.
#[derive(Default)]
struct BlockResults {
    runs: Runs,
}

/// The latencies of one kind of read.
#[derive(Debug, Default)]
struct KindLatencies {
    all: Sketch,
    /// The latencies of the successful reads that were not sampled for their latency or outcome, and met
    /// no recorded fault.
    representative: Sketch,
    /// Their median in nanoseconds, which is exact in the first block.
    median_ns: Option<u64>,
    /// Whether any read was left out of those for its fault.
    has_faults: bool,
    /// The lowest latency of a read that a flight recorder kept as slow, in nanoseconds.
    min_kept_slow_ns: Option<u64>,
    /// The latencies of the representative reads before the period.
    earlier: Sketch,
}

impl KindLatencies {
    /// Returns the automatic threshold in nanoseconds.
    fn threshold_ns(&self) -> u64 {
        let of_median_ns = self.median_ns.map(automatic_threshold_ns);
        match of_median_ns.into_iter().chain(self.min_kept_slow_ns).min() {
            Some(threshold_ns) => threshold_ns,
            None if self.has_faults => MIN_SLOW_NS,
            None => automatic_threshold_ns(self.all.quantile_ns(0.5).unwrap_or(0)),
        }
    }
}

impl ReadJudge {
    /// Creates a judge that counts reads in `totals`.
    pub(crate) fn new(threshold_ns: Option<u64>, mut totals: ReadTotals) -> Self {
        totals.logs.set_threshold(threshold_ns);
        ReadJudge {
            threshold_ns,
            totals,
            block: Vec::new(),
            block_bytes: 0,
            period_ns: 0..u64::MAX,
            baseline: BaselineBuilder::default(),
            context: None,
            kinds: BTreeMap::new(),
            wanted: None,
            thinned_len: 0,
        }
    }

    /// Returns the number of reads so far.
    pub(crate) fn count(&self) -> usize {
        self.totals.request_count()
    }

    /// Adds the fsyncs of a round to the totals.
    pub(crate) fn observe<S: SpanSet>(&mut self, parts: &[Assembly<'_, S>]) {
        self.totals.store_spans.observe(parts, &self.period_ns);
    }

    /// Counts only the reads that start in a period. The others remain evidence.
    pub(crate) fn set_period(&mut self, period_ns: Range<u64>) {
        self.totals.logs.set_period(&period_ns);
        self.period_ns = period_ns;
    }

    /// Whether a read with this start is counted. A period without an end has every later time.
    pub fn is_in_period(&self, start_ns: u64) -> bool {
        self.period_ns.contains(&start_ns.min(u64::MAX - 1))
    }

    /// Retains the `wanted` reads, or else all.
    pub(crate) fn keep_requests(&mut self, wanted: Option<Wanted>) {
        self.wanted = wanted;
        self.totals.keeps_requests = true;
    }

    /// Also judges reads against the thresholds of `baseline`.
    pub(crate) fn set_baseline(&mut self, baseline: &ReadTotals) {
        self.totals.baseline = baseline.to_baseline();
    }

    /// Adds a read. `spans` has observed its round, and is shared with the other judge.
    pub fn add(&mut self, pending: Pending, spans: &mut SpanContext) {
        if !self.is_in_period(pending.read.start_ns) {
            return self.add_outside_period(&pending.read, spans);
        }

        spans.timelines.add_request(&pending.read);
        let read = spans.complete(pending.read);
        let selection = spans.selection(&read);
        self.totals.is_tail_sampled |= selection.is_some();
        let latencies = self.kinds.entry(read.facts.asked).or_default();
        let extended = spans.with_socket_wait(&read);
        // A read that waited in the socket was slow, although its own process could not see that.
        let is_slow = selection.is_some_and(|selection| selection.is_slow || extended.is_some());
        let read = extended.unwrap_or(read);
        if is_slow {
            let min_ns = latencies.min_kept_slow_ns.get_or_insert(read.duration_ns);
            *min_ns = read.duration_ns.min(*min_ns);
        }
        self.totals.add(&read);
        latencies.all.add(read.duration_ns);
        if is_representative(spans, &read) {
            self.baseline.add(&read);
        } else {
            self.baseline.add_context(&read);
        }
        self.push(Pending { read, ..pending }, spans);
    }

    /// Adds an event that is judged like a request, but is not counted as one.
    pub fn add_stand_in(&mut self, event: Attribution, spans: &mut SpanContext) {
        self.baseline.add_context(&event);
        self.push(Pending::new(event, SpanId::default(), None), spans);
    }

    fn add_outside_period(&mut self, read: &Attribution, spans: &mut SpanContext) {
        if read.start_ns < self.period_ns.start && is_representative(spans, read) {
            self.kinds.entry(read.facts.asked).or_default().earlier.add(read.duration_ns);
        }
        spans.forget(read);

        // Only the context near the period matters, and all of it would take unbounded memory.
        let distance_ns = self
            .period_ns
            .start
            .saturating_sub(read.start_ns)
            .max(read.start_ns.saturating_sub(self.period_ns.end));
        if distance_ns <= BURST_GAP_NS {
            spans.timelines.add_request(read);
            self.baseline.add_context(read);
        }
    }

    fn push(&mut self, pending: Pending, spans: &mut SpanContext) {
        self.block_bytes += bytes_of(&pending.read);
        self.block.push(pending);
        if self.block_bytes >= BLOCK_BYTES {
            self.judge_block(spans);
        }
    }

    /// Judges the remaining reads.
    pub(crate) fn finish(mut self, spans: &mut SpanContext) -> ReadTotals {
        self.judge_block(spans);
        self.totals.gaps = spans.timelines.gaps();
        self.totals.load = spans.timelines.load.clone();

        // The reads have the outages, which belong to no request.
        if !self.totals.are_writes {
            let mut context = self.context.take().unwrap_or_default();
            context.around.spans = mem::take(spans);
            self.totals.outages = outages(&context, &self.period_ns);
            *spans = context.around.spans;
        }
        self.totals.finish();
        self.totals
    }

    /// Judges and clears the block.
    fn judge_block(&mut self, spans: &mut SpanContext) {
        let mut block = mem::take(&mut self.block);
        spans.timelines.settle();

        // A short last block keeps the previous medians, but has its own context.
        let baseline = mem::take(&mut self.baseline);
        let is_full = mem::take(&mut self.block_bytes) >= BLOCK_BYTES;
        let mut context = match self.context.take() {
            Some(context) if !is_full => {
                ReadBaseline { around: baseline.into_surroundings(), ..context }
            }
            _ => baseline.build(),
        };

        // The context borrows the logs and the spans for this block.
        self.totals.logs.prepare();
        context.around.take_logs(mem::take(&mut self.totals.logs));
        context.around.spans = mem::take(spans);

        self.totals.modes.add(block.iter().map(|pending| &pending.read));
        let outside_faults = self.set_medians(&block, &context);
        self.set_limits();
        let medians = self.kinds.iter().filter_map(|(asked, kind)| Some((*asked, kind.median_ns?)));
        context.normal_ns = medians.collect();
        if self.threshold_ns.is_none() {
            let limits = &self.totals.limits;
            let reads = outside_faults
                .into_iter()
                .filter(|pending| {
                    pending.stored.as_ref().is_none_or(|stored| stored.is_tail.is_none())
                })
                .map(|pending| &pending.read);
            self.totals.norms.update(reads, &context, |kind| {
                limits.get(&kind).map_or(MIN_SLOW_NS, |limit| limit.last_ns)
            });
        }

        // A caller's wait for the store gets the cause of the store's own requests.
        let callers: Vec<Pending> = block
            .extract_if(.., |pending| extensions::logs().is_of_caller(&pending.read))
            .collect();
        let mut results = BlockResults::default();
        for pending in block.drain(..).chain(callers) {
            self.judge(pending, &mut context, &mut results);
        }
        self.totals.add_runs(results.runs);
        self.thin_requests();

        self.totals.logs = mem::take(&mut context.around.logs);
        *spans = mem::take(&mut context.around.spans);
        self.context = Some(context);
        // Reuse the allocation.
        self.block = block;
    }

    /// Drops the retained reads that no output needs, once their number has grown by a quarter.
    fn thin_requests(&mut self) {
        /// The latest reads stay, because one of the next block may have waited with them.
        const RECENT: usize = 1_024;

        let (Some(wanted), totals) = (self.wanted, &mut self.totals) else { return };
        if totals.requests.len() < self.thinned_len / 4 * 5 {
            return;
        }

        let places = totals.causes.values().flat_map(|cause| cause.places.values());
        let mut needed: TraceIds = places.map(|place| place.example).collect();
        needed.extend(
            totals.groups().iter().flat_map(|(_, group)| group.slowest_traces(SLOWEST_PER_GROUP)),
        );
        needed.extend(totals.missed_writes.traces());
        needed.extend(totals.requests.iter().rev().take(RECENT).map(|request| request.trace_id));

        thin(&mut totals.requests, wanted, needed);
        self.thinned_len = totals.requests.len();
    }

    /// Classifies, explains and counts one read.
    fn judge(&mut self, pending: Pending, context: &mut ReadBaseline, results: &mut BlockResults) {
        let read = &pending.read;
        let selection = context.around.spans.selection(read);
        let norm = self.norm(read, context);
        let is_slow = self.is_slow(&pending, selection, norm);
        let mut class = self.class(&pending, is_slow, selection);

        let is_explained =
            class >= Class::Slow || class == Class::Unclassified && self.totals.keeps_requests;
        let mut explanation = is_explained.then(|| self.explain(&pending, selection, context));

        // In a whole recording, a request that is merely of a rare kind needs a measured cause.
        let is_among_many =
            context.around.spans.timelines.load.total >= TUNING.min_median_requests as u64;
        if class == Class::Unclassified
            && is_among_many
            && explanation.as_ref().is_some_and(|it| !is_measured(it))
        {
            (class, explanation) = (Class::Normal, None);
        }
        context.around.spans.forget(read);
        self.totals.missed_writes.add(read, pending.span, &context.around.spans.timelines);
        context.around.logs.forget(read.trace_id);

        if read.facts.logged.is_some() && read.facts.mode.as_deref() == Some(EVENT) {
            if let Some(explanation) = &explanation {
                self.totals.stand_ins += 1;
                self.totals.failed_stand_ins += usize::from(class == Class::Failed);
                self.totals.add_to_group(read, explanation);
            }
            return;
        }

        let verdict = explanation.as_ref().filter(|_| class >= Class::Slow);
        let excess_ns = read.duration_ns.saturating_sub(norm.typical_ns);
        match verdict {
            Some(explanation) => {
                let polling_ns = context.around.spans.timelines.polling_ns();
                let slowdown = self.slowdown(&pending, selection, norm, polling_ns);
                self.totals.add_slow(&pending, explanation, excess_ns, slowdown);
                self.totals.add_to_group(read, explanation);
            }
            None => {
                self.totals.nearly_slow += usize::from(read.duration_ns > norm.threshold_ns / 2);
                self.totals.add_normal(read);
            }
        }
        if verdict.is_none() && read.duration_ns >= LONG_NS {
            self.totals.placement.add(read, &context.around.spans.timelines);
        }

        if let Some(history) = &mut context.around.spans.history {
            super::history::add(
                history,
                read,
                context.around.spans.timelines.quorum_of(read.last_attempt()),
                verdict,
            );
        }

        // A run of one cause counts only among all reads, which no export, dump or log has.
        let cause = verdict.map(|explanation| explanation.cause.counted_as());
        self.totals.add_outcomes(read);
        if read.facts.logged.is_none() {
            let is_among_all = self.stored_tail(&pending).is_none()
                && self.kept_tail_ns(read, selection).is_none();
            results.runs.add(read, cause.filter(|_| is_among_all));
        }

        if self.totals.keeps_requests {
            let request = Request {
                class,
                reaches_threshold: is_slow,
                explanation: explanation.map(Box::new),
                ..retained(&pending, context)
            };
            self.totals.requests.push(request);
        }
    }

    /// Whether the user set neither a threshold nor a baseline.
    fn is_automatic(&self) -> bool {
        self.threshold_ns.is_none() && self.totals.baseline.is_none()
    }

    /// Returns the slow threshold of a read, in nanoseconds.
    fn limit_ns(&self, read: &Attribution) -> u64 {
        // Retried reads can be most of their kind, as in an election, and so their own median.
        let limits = self.totals.limits.values();
        let limits =
            limits.filter(|limit| read.facts.is_retried() || limit.asked == read.facts.asked);
        limits.map(|limit| limit.last_ns).min().or(self.threshold_ns).unwrap_or(MIN_SLOW_NS)
    }

    /// Returns the normal latency of a read: that of its series if it has one, or else of its kind.
    fn norm(&self, read: &Attribution, context: &ReadBaseline) -> Norm {
        let threshold_ns = self.limit_ns(read);
        let median_ns = self.kinds.get(&read.facts.asked).and_then(|it| it.median_ns).unwrap_or(0);
        let of_kind =
            Norm { typical_ns: median_ns.min(threshold_ns / SLOW), distance_ns: 0, threshold_ns };

        let own = self.totals.norms.of(read, context);

        // A baseline shows whether a long round trip is really distance.
        let reference = match &self.totals.baseline {
            _ if self.threshold_ns.is_some() || read.facts.is_retried() => of_kind,
            Some(baseline) => baseline.norms.of(read, context).unwrap_or(of_kind),
            None => return own.unwrap_or(of_kind),
        };
        own.filter(|own| own.threshold_ns < reference.threshold_ns).unwrap_or(reference)
    }

    fn is_slow(&self, pending: &Pending, selection: Option<SamplingSelection>, norm: Norm) -> bool {
        if let Some(stored) = &pending.stored
            && self.is_automatic()
            && !is_from_recorder(stored, selection)
        {
            return stored.is_slow;
        }

        let read = &pending.read;
        match read.facts.logged.as_deref() {
            Some(_) if read.facts.mode.as_deref() == Some(EVENT) && self.threshold_ns.is_none() => {
                true
            }
            Some(logged) => logged.is_slow(read.duration_ns, self.threshold_ns),
            None => read.duration_ns >= norm.threshold_ns,
        }
    }

    fn class(
        &self,
        pending: &Pending,
        is_slow: bool,
        selection: Option<SamplingSelection>,
    ) -> Class {
        let facts = &pending.read.facts;
        if facts.error.is_some() {
            return Class::Failed;
        }
        if is_slow {
            return Class::Slow;
        }

        // A few reads are their own median, which does not make them normal. Below the lowest
        // threshold, only a read alone is still explained: the input is about nothing else.
        let peers =
            self.kinds.get(&facts.asked).map_or(0, |kind| kind.all.count() + kind.earlier.count());
        let is_compared = peers >= TUNING.min_median_requests as u64
            || peers > 1 && pending.read.duration_ns < MIN_SLOW_NS
            || !self.is_automatic()
            || facts.logged.is_some()
            || selection.is_some_and(|selection| selection.is_baseline)
            || pending.stored.as_ref().is_some_and(|stored| stored.cause.is_empty());
        if is_compared { Class::Normal } else { Class::Unclassified }
    }

    /// Asks the detector for the read's kind of evidence, unless an export knew better.
    fn explain(
        &self,
        pending: &Pending,
        selection: Option<SamplingSelection>,
        context: &mut ReadBaseline,
    ) -> Explanation {
        let (read, totals) = (&pending.read, &self.totals);
        let logged = context
            .around
            .logs
            .judge(read, &|cause| totals.keeps_requests || totals.is_among_slowest(read, cause));
        let own =
            logged.unwrap_or_else(|| explain_traced(&context.complete(read.clone()), context));

        match pending.stored.as_deref() {
            Some(stored) if !is_from_recorder(stored, selection) || own.cause.is_coarse() => {
                own.replaced_by(stored.clone(), &read.facts)
            }
            _ => own,
        }
    }

    /// Returns whether the source of an export had the read in its ordinary tail, if that applies.
    fn stored_tail(&self, pending: &Pending) -> Option<bool> {
        if self.is_automatic() { pending.stored.as_ref()?.is_tail } else { None }
    }

    /// Returns whether a slow read can be part of the ordinary latency tail. Polling may add `polling_ns` to it.
    fn slowdown(
        &self,
        pending: &Pending,
        selection: Option<SamplingSelection>,
        norm: Norm,
        polling_ns: u64,
    ) -> Slowdown {
        if let Some(is_tail) = self.stored_tail(pending) {
            return if is_tail { Slowdown::Tail } else { Slowdown::Certain };
        }

        // Too few reads show no tail.
        let read = &pending.read;
        let has_tail = self.threshold_ns.is_none() && self.count() >= TUNING.min_median_requests;
        let has_other_reason = read.facts.logged.is_some()
            || read.facts.error.is_some()
            || read.facts.is_retried()
            || selection.is_some_and(|selection| selection.is_slow) && norm.distance_ns == 0;
        if has_tail && !has_other_reason {
            if read.duration_ns < norm.typical_ns.saturating_add(polling_ns) {
                return Slowdown::Tail;
            }
            return Slowdown::Automatic {
                threshold_ns: norm.threshold_ns,
                distance_ns: norm.distance_ns,
            };
        }

        match self.kept_tail_ns(read, selection).filter(|_| has_tail) {
            Some(threshold_ns) => Slowdown::Kept { threshold_ns },
            None => Slowdown::Certain,
        }
    }

    /// Returns the threshold of the flight recorder that kept a read, in nanoseconds, if it is so low that
    /// the recorder keeps the ordinary tail too.
    fn kept_tail_ns(
        &self,
        read: &Attribution,
        selection: Option<SamplingSelection>,
    ) -> Option<u64> {
        if read.facts.error.is_some() || read.facts.is_retried() || !selection?.is_slow {
            return None;
        }

        let latencies = self.kinds.get(&read.facts.asked)?;
        let threshold_ns = latencies.min_kept_slow_ns?;
        (threshold_ns / TAIL_RATIO < latencies.representative.quantile_ns(0.5)?)
            .then_some(threshold_ns)
    }

    /// Updates the median of each kind of read. Returns the successful reads that met no recorded fault.
    fn set_medians<'a>(
        &mut self,
        block: &'a [Pending],
        context: &ReadBaseline,
    ) -> Vec<&'a Pending> {
        let mut outside_faults = Vec::new();
        let mut latencies_ns: BTreeMap<ReadKind, Vec<u64>> = BTreeMap::new();

        // A burst of immediate rejections must not make the other requests slow.
        for pending in block.iter().filter(|it| it.read.facts.error.is_none()) {
            let read = &pending.read;
            if read.facts.logged.is_some() {
                continue;
            }

            let kind = self.kinds.entry(read.facts.asked).or_default();
            if is_in_recorded_fault(read, context) {
                kind.has_faults = true;
                continue;
            }
            outside_faults.push(pending);
            if is_representative(&context.around.spans, read) {
                kind.representative.add(read.duration_ns);
                latencies_ns.entry(read.facts.asked).or_default().push(read.duration_ns);
            }
        }

        let is_first_block = self.totals.limits.is_empty();
        for (asked, kind) in &mut self.kinds {
            kind.median_ns = match latencies_ns.remove(asked) {
                Some(all_ns) if is_first_block => lower_median(all_ns),
                _ => kind.representative.quantile_ns(0.5),
            };
            self.totals.has_recorded_faults |= kind.has_faults;
        }
        outside_faults
    }

    /// Updates the slow threshold of each kind of read.
    fn set_limits(&mut self) {
        for (asked, latencies) in self.kinds.iter().filter(|(_, kind)| kind.all.count() > 0) {
            // If most reads are slow, only a baseline or the time before the period shows it.
            let before_ns = match &self.totals.baseline {
                Some(baseline) => baseline.limits_ns.get(asked).copied(),
                None if latencies.earlier.count() < TUNING.min_median_requests as u64 => None,
                None => latencies.earlier.quantile_ns(0.5).map(automatic_threshold_ns),
            };
            let own_ns = latencies.threshold_ns();
            let last_ns = self.threshold_ns.unwrap_or(own_ns.min(before_ns.unwrap_or(u64::MAX)));

            // The report must name a limit that is no multiple of the median.
            let has_only_faults = latencies.has_faults && latencies.median_ns.is_none();
            if last_ns < own_ns || has_only_faults {
                self.totals.other_limits.insert(*asked);
            }

            let new = Limit { asked: *asked, reads: 0, first_ns: last_ns, last_ns };
            let limit = self.totals.limits.entry(*asked).or_insert(new);
            limit.last_ns = last_ns;
            limit.reads = latencies.all.count();
        }
    }
}

/// Whether a verdict rests on a long wait that a store has measured, and is no conclusion by exclusion.
fn is_measured(explanation: &Explanation) -> bool {
    explanation.confidence == Confidence::Confirmed && explanation.wait_ns >= LONG_NS
}

/// Whether a read is in the input regardless of its latency and outcome.
fn is_representative(spans: &SpanContext, read: &Attribution) -> bool {
    read.facts.logged.is_none()
        && spans.selection(read).is_none_or(|selection| selection.is_baseline)
}

/// Returns the automatic threshold for a median latency, both in nanoseconds.
pub(super) fn automatic_threshold_ns(median: u64) -> u64 {
    median.saturating_mul(SLOW).max(MIN_SLOW_NS)
}

/// Estimates the memory of a read in bytes, including its strings.
fn bytes_of(read: &Attribution) -> usize {
    const TEXTS: usize = 200;
    let shares = read.shares.capacity() * size_of::<Share>();
    let facts = &read.facts;
    let lists = size_of_val(&facts.acks[..])
        + size_of_val(&facts.read_index_requests_ns[..])
        + size_of_val(&facts.hop_stays[..]);
    size_of::<Pending>() + TEXTS + shares + lists + read.retried.iter().map(bytes_of).sum::<usize>()
}

/// Whether a flight recorder stored the verdict, knowing only one process and a few kept reads.
fn is_from_recorder(stored: &StoredVerdict, selection: Option<SamplingSelection>) -> bool {
    selection.is_some() && stored.is_tail.is_none()
}

/// Turns a read into a request, with the context that its pictures need.
fn retained(pending: &Pending, context: &ReadBaseline) -> Request {
    // A clone has no spare capacity. One spare ack alone takes hundreds of bytes.
    let read = pending.read.clone();
    let population = if read.facts.is_write() { Population::Writes } else { Population::Reads };
    let request =
        Request::new((read.trace_id, pending.span), population, read.start_ns, read.duration_ns);

    let timelines = &context.around.spans.timelines;
    let has_failure = read.attempts().iter().any(|attempt| !attempt.facts.is_answered());
    let period = read.start_ns..read.end_ns();
    let elections = has_failure.then(|| timelines.won_elections(read.facts.region, &period));

    let in_store = InStore {
        leaders: read.facts.region.map(|region| context.around.leaders(region, read.end_ns())),
        quorums: timelines.quorums_of(&read),
        elections: elections.into_iter().flatten().map(Election::from).collect(),
        missed_write: None,
        logged_leader: context.around.logs.leader(&read),
        waits: read,
    };
    Request { in_store: Some(Box::new(in_store)), ..request }
}
