//! `--fail-if-slower-than` and `--fail-if-ongoing`: exit statuses for CI, cron and other scripts.

use std::process::ExitCode;

use anyhow::{Result, bail};
use raftlens_analysis::internal::stats::WorseThan;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_tracer::analysis::{Analysis, GapKind, Report};
use raftlens_views::internal::incident::IncidentList;

use crate::output::note;

/// Exit status for a regression, distinct from every error status.
const REGRESSION_EXIT_STATUS: u8 = 3;
/// Exit status for an incident that still goes on.
const ONGOING_EXIT_STATUS: u8 = 4;
/// Exit status for a range whose end has no samples.
const BLIND_EXIT_STATUS: u8 = 5;
/// Maximum number of regressed request types listed.
const REPORTED_MAX: usize = 5;

/// Returns the exit status that says whether an incident goes on at the end of the range.
pub(crate) fn check_ongoing(analysis: &Analysis) -> Result<ExitCode> {
    let lists = IncidentList::all(analysis);
    let is_blind = lists.iter().any(IncidentList::has_blind_end);
    if !is_blind && lists.iter().all(|list| list.period_ns.is_empty()) {
        bail!(
            "--fail-if-ongoing: the input has no time series in that range; pass the URL of Prometheus"
        );
    }

    let is_ongoing =
        lists.iter().flat_map(|list| &list.incidents).any(|incident| incident.is_ongoing);
    Ok(match (is_ongoing, is_blind) {
        (true, _) => ExitCode::from(ONGOING_EXIT_STATUS),
        (false, true) => ExitCode::from(BLIND_EXIT_STATUS),
        (false, false) => ExitCode::SUCCESS,
    })
}

/// Compares the requests with the baseline that was read from `inputs`, if there are any, and returns
/// the exit status.
pub(crate) fn check(analysis: &Analysis, tolerance: f64, inputs: &[String]) -> Result<ExitCode> {
    let (Some(before), [_, ..]) = (&analysis.options().baseline, inputs) else {
        return Ok(ExitCode::SUCCESS);
    };

    // The slow requests may be in the part that is missing.
    let mut gaps = analysis.report().gaps.iter().chain(&before.report().gaps);
    if let Some(gap) = gaps.find(|gap| gap.kind == GapKind::Damaged) {
        bail!("--fail-if-slower-than: {}; {}", gap.description, gap.help);
    }

    let found = analysis.worse_than(before, tolerance);
    let baseline = inputs.join(", ");

    // A log without requests beside the traces does no harm.
    let has_logs = analysis.logs().or(before.logs()).is_some();
    if analysis.logged_requests() + before.logged_requests() > 0 || has_logs && found.compared == 0
    {
        bail!("--fail-if-slower-than: a log has only the slow requests; compare traces");
    }
    if found.compared == 0 {
        bail!("--fail-if-slower-than {baseline}: no root operation has 20 requests in both inputs");
    }
    Ok(conclude(&found, analysis.report(), &baseline))
}

/// Prints the regressions and their reason to stderr, and returns the exit status.
fn conclude(found: &WorseThan, report: &Report, baseline: &str) -> ExitCode {
    if found.worse.is_empty() {
        return ExitCode::SUCCESS;
    }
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
