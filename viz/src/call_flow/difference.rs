//! Shows a finding in the chart of the difference between two runs.

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::{Distribution, PlotKind, Scope};
use raftlens_tracer::analysis::spans::{assemble, is_read};
use raftlens_tracer::analysis::{Analysis, Finding};
use raftlens_tracer::model::TraceSet;

use super::requests::by_operation;
use super::{CallFlow, CallFlowError, CallFlowOptions, Drawn, distribution, finding};
use crate::call_flow::{Waits, retained_waits};

impl CallFlow {
    /// Marks `finding` in the `difference` of two `runs`. `later` is the analysis of the second.
    #[doc(hidden)]
    pub fn from_difference(
        difference: &FlowGraph,
        runs: [&TraceSet; 2],
        finding: &Finding,
        later: &Analysis,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        CallFlow::build_difference(difference, runs, finding, &retained_waits(later), options)
    }

    pub(crate) fn build_difference(
        difference: &FlowGraph,
        runs: [&TraceSet; 2],
        finding: &Finding,
        waits: Waits<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let distribution = before_and_after(runs, finding, options);
        if finding.is_on_store() {
            let mut flow = CallFlow::build(runs[1], std::slice::from_ref(finding), waits, options)?;
            flow.graph.annotations.report = None;
            finding::describe(&mut flow.graph, Some(finding), options, distribution);
            return Ok(flow);
        }
        let scope = Scope::new(runs[1], &options.spans, |_| true)?;
        let after = by_operation(&assemble(runs[1]), &scope, &options.spans, Some(finding));
        let mut graph = with_emphasis(difference, &after);
        finding::describe(&mut graph, Some(finding), options, distribution);
        let full_node_count = graph.node_count();
        Ok(CallFlow { graph: options.collapse(&graph)?, drawn: Drawn::All, full_node_count })
    }
}

/// Returns `difference` with the timings and the emphasis of `after`.
fn with_emphasis(difference: &FlowGraph, after: &FlowGraph) -> FlowGraph {
    let mut graph = difference.clone();
    graph.annotations.total_ns = after.annotations.total_ns;
    let mut old_ids = Vec::new();
    for (id, node) in difference.nodes() {
        let old_id = after.find(&node.owner, &node.identity);
        old_ids.push(old_id);
        if let Some(old_id) = old_id {
            graph.merge_node_data(id, after, old_id);
            graph.node_mut(id).note = after.node(old_id).note.clone().or_else(|| node.note.clone());
        }
    }
    for (id, from, to, edge) in difference.edges() {
        let Some((from, to)) = old_ids[from.index()].zip(old_ids[to.index()]) else { continue };
        if let Some(old_id) =
            after.edges_between(from, to).find(|old| after.edge(*old).kind == edge.kind)
        {
            graph.merge_edge_data(id, after, old_id);
        }
    }
    graph
}

/// Returns the latencies of the finding's calls in both runs.
fn before_and_after(
    runs: [&TraceSet; 2],
    finding: &Finding,
    options: &CallFlowOptions,
) -> Option<Distribution> {
    let is_on_store = finding.is_on_store();
    let mut samples = Vec::new();
    for (traces, is_after) in runs.into_iter().zip([false, true]) {
        let scope = Scope::new(traces, &options.spans, |_| true).ok()?;
        let assembly = assemble(traces);
        let named = match is_on_store {
            true => scope.spans.iter().copied().filter(|at| is_read(&traces.spans[*at])).collect(),
            false => finding::named_spans(finding, &assembly, &scope).1,
        };
        samples.extend(
            named.iter().map(|at| (distribution::measure(finding, &assembly, *at), is_after)),
        );
    }
    let title = if is_on_store { "read latency".to_owned() } else { distribution::title(finding) };
    let names = ["before", "after"].map(str::to_owned);
    let found = distribution::split(title, PlotKind::Histograms, names, samples.into_iter());
    found.filter(|found| found.series.iter().all(|series| !series.samples.is_empty()))
}
