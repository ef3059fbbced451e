//! The call flow of an analysis: the chart of `draw`, with the diagnosis of `slow -o`, `diff -o` and the page.
//!
//! Raft reads are drawn as their map (`read_map/`), and any other request by its calling contexts (`requests.rs`).
//! A diagnosis adds shares of the time and the first finding, whose node or edge has the one accent colour and is
//! never collapsed. `finding.rs` marks it, and `distribution.rs` collects the latencies that are plotted beside the
//! graph. `read_calls.rs` builds the chart of the calls of reads, `program.rs` any other chart without a
//! diagnosis, and `streamed.rs` does so for the reads of an input that exceeds the window.

mod difference;
mod distribution;
mod finding;
mod outline;
mod own_nodes;
mod program;
pub(crate) mod read_budget;
mod read_calls;
mod read_map;
mod reads;
mod requests;
mod sample;
mod streamed;
#[cfg(test)]
mod tests;

pub use outline::with_span_outline;
pub use program::ProgramFlow;
use raftlens_analysis::internal::attribution::{Attribution, assemble, is_read, is_write};
use raftlens_graph::internal::{
    CollapseOptions, ContextTree, Edits, ExpandError, RootOperation, Scope, StepError,
    root_operations,
};
use raftlens_graph::{FlowGraph, FromTraceError, Options, SpanSource};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_tracer::analysis::{Analysis, Finding, Retain};
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use thiserror::Error;

use read_calls::Reads;
use read_map::ReadMap;
use requests::RequestFlow;

/// Selects what a [`CallFlow`] shows.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct CallFlowOptions {
    /// The spans to draw. Their title names the input; a finding moves it to the subtitle.
    pub spans: Options,
    /// Only the requests of this root operation.
    pub operation: Option<RootOperation>,
    /// A title that stays in place; a finding is then stated in the subtitle.
    pub title: Option<String>,
    /// Maximum number of nodes. By default, as many as are legible on a page. With this or the next two, Raft reads
    /// are drawn as the chart of their calls, and not as their map.
    pub max_nodes: Option<usize>,
    /// Maximum call depth of a node, from the chart's entry points.
    pub max_depth: Option<usize>,
    /// Names to expand fully: a collapsed group, a service, or a node with its callees.
    pub expand: Vec<String>,
    /// The source of the program, for the words of [`FlowGraph::call_flow_with_source`]. Raft reads are
    /// then drawn by their functions too.
    pub source: Option<SpanSource>,
    /// Whether Raft reads are drawn as the chart of their calls even without any edit, as in a recipe.
    #[doc(hidden)]
    pub draws_calls: bool,
    /// The steps that an author hides, shows, renames or explains.
    #[doc(hidden)]
    pub edits: Edits,
    /// Whether the steps are listed as text, so that all of them are kept.
    #[doc(hidden)]
    pub is_outline: bool,
    /// Whether to fill [`CallFlow::traces`].
    pub(crate) lists_traces: bool,
}

/// The reason that a [`CallFlow`] cannot be built.
#[derive(Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum CallFlowError {
    /// No span is selected.
    #[error(transparent)]
    Spans(#[from] FromTraceError),
    /// A name to expand matches nothing.
    #[error(transparent)]
    Expand(#[from] ExpandError),
    /// The input did not fit the window, or the analysis retained only its report.
    #[error(
        "the analysis did not retain what a chart needs; raise Options::window_bytes, and do not use Retain::Report"
    )]
    NotRetained,
    /// The input has nothing but events and metrics.
    #[error("the input has only events and metrics of nodes, and no request to draw")]
    NoRequests,
    /// The graph cannot be laid out, for this reason.
    #[error("{0}")]
    Layout(String),
    /// The input cannot be read a second time, for this reason.
    #[error("{0}")]
    Input(String),
    /// An author has hidden every step.
    #[error("every step is hidden; a name also matches a module or a service")]
    AllHidden,
    /// A step that an author names cannot be drawn or hidden.
    #[error(transparent)]
    Step(StepError),
}

impl From<StepError> for CallFlowError {
    fn from(error: StepError) -> Self {
        match error {
            StepError::Expand(error) => CallFlowError::Expand(error),
            error => CallFlowError::Step(error),
        }
    }
}

/// The part of the selected spans that a [`CallFlow`] draws.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Drawn {
    /// All of them.
    All,
    /// The map of the Raft reads.
    Reads,
    /// The requests of the first `drawn` of these root operations.
    Operations {
        /// All root operations.
        all: Vec<RootOperation>,
        /// The number of drawn ones.
        drawn: usize,
    },
    /// One long run, with the parentless traces that ran during it below its phases.
    Run {
        /// The name of the run.
        name: String,
        /// The number of those traces.
        workers: usize,
    },
}

