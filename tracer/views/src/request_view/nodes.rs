//! Merges the spans of a request into a call tree, with one node per operation and caller.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::{CriticalPath, StepKind};
use raftlens_analysis::internal::prepare::service_of;
use raftlens_formats::internal::format::enclosed;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, SpanKind};

/// A wrapper leaves less than 1/N of its parent uncovered, and has less than 1/N as self time.
const WRAPPER_DIVISOR: u64 = 10;

/// The spans of one operation under one node.
#[derive(Default)]
pub(super) struct SpanTreeNode<'a> {
    pub(super) spans: Vec<usize>,
    pub(super) service: &'a str,
    pub(super) name: String,
    /// Sums over its spans, in nanoseconds. The last two include those of its wrappers.
    pub(super) total_ns: u64,
    pub(super) self_ns: u64,
    pub(super) critical_ns: u64,
    /// The pauses before its spans on the critical path, in nanoseconds.
    pub(super) paused_ns: u64,
    /// The number of its spans that failed.
    pub(super) failed: usize,
    /// The levels of middleware that were merged into it, and their spans.
    pub(super) wrappers: usize,
    pub(super) wrapper_spans: Vec<usize>,
    /// The root is its own parent.
    pub(super) parent: usize,
    /// By start time.
    pub(super) children: Vec<usize>,
}

/// A call tree under construction.
pub(super) struct Nodes<'a> {
    /// The root comes first, and parents before their children.
    pub(super) all: Vec<SpanTreeNode<'a>>,
    assembly: &'a Assembly<'a>,
    /// For each span on the path, its own time and that of the pauses before it, in nanoseconds.
    times: HashMap<usize, [u64; 2], RandomState>,
    /// Links can form cycles.
    seen: HashSet<usize, RandomState>,
}

/// Whether `jaeger_export` drew the span. Such spans are nested waits, and their names have no IDs.
fn is_drawn(span: &Span) -> bool {
    *span.scope_name == *enclosed::SCOPE
}

impl<'a> Nodes<'a> {
    pub(super) fn new(
        assembly: &'a Assembly<'a>,
        path: &CriticalPath,
        merges_wrappers: bool,
    ) -> Self {
        let mut times: HashMap<usize, [u64; 2], RandomState> = HashMap::default();
        for step in &path.steps {
            let is_pause = step.doing != StepKind::Running;
            times.entry(step.span).or_default()[usize::from(is_pause)] += step.duration_ns();
        }

        let seen = HashSet::from_iter([path.root]);
        let mut nodes = Nodes { all: Vec::new(), assembly, times, seen };
        let Some(root) = assembly.traces().spans.get(path.root) else { return nodes };
        nodes.all = nodes.group(vec![path.root]);

        let mut next = 0;
        while next < nodes.all.len() {
            nodes.expand(next, merges_wrappers && !is_drawn(root));
            next += 1;
        }
        nodes
    }

    fn span(&self, at: usize) -> &'a Span {
        &self.assembly.traces().spans[at]
    }

    /// Returns a node for each operation among `spans`.
    fn group(&self, mut spans: Vec<usize>) -> Vec<SpanTreeNode<'a>> {
        spans.sort_by(|a, b| self.assembly.compare(*a, *b));
        let mut nodes: Vec<SpanTreeNode<'a>> = Vec::new();
        let mut known: HashMap<(&str, String), usize, RandomState> = HashMap::default();

        for at in spans {
            let span = self.span(at);
            let service = service_of(self.assembly.traces(), span.resource);
            let name = span.operation().to_string();
            let without_ids = shape(&name).filter(|_| !is_drawn(span)).unwrap_or(name.clone());

            let place = *known.entry((service, without_ids.clone())).or_insert(nodes.len());
            if place == nodes.len() {
                nodes.push(SpanTreeNode { service, name: name.clone(), ..SpanTreeNode::default() });
            }

            // A node keeps the IDs in its name for as long as all its spans have the same.
            let node = &mut nodes[place];
            if node.name != name {
                node.name = without_ids;
            }

            let [critical_ns, paused_ns] = self.times.get(&at).copied().unwrap_or_default();
            node.spans.push(at);
            node.total_ns = node.total_ns.saturating_add(span.duration_ns());
            node.self_ns = node.self_ns.saturating_add(self.assembly.self_ns(at));
            node.critical_ns += critical_ns;
            node.paused_ns += paused_ns;
            node.failed += usize::from(span.has_failed());
        }
        nodes
    }

    /// Returns the nodes of what some spans called or handed off.
    fn callees(&mut self, spans: &[usize]) -> Vec<SpanTreeNode<'a>> {
        let assembly = self.assembly;
        let mut below: Vec<usize> = Vec::new();
        for at in spans {
            let followers = assembly.followers(*at).iter().map(|link| link.to).filter(|to| {
                assembly.is_handed_over(*to) && self.span(*to).trace_id == self.span(*at).trace_id
            });
            below.extend(assembly.children(*at).iter().copied().chain(followers));
        }

        below.retain(|at| self.seen.insert(*at));
        self.group(below)
    }

    /// Whether `child` only passes the time of `parent` on, as middleware does.
    fn is_wrapper(&self, parent: &SpanTreeNode<'_>, child: &SpanTreeNode<'_>) -> bool {
        let is_plain = |at: &usize| {
            self.span(*at).kind == SpanKind::Internal && !self.assembly.has_inferred_parent(*at)
        };
        // A row of its own says that it is another task.
        if child.spans.iter().any(|at| self.assembly.traces().spans[*at].polls().is_spawned) {
            return false;
        }

        let slack_ns = parent.total_ns / WRAPPER_DIVISOR;
        let [parent_end_ns, child_end_ns] =
            [parent, child].map(|node| self.span(node.spans[0]).end_ns);

        child.service == parent.service
            && child_end_ns <= parent_end_ns.saturating_add(slack_ns)
            && child.spans.len() == parent.spans.len()
            && parent.total_ns.abs_diff(child.total_ns) < slack_ns
            && child.self_ns < slack_ns
            && child.failed == 0
            && child.spans.iter().all(is_plain)
    }

    /// Adds the children of a node, and merges its wrappers into it.
    fn expand(&mut self, at: usize, merges_wrappers: bool) {
        let mut open = self.callees(&self.all[at].spans.clone());
        let mut children = Vec::new();

        while let Some(child) = open.pop() {
            if !merges_wrappers || !self.is_wrapper(&self.all[at], &child) {
                children.push(SpanTreeNode { parent: at, ..child });
                continue;
            }

            open.extend(self.callees(&child.spans));
            let node = &mut self.all[at];
            node.wrappers += 1;
            node.wrapper_spans.extend(child.spans);
            node.self_ns = node.self_ns.saturating_add(child.self_ns);
            node.critical_ns += child.critical_ns;
        }

        children.sort_by(|a, b| self.assembly.compare(a.spans[0], b.spans[0]));
        let first = self.all.len();
        self.all.append(&mut children);
        self.all[at].children = (first..self.all.len()).collect();
    }
}
