//! `--fail-if-slower-than`: whether requests got slower, as an exit code for CI and cron.

use std::process::ExitCode;

use anyhow::{Result, bail};
use raftlens_tracer::explain::Explained;

use crate::output::note;
use crate::slow::logs;

/// What the command ends with if requests got slower: no failure of its own has it.
const SLOWER: u8 = 3;
/// So many kinds of requests are told.
const TOLD_MAX: usize = 5;

/// Compares ordinary time with now, and says on standard error what got slower.
pub(crate) fn judge(
    [ordinary, now]: [&Explained; 2],
    tolerance: f64,
    inputs: &[&str],
) -> Result<ExitCode> {
    if [ordinary, now].into_iter().any(logs::are_read) {
        bail!("--fail-if-slower-than: a log has only the slow requests; compare traces");
    }
    let baseline = inputs.join(", ");
    let found = now.worse_than(ordinary, tolerance);
    if found.compared == 0 {
        bail!(
            "--fail-if-slower-than {baseline}: there are no 20 requests of the same kind in both inputs"
        );
    }
    for worse in found.worse.iter().take(TOLD_MAX) {
        note!("beside {baseline}: {worse}");
    }
    if found.worse.len() > TOLD_MAX {
        note!("and {} more kinds of requests", found.worse.len() - TOLD_MAX);
    }
    Ok(if found.worse.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(SLOWER) })
}
