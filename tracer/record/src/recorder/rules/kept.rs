//! Kept traces: the queue to the collector, and the bounded store of decoded traces.

use std::borrow::Borrow;
use std::sync::Arc;

use foldhash::HashMap;
use raftlens_model::internal::view::recorded::KEPT;
use raftlens_model::internal::view::store_facts::ELAPSED;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value};

use crate::recorder::memory::block::HEAD_LIST;
use crate::recorder::memory::pool::Pool;
use crate::recorder::memory::sync::{AtomicU64, Ordering};
use crate::recorder::rules::class::TraceClass;
use crate::recorder::rules::fair_queue::FairQueue;
use crate::recorder::rules::outliers::outlier_threshold_ns;
use crate::recorder::rules::reasons::{Reason, Reasons};

/// Maximum number of root span names whose durations the store knows. Each takes a few kilobytes.
const MAX_ROOT_NAMES: usize = 1_000;

/// A lock-free stack of finished traces. Any thread pushes, and the collector takes all at once.
pub(crate) struct KeptQueue {
    /// The first root's block, plus one.
    head: AtomicU64,
    waiting: AtomicU64,
    max_backlog: u64,
}

impl KeptQueue {
    pub(crate) fn new(max_backlog: usize) -> Self {
        let (head, waiting) = (AtomicU64::new(0), AtomicU64::new(0));
        KeptQueue { head, waiting, max_backlog: max_backlog as u64 }
    }

    /// Pushes a finished trace. Returns `false` if the backlog is full.
    pub(crate) fn push(&self, pool: &Pool, root: u32) -> bool {
        if self.waiting.fetch_add(1, Ordering::Relaxed) >= self.max_backlog {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            return false;
        }
        let mut old = self.head.load(Ordering::Relaxed);
        loop {
            pool.block(root).set(HEAD_LIST, old);
            let new = u64::from(root + 1);
            match self.head.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                Ok(_) => return true,
                Err(now) => old = now,
            }
        }
    }

    /// Removes all traces and returns them oldest first.
    pub(crate) fn take_all(&self, pool: &Pool) -> Vec<u32> {
        // Swapping out the whole list avoids the ABA problem.
        let mut next = self.head.swap(0, Ordering::AcqRel);
        let mut roots = Vec::new();
        while let Some(root) = (next as u32).checked_sub(1) {
            next = pool.block(root).get(HEAD_LIST);
            roots.push(root);
        }
        self.waiting.fetch_sub(roots.len() as u64, Ordering::Relaxed);
        roots.reverse();
        roots
    }
}

/// A trace that was kept.
#[derive(Clone, Debug)]
pub struct KeptTrace {
    /// The reasons for keeping it.
    pub reasons: Reasons,
    /// The spans, root first, followed by those of handed-off work.
    pub spans: Vec<Span>,
    pub(crate) class: TraceClass,
}

impl KeptTrace {
    /// Returns the approximate size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.spans.iter().map(span_bytes).sum::<usize>() + size_of::<KeptTrace>()
    }
}

/// Whether a root span is a state or an event of a store, and no request.
pub(crate) fn is_state(root: &Span) -> bool {
    root.attribute(ELAPSED).is_some()
}

/// Moves a span and its events in time, by a number of nanoseconds.
pub(crate) fn shift_span(span: &mut Span, by_ns: i64) {
    span.start_ns = span.start_ns.saturating_add_signed(by_ns);
    span.end_ns = span.end_ns.saturating_add_signed(by_ns);
    for event in &mut span.events {
        event.time_ns = event.time_ns.saturating_add_signed(by_ns);
    }
}

/// Removes the reasons for keeping each trace, with which an analysis takes the spans for a tail sample.
pub(crate) fn remove_reasons(spans: &mut [Span]) {
    for span in spans {
        span.attributes.retain(|attribute| &*attribute.key != KEPT);
    }
}

fn span_bytes(span: &Span) -> usize {
    let attributes = |attributes: &[Attribute]| -> usize {
        attributes
            .iter()
            .map(|attribute| size_of::<Attribute>() + value_bytes(&attribute.value))
            .sum()
    };
    let events = span.events.iter().map(|event| size_of_val(event) + attributes(&event.attributes));
    let links = span.links.iter().map(|link| size_of_val(link) + attributes(&link.attributes));
    size_of::<Span>() + attributes(&span.attributes) + events.sum::<usize>() + links.sum::<usize>()
}

