//! Trace assembly: resolves parent ids and span links into a graph.
//!
//! A trace is a DAG, not a tree: a span has at most one parent and any number of follows-from
//! links. Input may be incomplete or malformed:
//!
//! - A span whose parent is missing is an orphan.
//! - Of spans with the same ids the first wins, unless they are the client and server halves of one
//!   call.
//! - A cycle of parents is broken at its first span.

use std::cmp::Ordering;
use std::collections::HashSet;
use std::hash::BuildHasher as _;
use std::sync::OnceLock;

use foldhash::fast::RandomState;
use hashbrown::HashTable;

use crate::coverage::covered_ns;
use crate::order::compare;
use crate::shared_ids::{Call, calls};
use crate::view::{Key, LinkView, SpanSet, SpanView};
use crate::{SpanId, SpanKind, TraceId, TraceSet};

/// An asynchronous handoff: a link between two spans of the set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HandOver<'a> {
    /// The link's target, as an index into [`TraceSet::spans`].
    pub from: usize,
    /// The span that carries the link.
    pub to: usize,
    /// The link's `link.kind` attribute, if set.
    pub kind: Option<&'a str>,
}

/// A parent that only the times suggest. Both spans are indices into the span set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InferredParent {
    pub span: usize,
    pub parent: usize,
}

/// The position of a span in its trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The span has no parent id.
    Root,
    /// The span's parent is in the set, at this index.
    Child(usize),
    /// The span's parent is missing from the set.
    Orphan,
    /// The span is its own ancestor, and the cycle was broken here.
    Ring,
}

/// The parent and link graph of a set of spans.
///
/// Spans are identified by their index into [`TraceSet::spans`], or into another span set.
#[derive(Debug)]
pub struct Assembly<'a, S = TraceSet> {
    traces: &'a S,
    by_id: IdIndex,
    places: Vec<Place>,
    children: AdjacencyLists<usize>,
    /// Spans without a parent in the set, sorted lazily.
    tops: OnceLock<Vec<usize>>,
    followers: AdjacencyLists<HandOver<'a>>,
    follows: AdjacencyLists<HandOver<'a>>,
    /// The spans whose parent was inferred, in ascending order.
    inferred: Vec<usize>,
}

/// A hash index of spans by id. It stores only indices, so that large sets stay in the CPU cache.
#[derive(Debug)]
struct IdIndex {
    table: HashTable<u32>,
    hasher: RandomState,
    /// Pairs of a span with duplicate ids and the first span with those ids.
    duplicates: Vec<(u32, u32)>,
}

impl IdIndex {
    fn new(spans: &impl SpanSet) -> Self {
        let hasher = RandomState::default();
        let mut table: HashTable<u32> = HashTable::with_capacity(spans.count());
        let mut duplicates = Vec::new();
        let key_of =
            |at: u32| spans.view(at as usize).map(|span| (span.trace_id(), span.span_id()));
        for (at, span) in (0..u32::MAX).zip(spans.views()) {
            let key = (span.trace_id(), span.span_id());
            let is_same = |other: &u32| key_of(*other) == Some(key);
            let place =
                table.entry(hasher.hash_one(key), is_same, |index| hasher.hash_one(key_of(*index)));
            let first = *place.or_insert(at).get();
            if first != at {
                duplicates.push((at, first));
            }
        }
        IdIndex { table, hasher, duplicates }
    }

    fn find(&self, spans: &impl SpanSet, key: (TraceId, SpanId)) -> Option<usize> {
        let has_key = |at: &u32| {
            spans.view(*at as usize).is_some_and(|span| (span.trace_id(), span.span_id()) == key)
        };
        self.table.find(self.hasher.hash_one(key), has_key).map(|at| *at as usize)
    }
}

/// Per-span adjacency lists in compressed sparse row (CSR) layout.
#[derive(Debug)]
struct AdjacencyLists<T> {
    /// The start offset of each span's list, followed by the end offset of the last.
    starts: Vec<usize>,
    items: Vec<T>,
}

impl<T: Copy> AdjacencyLists<T> {
    fn empty() -> Self {
        AdjacencyLists { starts: Vec::new(), items: Vec::new() }
    }

