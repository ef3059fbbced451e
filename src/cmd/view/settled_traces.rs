//! Completed traces. Late spans are merged into them for a limited time, and only counted after
//! that.

use std::collections::{HashMap, HashSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftlens_tracer::model::{Resource, Span, TraceId, TraceSet};

use super::open_traces::TraceSetBuilder;

/// Time to wait for late spans: an exporter that cannot connect retries for about a minute.
const RETENTION: Duration = Duration::from_secs(120);
/// Maximum number of retained spans; beyond it the oldest traces are evicted.
const MAX_SPANS: usize = if cfg!(test) { 4_000 } else { 200_000 };
/// Capacity of each of the two generations of evicted trace IDs.
const MAX_EVICTED: usize = 200_000;

/// Traces that received late spans.
#[derive(Debug, Default)]
pub(super) struct Updated {
    /// The traces as previously shown.
    pub(super) before: TraceSet,
    /// The traces including the late spans.
    pub(super) now: TraceSet,
}

/// The outcome of offering a span to the completed traces.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most are spans, and none is kept")]
pub(super) enum Admission {
    /// Its trace is not complete yet.
    Open(Span),
    /// It was merged into its trace, or is a duplicate.
    Joins,
    TooLate,
}

#[derive(Debug, Default)]
pub(super) struct SettledTraces {
    known: HashMap<TraceId, Settled>,
    /// Traces in order of completion, oldest first.
    order: VecDeque<(Instant, TraceId)>,
    spans: usize,
    /// Traces that received late spans since the last poll.
    take_updated: HashSet<TraceId>,
    /// Evicted trace IDs: the current and the previous generation.
    gone: [HashSet<TraceId>; 2],
}

#[derive(Debug)]
struct Settled {
    spans: Vec<(Arc<Resource>, Span)>,
    /// Number of spans already shown.
    shown: usize,
}

impl SettledTraces {
    /// Adds a newly completed trace.
    pub(super) fn add(&mut self, id: TraceId, spans: Vec<(Arc<Resource>, Span)>, now: Instant) {
        self.spans += spans.len();
        self.order.push_back((now, id));
        self.known.insert(id, Settled { shown: spans.len(), spans });
    }

    /// Merges a span if its trace is already complete.
    pub(super) fn merge(&mut self, resource: &Arc<Resource>, span: Span) -> Admission {
        let Some(settled) = self.known.get_mut(&span.trace_id) else {
            let is_evicted = self.gone.iter().any(|generation| generation.contains(&span.trace_id));
            return if is_evicted { Admission::TooLate } else { Admission::Open(span) };
        };
        // Exporters retry unacknowledged requests, so skip duplicates.
        if !settled.spans.iter().any(|(_, entry)| entry.span_id == span.span_id) {
            self.take_updated.insert(span.trace_id);
            settled.spans.push((Arc::clone(resource), span));
            self.spans += 1;
        }
        Admission::Joins
    }

    /// The traces that received late spans since the last call.
    pub(super) fn take_updated(&mut self) -> Option<Updated> {
        let [mut before, mut now] = [(); 2].map(|()| TraceSetBuilder::default());
        for id in mem::take(&mut self.take_updated) {
            let Some(settled) = self.known.get_mut(&id) else { continue };
            before.add(settled.spans.iter().take(settled.shown).cloned());
            now.add(settled.spans.iter().cloned());
            settled.shown = settled.spans.len();
        }
        let take_updated = Updated { before: before.traces, now: now.traces };
        (!take_updated.now.spans.is_empty()).then_some(take_updated)
    }

    /// Evicts traces that exceed the age or size limit.
    pub(super) fn evict(&mut self, now: Instant) {
        while let Some((since, id)) = self.order.front()
            && (self.spans > MAX_SPANS || now.duration_since(*since) > RETENTION)
        {
            if let Some(settled) = self.known.remove(id) {
                self.spans -= settled.spans.len();
            }
            self.gone[0].insert(*id);
            self.order.pop_front();
        }
        if self.gone[0].len() > MAX_EVICTED {
            self.gone[1] = mem::take(&mut self.gone[0]);
        }
    }
}