/// Draws the call flow of an analysis as SVG, with its first finding marked.
///
/// ```
/// use raftlens_tracer::analysis::{Options, analyze};
///
/// # let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/fuzz/seeds/otlp_lines/three.jsonl");
/// let analysis = analyze([path], &Options::default())?;
/// println!("{analysis}");
/// let svg = raftlens_viz::call_flow(&analysis)?;
/// # assert!(svg.contains("of the time"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if the analysis has no request to draw, or did not retain its spans.
pub fn call_flow(analysis: &Analysis) -> Result<String, CallFlowError> {
    let flow = CallFlow::from_analysis(analysis, &CallFlowOptions::default())?;
    let options = crate::DrawOptions { heat: flow.graph.default_heat(), ..Default::default() };
    crate::draw(&flow.graph, &options).map_err(|error| CallFlowError::Layout(error.to_string()))
}

/// Returns the waits of the read or write at a span, if that is a request.
pub(crate) type Waits<'a> = &'a dyn Fn(&Assembly<'_>, usize) -> Option<Attribution>;

/// Whether a span is a request outside all findings; `None` if the analysis does not have it. The trace of a
/// finding may have such requests too.
pub(crate) type IsNormal<'a> = &'a dyn Fn(&Span) -> Option<bool>;

/// For spans without an analysis, or a picture without a finding.
pub(crate) const UNJUDGED: IsNormal<'static> = &|_| None;

pub(crate) fn is_normal(analysis: &Analysis, span: &Span) -> Option<bool> {
    let request = analysis.request(span)?;
    Some(request.missed_write().is_none() && (request.explanation().is_none() || request.is_tail()))
}

/// Looks the waits up in an analysis.
fn retained_waits(analysis: &Analysis) -> impl Fn(&Assembly<'_>, usize) -> Option<Attribution> {
    |assembly, root| analysis.waits_at(assembly, root)
}

/// A chart of traces that shows their first finding. Unlike [`call_flow`], it has options.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CallFlow {
    /// The graph, collapsed and ready to draw.
    pub graph: FlowGraph,
    /// The part of the spans that it shows.
    pub drawn: Drawn,
    /// The number of nodes before collapsing.
    pub full_node_count: usize,
    /// The traces that each node counts, by its index, if the options ask for them.
    pub(crate) traces: Vec<Vec<TraceId>>,
}

impl CallFlow {
    /// Builds the call flow of an analysis, and marks its first finding that is about the selected spans.
    ///
    /// # Errors
    /// Fails if there is no span to draw, or a name to expand matches nothing.
    pub fn from_analysis(
        analysis: &Analysis,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let traces = match analysis.traces() {
            Some(traces) if analysis.options().retain != Retain::Report => traces,
            _ => return Err(CallFlowError::NotRetained),
        };
        if traces.spans.iter().all(|span| span.has(Key::LogEvent)) {
            return Err(CallFlowError::NoRequests);
        }

        let edits = options.edits.clone().with_steps_of(&options.spans);
        let options = CallFlowOptions { edits, ..options.clone() };
        CallFlow::from_spans(analysis, traces, &analysis.report().findings, &options)
    }