fn value_bytes(value: &Value) -> usize {
    match value {
        Value::Str(text) => text.len() + 16,
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(_) | Value::Map(_) | Value::Bool(_) | Value::Int(_) | Value::Double(_) => 0,
    }
}

/// A trace in the store.
#[derive(Clone)]
struct Stored {
    /// Its position among all traces.
    number: u64,
    bytes: usize,
    trace: Arc<KeptTrace>,
}

/// The traces that are charged to one reason.
#[derive(Clone, Default)]
struct Share {
    traces: FairQueue<Stored>,
    bytes: usize,
}

/// The most recently kept traces, bounded in bytes.
#[derive(Clone)]
pub(crate) struct KeptStore {
    by_reason: [Share; Reason::ALL.len()],
    max_bytes: usize,
    added: u64,
    /// The durations of the root spans that were kept on request, by name.
    durations: HashMap<ArcStr, Sketch>,
}

impl KeptStore {
    pub(crate) fn new(max_bytes: usize) -> Self {
        KeptStore {
            by_reason: Default::default(),
            max_bytes,
            added: 0,
            durations: HashMap::default(),
        }
    }

    pub(crate) fn set_max_bytes(&mut self, bytes: usize) {
        self.max_bytes = bytes;
    }

    /// Adds a trace and returns the number evicted. Eviction takes from the reason that uses the most
    /// bytes: the oldest trace of its most frequent operation and error.
    pub(crate) fn push(&mut self, trace: impl Into<Arc<KeptTrace>>) -> u64 {
        let trace: Arc<KeptTrace> = trace.into();
        let reason = trace.reasons.iter().next().unwrap_or(Reason::Baseline);
        if let Some(root) = trace.spans.first().filter(|_| reason == Reason::Manual)
            && (self.durations.len() < MAX_ROOT_NAMES || self.durations.contains_key(&root.name))
        {
            self.durations.entry(root.name.clone()).or_default().add(root.duration_ns());
        }

        self.added += 1;
        let stored = Stored { number: self.added, bytes: trace.bytes(), trace };
        self.charge(reason, stored);

        // Never empty the store, however large the last trace is: a caller may be waiting for it.
        let mut evicted = 0;
        while self.bytes() > self.max_bytes && self.len() > 1 {
            evicted += u64::from(self.evict_or_spare());
        }
        evicted
    }

    fn charge(&mut self, reason: Reason, stored: Stored) {
        let class = if reason.is_shared() { stored.trace.class } else { TraceClass::ANY };
        let share = &mut self.by_reason[reason as usize];
        share.bytes += stored.bytes;
        share.traces.push(class, stored.number, stored);
    }

    /// Removes a trace of the largest share, and returns whether it has left the store.
    fn evict_or_spare(&mut self) -> bool {
        let Some(largest) =
            Reason::ALL.into_iter().max_by_key(|reason| self.by_reason[*reason as usize].bytes)
        else {
            return true;
        };
        let share = &mut self.by_reason[largest as usize];
        let Some(oldest) = share.traces.pop() else { return true };
        share.bytes -= oldest.bytes;
        if largest != Reason::Manual {
            return true;
        }

        // If all traces are kept, the slow and the failed ones go last, and so do the states that explain
        // them. Only now is the usual duration known.
        let reason = match oldest.trace.spans.first() {
            Some(root) if is_state(root) => Reason::Flagged,
            Some(root) if self.is_outlier(root) => Reason::Slow,
            _ if oldest.trace.reasons.has(Reason::Error) => Reason::Error,
            _ => return true,
        };
        self.charge(reason, oldest);
        false
    }

    fn is_outlier(&self, root: &Span) -> bool {
        // Most spans are too short for any median, whose search takes a while.
        let median_ns = || self.durations.get(&root.name)?.quantile_ns(0.5);
        root.duration_ns() > outlier_threshold_ns(0)
            && median_ns().is_some_and(|ns| root.duration_ns() > outlier_threshold_ns(ns))
    }

