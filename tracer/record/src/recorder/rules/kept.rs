//! Kept traces: the queue to the collector, and the bounded store of decoded traces.

use std::collections::VecDeque;

use crate::recorder::memory::block::HEAD_LIST;
use crate::recorder::memory::pool::Pool;
use crate::recorder::memory::sync::{AtomicU64, Ordering};
use crate::recorder::rules::reasons::{Reason, Reasons};
use raftlens_model::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value};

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
}

impl KeptTrace {
    /// Returns the approximate size in bytes.
    fn bytes(&self) -> usize {
        self.spans.iter().map(span_bytes).sum::<usize>() + size_of::<KeptTrace>()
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

/// The most recently kept traces, bounded in bytes.
#[derive(Clone)]
pub(crate) struct Store {
    /// Each trace with the reason that it is charged to, and its size in bytes.
    traces: VecDeque<(Reason, usize, KeptTrace)>,
    bytes: usize,
    max_bytes: usize,
    by_reason: [usize; Reason::ALL.len()],
}

impl Store {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Store { traces: VecDeque::new(), bytes: 0, max_bytes, by_reason: [0; Reason::ALL.len()] }
    }

    /// Adds a trace and returns the number evicted. Eviction takes the oldest trace of the reason
    /// that uses the most bytes.
    pub(crate) fn push(&mut self, trace: KeptTrace) -> u64 {
        let bytes = trace.bytes();
        let reason = trace.reasons.iter().next().unwrap_or(Reason::Baseline);
        self.traces.push_back((reason, bytes, trace));
        self.bytes += bytes;
        self.by_reason[reason as usize] += bytes;
        let mut evicted = 0;
        // Never empty the store, however large the last trace is: a caller may be waiting for it.
        while self.bytes > self.max_bytes && self.traces.len() > 1 && self.remove_one() {
            evicted += 1;
        }
        evicted
    }

    /// Removes the snapshot taken while a trace was open.
    pub(crate) fn remove_open_snapshot(&mut self, trace: TraceId, root: SpanId) {
        // The search is linear, and most stores have no snapshot.
        if self.by_reason[Reason::Open as usize] == 0 {
            return;
        }

        let matches = |stored: &KeptTrace| {
            stored.spans.first().is_some_and(|span| (span.trace_id, span.span_id) == (trace, root))
        };
        let index = self
            .traces
            .iter()
            .position(|(reason, _, trace)| *reason == Reason::Open && matches(trace));
        if let Some((reason, bytes, _)) = index.and_then(|index| self.traces.remove(index)) {
            self.bytes -= bytes;
            self.by_reason[reason as usize] -= bytes;
        }
    }

    fn remove_one(&mut self) -> bool {
        let largest = Reason::ALL.into_iter().max_by_key(|reason| self.by_reason[*reason as usize]);
        let index = self.traces.iter().position(|(reason, ..)| Some(*reason) == largest);
        let Some((reason, bytes, _)) = index.and_then(|index| self.traces.remove(index)) else {
            return false;
        };
        self.bytes -= bytes;
        self.by_reason[reason as usize] -= bytes;
        true
    }

    pub(crate) fn traces(&self) -> impl Iterator<Item = &KeptTrace> {
        self.traces.iter().map(|(_, _, trace)| trace)
    }

    pub(crate) fn take(&mut self) -> Vec<KeptTrace> {
        self.bytes = 0;
        self.by_reason = [0; Reason::ALL.len()];
        self.traces.drain(..).map(|(_, _, trace)| trace).collect()
    }

    /// Returns the approximate total size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Combines traces into one set with the given resource.
pub(crate) fn trace_set<'a>(
    traces: impl Iterator<Item = &'a KeptTrace>,
    resource: &Resource,
) -> TraceSet {
    let spans = traces.flat_map(|trace| trace.spans.iter().cloned()).collect();
    TraceSet { resources: vec![resource.clone()], spans }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(reason: Reason, name: &str) -> KeptTrace {
        let span = Span { name: name.into(), ..Span::default() };
        KeptTrace { reasons: Reasons::only(reason), spans: vec![span] }
    }

    #[test]
    fn one_reason_does_not_evict_another() {
        let size = trace(Reason::Slow, "").bytes();
        let mut store = Store::new(10 * size);
        store.push(trace(Reason::Error, "the error"));
        let evicted: u64 = (0..100).map(|_| store.push(trace(Reason::Slow, "slow"))).sum();
        assert_eq!(evicted, 91);
        let names: Vec<_> = store.traces().map(|trace| trace.spans[0].name.to_string()).collect();
        assert_eq!(names.iter().filter(|name| *name == "slow").count(), 9);
        assert_eq!(names[0], "the error");
        assert_eq!((store.take().len(), store.bytes()), (10, 0));
    }
}