    pub(crate) fn build(
        traces: &TraceSet,
        findings: &[Finding],
        waits: Waits<'_>,
        is_normal: IsNormal<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let scope = options.scope(traces)?;
        let assembly = assemble(traces);
        let is_selection = scope.is_selection();
        let is_shown = |finding: &&Finding| {
            finding::is_shown(finding)
                && (!is_selection || finding::is_about(finding, &assembly, &scope))
        };
        let finding = findings.iter().find(is_shown);
        let has_only_writes = match finding {
            Some(finding) => slows_only_writes(finding, traces, &scope, is_normal),
            None => store_requests(traces, &scope, false).is_empty(),
        };
        let reads = store_requests(traces, &scope, has_only_writes);

        // Named nodes are operations, whoever calls them.
        if options.spans.boxes.is_some() {
            let mut flow = RequestFlow::new(finding, options);
            let contexts = flow.add(&assembly, &scope);
            return flow.fold(&assembly, &contexts, options);
        }

        if let Some(map) = ReadMap::of(&assembly, &reads, waits, is_normal, finding, options) {
            return Ok(CallFlow::of_map(map, options, true));
        }

        let mut flow = RequestFlow::new(finding, options);
        if options.source.is_none()
            && options.asks_for_calls()
            && draws_reads(&assembly, &reads, finding, options)
        {
            let reads = Reads { assembly: &assembly, scope, roots: reads, waits, is_chunk: false };
            flow.add_reads(reads, options);
            return flow.finish(options, Vec::new);
        }
        flow.add(&assembly, &scope);
        flow.finish(options, || if is_selection { Vec::new() } else { root_operations(traces) })
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl CallFlow {
    /// Builds the call flow of some spans of an analysis, and marks one of `findings`.
    pub fn from_spans(
        analysis: &Analysis,
        traces: &TraceSet,
        findings: &[Finding],
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let is_normal = |span: &Span| is_normal(analysis, span);
        CallFlow::build(traces, findings, &retained_waits(analysis), &is_normal, options)
    }

    /// Links the node with this identity to `file`.
    pub fn link(&mut self, identity: &str, file: String) {
        if let Some(id) = self.graph.find_identity(identity) {
            let node = self.graph.node_mut(id);
            (node.file, node.line) = (Some(file), None);
        }
    }
}

/// Returns the selected reads, or else the writes.
fn store_requests(traces: &TraceSet, scope: &Scope<'_>, are_writes: bool) -> Vec<usize> {
    let is_wanted = |span| if are_writes { is_write(span) } else { is_read(span) };
    scope.spans.iter().copied().filter(|at| is_wanted(&traces.spans[*at])).collect()
}

/// Whether a finding on a store has writes and no read. It is then drawn on the writes.
fn slows_only_writes(
    finding: &Finding,
    traces: &TraceSet,
    scope: &Scope<'_>,
    is_normal: IsNormal<'_>,
) -> bool {
    let affected: foldhash::HashSet<_> = finding.requests.iter().collect();
    let has_any = |are_writes| {
        let requests = store_requests(traces, scope, are_writes);
        let mut roots = requests.iter().map(|at| &traces.spans[*at]);
        roots.any(|root| affected.contains(&root.trace_id) && is_normal(root) != Some(true))
    };
    finding.is_on_store() && !has_any(false) && has_any(true)
}

/// Whether the chart is about Raft reads: its finding is, or without one most reads are requests of
/// their own.
fn draws_reads(
    assembly: &Assembly<'_>,
    reads: &[usize],
    finding: Option<&Finding>,
    options: &CallFlowOptions,
) -> bool {
    let spans = &assembly.traces().spans;
    let is_request = |read: &&usize| {
        let caller = assembly.parent(**read).map(|parent| &spans[parent]);
        options.spans.root.is_some()
            || caller.is_none_or(raftlens_analysis::internal::attribution::is_store_span)
    };
    let is_about_reads = finding.map_or_else(
        || reads.iter().filter(is_request).count() * 2 > reads.len(),
        Finding::is_on_store,
    );
    !reads.is_empty() && is_about_reads
}

#[doc(hidden)]
impl CallFlowOptions {
    /// Whether they name, limit or restyle steps. The map of reads has fixed ones.
    fn asks_for_calls(&self) -> bool {
        let has_limit = self.max_nodes.is_some() || self.max_depth.is_some();
        let has_edits = !self.expand.is_empty() || self.edits != Edits::default();
        self.draws_calls || has_limit || has_edits || self.source.is_some()
    }

    /// Selects the spans to draw.
    fn scope<'a>(&self, traces: &'a TraceSet) -> Result<Scope<'a>, FromTraceError> {
        let operation = self.operation.as_ref();
        let is_wanted = |span: &Span| operation.is_none_or(|it| it.traces.contains(&span.trace_id));
        let selected = Scope::new(traces, &self.spans, is_wanted);
        let Err(FromTraceError::RootNotFound { root, .. }) = &selected else { return selected };

        // A chart or an outline may write a step otherwise than its spans do.
        let mut scope =
            Scope::new(traces, &Options { root: None, ..self.spans.clone() }, is_wanted)?;
        let mut tree = ContextTree::default();
        tree.set_source(self.source.clone());
        let roots = tree.spans_named(&Assembly::new(traces), &scope, root);
        if roots.is_empty() {
            return selected;
        }

        scope.select_below(traces, roots);
        Ok(scope)
    }

    /// Returns a graph that is no tree as a call flow, collapsed to the limits that are given.
    fn collapse(&self, graph: &FlowGraph) -> Result<CallFlow, CallFlowError> {
        let limits = CollapseOptions {
            max_nodes: self.max_nodes.unwrap_or(usize::MAX),
            max_depth: self.max_depth,
            expand: self.expand.clone(),
        };
        Ok(CallFlow {
            graph: graph.collapsed(&limits)?,
            drawn: Drawn::All,
            full_node_count: graph.node_count(),
            traces: Vec::new(),
        })
    }
}