    /// Removes the snapshot taken while a trace was open.
    pub(crate) fn remove_open_snapshot(&mut self, trace: TraceId, root: SpanId) {
        let snapshots = &mut self.by_reason[Reason::Open as usize];
        let matches = |stored: &Stored| {
            stored
                .trace
                .spans
                .first()
                .is_some_and(|span| (span.trace_id, span.span_id) == (trace, root))
        };
        if let Some(snapshot) = snapshots.traces.remove_if(matches) {
            snapshots.bytes -= snapshot.bytes;
        }
    }

    /// Moves all traces in time, by a number of nanoseconds.
    pub(crate) fn shift(&mut self, by_ns: i64) {
        for stored in self.by_reason.iter_mut().flat_map(|share| share.traces.iter_mut()) {
            for span in &mut Arc::make_mut(&mut stored.trace).spans {
                shift_span(span, by_ns);
            }
        }
    }

    /// Returns the traces, oldest first.
    pub(crate) fn traces(&self) -> Vec<Arc<KeptTrace>> {
        let mut all = Vec::from_iter(self.by_reason.iter().flat_map(|share| share.traces.iter()));
        all.sort_by_key(|stored| stored.number);
        all.into_iter().map(|stored| Arc::clone(&stored.trace)).collect()
    }

    pub(crate) fn take(&mut self) -> Vec<Arc<KeptTrace>> {
        let traces = self.traces();
        self.by_reason = Default::default();
        traces
    }

    fn len(&self) -> usize {
        self.by_reason.iter().map(|share| share.traces.len()).sum()
    }

    /// Returns the approximate total size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.by_reason.iter().map(|share| share.bytes).sum()
    }
}

/// Combines traces into one set with the given resource.
pub(crate) fn trace_set<'a, T: Borrow<KeptTrace> + 'a>(
    traces: impl IntoIterator<Item = &'a T>,
    resource: &Resource,
) -> TraceSet {
    let spans = traces.into_iter().flat_map(|trace| trace.borrow().spans.iter().cloned()).collect();
    TraceSet { resources: vec![resource.clone()], spans }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(reason: Reason, name: &str) -> KeptTrace {
        let span = Span { name: name.into(), ..Span::default() };
        KeptTrace { reasons: Reasons::only(reason), spans: vec![span], class: TraceClass::ANY }
    }

    #[test]
    fn one_reason_does_not_evict_another() {
        let size = trace(Reason::Slow, "").bytes();
        let mut store = KeptStore::new(10 * size);
        store.push(trace(Reason::Error, "the error"));
        let evicted: u64 = (0..100).map(|_| store.push(trace(Reason::Slow, "slow"))).sum();
        assert_eq!(evicted, 91);
        let names: Vec<_> =
            store.traces().iter().map(|trace| trace.spans[0].name.to_string()).collect();
        assert_eq!(names.iter().filter(|name| *name == "slow").count(), 9);
        assert_eq!(names[0], "the error");
        assert_eq!((store.take().len(), store.bytes()), (10, 0));
    }

    #[test]
    fn of_all_traces_the_state_of_a_store_outlasts_the_failures_that_it_causes() {
        let mut store = KeptStore::new(10 * trace(Reason::Manual, "").bytes());
        let mut stop = trace(Reason::Manual, "raft.stop");
        stop.spans[0].attributes.push(Attribute { key: ELAPSED.into(), value: Value::Int(0) });
        store.push(stop);

        for _ in 0..100 {
            let mut failed = trace(Reason::Manual, "get");
            failed.reasons.add(Reason::Error);
            store.push(failed);
        }
        assert_eq!(store.traces()[0].spans[0].name, "raft.stop");
    }

    #[test]
    fn of_all_traces_the_slow_one_stays_even_if_it_came_first() {
        let mut store = KeptStore::new(10 * trace(Reason::Manual, "").bytes());
        for ms in [90, 25].into_iter().chain([20; 100]) {
            let mut trace = trace(Reason::Manual, "get");
            trace.spans[0].end_ns = ms * 1_000_000;
            store.push(trace);
        }
        let kept =
            Vec::from_iter(store.traces().iter().map(|trace| trace.spans[0].end_ns / 1_000_000));
        assert_eq!(kept, [90, 20, 20, 20, 20, 20, 20, 20, 20, 20]);
    }
}
