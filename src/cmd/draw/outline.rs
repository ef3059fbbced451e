//! `raftlens draw TRACE --outline`: prints the tree of calls, from which an author chooses the steps.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_analysis::internal::attribution::is_read;
use raftlens_analysis::internal::show::terminal;
use raftlens_formats::internal::format::tell_nodes_apart;
use raftlens_tracer::analysis::Retain;
use raftlens_viz::CallFlowOptions;
use raftlens_viz::internal::ProgramFlow;

use super::{DrawArgs, from_source, operations};
use crate::input::chart_spans::{self, Streamed};
use crate::input::input_options::InputOptions;
use crate::input::trace_id;
use crate::output;

/// Prints the outline of the inputs.
pub(super) fn print(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let source = from_source::span_source(args, None, input_options)?;
    let mut options = args.call_flow_options(args.span_options(None), source);
    options.is_outline = true;

    // A selection of traces needs all spans at once.
    if args.service.is_empty() && args.trace_id.is_none() {
        let analysis_options = input_options.analysis(Retain::Chart);
        if let Streamed::Chart(flow) =
            chart_spans::stream(args.inputs(), &analysis_options, &options)?
        {
            return write(args, *flow, &options, true);
        }
    }

    let mut traces = args.traces(input_options)?;
    tell_nodes_apart(&mut traces);
    options.spans.trace_id =
        args.trace_id.as_deref().map(|id| trace_id::find(&traces, id)).transpose()?;

    let mut flow = ProgramFlow::new(&options);
    operations::with_context(args, flow.add_all(&traces, &options))?;

    // Raft reads are drawn by their stages and waits, which are no rows of the outline.
    let has_marks = options.source.is_some() || !traces.spans.iter().any(is_read);
    write(args, flow, &options, has_marks)
}

fn write(
    args: &DrawArgs,
    flow: ProgramFlow,
    options: &CallFlowOptions,
    has_marks: bool,
) -> Result<ExitCode> {
    let mut text = operations::with_context(args, flow.outline(options, has_marks))?;
    if has_marks {
        text +=
            "* is in the chart. To choose its steps: --show 'NAME,NAME' --title TEXT -o flow.svg\n";
    }
    output::text(&terminal::document(&text));
    Ok(ExitCode::SUCCESS)
}
