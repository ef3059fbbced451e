//! Overlays a reference chart with the timings of slow requests from a log. Nodes that the log
//! covers get heat colours; the others are marked as having no data.

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::logs::as_functions;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::write_duration;
use raftlens_viz::{Chart, FlowGraph, Heat, Options};

use super::{DrawArgs, HeatArg};
use crate::output::note;

/// Draws `charts` with timings from a log; `None` if `traces` has no such timings.
pub(super) fn draw(
    args: &DrawArgs,
    charts: &[Chart],
    traces: &TraceSet,
    trace_id: Option<TraceId>,
) -> Result<Option<ExitCode>> {
    let mut told = as_functions(traces);
    told.spans.retain(|span| trace_id.is_none_or(|id| span.trace_id == id));
    if told.spans.is_empty() {
        return Ok(None);
    }
    let title = args.picture.title.clone().unwrap_or_else(|| match charts {
        [chart] => chart.title.clone(),
        charts => format!("{} charts", charts.len()),
    });
    let graph = crate::overlay::merged_log(
        &title,
        charts,
        &FlowGraph::from_trace(&told, &Options::default())?,
    )?;
    report_log_coverage(&graph, &told);
    let heat = if args.heat == HeatArg::None { Heat::Share } else { args.heat.into() };
    args.picture.write(&graph, heat, None)?;
    Ok(Some(ExitCode::SUCCESS))
}

/// Prints the time of each node that the log covers, and the number of nodes it does not.
fn report_log_coverage(graph: &FlowGraph, told: &TraceSet) {
    let mut times: BTreeMap<&str, u64> = BTreeMap::new();
    for span in &told.spans {
        *times.entry(&span.name).or_default() += span.duration_ns();
    }
    let known: Vec<_> = graph.boxes().filter(|(_, it)| it.calls > 0).collect();
    let mut told: Vec<_> = known
        .iter()
        .map(|(_, it)| {
            let name = it.identity.rsplit("::").next().unwrap_or(&it.identity);
            (times.get(name).copied().unwrap_or(0), &it.identity)
        })
        .collect();
    told.order_by(|left, right| right.cmp(left));
    let told: Vec<_> =
        told.iter().map(|(ns, name)| format!("{name} {}", write_duration(*ns))).collect();
    let silent = graph.box_count() - known.len();
    let told = if told.is_empty() { "none of these boxes".to_owned() } else { told.join(", ") };
    note!("the log tells of {told}; it is silent about {silent} boxes");
}
