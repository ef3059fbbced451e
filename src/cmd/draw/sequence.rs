//! `raftlens draw --sequence`: one request as a sequence diagram.

use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_tracer::analysis::{Analysis, Retain};
use raftlens_viz::sequence::Sequence;

use super::DrawArgs;
use crate::input_names::source_name;
use crate::input_options::InputOptions;
use crate::trace_id;

pub(super) fn draw(args: &DrawArgs, options: &InputOptions) -> Result<ExitCode> {
    args.picture.check_sequence()?;
    let (traces, input) = (args.traces(options)?, source_name(args.input()));
    let trace =
        args.trace_id.as_deref().map(|digits| trace_id::find(&traces, digits)).transpose()?;
    let analysis = Analysis::from_traces(traces, &options.analysis(Retain::Requests));
    let diagram = Sequence::new(&analysis, trace).with_context(|| match trace {
        Some(id) => format!("{input}: trace {id} not found"),
        None => format!("{input}: no requests found"),
    })?;
    args.picture.write_sequence(diagram)?;
    Ok(ExitCode::SUCCESS)
}
