//! `--fail-if-slower-than`: a latency regression gate for CI and cron.

use std::process::ExitCode;

use anyhow::{Result, bail};
use raftlens_tracer::explain::Explained;

use crate::output::note;
use crate::slow::logs;

/// Exit status for a regression, distinct from every error status.
const REGRESSION_EXIT_STATUS: u8 = 3;
/// Maximum number of regressed request types listed.
const REPORTED_MAX: usize = 5;

/// Compares the current requests with the baseline, and prints regressions to stderr.
pub(crate) fn judge(
    [before, now]: [&Explained; 2],
    tolerance: f64,
    inputs: &[&str],
) -> Result<ExitCode> {
    if [before, now].into_iter().any(logs::are_read) {
        bail!("--fail-if-slower-than: a log has only the slow requests; compare traces");
    }
    let baseline = inputs.join(", ");
    let found = now.worse_than(before, tolerance);
    if found.compared == 0 {
        bail!("--fail-if-slower-than {baseline}: no root operation has 20 requests in both inputs");
    }
    for worse in found.worse.iter().take(REPORTED_MAX) {
        note!("regression against {baseline}: {worse}");
    }
    if found.worse.len() > REPORTED_MAX {
        note!("and {} more kinds of requests", found.worse.len() - REPORTED_MAX);
    }
    Ok(if found.worse.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(REGRESSION_EXIT_STATUS)
    })
}
