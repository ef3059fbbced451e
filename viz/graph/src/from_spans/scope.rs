//! Selects the spans to draw: all, one trace, or one root's subtree plus the spans reached by
//! links.

use std::collections::BTreeSet;
use std::hash::BuildHasher as _;
use std::sync::OnceLock;

use foldhash::fast::RandomState;
use foldhash::{HashMap, HashMapExt as _};
use hashbrown::HashTable;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::routes::is_route_of;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::internal::view::store_facts::StoreFact;
use raftlens_model::{Span, SpanId, TraceId, TraceSet, conventions};

use super::{FromTraceError, Options};
use crate::call_tree::names::similar_names;

/// The selected spans, and an index of all input spans by ID.
pub struct Scope<'a> {
    /// Indices of the selected spans by start time, so that the chart does not depend on input
    /// order.
    pub spans: Vec<usize>,
    /// Whether the user has chosen one trace.
    pub(crate) is_one_trace: bool,
    /// The spans that have the name of the root, if the user has chosen one.
    pub(crate) roots: BTreeSet<usize>,
    all: &'a [Span],
    // Stores only indices. The IDs are in the spans, and a million-entry table with IDs would
    // exceed the CPU caches. It is built on first use.
    by_id: OnceLock<HashTable<u32>>,
    state: RandomState,
}

impl<'a> Scope<'a> {
    /// Picks the spans that `options` asks for.
    pub fn new(
        traces: &'a TraceSet,
        options: &Options,
        is_wanted: impl Fn(&Span) -> bool,
    ) -> Result<Self, FromTraceError> {
        if traces.spans.is_empty() {
            return Err(FromTraceError::Empty);
        }
        let in_trace =
            |span: &Span| options.trace_id.is_none_or(|id| id == span.trace_id) && is_wanted(span);
        let mut spans: Vec<usize> =
            (0..traces.spans.len()).filter(|index| in_trace(&traces.spans[*index])).collect();
        if spans.is_empty() {
            return Err(trace_not_found(traces, options.trace_id.unwrap_or_default()));
        }

        // The state of a Raft store is no call. It is drawn only on request, or if there is nothing else.
        let is_call = |index: &usize| StoreFact::of(&traces.spans[*index]).is_none();
        if options.root.is_none() && spans.iter().any(is_call) {
            spans.retain(is_call);
        }

        let mut scope = Scope {
            spans,
            is_one_trace: options.trace_id.is_some(),
            roots: BTreeSet::new(),
            all: &traces.spans,
            by_id: OnceLock::new(),
            state: RandomState::default(),
        };
        if let Some(root) = &options.root {
            // In `a > b`, only the spans `b` that follow from `a` are roots.
            let is_name = !root.contains(" > ") || traces.spans.iter().any(|it| *it.name == **root);
            for name in root.splitn(if is_name { 1 } else { usize::MAX }, " > ") {
                scope.select_from(traces, name)?;
            }
            return Ok(scope);
        }
        sort_by_start(traces, &mut scope.spans);
        Ok(scope)
    }

    /// Whether the options left out any call.
    pub fn is_selection(&self) -> bool {
        self.spans.len() < self.all.iter().filter(|span| StoreFact::of(span).is_none()).count()
    }

    fn index(&self) -> HashTable<u32> {
        let mut by_id = HashTable::with_capacity(self.all.len());
        let (all, state) = (self.all, &self.state);
        let hash = |index: &u32| state.hash_one(span_key(all, *index));
        // More spans than a `u32` can index would not fit in memory.
        for (index, span) in (0..u32::MAX).zip(all) {
            let id = (span.trace_id, span.span_id);
            // For duplicate IDs the first span wins; a duplicate is drawn but is never a parent.
            let same = |known: &u32| span_key(all, *known) == id;
            by_id.entry(state.hash_one(id), same, hash).or_insert(index);
        }
        by_id
    }

    /// The span with this id, if it is in the input.
    pub(super) fn index_of(&self, trace_id: TraceId, span_id: SpanId) -> Option<usize> {
        let id = (trace_id, span_id);
        let by_id = self.by_id.get_or_init(|| self.index());
        let found = by_id.find(self.state.hash_one(id), |known| span_key(self.all, *known) == id);
        found.map(|known| *known as usize)
    }

