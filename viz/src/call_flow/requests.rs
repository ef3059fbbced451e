//! The call flow of any service's requests: operations in time order, with their shares of the time.

use std::collections::{BTreeSet, HashSet};

use raftlens_graph::internal::{
    Distribution, GraphSum, NodeMap, Scope, apply_node_filter, is_legible, units,
};
use raftlens_graph::{DEFAULT_MAX_NODES, FlowGraph, FromTraceError, NodeId, Options};
use raftlens_tracer::analysis::Finding;
use raftlens_tracer::analysis::spans::{StepKind, is_read, is_store_span, request_path};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::TraceId;
use raftlens_tracer::sorting::Order as _;

use super::read_stages::is_stage;
use super::{CallFlowOptions, distribution, finding};

/// Minimum share of the time for which a node without edges is drawn.
const MIN_ISOLATED_SHARE: f64 = 0.1;
/// Maximum number of undrawn nodes that the legend names.
const MAX_NAMED: usize = 2;

/// The graph of all operations, before collapsing.
pub(super) struct RequestFlow {
    pub(super) graph: FlowGraph,
    /// The traces with a span that the finding names, and those that caused it.
    pub(super) affected_traces: HashSet<TraceId>,
    distribution: Option<Distribution>,
}

impl RequestFlow {
    /// Builds the graph of the spans in `scope`, with the nodes and edges of `finding` marked.
    pub(super) fn new(
        assembly: &Assembly<'_>,
        scope: &Scope<'_>,
        options: &Options,
        finding: Option<&Finding>,
    ) -> Result<RequestFlow, FromTraceError> {
        let mut sum = RequestSum::new(options, finding);
        sum.add(assembly, scope);
        sum.finish()
    }

    /// Sets the title, the subtitle and the plot.
    pub(super) fn describe(&mut self, finding: Option<&Finding>, options: &CallFlowOptions) {
        finding::describe(&mut self.graph, finding, options, self.distribution.take());
    }

    /// Whether all root operations can be drawn together. Next to a finding, others are drawn only
    /// if nothing has to be collapsed for them.
    pub(super) fn fits(&self, has_finding: bool, max_nodes: Option<usize>) -> bool {
        self.graph.node_count() <= max_nodes.unwrap_or(DEFAULT_MAX_NODES)
            && (!has_finding || max_nodes.is_some() || is_legible(&self.graph))
    }
}

/// Builds a [`RequestFlow`] from chunks of complete traces.
pub(super) struct RequestSum<'a> {
    options: &'a Options,
    finding: Option<&'a Finding>,
    sum: GraphSum,
    named: Option<NamedCalls>,
    /// The node of the request that blocked the finding's example.
    culprit: Option<NodeId>,
}

/// The calls that a finding names.
#[derive(Default)]
struct NamedCalls {
    /// The rule that found them; see [`finding::named_spans`].
    rule: usize,
    nodes: BTreeSet<NodeId>,
    traces: HashSet<TraceId>,
    calls: Vec<distribution::Call>,
}

impl<'a> RequestSum<'a> {
    pub(super) fn new(options: &'a Options, finding: Option<&'a Finding>) -> Self {
        RequestSum { options, finding, sum: GraphSum::default(), named: None, culprit: None }
    }

    pub(super) fn add(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) {
        let spans = &assembly.traces().spans;
        let nodes = self.sum.add(assembly.traces(), self.options, scope);
        add_shares(&mut self.sum.graph, assembly, scope, &nodes);
        if scope.spans.iter().any(|at| is_read(&spans[*at])) {
            let stages = scope.spans.iter().filter(|at| is_stage(&spans[**at]));
            self.sum.graph.emphasis.pinned.extend(stages.filter_map(|at| nodes.span_node(*at)));
        }

        let Some(finding) = self.finding.filter(|finding| !finding.is_on_store()) else { return };
        let is_culprit = |at: &&usize| {
            finding.culprits.first() == Some(&spans[**at].trace_id)
                && assembly.parent(**at).is_none()
        };
        self.culprit =
            self.culprit.or_else(|| nodes.span_node(*scope.spans.iter().find(is_culprit)?));

        // The first rule that any chunk meets counts.
        let (rule, found) = finding::named_spans(finding, assembly, scope);
        self.named.take_if(|named| rule < named.rule);
        let named = self.named.get_or_insert_with(|| NamedCalls { rule, ..NamedCalls::default() });
        if rule == named.rule {
            named.nodes.extend(found.iter().filter_map(|at| nodes.span_node(*at)));
            named.traces.extend(found.iter().map(|at| spans[*at].trace_id));
            named.calls.extend(distribution::calls(finding, assembly, &found));
        }
    }

