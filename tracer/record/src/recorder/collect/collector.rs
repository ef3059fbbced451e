//! The collector, which runs off the hot path: it decodes and exports kept traces, finds
//! long-running traces, refills quotas and recalibrates the clock.
//!
//! A background thread runs it every few milliseconds; [`FlightRecorder::poll`] runs it
//! immediately.
//!
//! [`FlightRecorder::poll`]: crate::recorder::FlightRecorder::poll

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftlens_model::{Resource, Span, TraceId, TraceSet, Value};

use crate::recorder::collect::attributes::set;
use crate::recorder::collect::decode::{Decoder, is_open};
use crate::recorder::collect::span_sink::{SpanSink, deliver};
use crate::recorder::collect::unwritten::Unwritten;
use crate::recorder::memory::copy::{copy_finished, copy_open, open_root};
use crate::recorder::memory::thread;
use crate::recorder::recording::Recording;
use crate::recorder::rules::RecentLatencies;
use crate::recorder::rules::class::TraceClass;
use crate::recorder::rules::kept::{KeptStore, KeptTrace, trace_set};
use crate::recorder::rules::reasons::{Reason, Reasons};
use crate::stopwatch::Stopwatch;

/// The attribute of a root span with the reasons why its trace was kept.
pub(crate) const KEPT: &str = "raftlens.kept";

/// The attribute of an unfinished trace's root span with the name of its innermost open span.
pub(crate) const WAITS_IN: &str = "raftlens.waits_in";

/// Interval between scans for long-running traces.
const OPEN_SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between updates of the thresholds and the baseline sampling rate.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of linked trace ids shared per kept trace, so that one span with a link to every
/// request of a batch cannot displace the ids of other kept traces.
const MAX_SHARED_LINKS: usize = 16;

/// Maximum number of batches that wait for a blocked sink. Only dumps on panic add any meanwhile.
const MAX_UNDELIVERED: usize = 64;
/// The number of spans from which those of a chart go to the store at once: about 1 MB.
const CHART_BATCH_SPANS: usize = 2_048;
/// The time after which a rule that has matched no span is reported, unless a dump comes first.
const UNMATCHED_RULE_DELAY: Duration = Duration::from_secs(60);

/// The least correction of the clock that is a step of the wall clock, in nanoseconds. In the second between
/// two calibrations, their error adds up to microseconds.
const MIN_CLOCK_STEP_NS: u64 = 1_000_000;

/// Whether collected traces go into the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storing {
    Always,
    /// Until it is full. A chart may still be asked to save its spans.
    AtFirst,
    Never,
}

/// The state of the collector.
#[derive(Clone)]
pub(crate) struct Collector {
    pub(crate) store: KeptStore,
    pub(crate) storing: Storing,
    /// The running chart that gets every span.
    pub(crate) span_sink: Option<Box<dyn SpanSink>>,
    pub(crate) has_sinks: bool,
    /// The collected traces that the sinks have yet to receive.
    pub(crate) undelivered: Vec<TraceSet>,
    /// The collected traces that a rolling writer has yet to take, if there is one.
    pub(crate) unwritten: Option<Unwritten>,
    pub(crate) resource: Resource,
    /// The age at which an unfinished trace is reported; `None` for never.
    open_after: Option<Duration>,
    /// The total rate of baseline samples; zero if there are none, or if they are taken per root.
    baseline_per_second: u32,
    recent: RecentLatencies,
    /// The start of recording, until the rules have been checked.
    unchecked_since: Option<Instant>,
    pace: Stopwatch,
    refilled: Instant,
    open_scanned: Instant,
    updated: Instant,
    traces_at_update: u64,
    /// For each block, the trace last reported as open, and the tick at which to report it again.
    reported: Vec<(u64, u64)>,
}

impl Collector {
    pub(crate) fn new(
        store: KeptStore,
        resource: Resource,
        open_after: Option<Duration>,
        baseline_per_second: u32,
        pace: Stopwatch,
    ) -> Self {
        let now = pace.now();
        Collector {
            store,
            storing: Storing::Always,
            span_sink: None,
            has_sinks: false,
            undelivered: Vec::new(),
            unwritten: None,
            resource,
            open_after,
            baseline_per_second,
            recent: RecentLatencies::default(),
            unchecked_since: Some(Instant::now()),
            pace,
            refilled: now,
            open_scanned: Instant::now(),
            updated: now,
            traces_at_update: 0,
            reported: Vec::new(),
        }
    }

    /// Polls, but rate-limits the scan for open traces, which touches every block.
    pub(crate) fn poll_periodic(&mut self, recording: &Recording) {
        let scan_open = self.open_scanned.elapsed() >= OPEN_SCAN_INTERVAL;
        self.poll(recording, scan_open);
        if self.unchecked_since.take_if(|start| start.elapsed() >= UNMATCHED_RULE_DELAY).is_some() {
            recording.limits.warn_of_unmatched(&recording.rules);
        }
    }

