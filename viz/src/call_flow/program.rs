//! The call flow without a diagnosis: what `raftlens draw` and a recipe draw.
//!
//! Only the waits of Raft reads come from an analysis. For any other program, this is the chart of
//! [`FlowGraph::call_flow`](raftlens_graph::FlowGraph::call_flow) with options.

use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::{assemble, is_read};
use raftlens_graph::FromTraceError;
use raftlens_graph::internal::{
    ContextId, ContextTree, Limits, RootOperation, RootOperationSum, Scope, StepError, TreeChart,
    root_operations,
};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::read_stages::StageRole;
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::conventions::FUNCTION;
use raftlens_tracer::model::{Span, TraceSet};

use super::outline::ChartOfCalls;
use super::read_calls::Reads;
use super::read_map::ReadMap;
use super::{
    CallFlow, CallFlowError, CallFlowOptions, Drawn, draws_reads, retained_waits, store_requests,
};

#[doc(hidden)]
impl CallFlow {
    /// Builds the chart of `traces`. Raft reads get their map if there is an `analysis` of them.
    pub fn of_program(
        traces: &TraceSet,
        analysis: Option<&Analysis>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let scope = options.scope(traces)?;

        // Named nodes are operations, whoever calls them.
        if options.spans.boxes.is_some() {
            let (assembly, mut tree) =
                (Assembly::new(traces), ContextTree::for_fold(&options.spans));
            let contexts = tree.add_chunk(&assembly, &scope);
            return options.collapse(&tree.fold(&assembly, &contexts).select(&options.spans)?);
        }

        if let Some(analysis) = analysis.filter(|_| options.source.is_none()) {
            let requests = drawn_store_requests(traces, &scope, options);
            let waits = retained_waits(analysis);
            if !requests.is_empty()
                && let Some(map) = ReadMap::of(
                    &assemble(traces),
                    &requests,
                    &waits,
                    super::UNJUDGED,
                    None,
                    options,
                )
            {
                return Ok(CallFlow::of_map(map, options, false));
            }
        }

        let ChartOfCalls { chart, is_of_store, .. } = ChartOfCalls::new(traces, analysis, options)?;
        let is_selection = is_of_store || scope.is_selection();
        Ok(finished(chart, options, || {
            if is_selection { Vec::new() } else { root_operations(traces) }
        }))
    }
}

/// Returns the selected reads. A store without reads has the map of its writes.
fn drawn_store_requests(
    traces: &TraceSet,
    scope: &Scope<'_>,
    options: &CallFlowOptions,
) -> Vec<usize> {
    let reads = store_requests(traces, scope, false);
    if reads.is_empty() && !options.asks_for_calls() {
        return store_requests(traces, scope, true);
    }
    reads
}

impl ChartOfCalls {
    pub(super) fn new(
        traces: &TraceSet,
        analysis: Option<&Analysis>,
        options: &CallFlowOptions,
    ) -> Result<ChartOfCalls, CallFlowError> {
        let mut unknown_step = None;
        if let Some(analysis) = analysis.filter(|_| options.source.is_none())
            && options.asks_for_calls()
            && let reads = store_requests(traces, &options.scope(traces)?, false)
            && !reads.is_empty()
            && draws_reads(&assemble(traces), &reads, None, options)
        {
            let flow = ProgramFlow::of_store(traces, analysis, options)?;
            match flow.chart_of_reads(options) {
                // A name that is no step of the reads may be that of any other span.
                Err(error @ CallFlowError::Step(StepError::Unknown { .. })) => {
                    unknown_step = Some(error)
                }
                chart => return Ok(ChartOfCalls { chart: chart?, flow, is_of_store: true }),
            }
        }

        let flow = ProgramFlow::of_all(traces, options)?;
        let chart = flow.plain_chart(options).map_err(|error| unknown_step.unwrap_or(error))?;
        Ok(ChartOfCalls { flow, chart, is_of_store: false })
    }
}

/// The calling contexts of a program so far.
pub struct ProgramFlow {
    pub(super) tree: ContextTree,
    /// The contexts of the stages of Raft reads, with their number of spans, by span name.
    stages: BTreeMap<String, BTreeMap<ContextId, u64>>,
    /// For a stream: its root operations, and whether any span was selected.
    operations: RootOperationSum,
    selection: Result<(), FromTraceError>,
}

impl ProgramFlow {
    /// Returns one without any span.
    pub fn new(options: &CallFlowOptions) -> ProgramFlow {
        let mut tree = ContextTree::new(&options.edits.hide);
        tree.set_names(&options.edits.names);
        tree.set_source(options.source.clone());

        // With a source, the functions between the steps to show have their conditions and their fields.
        if options.source.is_none() && options.expand.is_empty() && !options.is_outline {
            tree.set_shown(&options.edits);
        }
        ProgramFlow {
            tree,
            stages: BTreeMap::new(),
            operations: RootOperationSum::default(),
            selection: Err(FromTraceError::Empty),
        }
    }

    /// Counts only the Raft reads, with their waits.
    pub(super) fn of_store(
        traces: &TraceSet,
        analysis: &Analysis,
        options: &CallFlowOptions,
    ) -> Result<ProgramFlow, CallFlowError> {
        let mut flow = ProgramFlow::new(options);
        flow.expect_reads(options);

        let scope = options.scope(traces)?;
        flow.add_reads(Reads {
            assembly: &assemble(traces),
            roots: store_requests(traces, &scope, false),
            scope,
            waits: &retained_waits(analysis),
            is_chunk: false,
        });
        Ok(flow)
    }

