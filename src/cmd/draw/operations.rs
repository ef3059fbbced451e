//! Draws the call flow of traces: one chart, or one per root operation.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::results::figures;
use raftlens_graph::internal::{RootOperation, root_operations};
use raftlens_viz::{CallFlow, CallFlowError, CallFlowOptions, Drawn, FlowGraph, FromTraceError};

use super::{DrawArgs, note_collapsed};
use crate::cmd::Usage;
use crate::input::chart_spans::ChartSpans;
use crate::input::large_input;
use crate::output::columns::truncate;
use crate::output::input_names::{source_name, to_paste};
use crate::output::picture::file_name;
use crate::output::{error_chain, note};

/// Maximum number of operations listed.
const MAX_LISTED: usize = 3;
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

/// Makes a wrong name a usage error, and adds the input to any other.
pub(super) fn with_context<T>(args: &DrawArgs, result: Result<T, CallFlowError>) -> Result<T> {
    match result {
        Err(CallFlowError::Expand(error)) => Err(Usage(format!("--expand: {error}")).into()),
        Err(error @ (CallFlowError::Step(_) | CallFlowError::AllHidden)) => {
            Err(Usage(error.to_string()).into())
        }
        result => result.with_context(|| source_name(args.input())),
    }
}

/// Returns the graph of a call flow, and says what it leaves out.
pub(super) fn report(args: &DrawArgs, flow: Result<CallFlow, CallFlowError>) -> Result<FlowGraph> {
    let flow = with_context(args, flow)?;
    for warning in flow.graph.warnings() {
        note!("warning: {warning}");
    }
    if let Drawn::Run { name, workers } = &flow.drawn {
        note!(
            "{name} has {} without a recorded caller: a dotted edge leads to each from the step \
             that it ran during",
            figures::count(*workers, "span")
        );
    }

    match (&flow.drawn, flow.graph.annotations.omitted_steps) {
        (Drawn::Reads, _) => {
            note!(
                "drew the stages and waits of the requests; --max-nodes 100 draws their functions"
            )
        }
        _ if !args.show.is_empty() => {}
        (_, None) => note_collapsed(&flow.graph, flow.full_node_count),
        (_, Some(0)) => {}
        (drawn, Some(count)) => note!(
            "left out {}{}{}; to choose the steps for --show, see `raftlens draw {} --outline`",
            if flow.graph.annotations.lacks_steps { "at least " } else { "" },
            figures::count(count, "step"),
            omitted_roots(drawn),
            to_paste(args.inputs())
        ),
    }
    Ok(flow.graph)
}

/// Names the largest root operations that are not drawn. A long name keeps its end, where routes differ.
fn omitted_roots(drawn: &Drawn) -> String {
    let Drawn::Operations { all, drawn } = drawn else { return String::new() };
    let others = &all[*drawn..];

    let name = |operation: &RootOperation| truncate(&operation.name, MAX_NAME_WIDTH);
    let more = (others.len() > MAX_LISTED).then(|| "...".to_owned());
    let names = Vec::from_iter(others.iter().take(MAX_LISTED).map(name).chain(more));
    format!(", with {} ({})", figures::count(others.len(), "root operation"), names.join(", "))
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
    let mut unselected = None;
    for operation in operations.iter().take(MAX_CHARTS) {
        let mut own = options.clone();
        own.operation = Some(operation.clone());
        let graph = match call_flow(args, spans, &own) {
            // The nodes of `--chart` need not occur in every operation.
            Err(error) if has_no_selected_node(&error) => {
                note!("skipped {}, which has no node of the chart", operation.name);
                unselected = Some(error);
                continue;
            }
            graph => graph?,
        };

        let name = file_name(&operation.name);
        let same = names.iter().filter(|known| **known == name).count();
        let number = if same > 0 { format!("-{}", same + 1) } else { String::new() };
        let path = dir.join(format!("{name}{number}.{}", args.picture.extension()));
        names.push(name);
        args.picture.write_to(&path.to_string_lossy(), &graph, args.heat(&graph), None)?;
    }
    if let Some(error) = unselected.filter(|_| names.is_empty()) {
        return Err(error);
    }

    if operations.len() > MAX_CHARTS {
        let more = operations.len() - MAX_CHARTS;
        note!("skipped the {} with the least total time", figures::count(more, "operation"));
    }
    Ok(ExitCode::SUCCESS)
}

fn has_no_selected_node(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(CallFlowError::Spans(FromTraceError::NoBoxSelected { .. })))
}