    /// Groups `items` into `spans` lists by `owner`, with a stable counting sort.
    fn new(spans: usize, items: &[T], owner: impl Fn(&T) -> usize) -> Self {
        let mut starts = vec![0; spans + 1];
        for item in items {
            starts[owner(item) + 1] += 1;
        }
        for at in 0..spans {
            starts[at + 1] += starts[at];
        }
        let Some(first) = items.first() else {
            return AdjacencyLists { starts, items: Vec::new() };
        };
        let mut next = starts.clone();
        let mut sorted = vec![*first; items.len()];
        for item in items {
            let place = &mut next[owner(item)];
            sorted[*place] = *item;
            *place += 1;
        }
        AdjacencyLists { starts, items: sorted }
    }

    fn get(&self, span: usize) -> &[T] {
        &self.items[self.starts[span]..self.starts[span + 1]]
    }
}

impl<'a, S: SpanSet> Assembly<'a, S> {
    /// Assembles the spans of `traces`, in time proportional to their number.
    pub fn new(traces: &'a S) -> Self {
        let mut assembly = Assembly {
            traces,
            by_id: IdIndex::new(traces),
            places: Vec::new(),
            children: AdjacencyLists::empty(),
            tops: OnceLock::new(),
            followers: AdjacencyLists::empty(),
            follows: AdjacencyLists::empty(),
            inferred: Vec::new(),
        };
        assembly.places = traces.views().map(|span| assembly.place_by_parent(span)).collect();
        if !assembly.by_id.duplicates.is_empty() {
            for Call { caller, span } in calls(traces, &assembly.by_id.duplicates) {
                assembly.places[span] = Place::Child(caller);
            }
        }
        assembly.break_cycles();
        assembly.index_children();
        assembly.index_links();
        assembly
    }

    fn place_by_parent(&self, span: S::View<'_>) -> Place {
        match span.parent_span_id() {
            None => Place::Root,
            Some(parent) => self.find(span.trace_id(), parent).map_or(Place::Orphan, Place::Child),
        }
    }

    /// Breaks parent cycles. Walks up from every span once; a walk that revisits a span is in a
    /// cycle.
    fn break_cycles(&mut self) {
        const UNSEEN: u32 = 0;
        let mut visited_by = vec![UNSEEN; self.places.len()];
        for start in 0..self.places.len() {
            let walk = start as u32 + 1;
            let mut at = start;
            while visited_by[at] == UNSEEN {
                visited_by[at] = walk;
                match self.places[at] {
                    Place::Child(parent) if visited_by[parent] == walk => {
                        // This walk has visited `parent`, so it is both an ancestor and a
                        // descendant of `at`.
                        self.places[parent] = Place::Ring;
                        break;
                    }
                    Place::Child(parent) => at = parent,
                    Place::Root | Place::Orphan | Place::Ring => break,
                }
            }
        }
    }

    fn index_children(&mut self) {
        let mut edges = Vec::with_capacity(self.places.len());
        for (index, place) in self.places.iter().enumerate() {
            if let Place::Child(parent) = place {
                edges.push((*parent, index));
            }
        }
        let (traces, count) = (self.traces, self.places.len());
        let lists = AdjacencyLists::new(count, &edges, |(parent, _)| *parent);
        let items = lists.items.into_iter().map(|(_, child)| child).collect();
        self.children = AdjacencyLists { starts: lists.starts, items };
        for parent in 0..count {
            let range = self.children.starts[parent]..self.children.starts[parent + 1];
            if range.len() > 1 {
                self.children.items[range].sort_by(|a, b| compare(traces, *a, *b));
            }
        }
    }

    fn index_links(&mut self) {
        let mut handoffs = Vec::new();
        for (to, span) in self.traces.views().enumerate() {
            for LinkView { trace_id, span_id, kind } in span.links() {
                let Some(from) = self.find(trace_id, span_id) else { continue };
                handoffs.push(HandOver { from, to, kind });
            }
        }

        let (traces, spans) = (self.traces, self.places.len());
        self.follows = AdjacencyLists::new(spans, &handoffs, |link| link.to);
        self.followers = AdjacencyLists::new(spans, &handoffs, |link| link.from);
        for links in self.followers.items.chunk_by_mut(|a, b| a.from == b.from) {
            links.sort_by(|a, b| compare(traces, a.to, b.to));
        }
    }

