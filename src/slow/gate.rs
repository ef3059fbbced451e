//! `--fail-if-slower-than`: a latency regression gate for CI and cron.

use std::process::ExitCode;

use anyhow::{Result, bail};
use raftlens_tracer::explain::{Explained, Report, WorseThan};

use crate::output::note;
use crate::report::figures::duration;

/// Exit status for a regression, distinct from every error status.
const REGRESSION_EXIT_STATUS: u8 = 3;
/// Maximum number of regressed request types listed.
const REPORTED_MAX: usize = 5;

/// Compares the current requests with the baseline, which was read from `inputs`.
pub(crate) fn test(
    [before, now]: [&Explained; 2],
    tolerance: f64,
    inputs: &[&str],
) -> Result<WorseThan> {
    if [before, now].into_iter().any(Explained::has_logs) {
        bail!("--fail-if-slower-than: a log has only the slow requests; compare traces");
    }
    let found = now.worse_than(before, tolerance);
    if found.compared == 0 {
        let baseline = inputs.join(", ");
        bail!("--fail-if-slower-than {baseline}: no root operation has 20 requests in both inputs");
    }
    Ok(found)
}

/// Prints the regressions and their reason to stderr, and returns the exit status.
pub(crate) fn conclude(found: &WorseThan, report: &Report, inputs: &[&str]) -> ExitCode {
    if found.worse.is_empty() {
        return ExitCode::SUCCESS;
    }
    let baseline = inputs.join(", ");
    for worse in found.worse.iter().take(REPORTED_MAX) {
        note!("regression against {baseline}: {worse}");
    }
    if found.worse.len() > REPORTED_MAX {
        note!("and {} more kinds of requests", found.worse.len() - REPORTED_MAX);
    }
    let rows = report.budgets.iter().flat_map(|budget| &budget.rows);
    let largest = rows.filter(|row| row.excess_ns > 0).max_by_key(|row| row.excess_ns);
    match (report.first_finding(), largest) {
        (Some(finding), _) => note!("reason: {}: {}", finding.label, finding.headline),
        (None, Some(row)) => {
            let added = duration(row.excess_ns / row.calls.max(1));
            note!("reason: most of the added time is in {}, {added} per call", row.name);
        }
        (None, None) => {}
    }
    ExitCode::from(REGRESSION_EXIT_STATUS)
}
