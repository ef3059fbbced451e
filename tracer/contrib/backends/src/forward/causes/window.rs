//! A bounded sliding window of recent requests, which provides the baseline.
//!
//! A trace arrives in parts, because each process exports its own spans. The analysis sees only
//! complete traces: in a partial one, calls would seem to disappear and then return.

use std::collections::{HashSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use raftlens_model::{Span, TraceId, TraceSet};

use super::analysis::ByTrace;
use super::in_ms;

/// Capacity of the window, in spans; older ones are evicted.
pub(super) const MAX_SPANS: usize = 120_000;
/// Capacity of each of the two generations of the map from trace to first batch.
const MAX_TRACKED_TRACES: usize = 100_000;

/// The spans of one export request.
#[derive(Debug)]
struct Batch {
    number: u64,
    arrived_ms: u64,
    traces: TraceSet,
    /// For each span, the number of the batch in which its trace first appeared.
    first_batch: Vec<u64>,
}

/// Recent spans in arrival order.
#[derive(Debug, Default)]
pub(super) struct Window {
    batches: VecDeque<Arc<Batch>>,
    spans: usize,
    /// The number of the last batch.
    last: u64,
    /// Number of the last batch whose traces are complete.
    complete_to: u64,
    /// First batch of each trace: the current and the previous generation.
    first_batch: [ByTrace<u64>; 2],
    /// Time allowed for the rest of a trace to arrive after its first part.
    settle: Duration,
    /// Whether the consumer's buffer is full and waiting for results.
    pub(super) is_urgent: bool,
}

impl Window {
    pub(super) fn new(settle: Duration) -> Window {
        Window { settle, ..Window::default() }
    }

    /// Adds a batch and returns its number.
    pub(super) fn add(&mut self, traces: TraceSet, arrived_ms: u64) -> u64 {
        self.last += 1;
        self.spans += traces.spans.len();
        let first_batch = traces.spans.iter().map(|span| self.first_batch(span.trace_id)).collect();
        self.batches.push_back(Arc::new(Batch {
            number: self.last,
            arrived_ms,
            traces,
            first_batch,
        }));
        while self.spans > MAX_SPANS && self.batches.len() > 1 {
            let oldest = self.batches.pop_front();
            self.spans -= oldest.map_or(0, |batch| batch.traces.spans.len());
        }
        self.last
    }

    fn first_batch(&mut self, trace: TraceId) -> u64 {
        if let Some(known) = self.first_batch.iter().find_map(|generation| generation.get(&trace)) {
            return *known;
        }
        if self.first_batch[0].len() >= MAX_TRACKED_TRACES {
            self.first_batch[1] = mem::take(&mut self.first_batch[0]);
        }
        self.first_batch[0].insert(trace, self.last);
        self.last
    }

    /// Advances the watermark: everything that arrived up to `watermark_ms`, in milliseconds since the
    /// Unix epoch, has been added.
    pub(super) fn advance_watermark(&mut self, watermark_ms: u64) {
        let settle_ms = in_ms(self.settle);
        let is_complete =
            |item: &&Arc<Batch>| item.arrived_ms.saturating_add(settle_ms) <= watermark_ms;
        let last = self.batches.iter().rev().find(is_complete).map_or(0, |batch| batch.number);
        self.complete_to = self.complete_to.max(last);
    }

    /// Number of the last batch whose traces are complete.
    pub(super) fn complete_to(&self) -> u64 {
        self.complete_to
    }

    /// Takes a snapshot for analysis.
    pub(super) fn view(&self) -> View {
        let batches = self.batches.iter().cloned().collect();
        View { batches, complete_to: self.complete_to, settle: self.settle }
    }
}

/// A snapshot of the window.
#[derive(Debug)]
pub(super) struct View {
    batches: Vec<Arc<Batch>>,
    complete_to: u64,
    settle: Duration,
}

impl View {
    /// The complete traces, plus long traces whose earlier spans were evicted.
    pub(super) fn complete_traces(&self) -> Vec<TraceSet> {
        let spans = self.batches.iter().flat_map(|batch| &batch.traces.spans);
        let is_long = |item: &&Span| {
            item.parent_span_id.is_none()
                && u128::from(item.duration_ns()) >= self.settle.as_nanos()
        };
        let long: HashSet<TraceId, RandomState> =
            spans.filter(is_long).map(|span| span.trace_id).collect();
        let first = self.batches.first().map_or(0, |batch| batch.number);
        let whole = |batch: &Arc<Batch>| {
            let Batch { traces: TraceSet { resources, spans }, first_batch, .. } = &**batch;
            let is_complete = |(span, first_batch): &(&Span, &u64)| {
                **first_batch <= self.complete_to
                    && (**first_batch >= first || long.contains(&span.trace_id))
            };
            let spans =
                spans.iter().zip(first_batch).filter(is_complete).map(|(item, _)| item.clone());
            TraceSet { resources: resources.clone(), spans: spans.collect() }
        };
        self.batches.iter().map(whole).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_model::SpanId;

    fn part(traces: &[u128], duration_ns: u64) -> TraceSet {
        let span = |id: &u128| Span {
            trace_id: TraceId(*id),
            span_id: SpanId(1),
            end_ns: duration_ns,
            ..Span::default()
        };
        TraceSet { resources: Vec::new(), spans: traces.iter().map(span).collect() }
    }

    fn seen(window: &Window) -> Vec<u128> {
        let view = window.view().complete_traces();
        view.iter().flat_map(|batch| &batch.spans).map(|span| span.trace_id.0).collect()
    }

    #[test]
    fn only_complete_traces_are_analysed() {
        let mut window = Window::new(Duration::from_secs(6));
        window.add(part(&[1, 2], 0), 1_000);
        window.add(part(&[2, 3], 0), 3_000);
        window.advance_watermark(6_999);
        assert!(seen(&window).is_empty());
        window.advance_watermark(7_000);
        assert_eq!((seen(&window), window.complete_to()), (vec![1, 2, 2], 1));
        window.advance_watermark(9_000);
        assert_eq!(seen(&window), [1, 2, 2, 3]);
    }

    #[test]
    fn partly_evicted_trace_is_analysed_if_long() {
        let mut window = Window::new(Duration::from_secs(6));
        let all: Vec<u128> = (10..10 + MAX_SPANS as u128).collect();
        window.add(part(&[1, 2], 0), 1_000);
        window.add(part(&all[2..], 0), 2_000);
        window.add(part(&[1], 0), 2_000);
        window.add(part(&[2], 7_000_000_000), 2_000);
        window.advance_watermark(u64::MAX);
        assert_eq!(seen(&window).last(), Some(&2));
        assert!(!seen(&window).contains(&1));
    }
}
