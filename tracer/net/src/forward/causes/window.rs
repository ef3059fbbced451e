//! The last requests, as far as they fit: what is usual is told by them.
//!
//! A request comes in parts, since each process sends its own. Whoever looks sees only requests that are
//! whole: in a part of one, calls seem to be missing, and to come back in the next one.

use std::collections::{HashSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;

use super::in_ms;
use super::judge::ByTrace;
use raftlens_model::{Span, TraceId, TraceSet};

/// So many spans are kept; older ones go.
pub(super) const MAX_SPANS: usize = 120_000;
/// Of so many traces it is remembered when they began, twice.
const MAX_BEGUN: usize = 100_000;

/// What came in one request of an exporter.
#[derive(Debug)]
struct Batch {
    number: u64,
    arrived_ms: u64,
    traces: TraceSet,
    /// By span, the number of the batch with the first part of its trace.
    begun: Vec<u64>,
}

/// Spans in the order in which they came.
#[derive(Debug, Default)]
pub(super) struct Window {
    batches: VecDeque<Arc<Batch>>,
    spans: usize,
    /// The number of the last batch.
    last: u64,
    /// The last batch whose traces are whole.
    whole_to: u64,
    /// By trace, the batch with its first part: the last ones and those before them.
    begun: [ByTrace<u64>; 2],
    /// How long after the first part of a trace the others are there.
    settle: Duration,
    /// Whether somebody waits who has no room for more.
    pub(super) is_urgent: bool,
}

impl Window {
    pub(super) fn new(settle: Duration) -> Window {
        Window { settle, ..Window::default() }
    }

    /// Takes what came at a moment; yields its number.
    pub(super) fn add(&mut self, traces: TraceSet, arrived_ms: u64) -> u64 {
        self.last += 1;
        self.spans += traces.spans.len();
        let begun = traces.spans.iter().map(|it| self.begun(it.trace_id)).collect();
        self.batches.push_back(Arc::new(Batch { number: self.last, arrived_ms, traces, begun }));
        while self.spans > MAX_SPANS && self.batches.len() > 1 {
            let oldest = self.batches.pop_front();
            self.spans -= oldest.map_or(0, |it| it.traces.spans.len());
        }
        self.last
    }

    fn begun(&mut self, trace: TraceId) -> u64 {
        if let Some(known) = self.begun.iter().find_map(|it| it.get(&trace)) {
            return *known;
        }
        if self.begun[0].len() >= MAX_BEGUN {
            self.begun[1] = mem::take(&mut self.begun[0]);
        }
        self.begun[0].insert(trace, self.last);
        self.last
    }

    /// Notes that all that had arrived up to a moment is here, in milliseconds since 1970.
    pub(super) fn is_complete_to(&mut self, moment_ms: u64) {
        let settle_ms = in_ms(self.settle);
        let is_whole = |it: &&Arc<Batch>| it.arrived_ms.saturating_add(settle_ms) <= moment_ms;
        let last = self.batches.iter().rev().find(is_whole).map_or(0, |it| it.number);
        self.whole_to = self.whole_to.max(last);
    }

    /// The last batch whose traces are whole.
    pub(super) fn whole_to(&self) -> u64 {
        self.whole_to
    }

    /// What there is to look at.
    pub(super) fn view(&self) -> View {
        let batches = self.batches.iter().cloned().collect();
        View { batches, whole_to: self.whole_to, settle: self.settle }
    }
}

/// The window at a moment.
#[derive(Debug)]
pub(super) struct View {
    batches: Vec<Arc<Batch>>,
    whole_to: u64,
    settle: Duration,
}

impl View {
    /// The traces that are whole, and long ones of which only the end is still here.
    pub(super) fn whole(&self) -> Vec<TraceSet> {
        let spans = self.batches.iter().flat_map(|it| &it.traces.spans);
        let is_long = |it: &&Span| {
            it.parent_span_id.is_none() && u128::from(it.duration_ns()) >= self.settle.as_nanos()
        };
        let long: HashSet<TraceId, RandomState> =
            spans.filter(is_long).map(|it| it.trace_id).collect();
        let first = self.batches.first().map_or(0, |it| it.number);
        let whole = |batch: &Arc<Batch>| {
            let Batch { traces: TraceSet { resources, spans }, begun, .. } = &**batch;
            let is_whole = |(span, begun): &(&Span, &u64)| {
                **begun <= self.whole_to && (**begun >= first || long.contains(&span.trace_id))
            };
            let spans = spans.iter().zip(begun).filter(is_whole).map(|(it, _)| it.clone());
            TraceSet { resources: resources.clone(), spans: spans.collect() }
        };
        self.batches.iter().map(whole).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_model::SpanId;

    fn part(traces: &[u128], took_ns: u64) -> TraceSet {
        let span = |id: &u128| Span {
            trace_id: TraceId(*id),
            span_id: SpanId(1),
            end_ns: took_ns,
            ..Span::default()
        };
        TraceSet { resources: Vec::new(), spans: traces.iter().map(span).collect() }
    }

    fn seen(window: &Window) -> Vec<u128> {
        let view = window.view().whole();
        view.iter().flat_map(|it| &it.spans).map(|it| it.trace_id.0).collect()
    }

    #[test]
    fn only_whole_traces_are_looked_at() {
        let mut window = Window::new(Duration::from_secs(6));
        window.add(part(&[1, 2], 0), 1_000);
        window.add(part(&[2, 3], 0), 3_000);
        window.is_complete_to(6_999);
        assert!(seen(&window).is_empty());
        window.is_complete_to(7_000);
        assert_eq!((seen(&window), window.whole_to()), (vec![1, 2, 2], 1));
        window.is_complete_to(9_000);
        assert_eq!(seen(&window), [1, 2, 2, 3]);
    }

    #[test]
    fn what_is_left_of_a_trace_is_looked_at_if_it_was_long() {
        let mut window = Window::new(Duration::from_secs(6));
        let all: Vec<u128> = (10..10 + MAX_SPANS as u128).collect();
        window.add(part(&[1, 2], 0), 1_000);
        window.add(part(&all[2..], 0), 2_000);
        window.add(part(&[1], 0), 2_000);
        window.add(part(&[2], 7_000_000_000), 2_000);
        window.is_complete_to(u64::MAX);
        assert_eq!(seen(&window).last(), Some(&2));
        assert!(!seen(&window).contains(&1));
    }
}
