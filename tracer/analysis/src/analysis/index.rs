//! What the first pass over an input that exceeds the window records for later passes.
//!
//! It takes 48 bytes per request, and 16 per fsync, apply and span on a skewed clock.

use std::cmp::Reverse;
use std::sync::Arc;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet as _, SpanView};
use raftlens_model::{ArcStr, TraceId};

use crate::attribution::timeline::node_work::NodeWork;
use crate::prepare::corrections::Corrections;
use crate::prepare::wanted::TraceIds;
use crate::prepare::window::linked_traces::LinkedTracePart;

/// The number of links that are followed from a trace: a message, its consumer, and that one's message.
const MAX_HOPS: usize = 3;
/// Links are followed further only while they have added fewer traces than one diagram can show.
const MAX_LINKED: usize = 100;

/// The longest request of a trace.
#[derive(Clone, Debug)]
pub struct TraceSummary {
    /// The trace.
    pub id: TraceId,
    /// The name of the request's span.
    pub name: ArcStr,
    /// Its start, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// Its latency, in nanoseconds.
    pub duration_ns: u64,
    /// The same with the async work after its response.
    pub total_ns: u64,
}

/// The index of an input.
#[derive(Debug, Default)]
pub(crate) struct Index {
    pub(super) corrections: Corrections,
    /// The largest distance between related spans, in spans.
    pub(super) max_distance: u64,
    /// All requests; in the end, the longest of each trace, by descending total time.
    pub(super) traces: Vec<TraceSummary>,
    /// The links between different traces.
    links: Vec<[TraceId; 2]>,
    pub(super) work: Arc<NodeWork>,
}

impl Index {
    /// Adds the links and the node work of the spans that are due.
    pub(super) fn observe(&mut self, part: &LinkedTracePart<'_>, due: &[bool]) {
        let Some(work) = Arc::get_mut(&mut self.work) else { return };
        for (_, span) in part.views().enumerate().filter(|(at, _)| part.is_among(due, *at)) {
            work.add(span);
            for pair in span.links().map(|link| [span.trace_id(), link.trace_id]) {
                if pair[0] != pair[1] && self.links.last() != Some(&pair) {
                    self.links.push(pair);
                }
            }
        }
    }

    /// Adds the request at `root`, whose last work ended at `end_ns`.
    pub(super) fn add_request(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        root: usize,
        duration_ns: u64,
        end_ns: u64,
    ) {
        let Some(span) = assembly.traces().view(root) else { return };
        self.traces.push(TraceSummary {
            id: span.trace_id(),
            name: span.name().clone(),
            start_ns: span.start_ns(),
            duration_ns,
            total_ns: end_ns.saturating_sub(span.start_ns()),
        });
    }

    pub(super) fn finish(&mut self, max_distance: u64) {
        self.max_distance = max_distance;
        self.corrections.finish();
        if let Some(work) = Arc::get_mut(&mut self.work) {
            work.finish();
        }

        self.traces.sort_unstable_by_key(|trace| (trace.id, Reverse(trace.total_ns)));
        self.traces.dedup_by_key(|trace| trace.id);
        self.traces.sort_unstable_by_key(|trace| (Reverse(trace.total_ns), trace.id));
    }

    /// Adds the traces that are linked with `traces`, in either direction.
    pub(super) fn add_linked(&self, traces: &mut TraceIds) {
        let limit = traces.len() + MAX_LINKED;
        for _ in 0..MAX_HOPS {
            let pairs =
                self.links.iter().filter(|[from, to]| traces.contains(from) != traces.contains(to));
            let linked: Vec<TraceId> = pairs.flatten().copied().collect();
            traces.extend(linked);
            if traces.len() > limit {
                return;
            }
        }
    }
}