    /// Gives spans other parents than those that they name. The caller must not create a cycle. Of two
    /// parents for one span, the later one wins.
    pub fn set_inferred_parents(&mut self, parents: &[InferredParent]) {
        if parents.is_empty() {
            return;
        }

        for InferredParent { span, parent } in parents {
            self.places[*span] = Place::Child(*parent);
            self.inferred.push(*span);
        }
        self.inferred.sort_unstable();

        self.index_children();
        self.tops = OnceLock::new();
    }

    /// Whether the parent of `span` was inferred, and not recorded.
    pub fn has_inferred_parent(&self, span: usize) -> bool {
        self.inferred.binary_search(&span).is_ok()
    }

    /// Whether `span` is a task that its parent started and did not wait for: its end did not wake that
    /// parent, or it goes on long after the parent has ended well. A call to another process may instead have
    /// been abandoned after a timeout.
    pub fn is_spawned(&self, span: usize) -> bool {
        /// The least time after the parent, in nanoseconds: one tick of the coarsest clocks of SDKs.
        const MIN_LATE_NS: u64 = 1_000_000;
        /// The same as 1/N of the task. Less may be rounding: CI systems stamp their steps in whole seconds.
        const LATE_DIVISOR: u64 = 4;

        let parent = self.parent(span).and_then(|parent| self.traces.view(parent));
        let Some((task, parent)) = self.traces.view(span).zip(parent) else { return false };
        if task.polls().is_unawaited {
            return true;
        }

        let late_ns = task.end_ns().saturating_sub(parent.end_ns());
        if late_ns <= MIN_LATE_NS.max(task.duration_ns() / LATE_DIVISOR) {
            return false;
        }

        let is_task = match task.kind() {
            SpanKind::Client | SpanKind::Server => false,
            SpanKind::Consumer => true,
            _ => task.resource() == parent.resource(),
        };
        // Raft stores record their waits themselves.
        is_task
            && !parent.has_failed()
            && !parent.polls().is_cancelled
            && parent.kind() != SpanKind::Client
            && !task.has(Key::Store)
    }

    /// Returns the children that `span` may have waited for, by start time.
    pub fn awaited_children(&self, span: usize) -> impl Iterator<Item = usize> {
        self.children(span).iter().copied().filter(|child| !self.is_spawned(*child))
    }

    /// Returns the self time of `span`: the nanoseconds of it that no awaited child covers.
    pub fn self_ns(&self, span: usize) -> u64 {
        let Some(view) = self.traces.view(span) else { return 0 };
        let children = self.awaited_children(span).filter_map(|child| self.traces.view(child));

        view.duration_ns() - covered_ns(view.time_ns(), children.map(SpanView::time_ns))
    }

    /// Compares two spans by start time, with the tie-breaks that order children and roots.
    pub fn compare(&self, one: usize, other: usize) -> Ordering {
        compare(self.traces, one, other)
    }

