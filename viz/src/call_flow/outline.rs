//! Builds the call tree in which an author picks the steps of a chart of spans.

use raftlens_graph::internal::picker::{CallOutline, SpanOutline};
use raftlens_graph::internal::{Edits, TreeChart};
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::TraceSet;

use super::{CallFlowError, CallFlowOptions, ProgramFlow};

/// A chart of calls, with the tree that it has counted.
pub(super) struct ChartOfCalls {
    pub(super) flow: ProgramFlow,
    pub(super) chart: TreeChart,
    /// Whether it has only the Raft reads or writes.
    pub(super) is_of_store: bool,
}

/// Calls `visit` with the outline of the chart of calls that `options` give.
///
/// # Errors
/// Fails if that chart cannot be drawn.
pub fn with_span_outline<T>(
    traces: &TraceSet,
    analysis: Option<&Analysis>,
    options: &CallFlowOptions,
    visit: impl FnOnce(&dyn CallOutline) -> T,
) -> Result<T, CallFlowError> {
    let ChartOfCalls { flow, chart, is_of_store } = ChartOfCalls::new(traces, analysis, options)?;

    let unedited = CallFlowOptions { edits: Edits::default(), is_outline: true, ..options.clone() };
    let all = match analysis.filter(|_| is_of_store) {
        Some(analysis) => ProgramFlow::of_store(traces, analysis, &unedited)?,
        None => ProgramFlow::of_all(traces, &unedited)?,
    };
    Ok(visit(&SpanOutline::new(&all.tree, &flow.tree, &chart, &options.edits)))
}
