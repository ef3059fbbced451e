//! Draws the call flow of traces: one chart, or one per root operation.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_tracer::document::figures;
use raftlens_viz::{
    CallFlow, CallFlowError, CallFlowOptions, Drawn, FlowGraph, RootOperation, root_operations,
};

use super::{DrawArgs, note_collapsed};
use crate::cmd::Usage;
use crate::input::chart_spans::ChartSpans;
use crate::input::large_input;
use crate::output::columns::truncate;
use crate::output::input_names::source_name;
use crate::output::picture::file_name;
use crate::output::{error_chain, note};

/// Maximum number of operations listed.
const MAX_LISTED: usize = 5;
/// Maximum length of a listed name, in columns.
const MAX_NAME_WIDTH: usize = 60;
/// Maximum number of charts written to a directory; operations with the most total time come first.
const MAX_CHARTS: usize = 100;

/// Builds the call flow.
pub(super) fn call_flow(
    args: &DrawArgs,
    spans: &ChartSpans,
    options: &CallFlowOptions,
) -> Result<FlowGraph> {
    let reopen = || large_input::reopen(args.inputs()).map_err(|error| error_chain(&error));
    let flow = match &spans.analysis {
        Some(analysis) if analysis.is_streamed() && options.spans.trace_id.is_none() => {
            CallFlow::from_stream(analysis, &reopen, options)
        }
        analysis => CallFlow::of_program(&spans.traces, analysis.as_ref(), options),
    };
    report(args, flow)
}

/// Returns the graph of a call flow, and says what it leaves out.
pub(super) fn report(args: &DrawArgs, flow: Result<CallFlow, CallFlowError>) -> Result<FlowGraph> {
    let flow = match flow {
        Err(CallFlowError::Expand(error)) => return Err(Usage(format!("--expand: {error}")).into()),
        Err(error @ (CallFlowError::Step(_) | CallFlowError::AllHidden)) => {
            return Err(Usage(error.to_string()).into());
        }
        flow => flow.with_context(|| source_name(args.input()))?,
    };
    for warning in flow.graph.warnings() {
        note!("warning: {warning}");
    }

    match &flow.drawn {
        Drawn::Reads => {
            note!(
                "drew the stages and waits of the reads; --max-nodes 100 draws their functions and Raft's messages"
            );
            return Ok(flow.graph);
        }
        Drawn::Run { name, workers } => note!(
            "{name} has {} without a recorded caller: a dotted edge leads to each from the step \
             that it ran during",
            figures::count(*workers, "span")
        ),
        Drawn::Operations { all, drawn } => {
            let total_ns = |operations: &[RootOperation]| {
                operations.iter().map(|operation| operation.total_ns as f64).sum::<f64>()
            };
            let (drawn, others) = all.split_at(*drawn);
            note!(
                "{} root operations; drew {} ({:.0}% of total time). Others: {} \
                 (--root NAME draws one of them, -o DIR/ draws each, --all-roots adds housekeeping)",
                all.len(),
                list(drawn),
                total_ns(drawn) / total_ns(all).max(1.0) * 100.0,
                list(others)
            );
        }
        _ => {}
    }
    if args.show.is_empty() {
        note_collapsed(&flow.graph, flow.full_node_count);
    }
    Ok(flow.graph)
}

/// Lists the first names. A long one keeps its end, where routes and qualified names differ.
fn list(operations: &[RootOperation]) -> String {
    let name = |operation: &RootOperation| truncate(&operation.name, MAX_NAME_WIDTH);
    let more = (operations.len() > MAX_LISTED).then(|| "...".to_owned());
    operations.iter().take(MAX_LISTED).map(name).chain(more).collect::<Vec<_>>().join(", ")
}

/// Writes one chart per operation to the output directory.
pub(super) fn draw_each(
    args: &DrawArgs,
    spans: &ChartSpans,
    options: &CallFlowOptions,
) -> Result<ExitCode> {
    let dir = Path::new(&args.picture.output);
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let operations = root_operations(&spans.traces);
    let mut names: Vec<String> = Vec::new();
    for operation in operations.iter().take(MAX_CHARTS) {
        let mut own = options.clone();
        own.operation = Some(operation.clone());
        let graph = call_flow(args, spans, &own)?;
        let name = file_name(&operation.name);
        let same = names.iter().filter(|known| **known == name).count();
        let number = if same > 0 { format!("-{}", same + 1) } else { String::new() };
        let path = dir.join(format!("{name}{number}.{}", args.picture.extension()));
        names.push(name);
        args.picture.write_to(&path.to_string_lossy(), &graph, args.heat(&graph), None)?;
    }
    if operations.len() > MAX_CHARTS {
        let more = operations.len() - MAX_CHARTS;
        note!("skipped the {} with the least total time", figures::count(more, "operation"));
    }
    Ok(ExitCode::SUCCESS)
}