    /// Returns the underlying span set.
    pub fn traces(&self) -> &'a S {
        self.traces
    }

    /// Returns the first span with these ids.
    pub fn find(&self, trace_id: TraceId, span_id: SpanId) -> Option<usize> {
        self.by_id.find(self.traces, (trace_id, span_id))
    }

    /// Returns the redundant copies of spans with the same ids, parent, name, kind and resource.
    ///
    /// Exporters resend unacknowledged batches, so of two copies with equal timestamps the later one
    /// is redundant. The flight recorder exports a long trace while it is open and again when it
    /// ends, so the spans of such a snapshot are redundant if a later version differs.
    pub fn sent_again(&self) -> impl Iterator<Item = usize> + '_ {
        self.by_id.duplicates.iter().filter_map(|(later, first)| {
            let (later, first) = (*later as usize, *first as usize);
            let (one, other) = self.traces.view(later).zip(self.traces.view(first))?;
            let is_copy = one.parent_span_id() == other.parent_span_id()
                && one.name() == other.name()
                && (one.kind(), one.resource()) == (other.kind(), other.resource());
            match (one.start_ns(), one.end_ns()) == (other.start_ns(), other.end_ns()) {
                true => is_copy.then_some(later),
                false => (is_copy && self.is_in_open_snapshot(first)).then_some(first),
            }
        })
    }

    /// Whether `span` was exported while its local trace was open.
    fn is_in_open_snapshot(&self, span: usize) -> bool {
        /// Bounds the time spent on malformed input.
        const MAX_DEPTH: usize = 64;
        let resource = self.traces.view(span).map(SpanView::resource);
        let ancestors = std::iter::successors(Some(span), |at| self.parent(*at)).take(MAX_DEPTH);
        let spans = ancestors.filter_map(|at| self.traces.view(at));
        spans
            .take_while(|span| Some(span.resource()) == resource)
            .any(|span| span.has(Key::WaitsIn))
    }

    /// Returns the position of `span` in its trace.
    pub fn place(&self, span: usize) -> Place {
        self.places[span]
    }

    /// The parent of `span`, if it is in the set.
    pub fn parent(&self, span: usize) -> Option<usize> {
        match self.places[span] {
            Place::Child(parent) => Some(parent),
            Place::Root | Place::Orphan | Place::Ring => None,
        }
    }

    /// The children of `span`, by start time.
    pub fn children(&self, span: usize) -> &[usize] {
        self.children.get(span)
    }

    /// Returns all spans without a parent in the set, by start time: root spans, orphans, spans at
    /// which a cycle was broken, and spans handed off within a trace.
    pub fn tops(&self) -> &[usize] {
        self.tops.get_or_init(|| {
            // Most spans may be parentless, so collect the sort keys first.
            let places = self.places.iter().zip(self.traces.views()).enumerate();
            let tops = places.filter(|(_, (place, _))| !matches!(place, Place::Child(_)));
            let mut tops: Vec<_> =
                tops.map(|(index, (_, span))| (span.start_ns(), index)).collect();
            tops.sort_unstable();
            for same_start in tops.chunk_by_mut(|a, b| a.0 == b.0) {
                same_start.sort_by(|a, b| self.compare(a.1, b.1));
            }
            tops.into_iter().map(|(_, index)| index).collect()
        })
    }

    /// Returns the root spans, by start time: parentless spans with no link into their own trace.
    pub fn roots(&self) -> impl Iterator<Item = usize> + '_ {
        self.tops().iter().copied().filter(|span| !self.is_handed_over(*span))
    }

    /// Returns the spans whose parent is missing from the set, by start time.
    pub fn orphans(&self) -> impl Iterator<Item = usize> + '_ {
        self.tops().iter().copied().filter(|span| self.places[*span] == Place::Orphan)
    }

    /// Whether `span` has no parent but follows a span of its own trace: it was caused across a
    /// queue, a callback or a node.
    pub fn is_handed_over(&self, span: usize) -> bool {
        let trace_id = |index: usize| self.traces.view(index).map(SpanView::trace_id);
        self.places[span] == Place::Root
            && self
                .follows(span)
                .iter()
                .any(|handoff| trace_id(handoff.from) == trace_id(span) && handoff.from != span)
    }

    /// Returns the handoffs from `span` to the spans that link to it, by their start time.
    pub fn followers(&self, span: usize) -> &[HandOver<'a>] {
        self.followers.get(span)
    }

    /// Whether any span links to another of the set.
    pub fn has_links(&self) -> bool {
        !self.followers.items.is_empty()
    }

    /// Returns the handoffs to `span`, in the order of its links.
    pub fn follows(&self, span: usize) -> &[HandOver<'a>] {
        self.follows.get(span)
    }

    /// Returns `span` and its descendants in pre-order, siblings by start time.
    pub fn descendants(&self, span: usize) -> Vec<usize> {
        let mut found = Vec::new();
        let mut open = vec![span];
        while let Some(span) = open.pop() {
            found.push(span);
            open.extend(self.children(span).iter().rev());
        }
        found
    }
}

/// Removes the flight recorder's snapshots of open traces where a later version follows.
pub fn remove_superseded(traces: &mut TraceSet) {
    /// Each pass removes one version, and a trace is exported whenever its age doubles.
    const MAX_VERSIONS: usize = 32;
    for _ in 0..MAX_VERSIONS {
        if !traces.views().any(|span| span.has(Key::WaitsIn)) {
            return;
        }
        let redundant: HashSet<usize> = Assembly::new(traces).sent_again().collect();
        if redundant.is_empty() {
            return;
        }
        let mut indices = 0..;
        traces.spans.retain(|_| indices.next().is_some_and(|at| !redundant.contains(&at)));
    }
}
