//! The call flow of two runs: the chart of the later one, with what has changed and a finding.

use raftlens_analysis::internal::attribution::{assemble, attribute, is_read};
use raftlens_graph::internal::Scope;
use raftlens_model::internal::assemble::Assembly;
use raftlens_render::internal::{Distribution, PlotKind};
use raftlens_tracer::analysis::{Analysis, Finding};
use raftlens_tracer::model::TraceSet;

use super::read_map::ReadMap;
use super::reads::attributed;
use super::requests::RequestFlow;
use super::{
    CallFlow, CallFlowError, CallFlowOptions, UNJUDGED, Waits, distribution, finding,
    retained_waits, slows_only_writes, store_requests,
};

#[doc(hidden)]
impl CallFlow {
    /// Compares two `runs`, and marks a `finding` of `later`, the analysis of the second.
    pub fn of_two_runs(
        runs: [&TraceSet; 2],
        later: &Analysis,
        finding: Option<&Finding>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        CallFlow::build_difference(runs, finding, &retained_waits(later), options)
    }

    pub(crate) fn build_difference(
        runs: [&TraceSet; 2],
        finding: Option<&Finding>,
        waits: Waits<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let scopes = [options.scope(runs[0])?, options.scope(runs[1])?];
        if let Some(flow) = map_of_two_runs(runs, &scopes, finding, waits, options) {
            return Ok(flow);
        }
        let distribution = finding.and_then(|finding| before_and_after(runs, finding, options));

        // A finding on a store is about a wait, which the map of the later run has.
        if let Some(finding) = finding.filter(|it| it.is_on_store() && !options.asks_for_calls()) {
            let findings = std::slice::from_ref(finding);
            let mut flow = CallFlow::build(runs[1], findings, waits, UNJUDGED, options)?;
            flow.graph.annotations.report = None;
            finding::describe(&mut flow.graph, Some(finding), options, distribution);
            return Ok(flow);
        }

        let mut flow = RequestFlow::new(finding, options);
        let [before, after] = runs.map(Assembly::new);
        let contexts = flow.program.tree.add_comparison([&before, &after], scopes.each_ref());
        flow.find_named(&assemble(runs[1]), &scopes[1], &|at| contexts.get(at));
        flow.distribution = distribution;
        flow.finish(options, Vec::new)
    }
}

/// Returns the map of two runs, if the picture of each is one.
fn map_of_two_runs(
    runs: [&TraceSet; 2],
    scopes: &[Scope<'_>; 2],
    finding: Option<&Finding>,
    later_waits: Waits<'_>,
    options: &CallFlowOptions,
) -> Option<CallFlow> {
    let mut map = ReadMap::new(finding);
    let has_only_writes =
        finding.is_some_and(|finding| slows_only_writes(finding, runs[1], &scopes[1], UNJUDGED));
    let waits: [Waits<'_>; 2] = [&|assembly, root| attribute(assembly, root), later_waits];
    for (run, traces) in runs.into_iter().enumerate() {
        let (assembly, roots) =
            (assemble(traces), store_requests(traces, &scopes[run], has_only_writes));
        let reads = attributed(&assembly, &roots, waits[run], finding, options)?;
        map.add_run(&assembly, &reads, run == 1);
    }

    Some(CallFlow::of_map(map, options, true))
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
            false => finding::named_spans(finding, &assembly, &scope),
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