    /// The caller of a span, if it is in the input.
    pub(crate) fn parent_of(&self, span: &Span) -> Option<usize> {
        span.parent_span_id.and_then(|id| self.index_of(span.trace_id, id))
    }

    /// Keeps the spans called `root` with all their descendants, and all that follow from those by links.
    fn select_from(&mut self, traces: &TraceSet, root: &str) -> Result<(), FromTraceError> {
        let is_root = |span: &Span| {
            is_name_of(root, &span.name)
                || span.text(conventions::FUNCTION) == Some(root)
                || is_name_of(root, &span.operation())
        };
        let mut roots: Vec<usize> =
            self.spans.iter().copied().filter(|index| is_root(&traces.spans[*index])).collect();

        // Without any ID, the `*` of a route stands for a word.
        if roots.is_empty() {
            let has_route = |index: &&usize| is_route_of(root, &traces.spans[**index].operation());
            roots.extend(self.spans.iter().filter(has_route));
        }
        if roots.is_empty() {
            let names = self.spans.iter().flat_map(|index| {
                let span = &traces.spans[*index];
                [Some(&*span.name), span.text(conventions::FUNCTION)].into_iter().flatten()
            });
            return Err(FromTraceError::RootNotFound {
                root: root.to_owned(),
                near: similar_names(root, names),
            });
        }
        self.select_below(traces, roots);
        Ok(())
    }

    /// Keeps some spans as the roots, with their descendants and all that follow from those by links.
    pub fn select_below(&mut self, traces: &TraceSet, mut stack: Vec<usize>) {
        let next = self.successors(traces);
        self.roots = stack.iter().copied().collect();
        let mut reached = self.roots.clone();
        // Links may form cycles between traces; each span is entered once.
        while let Some(index) = stack.pop() {
            for successor in next.get(&index).into_iter().flatten() {
                if reached.insert(*successor) {
                    stack.push(*successor);
                }
            }
        }
        self.spans = reached.into_iter().collect();
        sort_by_start(traces, &mut self.spans);
    }

    /// For each span, its children and the spans that link to it.
    fn successors(&self, traces: &TraceSet) -> HashMap<usize, Vec<usize>> {
        let mut next: HashMap<usize, Vec<usize>> = HashMap::new();
        for index in &self.spans {
            let span = &traces.spans[*index];
            let linked =
                span.links.iter().filter_map(|link| self.index_of(link.trace_id, link.span_id));

            // A link to a later span names work that this one waited for.
            let linked = linked.filter(|source| traces.spans[*source].start_ns <= span.start_ns);
            for before in self.parent_of(span).into_iter().chain(linked) {
                next.entry(before).or_default().push(*index);
            }
        }
        next
    }
}

/// Sorts by start, then by ids.
fn sort_by_start(traces: &TraceSet, spans: &mut [usize]) {
    let ids = |index: usize| (traces.spans[index].trace_id, traces.spans[index].span_id);
    // Sort with the start times inline, to avoid dereferencing a span per comparison.
    let mut starts: Vec<(u64, usize)> =
        spans.iter().map(|index| (traces.spans[*index].start_ns, *index)).collect();
    starts.sort_by(|a, b| a.0.cmp(&b.0).then_with(|| ids(a.1).cmp(&ids(b.1))));
    for (slot, (_, index)) in spans.iter_mut().zip(starts) {
        *slot = index;
    }
}

fn span_key(all: &[Span], index: u32) -> (TraceId, SpanId) {
    let span = &all[index as usize];
    (span.trace_id, span.span_id)
}

/// Names a few traces that are there, so that the right id can be copied.
fn trace_not_found(traces: &TraceSet, trace_id: TraceId) -> FromTraceError {
    let known: BTreeSet<TraceId> = traces.spans.iter().map(|span| span.trace_id).collect();
    FromTraceError::TraceNotFound {
        trace_id: trace_id.to_string(),
        traces: known.len(),
        known: known.iter().take(5).map(TraceId::to_string).collect(),
    }
}
