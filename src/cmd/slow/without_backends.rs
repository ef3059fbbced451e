//! Takes the place of `database` in a build without the feature `backends`.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::analysis::Options;

pub(crate) use crate::input::analyze;

pub(crate) fn dry_run(_: &[&str], _: &Options) -> Result<ExitCode> {
    Err(crate::args::without::missing("backends"))
}