    /// Counts all selected spans.
    pub(super) fn of_all(
        traces: &TraceSet,
        options: &CallFlowOptions,
    ) -> Result<ProgramFlow, CallFlowError> {
        let (mut flow, scope) = (ProgramFlow::new(options), options.scope(traces)?);
        let contexts = flow.tree.add(&Assembly::new(traces), &scope);

        // Below a later stage, the read itself is not selected.
        if !drawn_store_requests(traces, &scope, options).is_empty()
            || options.source.is_some() && traces.spans.iter().any(is_read)
        {
            flow.add_stages(traces, &scope, &|at| contexts.get(at));
        }
        Ok(flow)
    }

    /// Adds some complete traces of a stream. Of the options that select spans, only the root applies.
    pub fn add_chunk(&mut self, assembly: &Assembly<'_>, options: &CallFlowOptions) {
        let traces = assembly.traces();
        let scope = match options.scope(traces) {
            Ok(scope) => scope,
            Err(error) => {
                if self.selection == Err(FromTraceError::Empty) {
                    self.selection = Err(error);
                }
                return;
            }
        };

        self.selection = Ok(());
        let contexts = self.tree.add_chunk(assembly, &scope);
        if options.source.is_some() && traces.spans.iter().any(is_read) {
            self.add_stages(traces, &scope, &|at| contexts.get(at));
        }
        self.operations.add(traces);
    }

    /// Grows the chart of a stream.
    ///
    /// # Errors
    /// Fails if no chunk had a selected span, or a name matches nothing.
    pub fn finish(mut self, options: &CallFlowOptions) -> Result<CallFlow, CallFlowError> {
        std::mem::replace(&mut self.selection, Ok(()))?;
        Ok(finished(self.plain_chart(options)?, options, || self.operations.finish()))
    }

    /// Adds a whole input.
    ///
    /// # Errors
    /// Fails if no span is selected.
    pub fn add_all(
        &mut self,
        traces: &TraceSet,
        options: &CallFlowOptions,
    ) -> Result<(), CallFlowError> {
        let scope = options.scope(traces)?;
        let contexts = self.tree.add(&Assembly::new(traces), &scope);
        if options.source.is_some() && traces.spans.iter().any(is_read) {
            self.add_stages(traces, &scope, &|at| contexts.get(at));
        }
        self.selection = Ok(());
        Ok(())
    }

    /// Lists the calls as text. With `has_marks`, it marks those that the chart of these options draws.
    ///
    /// # Errors
    /// Fails if no span was selected, or a name matches nothing.
    pub fn outline(
        mut self,
        options: &CallFlowOptions,
        has_marks: bool,
    ) -> Result<String, CallFlowError> {
        std::mem::replace(&mut self.selection, Ok(()))?;
        let chart = self.plain_chart(options)?;
        Ok(self.tree.outline(&self.limits(options, Vec::new()), has_marks.then_some(&chart))?)
    }

    /// Counts the stages of the Raft reads within other requests, which every chart has.
    pub(super) fn add_stages(
        &mut self,
        traces: &TraceSet,
        scope: &Scope<'_>,
        context_of: &dyn Fn(usize) -> Option<ContextId>,
    ) {
        for at in scope.spans.iter().copied().filter(|at| is_stage(&traces.spans[*at])) {
            let Some(id) = context_of(at) else { continue };

            // The lease has a function of this name too, which is no stage.
            let span = &traces.spans[at];
            if span.text(FUNCTION) == Some("Lease::inspect") {
                continue;
            }
            let counts = self.stages.entry(span.name.to_string()).or_default();
            *counts.entry(id).or_default() += 1;
        }
    }

    /// Returns the limits of its chart, which has the `pinned` contexts and the most frequent of each stage.
    pub(super) fn limits(&self, options: &CallFlowOptions, mut pinned: Vec<ContextId>) -> Limits {
        for counts in self.stages.values().filter(|_| options.edits.show.is_empty()) {
            pinned.extend(counts.iter().rev().max_by_key(|(_, count)| **count).map(|(id, _)| *id));
        }
        Limits {
            max_nodes: options.max_nodes,
            max_depth: options.max_depth,
            expand: options.expand.clone(),
            pinned,
            edits: options.edits.clone(),
        }
    }

    pub(super) fn plain_chart(
        &self,
        options: &CallFlowOptions,
    ) -> Result<TreeChart, CallFlowError> {
        if self.tree.node_count() == 0 {
            return Err(CallFlowError::AllHidden);
        }

        let describe = |chart: &mut TreeChart| {
            if let Some(title) = &options.title {
                chart.graph.title.clone_from(title);
            } else if let Some(trace) = options.spans.trace_id {
                chart.graph.title += &format!(", trace {trace}");
            }
        };
        Ok(self.tree.chart(&self.limits(options, Vec::new()), &describe)?)
    }
}

/// Whether a span is a read or one of its stages.
fn is_stage(span: &Span) -> bool {
    is_read(span) || StageRole::of(&span.name).is_some()
}

/// Says what a chart draws. `operations` returns all root operations, and is called only if some are not drawn.
pub(super) fn finished(
    chart: TreeChart,
    options: &CallFlowOptions,
    operations: impl FnOnce() -> Vec<RootOperation>,
) -> CallFlow {
    let is_chosen = options.spans.root.is_some() || !options.edits.show.is_empty();
    let drawn = match &chart.roots[..] {
        _ if chart.other_roots > 0 && !is_chosen => drawn_operations(&chart, operations()),
        [(_, name)] if chart.workers > 0 => {
            Drawn::Run { name: name.clone(), workers: chart.workers as usize }
        }
        _ => Drawn::All,
    };
    CallFlow {
        graph: chart.graph,
        drawn,
        full_node_count: chart.full_node_count,
        traces: Vec::new(),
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
