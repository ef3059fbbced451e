//! Released names and entry points. Nothing else in the crate uses them.

use raftlens_graph::FlowGraph;
use raftlens_tracer::analysis::{Analysis, Finding, Options};
use raftlens_tracer::explain::{Explained, attribute};
use raftlens_tracer::model::TraceSet;

use crate::call_flow::{CallFlow, CallFlowError, CallFlowOptions, Waits};
use crate::page::{CountedRequests, Page};

impl Page {
    /// Adds analyzed traces that are a sample of the requests counted in `all`.
    pub fn add_counted(&mut self, explained: Explained, all: Vec<CountedRequests>) {
        self.show_counted(Analysis::from_totals(explained, &Options::embedded()), all);
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `show_provisional`"]
    pub fn show_so_far(&mut self, traces: TraceSet) {
        self.show_provisional(traces)
    }
}

impl CallFlow {
    /// Draws what has changed between two `runs`, marks `finding`, and adds a histogram of the affected
    /// calls in each run. A finding on a Raft store is drawn on the stages of its reads.
    ///
    /// The runs are compared path by path, so the graph of [`diff`](crate::diff::diff) is not needed.
    ///
    /// # Errors
    /// Fails if `options` selects no span, or a name to expand matches nothing.
    pub fn of_difference(
        _difference: &FlowGraph,
        runs: [&TraceSet; 2],
        finding: &Finding,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let waits: Waits<'_> = &|assembly, root| attribute(assembly, root);
        CallFlow::build_difference(runs, Some(finding), waits, options)
    }

    /// Builds the call flow of `traces`, and marks the first of `findings` that is about the
    /// selected spans and that a baseline does not have too.
    ///
    /// # Errors
    /// Fails if `options` selects no span, or a name to expand matches nothing.
    pub fn new(
        traces: &TraceSet,
        findings: &[Finding],
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        CallFlow::build(
            traces,
            findings,
            &|assembly, root| attribute(assembly, root),
            crate::call_flow::UNJUDGED,
            options,
        )
    }
}
