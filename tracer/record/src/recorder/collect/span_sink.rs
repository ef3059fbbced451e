//! Passes every finished span to a running chart, and copies that chart together with the open spans.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use raftlens_model::internal::open_spans::{OpenSpans, SpanIds, SpanState, Unrecorded};
use raftlens_model::{Resource, Span, SpanId};

use crate::recorder::FlightRecorder;
use crate::recorder::admission::Overload;
use crate::recorder::collect::decode::Decoder;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{
    CELL_WORDS, CELLS, FIRST_CELL, HEAD_REMOTE_PARENT, HEAD_ROOT,
};
use crate::recorder::memory::copy::{TraceCopy, copy_open, copy_queued, open_root};
use crate::recorder::memory::entry::{EntryKind, LINK_SPAN, Tag};
use crate::recorder::polls::DropsSeen;
use crate::recorder::recording::Recording;
use crate::warn::warn;

/// Adds up all spans of a recorder. It runs under the collector's lock, and so must only compute.
pub trait SpanSink: Any + Send + Sync {
    /// Receives the spans of one finished trace or fragment.
    fn add(&mut self, spans: Vec<Span>, recorder: &dyn OpenSpans);

    /// Returns a copy of itself.
    fn boxed_clone(&self) -> Box<dyn SpanSink>;
}

impl Clone for Box<dyn SpanSink> {
    fn clone(&self) -> Self {
        self.boxed_clone()
    }
}

/// Passes spans to a sink. A defect there must not unwind into the program.
pub(super) fn deliver(
    sink: &mut dyn SpanSink,
    spans: Vec<Span>,
    recording: &Recording,
    resource: &Resource,
) {
    if catch_unwind(AssertUnwindSafe(|| sink.add(spans, &LivePool { recording, resource })))
        .is_err()
    {
        warn(
            "the chart has lost some spans to a defect in raftlens; please report the panic above",
        );
    }
}

/// The pool of a recorder, as seen under the collector's lock.
struct LivePool<'a> {
    recording: &'a Recording,
    resource: &'a Resource,
}

impl OpenSpans for LivePool<'_> {
    fn resource(&self) -> &Resource {
        self.resource
    }

    fn find(&self, id: SpanId) -> SpanState {
        let (pool, address) = (&self.recording.pool, self.recording.mixer().address(id.0));

        // A foreign ID gives a random address, which almost never names a generation that a block has had.
        let block = pool.blocks().get(address.block() as usize);
        let Some(block) = block.filter(|block| address.generation() <= block.state().generation())
        else {
            return SpanState::Foreign;
        };

        // A finished trace may wait behind thousands of its own fragments.
        let root = SpanRef(block.get(HEAD_ROOT));
        let copied = copy_open(pool, root.block()).or_else(|| copy_queued(pool, root));
        let spans = copied.map(|copied| Decoder::new(self.recording).spans(&copied));
        match spans.filter(|spans| spans.iter().any(|span| span.span_id == id)) {
            Some(spans) => SpanState::Open(spans),
            None => SpanState::Finished,
        }
    }

    /// A free block still has the IDs of its last trace. That does no harm, and saves telling it from a queued one.
    fn referenced(&self) -> SpanIds {
        let pool = &self.recording.pool;
        let mut ids = SpanIds::default();
        for block in &pool.blocks()[..pool.issued()] {
            let parent = block.get(HEAD_REMOTE_PARENT);
            if parent != 0 {
                ids.insert(SpanId(parent));
            }

            let mut cell = FIRST_CELL;
            let generation = Tag(block.get(cell * CELL_WORDS)).generation();
            while cell < CELLS {
                let tag = Tag(block.get(cell * CELL_WORDS));
                if tag.generation() != generation || tag.cells() == 0 {
                    break;
                }
                if tag.kind() == Some(EntryKind::Link) {
                    ids.insert(SpanId(block.get(cell * CELL_WORDS + LINK_SPAN)));
                }
                cell += tag.cells();
            }
        }
        ids
    }

    fn proves_cancellations(&self, callsite: u32) -> bool {
        self.recording.drops_seen.has(callsite)
    }
}

/// The state of a recorder at one moment, for one picture.
pub struct SinkSnapshot {
    /// A copy of the sink, with all spans that had finished.
    pub sink: Box<dyn SpanSink>,
    /// The spans of each other trace or fragment, after those of its parent. An open span ends at that moment.
    pub open: Box<dyn Iterator<Item = Vec<Span>> + Send>,
    /// The recorder, which the sink may query while it gets those.
    pub recorder: Box<dyn OpenSpans + Send>,
    /// The spans that the sink has missed.
    pub unrecorded: Unrecorded,
    /// Whether any were dropped because the sink was too slow.
    pub was_overloaded: bool,
    /// Whether any were dropped because too many were open.
    pub was_full: bool,
}

/// The answers of a recorder whose open spans are all on their way.
struct StoppedPool {
    resource: Resource,
    referenced: SpanIds,
    drops_seen: Arc<DropsSeen>,
}

impl OpenSpans for StoppedPool {
    fn resource(&self) -> &Resource {
        &self.resource
    }

    fn find(&self, _: SpanId) -> SpanState {
        SpanState::Finished
    }

    fn referenced(&self) -> SpanIds {
        self.referenced.clone()
    }

    fn proves_cancellations(&self, callsite: u32) -> bool {
        self.drops_seen.has(callsite)
    }
}

#[doc(hidden)]
impl FlightRecorder {
    /// Copies the sink of a chart and the open traces. Returns `None` without a sink.
    pub fn sink_snapshot(&self) -> Option<SinkSnapshot> {
        let recording = &self.0.recording;
        let mut collector = self.0.collector();

        // A trace that finishes between the two steps is then in both, and not in neither.
        let mut copies = open_copies(recording);
        let mut decoder = Decoder::new(recording);
        let Recording { counters, admission, .. } = recording;
        let unrecorded = Unrecorded {
            requests: counters.traces_without_room.get(),
            subtrees: counters.spans_without_room.get() + counters.spans_in_full_traces.get(),
            spans: counters.unrecorded(),
        };
        let delivered = collector.poll_roots(recording, false);
        copies.retain(|copied| delivered.binary_search(&copied.root.0).is_err());

        // The chart of a test has no times, and its stored files have the order of the last polls.
        let has_times = admission.overload != Overload::Collect;
        let open = copies.into_iter().map(move |copied| {
            if has_times { decoder.spans_until_now(&copied) } else { decoder.spans(&copied) }
        });

        let resource = collector.resource.clone();
        let referenced = LivePool { recording, resource: &resource }.referenced();
        let drops_seen = Arc::clone(&recording.drops_seen);
        Some(SinkSnapshot {
            sink: collector.span_sink.clone()?,
            open: Box::new(open),
            recorder: Box::new(StoppedPool { resource, referenced, drops_seen }),
            unrecorded,
            was_overloaded: admission.was_overloaded() && unrecorded.spans > 0,
            was_full: counters.refusals_of_pool.get() > 0,
        })
    }
}

/// Copies the open traces in the order of their start.
fn open_copies(recording: &Recording) -> Vec<TraceCopy> {
    let pool = &recording.pool;
    let mut roots =
        Vec::from_iter((0..pool.issued() as u32).filter_map(|number| open_root(pool, number)));
    roots.sort_unstable_by_key(|(_, start)| *start);
    roots.into_iter().filter_map(|(root, _)| copy_open(pool, root.block())).collect()
}
