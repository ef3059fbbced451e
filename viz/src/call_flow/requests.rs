//! The call flow of any program's requests: their calling contexts, with shares of the time and a finding.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::internal::{
    ContextId, ContextTree, Distribution, Limits, PlotKind, Scope, TreeChart, graph_of_scope,
};
use raftlens_graph::{FlowGraph, NodeId, Options, RootOperation};
use raftlens_tracer::analysis::spans::{
    StepKind, budgeted_time, is_read, is_store_span, request_path,
};
use raftlens_tracer::analysis::{Finding, Part};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::operation_names::is_name_of;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::view::SpanView as _;

use super::read_stages::is_stage;
use super::{CallFlow, CallFlowError, CallFlowOptions, Drawn, distribution, finding};

/// A further node of a finding's operation is marked from 1/N of the time of the first: an order of magnitude.
const MARKED_DIVISOR: u128 = 10;

/// Builds the call flow from chunks of complete traces.
pub(super) struct RequestFlow<'a> {
    finding: Option<&'a Finding>,
    tree: ContextTree,
    /// Whether the user has chosen the root span.
    is_part: bool,
    requests: usize,
    /// The queue waits outside the critical paths, in nanoseconds, by the context of the consumer.
    late_ns: BTreeMap<Option<ContextId>, u64>,
    named: Option<NamedCalls>,
    /// The context of the request that blocked the finding's example.
    culprit: Option<ContextId>,
    /// The contexts of the stages of Raft reads, with their number of spans, by span name.
    stages: BTreeMap<String, BTreeMap<ContextId, u64>>,
}

/// The calls that a finding names.
#[derive(Default)]
struct NamedCalls {
    /// The rule that found them; see [`finding::named_spans`].
    rule: usize,
    contexts: BTreeSet<ContextId>,
    /// Those of them in which a call failed.
    failed: BTreeSet<ContextId>,
    calls: Vec<distribution::Call>,
}