    /// Refills quotas, updates thresholds if due, and collects kept traces.
    pub(crate) fn poll(&mut self, recording: &Recording, scan_open: bool) {
        self.poll_roots(recording, scan_open);
    }

    /// Polls, and returns the addresses of the collected root spans in ascending order.
    pub(crate) fn poll_roots(&mut self, recording: &Recording, scan_open: bool) -> Vec<u64> {
        let now = self.pace.now();
        let elapsed = now.saturating_duration_since(self.refilled);
        self.refilled = now;
        recording.quotas.refill(elapsed);
        let since_update = now.saturating_duration_since(self.updated);
        if since_update >= UPDATE_INTERVAL {
            self.updated = now;
            self.update(recording, since_update);
        }

        let mut roots = Vec::new();
        let mut traces = self.collect(recording, &mut roots);
        if self.span_sink.is_none() {
            recording.kept_ids.extend(&ids_to_share(&traces));
            recording.keep_parked_fragments();
            traces.extend(self.collect(recording, &mut roots));
        }
        if scan_open {
            self.open_scanned = Instant::now();
            traces.extend(self.find_open(recording));
        }
        if !traces.is_empty() {
            self.keep(recording, traces);
        }

        roots.sort_unstable();
        roots
    }

    /// Passes traces to the store, and queues them for the host's sinks and the rolling writer.
    fn keep(&mut self, recording: &Recording, traces: Vec<KeptTrace>) {
        if self.undelivered.len() >= MAX_UNDELIVERED {
            recording.counters.kept_without_room.add_many(traces.len() as u64);
        } else if self.has_sinks {
            self.undelivered.push(trace_set(traces.iter(), &self.resource));
        }
        for trace in traces {
            if let Some(root) = trace.spans.first() {
                // This version supersedes any earlier snapshot of the open trace.
                self.store.remove_open_snapshot(root.trace_id, root.span_id);
            }

            let trace = Arc::new(trace);
            if let Some(unwritten) = &mut self.unwritten {
                unwritten.push(&trace);
            }
            let evicted = self.store.push(trace);
            recording.counters.evicted.add_many(evicted);
        }

        if self.storing == Storing::AtFirst && recording.counters.evicted.get() > 0 {
            recording.counters.evicted.add_many(self.store.take().len() as u64);
            self.storing = Storing::Never;
        }
    }

    fn update(&mut self, recording: &Recording, elapsed: Duration) {
        // The stored traces follow a step, or they would lose their order and distance to later ones. Those of
        // a chart are on its first scale.
        let step_ns = recording.timer.refine();
        if step_ns.unsigned_abs() >= MIN_CLOCK_STEP_NS && !recording.rules.is_for_chart {
            self.store.shift(step_ns);
        }

        let scale = recording.timer.scale();
        let Recording { limits, rules, histograms, .. } = recording;
        self.recent.update(limits, rules, histograms, scale, elapsed);
        let traces = recording.counters.traces();
        let rate = (traces - self.traces_at_update) as f64 / elapsed.as_secs_f64();
        self.traces_at_update = traces;
        let every = match self.baseline_per_second {
            0 => 0,
            wanted => (rate / f64::from(wanted)).ceil().max(1.0) as u64,
        };
        recording.counters.sample_every(every);
    }

    /// Decodes the finished traces that are to be kept, and frees their blocks. Adds their roots to `addresses`.
    fn collect(&mut self, recording: &Recording, addresses: &mut Vec<u64>) -> Vec<KeptTrace> {
        let list = thread::with(thread::Thread::number);
        let mut decoder = Decoder::new(recording);
        let (start, mut cells) = (Instant::now(), 0);

        let (mut traces, mut span_count) = (Vec::new(), 0);
        for root in recording.kept.take_all(&recording.pool) {
            let copied = copy_finished(&recording.pool, root);
            let mut spans = decoder.spans(&copied);
            addresses.push(copied.root.0);
            for attached in recording.pool.attached(root) {
                let copied = copy_finished(&recording.pool, attached);
                spans.extend(decoder.spans(&copied));
                addresses.push(copied.root.0);
            }

            // A chart takes every trace.
            let class = if recording.rules.is_for_chart {
                TraceClass::ANY
            } else {
                recording.class_of(root)
            };
            if self.span_sink.is_some() {
                cells += recording.leave_backlog(root);
            }
            recording.pool.recycle(root, list);

            // The store gets the copy, which has no spare capacity.
            let is_stored = self.storing != Storing::Never || self.has_sinks;
            if let Some(sink) = &mut self.span_sink {
                let copy = if is_stored { spans.clone() } else { Vec::new() };
                let own = std::mem::replace(&mut spans, copy);
                deliver(&mut **sink, own, recording, &self.resource);
            }
            if !is_stored {
                recording.counters.evicted.add();
            } else if !spans.is_empty() {
                span_count += spans.len();
                traces.push(kept(Decoder::reasons(&copied), class, spans));
            }

            // Decoded, the backlog of a chart would take several times its memory.
            if self.span_sink.is_some() && span_count >= CHART_BATCH_SPANS {
                self.keep(recording, std::mem::take(&mut traces));
                span_count = 0;
            }
        }

        recording.backlog.note_batch(cells, start.elapsed());
        traces
    }

