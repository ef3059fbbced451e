//! Renders the table by cause.

use crate::analysis::{BudgetRow, CauseRow, CauseTable, Finding, Section};
use crate::results::figures::{count, whole_percent};
use crate::results::finding::Basis;
use crate::results::parts::{MOST_PARTS, parts};
use crate::show::document::Align::{Left, Right};
use crate::show::document::Table;

/// Causes that get a row without `--verbose`, so that the first finding still fits 24 lines.
pub const BRIEF_ROWS: usize = 5;

/// Ends the headline of a finding in a log that names a wait, and no cause.
pub const NOT_LOGGED: &str = ", and the log does not show why";

/// Returns the table with at most `limit` causes. `components` are those of its budgets.
pub fn table(
    causes: &CauseTable,
    findings: &[Finding],
    components: Vec<BudgetRow>,
    limit: usize,
) -> Table {
    let has_failed = causes.total.failed > 0;
    let time = if causes.section == Section::Logs { "time" } else { "lost time" };
    let columns = [("requests", Right), ("failed", Right), (time, Right), ("cause", Left)];

    // Requests that only failed may have lost no time to divide.
    let has_time = causes.total.lost_ns > 0;
    let is_used = |name: &str| (has_failed || name != "failed") && (has_time || name != time);
    let mut table = Table::new(columns.into_iter().filter(|(name, _)| is_used(name)));
    let mut add = |row: &CauseRow, text: String| {
        let has_requests = row.requests > 0 || row.shared_requests > 0;
        let number = |value: u64| if has_requests { value.to_string() } else { String::new() };
        let failed = has_failed.then(|| number(row.failed));
        let share = has_time.then(|| whole_percent(row.percent, row.lost_ns));
        table.row([number(row.requests)].into_iter().chain(failed).chain(share).chain([text]));
    };

    let (named, rest) =
        causes.rows.split_at(causes.rows.partition_point(|row| row.finding.is_some()));
    let (shown, smaller) = named.split_at(limit.min(named.len()));
    for row in shown {
        let name = row.finding.and_then(|at| findings.get(at)).map(name).unwrap_or_default();
        add(row, name + &shared(row));
    }
    if !smaller.is_empty() {
        let sum = smaller.iter().fold(CauseRow::default(), CauseRow::plus);
        add(
            &sum,
            format!("{}: --verbose --top {}", count(smaller.len(), "more cause"), findings.len()),
        );
    }

    // A store's request can have a verdict of its own, although its cause is too small for a finding.
    let no_reason = match causes.section {
        Section::Store => "no cause stands out",
        _ => "the traces do not show why",
    };
    match (rest.first(), &causes.largest_unexplained) {
        (None, _) => {}
        (Some(row), _) if causes.section == Section::Logs => {
            add(row, "the logs do not show why".to_owned());
            for wait in listed_waits(findings, limit) {
                let ns = wait.impact.excess_ns;
                let percent = (ns as f64 * 100.0 / causes.total.lost_ns.max(1) as f64).round();
                let share = CauseRow { percent: percent as _, ..CauseRow::new(0, 0, ns) };
                let fact = wait.headline.strip_suffix(NOT_LOGGED).unwrap_or(&wait.headline);
                add(&share, format!("- {fact}; {}", count(wait.impact.affected, "request")));
            }
        }
        // Without any cause, where the time went is all that there is to say.
        (Some(row), _) if named.is_empty() && row.lost_ns > 0 => {
            match &parts(components, row.lost_ns, |row| row.excess_ns, MOST_PARTS)[..] {
                [only] => add(row, format!("in {}; {no_reason}", only.name)),
                parts => {
                    let lead = match &causes.largest_unexplained {
                        Some(step) if causes.is_mostly_one_step => {
                            format!("mostly in {step}; {no_reason}:")
                        }
                        _ => "no finding; the time was lost in:".to_owned(),
                    };
                    add(row, lead);
                    for part in parts {
                        let share =
                            CauseRow { percent: part.percent, ..CauseRow::new(0, 0, part.ns) };
                        add(&share, format!("- {}", part.name));
                    }
                }
            }
        }
        (Some(row), Some(step)) if causes.is_mostly_one_step => {
            add(row, format!("mostly in {step}; {no_reason}{}", shared(row)))
        }
        (Some(row), Some(step)) => {
            add(row, format!("no finding; the largest part is {step}{}", shared(row)))
        }
        (Some(row), None) => add(row, "no finding".to_owned()),
    }
    if causes.rows.len() > 1 {
        add(&causes.total, "total".to_owned());
    }
    table
}

/// Returns the findings that are parts of the row without a cause.
pub fn listed_waits(findings: &[Finding], limit: usize) -> impl Iterator<Item = &Finding> {
    findings.iter().filter(|finding| is_unexplained_wait(finding)).take(limit)
}

/// Whether a finding only says where logged requests waited. It is a part of the row without a cause.
fn is_unexplained_wait(finding: &Finding) -> bool {
    finding.basis == Basis::LoggedRequests
        && finding.tag().is_none()
        && finding.impact.row.is_none()
}

/// Returns the clause for a row that has time of requests which other rows count.
fn shared(row: &CauseRow) -> String {
    match row.shared_requests {
        0 => String::new(),
        requests => format!("; also in {} of other rows", count(requests, "request")),
    }
}

/// Names a finding in a list. The label of a cause in a store is no English, and is left out.
pub(super) fn name(finding: &Finding) -> String {
    match finding.cause {
        Some(_) => finding.qualified_headline(),
        None => format!("{}: {}", finding.label, finding.qualified_headline()),
    }
}
