//! `raftlens draw --sequence`: one request as a sequence diagram.

use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_net::internal::live::gather::Purpose;
use raftlens_tracer::analysis::{Analysis, Retain};
use raftlens_tracer::model::TraceId;
use raftlens_viz::sequence::Sequence;

use super::DrawArgs;
use crate::input::input_options::InputOptions;
use crate::input::{large_input, read_with_context, trace_id};
use crate::output::input_names::source_name;

pub(super) fn draw(args: &DrawArgs, options: &InputOptions) -> Result<ExitCode> {
    args.picture.check_sequence()?;
    let (analysis, trace) = analyze(args, options)?;

    let input = source_name(args.input());
    let diagram = Sequence::new(&analysis, trace).with_context(|| match trace {
        Some(id) => format!("{input}: trace {id} not found"),
        None => format!("{input}: no requests found"),
    })?;
    args.picture.write_sequence(diagram)?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the analysis, and the trace to draw unless that is the default one.
fn analyze(args: &DrawArgs, options: &InputOptions) -> Result<(Analysis, Option<TraceId>)> {
    let mut analysis_options = options.analysis(Retain::Requests);
    if args.service.is_empty()
        && let Some(found) = large_input::with_trace(
            args.inputs(),
            args.trace_id.as_deref(),
            &analysis_options,
            options,
        )?
    {
        return Ok(found);
    }

    let purpose = Purpose::Explain(args.trace_id.as_deref());
    let read = read_with_context(args.inputs(), purpose, options, &mut analysis_options)?;
    let traces = args.select(read.traces)?;
    let trace =
        args.trace_id.as_deref().map(|digits| trace_id::find(&traces, digits)).transpose()?;
    let analysis = Analysis::from_traces(traces, &analysis_options);

    // The example of the first finding might be a trace that the query did not ask for.
    let queried =
        analysis.requests().iter().filter(|request| !read.context.contains(&request.trace_id));
    let slowest =
        queried.max_by_key(|request| request.duration_ns).filter(|_| !read.context.is_empty());
    let trace = trace.or(slowest.map(|request| request.trace_id));

    Ok((analysis, trace))
}
