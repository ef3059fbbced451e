//! Grows the chart of a calling context tree until it fills a screen.

use raftlens_model::assemble::Assembly;
use raftlens_model::{TraceSet, profile};

use super::contexts::ContextTree;
use super::growth::{Growth, Limits, TreeChart};
use crate::change::collapse::{DEFAULT_MAX_NODES, ExpandError};
use crate::graph::flow_graph::FlowGraph;
use crate::input::from_trace::{FromTraceError, Options, Scope, apply_node_filter};
use crate::output::legible::is_legible;

/// Steps with less than 1% of the time are added up to this number of nodes: a small documented chart.
const MAX_WITH_MINOR: usize = 12;
/// A tree of up to this size is drawn whole, if that is legible.
const MAX_WHOLE: usize = 24;

impl FlowGraph {
    /// Builds the call flow of `traces`, as `raftlens draw` does: it grows from the root spans for as long
    /// as it is legible on a laptop. A node is an operation below one caller, so each path happened.
    ///
    /// Unlike that command, it runs no analysis. It has no findings, and goes by total time where the
    /// command goes by the critical path. [`FlowGraph::from_trace`] has one node per operation instead.
    ///
    /// ```
    /// # use {raftlens_formats as raftlens_tracer, raftlens_graph as raftlens_viz};
    /// use raftlens_viz::{FlowGraph, draw};
    ///
    /// let log = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
    ///            checkout: close time.busy=10ms time.idle=0ns\n";
    /// let traces = raftlens_tracer::format::read(log.as_bytes())?.traces;
    /// let graph = FlowGraph::call_flow(&traces, &Default::default())?;
    /// assert!(draw(&graph, &Default::default())?.contains("checkout: 1 request of 10.0 ms"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn call_flow(traces: &TraceSet, options: &Options) -> Result<FlowGraph, FromTraceError> {
        // A selected trace must keep its ID.
        let mut joined = None;
        if options.trace_id.is_none() && profile::has_only_threads(traces) {
            profile::join(joined.insert(traces.clone()), true);
        }
        let traces = joined.as_ref().unwrap_or(traces);

        let mut tree = ContextTree::default();
        tree.add(&Assembly::new(traces), &Scope::new(traces, options, |_| true)?);

        let max_nodes = options.boxes.as_ref().map(|_| usize::MAX);
        let set_title = |chart: &mut TreeChart| {
            if !options.title.is_empty() {
                chart.graph.title.clone_from(&options.title);
            }
        };

        // Only a name to expand can fail.
        let chart = tree.chart(&Limits { max_nodes, ..Limits::default() }, &set_title);
        apply_node_filter(chart.map_err(|_| FromTraceError::Empty)?.graph, options)
    }
}

impl ContextTree {
    /// Builds the largest chart within `limits`. `describe` adds what takes room beside the nodes.
    ///
    /// # Errors
    /// Fails if a name to expand matches nothing.
    pub fn chart(
        &self,
        limits: &Limits,
        describe: &dyn Fn(&mut TreeChart),
    ) -> Result<TreeChart, ExpandError> {
        // What is expanded is added to the chart that would be drawn without it.
        let growth = Growth::new(self, &Limits { expand: Vec::new(), ..limits.clone() })?;
        let build = |growth: &Growth<'_>, (count, has_chains): (usize, bool)| {
            let mut chart = growth.chart(count, has_chains);
            describe(&mut chart);
            chart
        };

        let fits = |size: (usize, bool)| {
            let graph = build(&growth, size).graph;
            match limits.max_nodes {
                Some(max) => graph.node_count() <= max,
                None => graph.node_count() <= DEFAULT_MAX_NODES && is_legible(&graph),
            }
        };
        let most = match limits.max_nodes {
            Some(max) => max,
            None if growth.len() <= MAX_WITH_MINOR => growth.len(),
            None if growth.connected <= MAX_WHOLE => growth.connected,
            // Pass-throughs may share their nodes.
            None => growth.major.clamp(MAX_WITH_MINOR, 2 * DEFAULT_MAX_NODES),
        };
        let most = most.clamp(growth.required, growth.len());

        // Pass-throughs give up their own nodes only for steps that matter.
        let plain = largest(growth.required, most, &|count| fits((count, false)));
        let mut size = (plain.unwrap_or(growth.required), false);
        let is_cramped =
            plain.is_none() || limits.max_nodes.is_none() && size.0 < growth.major.min(most);
        if is_cramped {
            let chained = largest(size.0, most, &|count| fits((count, true)));
            if plain.is_none() || chained > plain {
                size = (chained.unwrap_or(size.0), true);
            }
        }

        if limits.expand.is_empty() {
            return Ok(build(&growth, size));
        }
        Ok(build(&Growth::new(self, limits)?, (size.0, false)))
    }
}

/// Returns the largest count from `least` to `most` that fits, by bisection.
fn largest(mut least: usize, mut most: usize, fits: &dyn Fn(usize) -> bool) -> Option<usize> {
    if fits(most) {
        return Some(most);
    }

    let mut found = None;
    while least < most {
        let count = least.midpoint(most);
        if fits(count) {
            (found, least) = (Some(count), count + 1);
        } else {
            most = count;
        }
    }
    found
}
