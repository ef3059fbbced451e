//! The spans of one request in breadth-first order, with their time on the critical path.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::SpanKind;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

use crate::account::critical_path::{CriticalPath, StepKind};
use crate::account::waits::InferredWait;
use crate::prepare::attributes::NONE;

/// A span of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node {
    /// The index into the span set.
    pub(crate) span: usize,
    /// The parent's index in the request; [`NONE`] without one.
    pub(super) parent: u32,
    /// The children are adjacent, in order of their start.
    pub(super) first_child: u32,
    pub(super) child_count: u32,
    /// Self time on the critical path, in nanoseconds.
    pub(crate) own_ns: u64,
    /// The same including all descendants, and the pauses before them.
    pub(crate) path_ns: u64,
    /// The operation id, which the caller assigns.
    pub(crate) operation: u32,
}

/// Time on the critical path in which one span had ended and the next one had not started.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pause {
    /// The spans on either side, as indices into [`Request::spans`].
    pub(crate) after: usize,
    pub(crate) before: usize,
    pub(crate) ns: u64,
}

/// The span tree of a request.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) duration_ns: u64,
    /// Parents come before their children.
    pub(crate) spans: Vec<Node>,
    /// The waits that its critical path follows without a parent or a link.
    pub(crate) waits: Vec<InferredWait>,
    /// In order of time.
    pub(crate) pauses: Vec<Pause>,
    /// Maps indices of the span set to indices of `spans`.
    places: HashMap<u32, u32, RandomState>,
}

impl Request {
    /// Collects the descendants of the root of `path`, and the spans that links put on the path.
    pub(crate) fn new<S: SpanSet>(assembly: &Assembly<'_, S>, path: &CriticalPath) -> Self {
        /// The largest capacity that a hash table of 32 slots has.
        const TYPICAL_SPANS: usize = 28;
        let mut request = Request {
            duration_ns: path.duration_ns(),
            spans: Vec::with_capacity(TYPICAL_SPANS),
            waits: Vec::new(),
            pauses: Vec::new(),
            places: HashMap::with_capacity_and_hasher(TYPICAL_SPANS, RandomState::default()),
        };
        request.add_subtree(assembly, path.root);
        for step in &path.steps {
            let (at, ns) = (request.place_or_add(assembly, step.span), step.duration_ns());
            match step.doing {
                StepKind::Running => request.spans[at].own_ns += ns,
                StepKind::HandedOver { from } => {
                    let after = request.place_or_add(assembly, from);
                    request.spans[at].path_ns += ns;
                    request.pauses.push(Pause { after, before: at, ns });
                }
            }
        }
        for at in (0..request.spans.len()).rev() {
            let node = &mut request.spans[at];
            node.path_ns += node.own_ns;
            let Node { parent, path_ns, .. } = *node;
            if let Some(parent) = request.spans.get_mut(parent as usize) {
                parent.path_ns += path_ns;
            }
        }
        request
    }

    pub(crate) fn with_waits(self, waits: Vec<InferredWait>) -> Self {
        Request { waits, ..self }
    }

    /// Returns the index in the request of a span of the set, which it adds if that is new.
    fn place_or_add<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, span: usize) -> usize {
        self.place(span).unwrap_or_else(|| {
            let at = self.spans.len();
            self.add_subtree(assembly, span);
            at
        })
    }

    fn add_subtree<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, top: usize) {
        let kind = |span: usize| assembly.traces().view(span).map(SpanView::kind);
        let mut at = self.spans.len();
        self.add(top, NONE);
        while let Some(node) = self.spans.get(at).copied() {
            let first_child = self.spans.len() as u32;
            // A consumer of the same trace may have a link to its producer in place of a parent.
            let consumers =
                assembly.followers(node.span).iter().map(|link| link.to).filter(|to| {
                    kind(*to) == Some(SpanKind::Consumer) && assembly.is_handed_over(*to)
                });
            for child in assembly.children(node.span).iter().copied().chain(consumers) {
                if self.place(child).is_none() {
                    self.add(child, at as u32);
                }
            }
            let child_count = self.spans.len() as u32 - first_child;
            self.spans[at] = Node { first_child, child_count, ..node };
            at += 1;
        }
    }

    fn add(&mut self, span: usize, parent: u32) {
        self.places.insert(span as u32, self.spans.len() as u32);
        let (first_child, child_count, own_ns, path_ns, operation) = (0, 0, 0, 0, NONE);
        self.spans.push(Node {
            span,
            parent,
            first_child,
            child_count,
            own_ns,
            path_ns,
            operation,
        });
    }

    /// Returns the index in the request of a span of the set.
    pub(crate) fn place(&self, span: usize) -> Option<usize> {
        self.places.get(&(span as u32)).map(|at| *at as usize)
    }

    /// Returns the children of a node, earliest first.
    pub(crate) fn children(&self, at: usize) -> &[Node] {
        self.spans.get(at).map_or(&[], |node| self.children_of(node))
    }

    /// The same for the node itself.
    pub(crate) fn children_of(&self, node: &Node) -> &[Node] {
        let first = node.first_child as usize;
        self.spans.get(first..first + node.child_count as usize).unwrap_or_default()
    }

    /// Returns the index of a node's parent.
    pub(crate) fn parent(&self, at: usize) -> Option<usize> {
        self.spans.get(at).filter(|node| node.parent != NONE).map(|node| node.parent as usize)
    }
}

/// Returns a span's self time on the path within an interval, in nanoseconds.
pub(crate) fn running_ns(path: &CriticalPath, span: usize, interval: Range<u64>) -> u64 {
    let steps =
        path.steps.iter().filter(|step| step.span == span && step.doing == StepKind::Running);
    steps
        .map(|step| step.to_ns.min(interval.end).saturating_sub(step.from_ns.max(interval.start)))
        .sum()
}
