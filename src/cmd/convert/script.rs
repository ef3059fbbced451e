//! Converts a recording of Raft reads into the script that replays it.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};

use super::ConvertArgs;
use crate::cmd::Usage;
use crate::cmd::replay_input::read_scenario;
use crate::output::input_names::{source_names, to_paste};
use crate::output::{file, note};

pub(super) fn write(args: &ConvertArgs) -> Result<ExitCode> {
    let selects = args.slow.is_some() || !args.trace_id.is_empty() || !args.service.is_empty();
    if selects || args.json || args.partial || args.full_record {
        let message = "a script has the whole load of a recording, and takes no option that selects or describes spans";
        return Err(Usage(format!("-o {}: {message}", args.output)).into());
    }

    let scenario = read_scenario(args.inputs(), 0..u64::MAX, &args.parse.options()?)?;
    let scenario = scenario.with_context(|| source_names(args.inputs()))?;
    file::write(Path::new(&args.output), scenario.script())?;

    let path = to_paste(std::slice::from_ref(&args.output));
    note!("wrote {}; `raftlens sim --script {path} -o replay` runs it", args.output);
    Ok(ExitCode::SUCCESS)
}
