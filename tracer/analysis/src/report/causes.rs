//! Builds the tables by cause, and gives each finding the figures of its row.
//!
//! Detectors assign requests to their findings, and the budgets have the totals. What no finding has is
//! the last row, so a table adds up by construction.

use crate::results::budget::{Budget, Population};
use crate::results::cause_table::{CauseRow, CauseTable, Section};
use crate::results::figures::percents;
use crate::results::finding::{Finding, ShareOf};
use crate::results::report::Report;

/// Returns the requests of a budget that a table divides, and the time that they lost.
pub(super) fn divided(budget: &Budget) -> CauseRow {
    let flagged = budget.slow.saturating_add(budget.failed).saturating_sub(budget.slow_and_failed);

    // A regression can slow all requests without making any of them slow.
    let requests =
        if budget.has_baseline { budget.requests } else { flagged.saturating_add(budget.delayed) };
    CauseRow::new(requests, budget.failed, budget.excess_ns)
}

/// Adds the table of a section, unless its `total` has no requests. `has` selects its findings. The
/// `shared_requests` of its total are those of the row without a finding.
pub(super) fn add_table(
    report: &mut Report,
    mut table: CauseTable,
    has: &dyn Fn(&Finding) -> bool,
) {
    let mut rest = table.total;
    for (index, finding) in report.findings.iter_mut().enumerate().filter(|pair| has(pair.1)) {
        let Some(row) = finding.impact.row.take().filter(|_| is_cause(finding)) else { continue };

        // Estimates from a sample can exceed the exact totals.
        let requests = row.requests.min(rest.requests);
        let failed = row.failed.min(rest.failed).min(requests);
        if requests > 0 || row.shared_requests > 0 {
            table.rows.push(CauseRow { finding: Some(index), requests, failed, ..row });
            rest.requests -= requests;
            rest.failed -= failed;
            rest.lost_ns = rest.lost_ns.saturating_sub(row.lost_ns);
        }
    }
    if rest.requests > 0 || rest.shared_requests > 0 && rest.lost_ns > 0 {
        table.rows.push(CauseRow { failed: rest.failed.min(rest.requests), ..rest });
    } else {
        (table.largest_unexplained, table.is_mostly_one_step) = (None, false);
    }

    let times_ns: Vec<u64> = table.rows.iter().map(|row| row.lost_ns).collect();
    for (row, percent) in table.rows.iter_mut().zip(percents(&times_ns)) {
        row.percent = percent;
    }
    table.total = table.rows.iter().fold(CauseRow::default(), CauseRow::plus);

    if table.total.requests > 0 {
        set_shares(&mut report.findings, &table, has);
        report.causes.push(table);
    }
}

/// Whether a finding will have a row in its table.
pub(super) fn has_row(finding: &Finding) -> bool {
    finding.impact.row.is_some() && is_cause(finding)
}

fn is_cause(finding: &Finding) -> bool {
    finding.is_current() && finding.tag().is_some() && finding.impact.share_of != ShareOf::AllTime
}

/// Makes the figures of findings those of their table.
fn set_shares(findings: &mut [Finding], table: &CauseTable, has: &dyn Fn(&Finding) -> bool) {
    for (index, finding) in findings.iter_mut().enumerate().filter(|pair| has(pair.1)) {
        finding.impact.row = table.rows.iter().find(|row| row.finding == Some(index)).copied();
        let lost_ns = match finding.impact.row {
            Some(row) => row.lost_ns,
            // Its requests lost more time to other causes, or were not slow.
            None if is_cause(finding) => 0,
            None => finding.impact.excess_ns,
        };

        // In logs, events cost time too, such as the length of an election.
        if !finding.basis.is_logged() && finding.impact.share_of != ShareOf::AllTime {
            finding.impact.excess_ns = lost_ns;
        }
        if finding.impact.share_of == ShareOf::ExcessTime {
            finding.impact.share = (lost_ns as f64 / table.total.lost_ns.max(1) as f64).min(1.0);
        }
    }
}

/// Gives the findings of a stored report their rows. One of an earlier release gets its tables first.
pub(super) fn restore(report: &mut Report) {
    for row in report.causes.iter().flat_map(|table| &table.rows) {
        if let Some(finding) = row.finding.and_then(|index| report.findings.get_mut(index)) {
            finding.impact.row = Some(*row);
        }
    }
    if !report.causes.is_empty() {
        return;
    }

    report.findings.iter_mut().for_each(propose_counted_row);
    for section in [Section::Store, Section::Requests] {
        let is_own = |budget: &&Budget| {
            (budget.population == Population::Requests) == (section == Section::Requests)
        };
        let budgets = report.budgets.iter().filter(is_own);
        let total = budgets.fold(CauseRow::default(), |sum, budget| sum.plus(&divided(budget)));

        let table = CauseTable::new(section, total, None);
        add_table(report, table, &|finding| finding.is_on_store() == (section == Section::Store));
    }
}

/// Proposes a row from the counts of a finding whose requests are not at hand.
pub(super) fn propose_counted_row(finding: &mut Finding) {
    let requests = finding.impact.counts.slow_with;
    let failed = if finding.is_counted() { requests } else { 0 };
    finding.impact.row = Some(CauseRow::new(requests, failed, finding.impact.excess_ns));
}