    /// Finds traces that have been open too long. Each is reported again whenever its age doubles.
    fn find_open(&mut self, recording: &Recording) -> Vec<KeptTrace> {
        let Some(after) = self.open_after else { return Vec::new() };
        let after = recording.timer.scale().ticks(after);
        let now = recording.timer.clock.now();
        self.reported.resize(recording.pool.len(), (0, 0));
        let mut found = Vec::new();
        for (number, (reported, next_report)) in self.reported.iter_mut().enumerate() {
            let Some((root, start)) = open_root(&recording.pool, number as u32) else { continue };
            let age = now.saturating_sub(start);
            if age < after || (*reported == root.0 && now < *next_report) {
                continue;
            }
            (*reported, *next_report) = (root.0, now.saturating_add(age));
            found.extend(open_trace(recording, number as u32));
            recording.keep_when_it_ends(root, Reason::Open);
        }
        found
    }

    /// Traces that are open, and have been for at least `older_than`.
    pub(crate) fn open_traces(recording: &Recording, older_than: Duration) -> Vec<KeptTrace> {
        let min_ns = u64::try_from(older_than.as_nanos()).unwrap_or(u64::MAX);
        let traces =
            (0..recording.pool.issued() as u32).filter_map(|number| open_trace(recording, number));
        traces
            .filter(|trace| trace.spans.first().is_some_and(|root| root.duration_ns() >= min_ns))
            .collect()
    }
}

/// Returns snapshots of the unfinished traces that began at least `age` ago, even if their root span has ended.
pub(crate) fn overdue_traces(recording: &Recording, age: Duration) -> Vec<KeptTrace> {
    let latest_start = recording.timer.clock.now().checked_sub(recording.timer.scale().ticks(age));
    let Some(latest_start) = latest_start else { return Vec::new() };

    let mut traces = Vec::new();
    for number in 0..recording.pool.issued() as u32 {
        if open_root(&recording.pool, number).is_some_and(|(_, start)| start <= latest_start) {
            traces.extend(open_trace(recording, number));
        }
    }
    traces
}

/// Returns the ids of the traces that were kept in their own right, and of the traces that they link
/// to, such as a shared ReadIndex round. Traces that were only linked add none, which ends the chain.
fn ids_to_share(traces: &[KeptTrace]) -> Vec<TraceId> {
    let mut ids = Vec::new();
    for trace in traces.iter().filter(|trace| trace.reasons != Reasons::only(Reason::Linked)) {
        let own = trace.spans.first().map(|root| root.trace_id);
        ids.extend(own);
        let links = trace.spans.iter().flat_map(|span| &span.links);
        ids.extend(
            links.map(|link| link.trace_id).filter(|id| Some(*id) != own).take(MAX_SHARED_LINKS),
        );
    }
    ids
}

/// Takes a snapshot of an unfinished trace.
fn open_trace(recording: &Recording, root_block: u32) -> Option<KeptTrace> {
    let copied = copy_open(&recording.pool, root_block)?;
    let mut spans = Decoder::new(recording).spans_until_now(&copied);
    let waits_in = innermost_open(&spans).map(|span| Value::Str(span.name.clone()));
    let root = spans.first_mut()?;
    if let Some(waits_in) = waits_in {
        set(&mut root.attributes, WAITS_IN.into(), waits_in);
    }
    Some(kept(Reasons::only(Reason::Open), TraceClass::ANY, spans))
}

/// Returns the most recently started open span, which shows where the trace is waiting.
fn innermost_open(spans: &[Span]) -> Option<&Span> {
    spans.iter().filter(|span| is_open(span)).max_by_key(|span| span.start_ns)
}

fn kept(reasons: Reasons, class: TraceClass, mut spans: Vec<Span>) -> KeptTrace {
    if let Some(root) = spans.first_mut() {
        let text = Value::Str(reasons.to_string().into());
        root.attributes.reserve_exact(1);
        set(&mut root.attributes, KEPT.into(), text);
    }
    KeptTrace { reasons, spans, class }
}
