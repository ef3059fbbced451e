//! The calling context tree of a program that is still running, in memory that depends only on its shape.
//!
//! A profiler adds each call to its tree as it ends (Ammons, Ball and Larus, PLDI 1997). Here the finished
//! spans gather in a short window, and go through the same walk as a chunk of a file, so both give one chart.
//!
//! A span may end long before its caller, or after it. The chunk then gets a copy of that caller, and the
//! tree keeps a [`Split`] for it: while it is open, and for as long as any undelivered span names it.

use foldhash::HashMap;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::open_spans::{OPEN, OpenSpans, SpanIds, SpanState, Unrecorded};
use raftlens_model::internal::view::recorded::Dropped;
use raftlens_model::{Span, SpanId, TraceSet};

use super::split::{Split, Splits, Turn};
use super::subject::Roots;
use super::walk::Chunk;
use super::whole_run::RootTimes;
use super::{ContextSample, ContextTree, Feed, Subject};
use crate::from_spans::{Options, Scope};

/// The number of spans up to which a program is drawn as a whole input, with the tasks that run during its
/// steps. They take about 5 MB.
const FIRST_WINDOW_SPANS: usize = 10_000;
/// Maximum number of operations. The first window alone can have that many.
const MAX_NAMES: usize = FIRST_WINDOW_SPANS;
/// The number of spans of any later window: about 1 MB, which stays in the CPU cache.
const WINDOW_SPANS: usize = 2_048;
/// Maximum number of spans that wait for a caller which is on its way: several of the recorder's largest batches.
const MAX_WAITING_SPANS: usize = 32_768;
/// The end of a span that is still open, in nanoseconds since the Unix epoch. It leaves room for sums.
const NO_END_NS: u64 = u64::MAX / 2;

/// The spans of a program so far.
#[derive(Clone, Default)]
pub struct RunningTree {
    tree: ContextTree,
    /// The spans that are not counted yet, and the number of those that the last chunk has left there.
    window: Vec<Span>,
    waiting: usize,
    splits: HashMap<SpanId, Split>,
    roots: Roots,
    root_times: RootTimes,
    /// The numbers of root spans and of all spans so far.
    root_count: u64,
    span_count: u64,
}

/// The spans of a window, followed by copies of their callers from outside it.
struct Batch {
    spans: Vec<Span>,
    indices: HashMap<SpanId, usize>,
    /// The number of spans before the copies.
    own: usize,
}

impl RunningTree {
    /// Adds spans that have ended.
    pub fn add(&mut self, spans: Vec<Span>, recorder: &dyn OpenSpans) {
        self.root_count += spans.iter().filter(|span| span.parent_span_id.is_none()).count() as u64;
        self.span_count += spans.len() as u64;
        self.window.extend(spans);

        // Doubling keeps the work per span constant, however many wait.
        let is_first = self.tree.feed == Feed::Whole;
        let limit = if is_first { FIRST_WINDOW_SPANS } else { 2 * self.waiting + WINDOW_SPANS };
        if self.window.len() >= limit {
            self.count_window(recorder, self.waiting < MAX_WAITING_SPANS);
        }
    }

    /// Returns the tree, or `None` without any span. The caller has added the open spans, as if they had ended.
    pub fn finish(
        mut self,
        recorder: &dyn OpenSpans,
        unrecorded: Unrecorded,
    ) -> Option<ContextTree> {
        // A trace counts its own dropped subtrees.
        let traces = u32::try_from(unrecorded.requests).unwrap_or(u32::MAX);
        self.tree.dropped.add(Dropped { entries: 0, traces });
        let sample =
            ContextSample { requests: self.root_count, spans: self.span_count, unrecorded };
        self.tree.sample = (unrecorded.requests + unrecorded.subtrees > 0).then_some(sample);

        if self.tree.feed == Feed::Whole {
            let traces =
                TraceSet { resources: vec![recorder.resource().clone()], spans: self.window };
            let scope = Scope::new(&traces, &Options::default(), |_| true).ok()?;
            self.tree.add(&Assembly::new(&traces), &scope);
            self.tree.settle_cancellations(recorder);
            return Some(self.tree);
        }

        self.end_lost_callers();
        self.count_window(recorder, false);
        self.tree.settle_cancellations(recorder);
        self.tree.subject = self.roots.subject();
        if self.tree.subject == Subject::Run && self.roots.are_several() {
            self.tree.insert_run(&self.root_times);
        }
        Some(self.tree)
    }

