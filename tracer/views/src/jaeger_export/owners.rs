//! Assigns recorded spans to the request that they are drawn with.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::conventions::OWNER;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::Key;
use raftlens_model::{Span, TraceId};

type Map<K, V> = HashMap<K, V, RandomState>;

/// Maps each span to the root span of its request. Spans of other programs have none.
pub(super) struct Owners {
    of: Vec<Option<usize>>,
    /// The root spans of requests other than reads.
    pub(super) others: Vec<usize>,
}

impl Owners {
    /// Assigns to each read the spans that it caused, and other store traces to their root span.
    pub(super) fn new(assembly: &Assembly<'_>, reads: &[usize]) -> Owners {
        let mut owners =
            Owners { of: vec![None; assembly.traces().spans.len()], others: Vec::new() };
        let roots: HashSet<usize, RandomState> = reads.iter().copied().collect();
        for read in reads {
            owners.assign(assembly, *read, &roots);
        }
        owners.assign_rest(assembly, reads);
        owners
    }

    /// The request that a span is drawn with.
    pub(super) fn owner(&self, span: usize) -> Option<usize> {
        self.of.get(span).copied().flatten()
    }

    /// Groups the recorded spans by request.
    pub(super) fn spans<'a>(&self, recorded: &'a [Span]) -> Map<usize, Vec<&'a Span>> {
        let mut spans: Map<usize, Vec<&'a Span>> = HashMap::default();
        for (span, owner) in recorded.iter().zip(&self.of) {
            if let Some(root) = owner {
                spans.entry(*root).or_default().push(span);
            }
        }
        spans
    }

    /// Assigns to a read the spans of its trace that are reachable through children and handoffs,
    /// stopping at other reads.
    fn assign(
        &mut self,
        assembly: &Assembly<'_>,
        root: usize,
        roots: &HashSet<usize, RandomState>,
    ) {
        let trace = trace_of(assembly, root);
        let mut open = vec![root];
        while let Some(at) = open.pop() {
            let is_other = at != root && roots.contains(&at);
            let Some(owner) = self.of.get_mut(at) else { continue };
            if owner.is_some() || is_other || trace_of(assembly, at) != trace {
                continue;
            }
            *owner = Some(root);
            open.extend(assembly.children(at));
            open.extend(assembly.followers(at).iter().map(|hand_over| hand_over.to));
        }
    }

    /// Assigns the spans that no read reaches.
    ///
    /// In a trace with a read, these are its callers and their other work, which stay unchanged,
    /// and parts of the read whose parent was not recorded. Any other trace may be a request of
    /// another kind.
    fn assign_rest(&mut self, assembly: &Assembly<'_>, reads: &[usize]) {
        let mut read_of: Map<TraceId, usize> = HashMap::default();
        let mut callers: HashSet<usize, RandomState> = HashSet::default();
        for read in reads {
            if let Some(trace) = trace_of(assembly, *read) {
                read_of.entry(trace).or_insert(*read);
            }
            callers.insert(top(assembly, *read));
        }
        let spans = &assembly.traces().spans;
        let has_store = |span: &&Span| span.attribute(Key::Store.as_str()).is_some();
        let of_stores: HashSet<TraceId, RandomState> =
            spans.iter().filter(has_store).map(|span| span.trace_id).collect();
        // Parentless spans are sorted by start time, so the first of a trace caused the others.
        let mut first: Map<TraceId, Option<usize>> = HashMap::default();
        for at in assembly.tops() {
            let Some(span) = spans.get(*at) else { continue };
            if read_of.contains_key(&span.trace_id) || !of_stores.contains(&span.trace_id) {
                continue;
            }
            first.entry(span.trace_id).or_insert_with(|| {
                // A trace that another program started stays unchanged.
                let is_own = span.attribute(OWNER).is_some();
                self.others.extend(is_own.then_some(*at));
                is_own.then_some(*at)
            });
        }
        for (at, span) in spans.iter().enumerate() {
            let owner = match read_of.get(&span.trace_id) {
                Some(read) => (!callers.contains(&top(assembly, at))).then_some(*read),
                None => first.get(&span.trace_id).copied().flatten(),
            };
            if let Some(slot) = self.of.get_mut(at).filter(|slot| slot.is_none()) {
                *slot = owner;
            }
        }
    }
}

fn trace_of(assembly: &Assembly<'_>, at: usize) -> Option<TraceId> {
    assembly.traces().spans.get(at).map(|span| span.trace_id)
}

/// The outermost caller of a span.
fn top(assembly: &Assembly<'_>, mut at: usize) -> usize {
    while let Some(parent) = assembly.parent(at) {
        at = parent;
    }
    at
}
