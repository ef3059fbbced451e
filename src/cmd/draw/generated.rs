//! `raftlens draw --chart NAME` for a generated chart of `dot/`: its recipe, with the figures of a run.

use anyhow::Result;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{CallFlowError, FlowGraph, FromTraceError};

use super::DrawArgs;
use crate::input::generated_charts::{self, GeneratedChart};
use crate::output::note;

/// Returns the generated chart that `--chart` names, if it names no other.
pub(super) fn find(args: &DrawArgs) -> Result<Option<GeneratedChart>> {
    let [name] = &args.chart[..] else { return Ok(None) };
    Ok(generated_charts::all()?.into_iter().find(|chart| chart.name == *name))
}

/// Draws that chart of `traces`. Returns `None` if there is none, or no span is its root.
pub(super) fn draw(args: &DrawArgs, traces: &TraceSet) -> Result<Option<FlowGraph>> {
    let Some(mut chart) = find(args)? else { return Ok(None) };
    args.picture.check(args.previous.is_some())?;

    (chart.edits.omits_times, chart.edits.omits_counts) = (false, false);
    chart.title = args.picture.appearance.title.clone().or(chart.title);
    let name = chart.name.clone();
    match chart.draw(traces) {
        Err(CallFlowError::Spans(FromTraceError::RootNotFound { root, .. })) => {
            note!("{name}: no span of this run is {root}, where the chart starts");
            Ok(None)
        }
        graph => Ok(Some(graph?)),
    }
}