    /// Ends the split spans that have not been delivered, so that no context has callees and no call.
    fn end_lost_callers(&mut self) {
        let delivered = SpanIds::from_iter(self.window.iter().map(|span| span.span_id));
        for (id, split) in &self.splits {
            if split.turn == Turn::Later && !delivered.contains(id) {
                let end_ns = split.covered.extent_ns().map_or(split.span.start_ns, |ns| ns.end);
                self.window.push(Span { end_ns, ..split.span.clone() });
            }
        }
    }

    /// Counts the spans of the window. If they `may_wait`, those stay whose caller is still on its way.
    fn count_window(&mut self, recorder: &dyn OpenSpans, may_wait: bool) {
        self.tree.feed = Feed::Running;
        self.tree.operations.max_count = Some(MAX_NAMES);

        let mut batch = self.take_window();
        let unresolved = self.add_callers(&mut batch, recorder);
        if may_wait && !unresolved.is_empty() {
            self.window = batch.remove_below(&unresolved);
        }
        self.waiting = self.window.len();

        // A span is needed again if an undelivered, a waiting or a split one names it.
        let mut referenced = recorder.referenced();
        referenced.extend(self.window.iter().filter_map(caller_of));
        referenced.extend(batch.spans[batch.own..].iter().filter_map(caller_of));
        let open = self.splits.values().filter(|split| split.turn == Turn::Later);
        referenced.extend(open.filter_map(|split| caller_of(&split.span)));

        let mut splits = self.take_splits(&batch, &referenced);
        let traces = TraceSet { resources: vec![recorder.resource().clone()], spans: batch.spans };
        self.count(&traces, &mut splits);

        // A span that is not drawn, such as a fact of a store, has no context.
        for mut split in splits.into_values().filter(|split| split.context.is_some()) {
            if split.turn == Turn::Now {
                split.turn = Turn::Earlier;
            }
            self.splits.insert(split.span.span_id, split);
        }
        self.splits.retain(|id, split| split.turn == Turn::Later || referenced.contains(id));

        // The first window is larger than all later ones.
        let mut buffer = traces.spans;
        buffer.clear();
        buffer.shrink_to(2 * WINDOW_SPANS);
        buffer.append(&mut self.window);
        self.window = buffer;
    }

    fn take_window(&mut self) -> Batch {
        let mut spans = std::mem::take(&mut self.window);

        // A link that a split span got late must not give it another caller.
        for span in spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
            if let Some(split) = self.splits.get(&span.span_id) {
                span.links.clone_from(&split.span.links);
            }
        }

