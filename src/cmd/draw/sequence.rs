//! `raftlens draw --sequence`: one request as a sequence diagram.

use std::process::ExitCode;

use anyhow::{Context as _, Result};
use raftlens_viz::sequence::Sequence;

use super::DrawArgs;
use crate::input_names::source_name;
use crate::input_options::InputOptions;
use crate::trace_id;

pub(super) fn draw(args: &DrawArgs, options: &InputOptions) -> Result<ExitCode> {
    args.picture.check_sequence()?;
    let (traces, input) = (args.traces(options)?, source_name(args.input()));
    let diagram = match &args.trace_id {
        Some(digits) => Sequence::from_trace(&traces, trace_id::find(&traces, digits)?)
            .with_context(|| format!("{input}: trace {digits} not found"))?,
        None => Sequence::from_first_finding(&traces)
            .with_context(|| format!("{input}: no requests found"))?,
    };
    args.picture.write_sequence(diagram)?;
    Ok(ExitCode::SUCCESS)
}
