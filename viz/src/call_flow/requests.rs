//! The diagnosis of any program's requests: shares of the time and a finding, on their calling contexts.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftlens_analysis::internal::attribution::{
    StepKind, budgeted_steps, is_one_way_task, is_read, is_store_span,
};
use raftlens_analysis::internal::results::wait_label;
use raftlens_graph::internal::{ContextId, RootOperation, Scope, SpanContexts, TreeChart};
use raftlens_model::internal::assemble::Assembly;
use raftlens_render::internal::{Distribution, PlotKind};
use raftlens_tracer::analysis::{ComponentPart, Finding};
use raftlens_tracer::model::TraceId;

use super::own_nodes::own_nodes;
use super::program::{ProgramFlow, finished};
use super::read_calls::Reads;
use super::{CallFlow, CallFlowError, CallFlowOptions, distribution, finding};

/// The calling contexts of a program, with what an analysis adds to them.
pub(super) struct RequestFlow<'a> {
    finding: Option<&'a Finding>,
    pub(super) program: ProgramFlow,
    /// Whether the user has chosen the root span.
    is_part: bool,
    /// The contexts of the finding's own spans, the worst first.
    marked: Vec<ContextId>,
    /// The plot of the calls in those contexts.
    pub(super) distribution: Option<Distribution>,
    /// The context of the request that blocked the finding's example.
    culprit: Option<ContextId>,
    /// The context and the trace of each span, if the options ask for them.
    traces: Option<Vec<(ContextId, TraceId)>>,
}

impl<'a> RequestFlow<'a> {
    pub(super) fn new(finding: Option<&'a Finding>, options: &CallFlowOptions) -> Self {
        RequestFlow {
            finding,
            program: ProgramFlow::new(options),
            is_part: options.spans.root.is_some(),
            marked: Vec::new(),
            distribution: None,
            culprit: None,
            traces: options.lists_traces.then(Vec::new),
        }
    }

    /// Adds a whole input. `assembly` has the repairs of the analysis, but a chart has the recorded calls.
    pub(super) fn add(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) -> SpanContexts {
        let traces = assembly.traces();
        let contexts = self.program.tree.add(&Assembly::new(traces), scope);
        let context_of = |at: usize| contexts.get(at);

        self.add_shares(assembly, scope, &context_of);
        if scope.spans.iter().any(|at| is_read(&traces.spans[*at])) {
            self.program.add_stages(traces, scope, &context_of);
        }
        self.find_named(assembly, scope, &context_of);
        if let Some(listed) = &mut self.traces {
            let of_span = |at: &usize| Some((context_of(*at)?, traces.spans[*at].trace_id));
            listed.extend(scope.spans.iter().filter_map(of_span));
        }
        contexts
    }

    /// Builds the graph with one node for each operation, for a chart that names its nodes.
    pub(super) fn fold(
        self,
        assembly: &Assembly<'_>,
        contexts: &SpanContexts,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let mut fold = self.program.tree.fold(assembly, contexts);
        if let Some(finding) = self.finding {
            let node_of = |id: &ContextId| fold.nodes.get(id).copied();
            let (marked, culprit) = (
                self.marked.iter().filter_map(node_of).collect(),
                self.culprit.as_ref().and_then(node_of),
            );
            finding::mark(&mut fold.graph, finding, marked, culprit);
        }

        let mut graph = fold.select(&options.spans)?;
        let finding = self.finding.filter(|_| !graph.emphasis.finding_nodes.is_empty());
        finding::describe(&mut graph, finding, options, None);
        options.collapse(&graph)
    }

    /// Adds some Raft reads or writes, and nothing else.
    pub(super) fn add_reads(&mut self, reads: Reads<'_>, options: &CallFlowOptions) {
        let spans = &reads.assembly.traces().spans;
        self.program.expect_reads(options);
        let mut roots = self.program.add_reads(reads);

        // A finding is about one wait of its requests, or else about the whole of them.
        let Some(finding) = self.finding else { return };
        let affected: foldhash::HashSet<_> = finding.requests.iter().collect();
        roots.retain(|(at, _)| affected.contains(&spans[*at].trace_id));

        let tree = &self.program.tree;
        let wait_of =
            |root| finding.store().wait_state.and_then(|it| tree.wait_of(root, wait_label(it)));
        let roots = BTreeSet::from_iter(roots.into_iter().map(|(_, root)| root));
        let named = roots.into_iter().map(|root| wait_of(root).unwrap_or(root));
        self.marked.extend(named.min_by_key(|id| Reverse(tree.total_time_ns(*id))));
    }