        let indices = spans.iter().enumerate().map(|(at, span)| (span.span_id, at)).collect();
        Batch { own: spans.len(), spans, indices }
    }

    /// Adds copies of the callers that a batch lacks. Returns the spans whose caller may be on its way.
    fn add_callers(&self, batch: &mut Batch, recorder: &dyn OpenSpans) -> Vec<usize> {
        let mut open: HashMap<SpanId, Span> = HashMap::default();
        let mut unresolved = Vec::new();

        // A copy may lack its caller too.
        for at in 0.. {
            let Some(span) = batch.spans.get(at) else { break };
            let Some(id) = caller_of(span).filter(|id| !batch.indices.contains_key(id)) else {
                continue;
            };

            // The context of a split span is known, so it needs no caller.
            if let Some(split) = self.splits.get(&id) {
                batch.push(Span { parent_span_id: None, links: Vec::new(), ..split.span.clone() });
                continue;
            }

            if !open.contains_key(&id) {
                match recorder.find(id) {
                    SpanState::Open(spans) => {
                        open.extend(spans.into_iter().map(|it| (it.span_id, it)))
                    }
                    SpanState::Finished => unresolved.push(at),
                    SpanState::Foreign => {}
                }
            }
            if let Some(mut caller) = open.remove(&id) {
                if caller.attribute(OPEN).is_some() {
                    caller.end_ns = NO_END_NS;
                }
                batch.push(caller);
            }
        }
        unresolved
    }

    /// Returns the state of each span of a batch that has callees in other chunks, or may get some.
    fn take_splits(&mut self, batch: &Batch, referenced: &SpanIds) -> Splits {
        let mut splits = Splits::default();
        for (at, span) in batch.spans.iter().enumerate() {
            let is_copy = at >= batch.own;
            let mut split = match self.splits.remove(&span.span_id) {
                Some(split) => split,
                None if is_copy || referenced.contains(&span.span_id) => {
                    Split::new(span.clone(), Turn::Later)
                }
                None => continue,
            };

            if !is_copy {
                (split.turn, split.span.end_ns) = (Turn::Now, span.end_ns);
            }
            splits.insert(at, split);
        }
        splits
    }

    /// Walks one chunk.
    fn count(&mut self, traces: &TraceSet, splits: &mut Splits) {
        let Ok(scope) = Scope::new(traces, &Options::default(), |_| true) else { return };
        let assembly = Assembly::new(traces);
        let chunk = Chunk::new(&mut self.tree, &assembly, &scope);

        let mut tops = chunk.tops.clone();
        tops.retain(|top| splits.get(&top.span).is_none_or(|split| split.turn == Turn::Now));
        self.roots.add(&chunk.forest, &tops, &chunk.operations);

        // A link to a span outside this chunk is not one to a span outside the recording.
        let contexts = chunk.add_split_to(&mut self.tree, false, splits);
        self.tree.left_out.unknown_links = 0;
        self.tree.contexts.iter_mut().for_each(|context| context.figures.settle());

        let mut periods = Vec::new();
        self.root_times.overlaps.start_caller();
        for top in tops {
            let end_ns = traces.spans[top.span].end_ns.max(top.start_ns);
            periods.push(traces.spans[top.span].start_ns..end_ns);
            if let Some(id) = contexts.get(top.span) {
                self.root_times.overlaps.add(id, &top, &traces.spans);
            }
        }
        self.root_times.covered.add(&mut periods);
    }
}

impl Batch {
    fn push(&mut self, copy: Span) {
        self.indices.insert(copy.span_id, self.spans.len());
        self.spans.push(copy);
    }

    /// Removes some spans with all that lie below them, and returns those that are no copies. The indices are
    /// invalid afterwards.
    fn remove_below(&mut self, tops: &[usize]) -> Vec<Span> {
        let mut callees = vec![Vec::new(); self.spans.len()];
        for (at, span) in self.spans.iter().enumerate() {
            if let Some(caller) = caller_of(span).and_then(|id| self.indices.get(&id)) {
                callees[*caller].push(at);
            }
        }

        // A top has no caller in the batch, so no cycle lies below it.
        let mut is_removed = vec![false; self.spans.len()];
        let mut open = tops.to_vec();
        while let Some(at) = open.pop() {
            is_removed[at] = true;
            open.extend(&callees[at]);
        }

        let own_removed = is_removed[..self.own].iter().filter(|is_removed| **is_removed).count();
        let mut flags = is_removed.into_iter();
        let mut removed = Vec::from_iter(self.spans.extract_if(.., |_| flags.next() == Some(true)));
        removed.truncate(own_removed);
        self.own -= own_removed;
        removed
    }
}

/// Returns the span that a chart draws a span below: its parent, or else the source of its first link.
fn caller_of(span: &Span) -> Option<SpanId> {
    span.parent_span_id.or_else(|| Some(span.links.first()?.span_id))
}
