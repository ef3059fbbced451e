//! Assembles incomplete traces. Each process exports its part of a trace separately, every 5
//! seconds by default. `settled_traces.rs` handles spans that arrive later still.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftlens_tracer::model::{Resource, Span, TraceId, TraceSet};

use super::settled_traces::{Admission, SettledTraces, Updated};

/// Idle time after which a trace is complete; SDKs export every 5 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(6);
/// Idle time for a trace without a root span, which is exported only when the request ends.
const ROOTLESS_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of buffered spans; beyond it the oldest traces are flushed as they are.
const MAX_SPANS: usize = if cfg!(test) { 4_000 } else { 400_000 };

/// The incomplete traces, and the recently completed ones.
#[derive(Debug, Default)]
pub(super) struct OpenTraces {
    open: HashMap<TraceId, OpenTrace>,
    spans: usize,
    settled: SettledTraces,
}

#[derive(Debug)]
struct OpenTrace {
    spans: Vec<(Arc<Resource>, Span)>,
    has_root: bool,
    touched: Instant,
}

impl OpenTrace {
    fn is_complete(&self, now: Instant) -> bool {
        let timeout = if self.has_root { IDLE_TIMEOUT } else { ROOTLESS_IDLE_TIMEOUT };
        now.duration_since(self.touched) >= timeout
    }

    /// The deduplicated spans: exporters retry unacknowledged requests.
    fn into_unique_spans(mut self) -> Vec<(Arc<Resource>, Span)> {
        let mut known = HashSet::with_capacity(self.spans.len());
        self.spans.retain(|(_, entry)| known.insert(entry.span_id));
        self.spans
    }
}

impl OpenTraces {
    /// Adds received spans and returns the number that arrived too late.
    pub(super) fn add(&mut self, traces: TraceSet, now: Instant) -> u64 {
        let resources: Vec<Arc<Resource>> = traces.resources.into_iter().map(Arc::new).collect();
        let unknown_resource = Arc::new(Resource::default());
        let mut late = 0;
        for span in traces.spans {
            let resource = resources.get(span.resource as usize).unwrap_or(&unknown_resource);
            let span = match self.settled.merge(resource, span) {
                Admission::Open(span) => span,
                Admission::Joins => continue,
                Admission::TooLate => {
                    late += 1;
                    continue;
                }
            };
            let open = self.open.entry(span.trace_id).or_insert_with(|| OpenTrace {
                spans: Vec::new(),
                has_root: false,
                touched: now,
            });
            open.touched = now;
            open.has_root |= span.parent_span_id.is_none();
            open.spans.push((Arc::clone(resource), span));
            self.spans += 1;
        }
        late
    }

    /// Removes and returns the complete traces, plus the oldest incomplete ones if the buffer is
    /// full.
    pub(super) fn complete(&mut self, now: Instant) -> TraceSet {
        let mut complete = TraceSetBuilder::default();
        let idle: Vec<_> = self.open.extract_if(|_, entry| entry.is_complete(now)).collect();
        for (id, open) in idle {
            self.settle(id, open, now, &mut complete);
        }
        if self.spans > MAX_SPANS {
            let mut oldest: Vec<(Instant, TraceId)> =
                self.open.iter().map(|(id, entry)| (entry.touched, *id)).collect();
            oldest.sort();
            for (_, id) in oldest {
                if self.spans <= MAX_SPANS / 2 {
                    break;
                }
                let Some(open) = self.open.remove(&id) else { continue };
                self.settle(id, open, now, &mut complete);
            }
        }
        self.settled.evict(now);
        complete.traces
    }

    /// Moves a trace that was removed from `self.open` to `complete` and to the settled traces.
    fn settle(
        &mut self,
        id: TraceId,
        open: OpenTrace,
        now: Instant,
        complete: &mut TraceSetBuilder,
    ) {
        self.spans -= open.spans.len();
        let spans = open.into_unique_spans();
        complete.add(spans.iter().cloned());
        self.settled.add(id, spans, now);
    }

    /// Completed traces that received late spans.
    pub(super) fn take_updated(&mut self) -> Option<Updated> {
        self.settled.take_updated()
    }

