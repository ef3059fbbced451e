//! Builds a [`FlowGraph`] from recorded spans, with call counts and latencies.
//!
//! Three passes make the result independent of span order: select the spans (`scope`), map them and
//! their events to nodes (`node_map`), then add edges for parents, links and events (`edges`).
//! Operations of one name that call each other get a distinguishing attribute (`discriminators`).
//! `span_chart` adds the same spans up by caller instead. Attribute, event and link names follow
//! [`raftlens_model::conventions`].

pub(crate) mod discriminators;
pub(crate) mod edges;
pub(crate) mod node_map;
mod roots;
mod scope;
pub(crate) mod sites;
pub(crate) mod times;

use raftlens_model::redact::Redaction;
use raftlens_model::{Span, TraceId, TraceSet};
use thiserror::Error;

use crate::graph::flow_graph::FlowGraph;
use discriminators::Discriminators;
pub use node_map::{NodeMap, span_to_node};
pub use roots::{RootOperation, RootOperationSum, root_operations};
pub use scope::Scope;

/// Selects the spans to draw.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Chart title.
    pub title: String,
    /// Only this trace.
    pub trace_id: Option<TraceId>,
    /// Only spans with this name or function identity, plus their descendants and the spans reached
    /// from those by links.
    pub root: Option<String>,
    /// Only nodes with these identities, and the edges between them. An entry that matches no
    /// identity may match a title (`inspect`).
    pub boxes: Option<Vec<String>>,
    /// If not empty, a call flow has only these steps, and the paths to them. Names are those of `draw --show`.
    pub show: Vec<String>,
    /// Steps, modules and services that a call flow leaves out. Their callees go to their callers.
    pub hide: Vec<String>,
    /// What is removed from the spans before they are drawn: by default, their secrets.
    pub redaction: Redaction,
}

/// The reason that there is nothing to draw.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum FromTraceError {
    /// The input holds no span at all.
    #[error("the input has no spans to draw")]
    Empty,
    /// No span belongs to the requested trace.
    #[error("trace {trace_id} not found; traces in the input ({traces}): {}", known.join(", "))]
    TraceNotFound {
        /// The requested trace ID.
        trace_id: String,
        /// Number of traces in the input.
        traces: usize,
        /// The first few of them.
        known: Vec<String>,
    },
    /// No span has the requested name.
    #[error("no span or function is named {root:?}; similar names: {}", near.join(", "))]
    RootNotFound {
        /// The requested name.
        root: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
    /// A step to show does not exist.
    #[error("no step is named {name:?}; similar names: {}", near.join(", "))]
    StepNotFound {
        /// The requested name.
        name: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
    /// A graph of operations was asked to show or hide steps.
    #[error(
        "`show` and `hide` select the steps of a call flow; use FlowGraph::call_flow, without `boxes`"
    )]
    SelectsSteps,
    /// None of the requested nodes exists.
    #[error("no selected node (of {asked}) occurs in the trace; similar names: {}", near.join(", "))]
    NoBoxSelected {
        /// Number of nodes requested.
        asked: usize,
        /// Names similar to the first of them, best match first.
        near: Vec<String>,
    },
}