    pub(super) fn finish(self) -> Result<RequestFlow, FromTraceError> {
        let mut graph = self.sum.graph;
        let (mut affected_traces, mut distribution) = (HashSet::new(), None);
        if let Some((finding, named)) = self.finding.zip(self.named) {
            finding::mark(&mut graph, finding, named.nodes, self.culprit);
            affected_traces = named.traces;
            affected_traces.extend(&finding.culprits);
            distribution = distribution::of_calls(finding, &named.calls);
        }

        let mut graph = apply_node_filter(graph, self.options)?;
        graph.add_wait_nodes();
        if let Some(finding) = self.finding.filter(|finding| finding.is_on_store()) {
            finding::mark_wait(&mut graph, finding);
        }
        Ok(RequestFlow { graph: in_time_order(&graph), affected_traces, distribution })
    }
}

/// Adds each node's time on the critical paths of the requests in `scope`, which is what the
/// report's budget counts.
fn add_shares(graph: &mut FlowGraph, assembly: &Assembly<'_>, scope: &Scope<'_>, nodes: &NodeMap) {
    let spans = &assembly.traces().spans;
    let is_drawn = |at: usize| nodes.span_node(at).is_some();
    let is_root = |at: &&usize| match assembly.parent(**at) {
        Some(parent) => !is_drawn(parent),
        None => {
            !assembly.is_handed_over(**at)
                || !assembly.follows(**at).iter().any(|link| is_drawn(link.from))
        }
    };
    let mut roots: Vec<usize> = scope.spans.iter().filter(is_root).copied().collect();
    // Next to reads, the background work of a store is no request.
    if roots.iter().any(|at| is_read(&spans[*at])) {
        roots.retain(|at| is_read(&spans[*at]) || !is_store_span(&spans[*at]));
    }
    let mut path_ns = vec![0_u128; graph.node_count()];
    for root in roots {
        for step in request_path(assembly, root).0.steps {
            graph.annotations.total_ns += u128::from(step.duration_ns());
            // The time of a message in transit belongs to neither of its ends.
            let span = &spans[step.span];
            let records_wait =
                || span.attributes.iter().any(|attribute| attribute.key.starts_with("wait."));
            let is_own = step.doing == StepKind::Running || is_stage(span) && records_wait();
            if let Some(id) = nodes.span_node(step.span).filter(|_| is_own) {
                path_ns[id.index()] += u128::from(step.duration_ns());
            }
        }
    }
    for (at, ns) in path_ns.into_iter().enumerate() {
        *graph.timings.path_ns.entry(NodeId::new(at)).or_default() += ns;
    }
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
    open.order_by_key(|id| std::cmp::Reverse((is_called[id.index()], *id)));
    let (mut order, mut is_seen) = (Vec::new(), vec![false; graph.node_count()]);
    while let Some(id) = open.pop() {
        if !std::mem::replace(&mut is_seen[id.index()], true) {
            order.push(id);
            open.extend(callees[id.index()].iter().rev().map(|(_, to)| *to));
        }
    }
    graph.subgraph(order.into_iter())
}

/// Moves the nodes that have no edge and little time, such as health checks, to the legend. A graph
/// without any edge is unchanged.
pub(super) fn without_isolated_nodes(graph: &FlowGraph, expand: &[String]) -> FlowGraph {
    let mut stays = vec![graph.edge_count() == 0 || !expand.is_empty(); graph.node_count()];
    for (_, from, to, _) in graph.edges() {
        (stays[from.index()], stays[to.index()]) = (true, true);
    }
    for (id, _) in graph.nodes() {
        stays[id.index()] |= graph.emphasis.is_pinned(id)
            || graph.failures(id) > 0
            || graph.time_share(id).is_some_and(|share| share >= MIN_ISOLATED_SHARE);
    }
    let mut connected =
        graph.subgraph(graph.nodes().map(|(id, _)| id).filter(|id| stays[id.index()]));
    let isolated = graph.nodes().filter(|(id, _)| !stays[id.index()]);
    let names: Vec<&str> = isolated.map(|(_, node)| node.title.as_str()).collect();
    if !names.is_empty() {
        let is_short = names.len() <= MAX_NAMED && names.iter().all(|name| name.len() <= 40);
        let what = match is_short {
            true => names.join(", "),
            false => units::pluralize(names.len(), "operation", "operations"),
        };
        connected.annotations.legend.push(format!("not drawn, no calls: {what}"));
    }
    connected
}
