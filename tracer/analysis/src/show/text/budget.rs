//! Renders the first lines of a report: what was read, and where the time went.

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use crate::results::budget::{Budget, Population};
use crate::results::figures::{count, duration, share, time_range};
use crate::results::finding::Finding;
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Maximum width of a component's name without `--verbose`, so that a row fits 100 columns.
const NAME_COLUMNS: usize = 52;
/// Maximum width of several labels in one row, likewise.
const LABEL_COLUMNS: usize = 20;

pub(super) fn noun(population: Population) -> &'static str {
    match population {
        Population::Reads => "read",
        Population::Writes => "write",
        _ => "request",
    }
}

/// Adds the summary line. Figures that are not known for all requests are omitted.
pub fn summary(document: &mut Document, budget: &Budget) {
    let period = budget.period_ns.as_ref();
    let period = period.map(|period| format!(", {}", time_range(period.start, period.end)));
    let percentile = |name: &str, ns: Option<u64>| {
        ns.map(|ns| format!("{name} {}", duration(ns))).unwrap_or_default()
    };
    let sample = if budget.is_tail_sampled { "a sample of " } else { "" };
    document.summary([
        sample.to_owned()
            + &count(budget.requests, noun(budget.population))
            + &period.unwrap_or_default(),
        percentile("p50", budget.p50_ns),
        percentile("p99", budget.p99_ns),
        format!("{} slow", budget.slow),
        format!("{} failed", budget.failed),
    ]);
}

/// Returns the first `rows` components and the rest, each with the labels of its findings.
pub fn table(budget: &Budget, findings: &[Finding], rows: usize, is_verbose: bool) -> Table {
    let rows = budget.top(rows);
    // Without normal requests, as in a slow log, all time is excess time.
    let has_reference = budget.has_baseline || budget.slow + budget.failed < budget.requests;
    let has_excess = budget.excess_ns > 0 && has_reference;
    let has_findings = rows.iter().any(|row| !row.findings.is_empty());
    let mut columns = vec![("time".to_owned(), Right)];
    columns.extend(has_excess.then(|| ("excess".to_owned(), Right)));
    columns.push((format!("per {}", noun(budget.population)), Right));
    columns.push(("where the time goes".to_owned(), Left));
    columns.extend(has_findings.then(|| ("finding".to_owned(), Left)));
    let mut table = Table::new(columns);
    for row in rows {
        let mut cells = vec![share(row.time_ns, budget.time_ns)];
        cells.extend(has_excess.then(|| share(row.excess_ns, budget.excess_ns)));
        cells.push(duration(row.time_ns / budget.requests.max(1)));
        let repeats = (row.calls as f64 / budget.requests.max(1) as f64).round();
        let name = if is_verbose { row.name } else { shorten(row.name) };
        cells.push(if repeats >= 2.0 { format!("{name} ×{repeats}") } else { name });
        let labels =
            row.findings.iter().filter_map(|at| findings.get(*at)).map(|finding| finding.label);
        let mut labels: Vec<&str> = labels.collect();
        labels.dedup();
        while !is_verbose && labels.len() > 1 && labels.join(", ").len() > LABEL_COLUMNS {
            labels.pop();
        }
        cells.extend(has_findings.then(|| labels.join(", ")));
        table.row(cells);
    }
    table
}

fn shorten(name: String) -> String {
    if name.width() <= NAME_COLUMNS {
        return name;
    }
    let mut columns = 0;
    let fits = |character: &char| {
        columns += character.width().unwrap_or(0);
        columns < NAME_COLUMNS
    };
    name.chars().take_while(fits).chain(['…']).collect()
}