impl FlowGraph {
    /// Builds the flow graph of `traces`: one node per function, and one edge per call or hand-off
    /// between two functions. [`FlowGraph::call_flow`] has a node per caller instead, and fits a screen.
    ///
    /// ```
    /// # mod raftlens_tracer { pub use raftlens_formats as format; }
    /// # use raftlens_graph as raftlens_viz;
    /// use raftlens_viz::{FlowGraph, draw};
    ///
    /// // Any `BufRead` in any supported format, such as a file. This is a `tracing` log.
    /// let log = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
    ///            checkout: close time.busy=10ms time.idle=0ns\n";
    /// let traces = raftlens_tracer::format::read(log.as_bytes())?.traces;
    /// let graph = FlowGraph::from_trace(&traces, &Default::default())?;
    /// assert!(draw(&graph, &Default::default())?.contains("pay"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn from_trace(traces: &TraceSet, options: &Options) -> Result<FlowGraph, FromTraceError> {
        FlowGraph::from_spans(traces, options, |_| true)
    }

    /// Like [`FlowGraph::from_trace`], restricted to requests whose root is `operation`.
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn from_operation(
        traces: &TraceSet,
        operation: &RootOperation,
        options: &Options,
    ) -> Result<FlowGraph, FromTraceError> {
        FlowGraph::from_spans(traces, options, |span| operation.traces.contains(&span.trace_id))
    }

    /// Like [`FlowGraph::from_trace`], for two runs to be compared. Spans are grouped into
    /// operations the same way in both.
    pub fn from_two_runs(
        runs: [&TraceSet; 2],
        options: &Options,
    ) -> [Result<FlowGraph, FromTraceError>; 2] {
        let redacted = runs.map(|traces| options.redaction.applied_to(traces));
        let runs = redacted.each_ref().map(|traces| &**traces);

        let mut discriminators = Discriminators::default();
        for traces in runs {
            if let Ok(scope) = Scope::new(traces, options, |_| true) {
                discriminators.add(&find_discriminators(traces, &scope));
            }
        }
        runs.map(|traces| {
            let scope = Scope::new(traces, options, |_| true)?;
            apply_node_filter(build_graph(traces, options, &scope, &discriminators).0, options)
        })
    }

    fn from_spans(
        traces: &TraceSet,
        options: &Options,
        is_wanted: impl Fn(&Span) -> bool,
    ) -> Result<FlowGraph, FromTraceError> {
        let traces = &*options.redaction.applied_to(traces);
        let scope = Scope::new(traces, options, is_wanted)?;
        apply_node_filter(graph_of_scope(traces, options, &scope).0, options)
    }
}

/// Builds the graph of the spans in `scope`, with the discriminators that they need, and the map
/// from spans to nodes.
pub fn graph_of_scope(
    traces: &TraceSet,
    options: &Options,
    scope: &Scope<'_>,
) -> (FlowGraph, NodeMap) {
    build_graph(traces, options, scope, &find_discriminators(traces, scope))
}

fn find_discriminators(traces: &TraceSet, scope: &Scope<'_>) -> Discriminators {
    Discriminators::find(traces, scope, &|at| scope.parent_of(&traces.spans[at]))
}

/// Builds the graph of the spans in `scope`, and the map from spans to nodes.
fn build_graph(
    traces: &TraceSet,
    options: &Options,
    scope: &Scope<'_>,
    discriminators: &Discriminators,
) -> (FlowGraph, NodeMap) {
    let mut graph = FlowGraph::new(options.title.clone());
    let node_map = NodeMap::new(&mut graph, traces, scope, discriminators);
    edges::add(&mut graph, traces, scope, &node_map);
    (graph, node_map)
}

/// Restricts the graph to the requested nodes, if any.
pub fn apply_node_filter(graph: FlowGraph, options: &Options) -> Result<FlowGraph, FromTraceError> {
    if !options.show.is_empty() || !options.hide.is_empty() {
        return Err(FromTraceError::SelectsSteps);
    }

    match &options.boxes {
        Some(wanted) => select(&graph, wanted),
        None => Ok(graph),
    }
}

/// Keeps the requested nodes; fails if none remain.
fn select(graph: &FlowGraph, wanted: &[String]) -> Result<FlowGraph, FromTraceError> {
    let titles: Vec<&String> =
        wanted.iter().filter(|name| graph.find_identity(name).is_none()).collect();
    let selected =
        graph.select(|node| wanted.contains(&node.identity) || titles.contains(&&node.title));
    if selected.node_count() > 0 {
        return Ok(selected);
    }
    let first = wanted.first().map_or("", String::as_str);
    let known = graph.nodes().map(|(_, node)| node.identity.as_str());
    Err(FromTraceError::NoBoxSelected { asked: wanted.len(), near: similar_names(first, known) })
}

/// Returns up to five of `known` that are most similar to `name`, best first.
pub(crate) fn similar_names<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Vec<String> {
    let wanted = name.to_lowercase();
    let mut scored: Vec<(f64, &str)> = known
        .map(|candidate| {
            let lower = candidate.to_lowercase();
            // Users type the function without its type, so the part after `::` is compared too.
            let tail = lower.rsplit("::").next().unwrap_or(&lower);
            let similarity = strsim::jaro_winkler(&wanted, &lower);
            (similarity.max(strsim::jaro_winkler(&wanted, tail)), candidate)
        })
        .collect();
    scored.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    scored.dedup_by(|a, b| a.1 == b.1);
    scored.into_iter().take(5).map(|(_, name)| name.to_owned()).collect()
}

#[cfg(test)]
mod tests;
