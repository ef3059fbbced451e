//! Overlays a chart with the timings of slow requests from a log, or of TiKV's
//! metrics. Nodes that the log covers get heat colours; the others are marked as having no data.

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::Result;
use raftlens_analysis::internal::results::{ReadBranch, figures};
use raftlens_check::internal::logged;
use raftlens_model::internal::duration::write_duration;
use raftlens_tracer::analysis::{self, Analysis};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_viz::{FlowGraph, Heat};

use super::{DrawArgs, written};
use crate::input::logs::as_functions;
use crate::output::{note, redaction};

/// Draws the charts of `--chart` with timings from a log; `None` if `traces` has no such timings.
pub(super) fn draw(
    args: &DrawArgs,
    traces: &TraceSet,
    trace_id: Option<TraceId>,
) -> Result<Option<ExitCode>> {
    let mut timings = as_functions(traces);
    timings.spans.retain(|span| trace_id.is_none_or(|id| span.trace_id == id));
    let mut branches = Vec::new();
    if traces.spans.iter().any(|span| span.attribute("log.metrics").is_some()) {
        let mut options = analysis::Options::default();
        options.redaction = redaction::selected();
        let analysis = Analysis::from_traces(traces.clone(), &options);
        branches.clone_from(&analysis.breakdown().nodes.read_branches);
    }
    if timings.spans.is_empty() && branches.is_empty() {
        return Ok(None);
    }

    let mut graph = written::picture_of_log(args, &timings)?;
    logged::mark_silent(&mut graph);
    branches.iter().for_each(|branch| annotate(&mut graph, branch));

    // Metrics have no spans to shade by.
    let mut heat = Heat::None;
    if !timings.spans.is_empty() {
        report_log_coverage(&graph, &timings);
        heat = args.heat.map_or(Heat::Share, Heat::from);
    }
    args.picture.write(&graph, heat, None)?;
    Ok(Some(ExitCode::SUCCESS))
}

/// Writes the count and latency of a branch of TiKV's read path on its node, and prints them.
fn annotate(graph: &mut FlowGraph, branch: &ReadBranch) {
    let mut parts = vec![figures::count(branch.count, "read")];
    let mean_ns = branch.total_ns.checked_div(branch.count).filter(|ns| *ns > 0);
    parts.extend(mean_ns.map(|ns| format!("mean {}", write_duration(ns))));
    parts.extend(branch.p99_ns.map(|ns| format!("p99 <= {}", write_duration(ns))));
    let reasons = branch.reasons.as_ref().map(|reasons| format!(" ({reasons})"));
    let text = parts.join(", ") + &reasons.unwrap_or_default();

    match logged::annotate(graph, branch.function, &text) {
        true => note!("{}: {text}", branch.name),
        false => note!("{}: {text}; {} is not on this chart", branch.name, branch.function),
    }
}

/// Prints the time of each node that the log covers, and the number of nodes it does not.
fn report_log_coverage(graph: &FlowGraph, timings: &TraceSet) {
    let mut times: BTreeMap<&str, u64> = BTreeMap::new();
    for span in &timings.spans {
        *times.entry(&span.name).or_default() += span.duration_ns();
    }
    let known: Vec<_> = graph.nodes().filter(|(_, entry)| entry.calls > 0).collect();
    let mut timings: Vec<_> = known
        .iter()
        .map(|(_, entry)| {
            let name = entry.identity.rsplit("::").next().unwrap_or(&entry.identity);
            (times.get(name).copied().unwrap_or(0), &entry.identity)
        })
        .collect();
    timings.sort_by(|left, right| right.cmp(left));
    let timings: Vec<_> =
        timings.iter().map(|(ns, name)| format!("{name} {}", write_duration(*ns))).collect();
    let without_data = graph.node_count() - known.len();
    let timings = if timings.is_empty() { "no node".to_owned() } else { timings.join(", ") };
    note!(
        "the log has total times for {timings}; no data for {}",
        figures::count(without_data, "node")
    );
}