    /// Adds the critical path of each request.
    fn add_shares(
        &mut self,
        assembly: &Assembly<'_>,
        scope: &Scope<'_>,
        context_of: ContextOf<'_>,
    ) {
        let tree = &mut self.program.tree;

        // A part of a request has its own time alone, without the consumers that link to it.
        let mut roots = request_roots(assembly, scope, &|at| context_of(at).is_some());
        if self.is_part {
            roots.retain(|at| context_of(*at).is_some_and(|id| tree.is_root(id)));
        }

        for root in &roots {
            for step in budgeted_steps(assembly, *root) {
                let is_before = step.doing != StepKind::Running;
                tree.add_path_time(context_of(step.span), step.duration_ns(), is_before);
            }
        }
    }

    /// Finds the contexts of the finding.
    pub(super) fn find_named(
        &mut self,
        assembly: &Assembly<'_>,
        scope: &Scope<'_>,
        context_of: ContextOf<'_>,
    ) {
        // A finding on a Raft store is about a wait of whole reads, which a chart of other requests does not have.
        let Some(finding) = self.finding.filter(|finding| !finding.is_on_store()) else { return };
        self.culprit = finding::culprit(finding, assembly, scope).and_then(context_of);

        let mut found = finding::named_spans(finding, assembly, scope);
        self.marked = own_nodes(finding, assembly, &found, context_of);

        // A plot of failures also has the contexts in which the calls succeed.
        if !finding.is_counted() {
            let own = BTreeSet::from_iter(&self.marked);
            found.retain(|at| context_of(*at).is_some_and(|id| own.contains(&id)));
        }
        self.marked.truncate(finding::MAX_MARKED);

        let calls = Vec::from_iter(distribution::calls(finding, assembly, &found));
        self.distribution = distribution::of_calls(finding, &calls);
    }

    /// Grows the chart. `operations` returns all root operations, and is called only if some are not drawn.
    pub(super) fn finish(
        self,
        options: &CallFlowOptions,
        operations: impl FnOnce() -> Vec<RootOperation>,
    ) -> Result<CallFlow, CallFlowError> {
        let marked = &self.marked;
        let finding = self.finding.filter(|_| !marked.is_empty());
        let limits = self.program.limits(options, self.pinned());
        let distribution = self.distribution.filter(|_| finding.is_some());

        let describe = |chart: &mut TreeChart| {
            if let Some(finding) = finding {
                let nodes = marked.iter().map(|id| chart.nodes[id]).collect();
                let culprit = self.culprit.and_then(|id| chart.nodes.get(&id).copied());
                chart.graph.emphasis.clear_main_path();
                if finding.is_on_store() {
                    finding::mark_store_node(&mut chart.graph, chart.nodes[&marked[0]], finding);
                } else {
                    finding::mark(&mut chart.graph, finding, nodes, culprit);
                }
            }

            // Any plot takes the same room, so the samples are not copied for each size that is tried.
            let empty = |_| Distribution {
                title: String::new(),
                kind: PlotKind::OverTime,
                series: Default::default(),
            };
            finding::describe(&mut chart.graph, finding, options, distribution.as_ref().map(empty));
        };

        let mut chart = self.program.tree.chart(&limits, &describe)?;
        if let Some(report) = &mut chart.graph.annotations.report {
            report.distribution = distribution;
        }

        let mut traces = vec![Vec::new(); chart.graph.node_count()];
        for (context, trace) in self.traces.into_iter().flatten() {
            if let Some(node) = chart.nodes.get(&context) {
                traces[node.index()].push(trace);
            }
        }
        Ok(CallFlow { traces, ..finished(chart, options, operations) })
    }

    /// Returns the contexts that a finding needs.
    fn pinned(&self) -> Vec<ContextId> {
        let (tree, marked) = (&self.program.tree, &self.marked);
        let mut pinned = marked.to_vec();
        if !marked.is_empty() {
            pinned.extend(self.culprit);
        }

        // Time in transit lies on the edge to the server span.
        if self.finding.is_some_and(|finding| finding.component.part == ComponentPart::Transit) {
            let largest =
                |id: &ContextId| tree.callees_of(*id).max_by_key(|id| tree.total_time_ns(*id));
            pinned.extend(marked.iter().filter_map(largest));
        }
        pinned
    }
}

/// Returns the context of a span, if that is selected.
type ContextOf<'a> = &'a dyn Fn(usize) -> Option<ContextId>;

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
            !(assembly.is_handed_over(**at) || is_one_way_task(assembly, **at))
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