impl<'a> RequestFlow<'a> {
    /// A finding on a Raft store is about a wait of whole reads, which this chart does not have.
    pub(super) fn new(finding: Option<&'a Finding>, options: &Options) -> Self {
        RequestFlow {
            finding: finding.filter(|finding| !finding.is_on_store()),
            tree: ContextTree::default(),
            is_part: options.root.is_some(),
            requests: 0,
            late_ns: BTreeMap::new(),
            named: None,
            culprit: None,
            stages: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) {
        let spans = &assembly.traces().spans;
        let contexts = self.tree.add(assembly, scope);

        // A part of a request has its own time alone, without the consumers that link to it.
        let mut roots = request_roots(assembly, scope, &|at| contexts.get(at).is_some());
        if self.is_part {
            roots.retain(|at| contexts.get(*at).is_some_and(|id| self.tree.is_root(id)));
        }

        self.requests += roots.len();
        for root in roots {
            let (steps, late) = budgeted_time(assembly, root);
            for step in steps {
                let is_before = step.doing != StepKind::Running;
                self.tree.add_path_time(contexts.get(step.span), step.duration_ns(), is_before);
            }
            if let Some(late) = late.filter(|_| !self.is_part) {
                let sum = self.late_ns.entry(contexts.get(late.consumer)).or_default();
                *sum = sum.saturating_add(late.ns);
            }
        }

        if scope.spans.iter().any(|at| is_read(&spans[*at])) {
            for at in scope.spans.iter().filter(|at| is_stage(&spans[**at])) {
                let counts = self.stages.entry(spans[*at].name.to_string()).or_default();
                *counts.entry(contexts.get(*at).unwrap_or(0)).or_default() += 1;
            }
        }

        let Some(finding) = self.finding else { return };
        self.culprit =
            self.culprit.or_else(|| contexts.get(finding::culprit(finding, assembly, scope)?));

        // The first rule that any chunk meets counts.
        let (rule, found) = finding::named_spans(finding, assembly, scope);
        self.named.take_if(|named| rule < named.rule);
        let named = self.named.get_or_insert_with(|| NamedCalls { rule, ..NamedCalls::default() });
        if rule == named.rule {
            named.contexts.extend(found.iter().filter_map(|at| contexts.get(*at)));
            let failed = found.iter().filter(|at| spans[**at].has_failed());
            named.failed.extend(failed.filter_map(|at| contexts.get(*at)));
            named.calls.extend(distribution::calls(finding, assembly, &found));
        }
    }

    /// Grows the chart. `operations` returns all root operations, and is called only if some are not drawn.
    pub(super) fn finish(
        mut self,
        options: &CallFlowOptions,
        operations: impl FnOnce() -> Vec<RootOperation>,
    ) -> Result<CallFlow, CallFlowError> {
        // The budget of `slow` counts these waits. `explain`, which describes a single request, does not.
        if self.requests > 1 {
            self.late_ns.iter().for_each(|(id, ns)| self.tree.add_path_time(*id, *ns, true));
        }

        let named = self.named.take().unwrap_or_default();
        let finding = self.finding.filter(|_| !named.contexts.is_empty());
        let distribution =
            finding.and_then(|finding| distribution::of_calls(finding, &named.calls));

        // An operation may fail below one caller and succeed below another.
        let is_about_failures =
            finding.is_some_and(Finding::is_counted) && !named.failed.is_empty();
        let mut marked =
            Vec::from_iter(if is_about_failures { named.failed } else { named.contexts });
        marked.order_by_key(|id| Reverse(self.tree.total_time_ns(*id)));
        marked.truncate(finding::MAX_MARKED);

        // The same operation may also be fast below another caller.
        if let Some(first) = marked.first().filter(|_| !is_about_failures) {
            let least_ns = self.tree.total_time_ns(*first) / MARKED_DIVISOR;
            marked.retain(|id| self.tree.total_time_ns(*id) >= least_ns);
        }

        let limits = Limits {
            max_nodes: options.max_nodes,
            max_depth: options.max_depth,
            expand: options.expand.clone(),
            pinned: self.pinned(&marked),
        };
        let describe = |chart: &mut TreeChart| {
            if let Some(finding) = finding {
                let nodes = marked.iter().map(|id| chart.nodes[id]).collect();
                let culprit = self.culprit.and_then(|id| chart.nodes.get(&id).copied());
                chart.graph.emphasis.main_targets.clear();
                finding::mark(&mut chart.graph, finding, nodes, culprit);
            }

            // Any plot takes the same room, so the samples are not copied for each size that is tried.
            let empty = |_| Distribution {
                title: String::new(),
                kind: PlotKind::OverTime,
                series: Default::default(),
            };
            finding::describe(&mut chart.graph, finding, options, distribution.as_ref().map(empty));
        };

        let mut chart = self.tree.chart(&limits, &describe)?;
        if let Some(report) = &mut chart.graph.annotations.report {
            report.distribution = distribution;
        }

        let drawn = match &chart.roots[..] {
            _ if chart.other_roots > 0 && options.spans.root.is_none() => {
                drawn_operations(&chart, operations())
            }
            [(_, name)] if chart.workers > 0 => {
                Drawn::Run { name: name.clone(), workers: chart.workers as usize }
            }
            _ => Drawn::All,
        };
        Ok(CallFlow { graph: chart.graph, drawn, full_node_count: self.tree.node_count() })
    }

    /// Returns the contexts that a finding needs, and the most frequent one of each stage.
    fn pinned(&self, marked: &[ContextId]) -> Vec<ContextId> {
        let mut pinned = marked.to_vec();
        if !marked.is_empty() {
            pinned.extend(self.culprit);
        }

        // Time in transit lies on the edge to the server span.
        if self.finding.is_some_and(|finding| finding.component.part == Part::Transit) {
            let largest = |id: &ContextId| {
                self.tree.callees_of(*id).max_by_key(|id| self.tree.total_time_ns(*id))
            };
            pinned.extend(marked.iter().filter_map(largest));
        }

        for counts in self.stages.values() {
            pinned.extend(counts.iter().max_by_key(|(_, count)| **count).map(|(id, _)| *id));
        }
        pinned
    }
}

/// Lists the root operations, the drawn ones first.
fn drawn_operations(chart: &TreeChart, all: Vec<RootOperation>) -> Drawn {
    let is_drawn = |operation: &RootOperation| {
        chart.roots.iter().any(|(service, name)| {
            *service == operation.service && is_name_of(name, &operation.name)
        })
    };

    let (mut all, others): (Vec<_>, Vec<_>) = all.into_iter().partition(is_drawn);
    let drawn = all.len();
    if drawn == 0 || others.is_empty() {
        return Drawn::All;
    }
    all.extend(others);
    Drawn::Operations { all, drawn }
}

/// Builds the graph with one node per operation, for charts that name their nodes or compare two runs.
pub(super) fn by_operation(
    assembly: &Assembly<'_>,
    scope: &Scope<'_>,
    options: &Options,
    finding: Option<&Finding>,
) -> FlowGraph {
    let (mut graph, nodes) = graph_of_scope(assembly.traces(), options, scope);

    let roots = request_roots(assembly, scope, &|at| nodes.span_node(at).is_some());
    for step in roots.into_iter().flat_map(|root| request_path(assembly, root).0.steps) {
        graph.annotations.total_ns += u128::from(step.duration_ns());

        // The time of a message in transit belongs to neither of its ends.
        if let Some(id) = nodes.span_node(step.span).filter(|_| step.doing == StepKind::Running) {
            *graph.timings.path_ns.entry(id).or_default() += u128::from(step.duration_ns());
        }
    }

    if let Some(finding) = finding.filter(|finding| !finding.is_on_store()) {
        let named = finding::named_spans(finding, assembly, scope).1;
        let named = named.into_iter().filter_map(|at| nodes.span_node(at)).collect();
        let culprit = finding::culprit(finding, assembly, scope).and_then(|at| nodes.span_node(at));
        finding::mark(&mut graph, finding, named, culprit);
    }
    graph
}

/// Returns the root spans of the requests in `scope`, whose critical paths the report's budget counts.
fn request_roots(
    assembly: &Assembly<'_>,
    scope: &Scope<'_>,
    is_selected: &dyn Fn(usize) -> bool,
) -> Vec<usize> {
    let spans = &assembly.traces().spans;
    let is_root = |at: &&usize| match assembly.parent(**at) {
        Some(parent) => !is_selected(parent),
        None => {
            !assembly.is_handed_over(**at)
                || !assembly.follows(**at).iter().any(|link| is_selected(link.from))
        }
    };
    let mut roots: Vec<usize> = scope.spans.iter().filter(is_root).copied().collect();

    // Next to reads, the background work of a store is no request.
    if roots.iter().any(|at| is_read(&spans[*at])) {
        roots.retain(|at| is_read(&spans[*at]) || !is_store_span(&spans[*at]));
    }
    roots
}

/// Returns the graph with its nodes in depth-first order, and the callees of each in the order
/// of their calls. The layout keeps siblings in that order.
pub(super) fn in_time_order(graph: &FlowGraph) -> FlowGraph {
    let mut callees: Vec<Vec<(u128, NodeId)>> = vec![Vec::new(); graph.node_count()];
    let mut is_called = vec![false; graph.node_count()];
    for (id, from, to, edge) in graph.edges().filter(|(_, from, to, _)| from != to) {
        callees[from.index()].push((graph.mean_call_position(id).unwrap_or(0), to));
        is_called[to.index()] |= edge.via.as_deref() != Some("callback");
    }
    callees.iter_mut().for_each(|callees| callees.order());
    let mut open: Vec<NodeId> = graph.nodes().map(|(id, _)| id).collect();
    open.order_by_key(|id| Reverse((is_called[id.index()], *id)));
    let (mut order, mut is_seen) = (Vec::new(), vec![false; graph.node_count()]);
    while let Some(id) = open.pop() {
        if !std::mem::replace(&mut is_seen[id.index()], true) {
            order.push(id);
            open.extend(callees[id.index()].iter().rev().map(|(_, to)| *to));
        }
    }
    graph.subgraph(order.into_iter())
}