    /// Number of buffered spans.
    pub(super) fn span_count(&self) -> usize {
        self.spans
    }

    /// A snapshot of the incomplete traces.
    pub(super) fn snapshot(&self) -> TraceSet {
        let mut builder = TraceSetBuilder::default();
        self.open.values().for_each(|trace| builder.add(trace.spans.iter().cloned()));
        builder.traces
    }
}

/// Builds a trace set with deduplicated resources.
#[derive(Default)]
pub(super) struct TraceSetBuilder {
    pub(super) traces: TraceSet,
    resource_indexes: HashMap<*const Resource, u32>,
    /// Keeps the resources alive, so that their addresses stay valid as keys.
    resources: Vec<Arc<Resource>>,
}

impl TraceSetBuilder {
    pub(super) fn add(&mut self, spans: impl IntoIterator<Item = (Arc<Resource>, Span)>) {
        let TraceSetBuilder { traces, resource_indexes: places, resources } = self;
        for (resource, mut span) in spans {
            span.resource = *places.entry(Arc::as_ptr(&resource)).or_insert_with(|| {
                traces.resources.push((*resource).clone());
                resources.push(resource);
                traces.resources.len() as u32 - 1
            });
            traces.spans.push(span);
        }
    }
}

#[cfg(test)]
mod tests {
    use raftlens_tracer::model::SpanId;

    use super::*;

    /// Part of a trace, as one process exports it.
    fn part(trace: u128, span: u64, parent: Option<u64>) -> TraceSet {
        let span = Span {
            trace_id: TraceId(trace),
            span_id: SpanId(span),
            parent_span_id: parent.map(SpanId),
            ..Span::default()
        };
        TraceSet { resources: vec![Resource::default()], spans: vec![span] }
    }

    fn after(start: Instant, seconds: u64) -> Instant {
        start + Duration::from_secs(seconds)
    }

    #[test]
    fn parts_that_come_seconds_apart_are_one_trace() {
        let start = Instant::now();
        let mut traces = OpenTraces::default();
        assert_eq!(traces.add(part(1, 1, None), start), 0);
        assert!(traces.complete(after(start, 5)).spans.is_empty());
        assert_eq!(traces.snapshot().spans.len(), 1);
        assert_eq!(traces.add(part(1, 2, Some(1)), after(start, 5)), 0);
        assert!(traces.complete(after(start, 10)).spans.is_empty());
        let whole = traces.complete(after(start, 11));
        assert_eq!((whole.spans.len(), whole.resources.len(), traces.span_count()), (2, 2, 0));
        assert_eq!(traces.add(part(1, 2, Some(1)), after(start, 12)), 0, "it was sent again");
        assert!(traces.take_updated().is_none());
        for (span, shown) in [(3, 2), (4, 3)] {
            assert_eq!(traces.add(part(1, span, Some(1)), after(start, 13)), 0);
            let take_updated = traces.take_updated().unwrap();
            assert_eq!(
                (take_updated.before.spans.len(), take_updated.now.spans.len()),
                (shown, shown + 1)
            );
        }
        assert!(traces.complete(after(start, 200)).spans.is_empty());
        assert_eq!(traces.add(part(1, 5, Some(1)), after(start, 201)), 1, "it came too late");
    }

    #[test]
    fn long_request_waits_for_its_root_span() {
        let start = Instant::now();
        let mut traces = OpenTraces::default();
        traces.add(part(1, 2, Some(1)), start);
        assert!(traces.complete(after(start, 30)).spans.is_empty());
        traces.add(part(1, 1, None), after(start, 30));
        assert_eq!(traces.complete(after(start, 36)).spans.len(), 2);
        traces.add(part(2, 4, Some(3)), after(start, 40));
        assert_eq!(traces.complete(after(start, 100)).spans.len(), 1, "nobody sent the beginning");
    }

    #[test]
    fn span_buffer_is_bounded() {
        let start = Instant::now();
        let mut traces = OpenTraces::default();
        for trace in 0..=MAX_SPANS as u128 {
            traces.add(part(trace, 1, None), start);
        }
        assert!(traces.complete(start).spans.len() >= MAX_SPANS / 2);
        assert!(traces.span_count() <= MAX_SPANS / 2);
    }
}
