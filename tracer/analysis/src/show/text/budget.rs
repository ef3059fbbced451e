//! Renders the first line of a report, and the time budget of all requests.

use raftlens_model::internal::duration::write_duration as duration;

use crate::results::budget::{Budget, Population};
use crate::results::figures::{count, share, time_range, whole_percent};
use crate::results::parts::{MOST_PARTS, parts};
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

pub(super) fn noun(population: Population) -> &'static str {
    match population {
        Population::Reads => "read",
        Population::Writes => "write",
        _ => "request",
    }
}

/// Adds the line that counts the requests of the budgets. The percentiles are those of the first.
pub fn summary(document: &mut Document, budgets: &[&Budget]) {
    let Some(first) = budgets.first() else { return };
    let sum = |value: fn(&Budget) -> u64| budgets.iter().map(|budget| value(budget)).sum::<u64>();

    let counts = budgets.iter().map(|budget| count(budget.requests, noun(budget.population)));
    let sample = if first.is_tail_sampled { "a sample of " } else { "" };
    let periods = budgets.iter().filter_map(|budget| budget.period_ns.clone());
    let period = periods.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end));
    let period = period.map(|ns| format!(", {}", time_range(ns.start, ns.end))).unwrap_or_default();

    let percentile = |name: &str, ns: Option<u64>| Some(format!("{name} {}", duration(ns?)));
    let percentiles = match budgets.len() {
        1 => [percentile("p50", first.p50_ns), percentile("p99", first.p99_ns)],
        _ => [percentile(&format!("{} p99", noun(first.population)), first.p99_ns), None],
    };
    let failed = match (sum(|budget| budget.failed), sum(|budget| budget.slow_and_failed)) {
        (failed, 0) => format!("{failed} failed"),
        (failed, both) => format!("{failed} failed ({both} both)"),
    };

    let what = format!("{sample}{}{period}", counts.collect::<Vec<_>>().join(" and "));
    let counted = [format!("{} slow", sum(|budget| budget.slow)), failed];
    let with_failed_call = match sum(|budget| budget.with_failed_call) {
        0 => None,
        requests => Some(format!("{} with a failed call", count(requests, "other"))),
    };
    let figures = percentiles.into_iter().flatten().chain(counted).chain(with_failed_call);
    document.summary([what].into_iter().chain(figures).chain(in_all(budgets)));
}

/// Returns what the processes counted beside their sample, if they counted every population.
fn in_all(budgets: &[&Budget]) -> Option<String> {
    let (mut counts, mut failed) = (Vec::new(), 0_u64);
    for budget in budgets {
        counts.push(count(budget.total_requests?, noun(budget.population)));
        failed = failed.saturating_add(budget.total_failed?);
    }
    Some(format!("in all {}, {failed} failed", counts.join(" and ")))
}

/// Returns the time of the average request, by component.
pub(super) fn average(budget: &Budget) -> Table {
    let each = |ns: u64| duration(ns / budget.requests.max(1));
    let title = format!("per {}", noun(budget.population));
    let mut table = Table::new([("time", Right), (&*title, Right), ("where the time goes", Left)]);

    let parts = parts(budget.rows.clone(), budget.time_ns, |row| row.time_ns, MOST_PARTS);
    for part in &parts {
        table.row([whole_percent(part.percent, part.ns), each(part.ns), part.name.clone()]);
    }
    if parts.len() > 1 {
        table.row(["100%".to_owned(), each(budget.time_ns), "total, on average".to_owned()]);
    }
    table
}

/// Adds the first `rows` components with their shares of all time and of lost time, for `--verbose`.
pub(super) fn in_full(document: &mut Document, budget: &Budget, rows: usize) {
    let (noun, requests) = (noun(budget.population), budget.requests.max(1));
    let [each, calls] = [format!("per {noun}"), format!("calls per {noun}")];
    let figures = ["time", "lost time", &each, &calls].map(|title| (title, Right));
    let mut table = Table::new(figures.into_iter().chain([("where the time goes", Left)]));

    for row in budget.top(rows) {
        let calls = (row.calls > 0).then(|| format!("{:.2}", row.calls as f64 / requests as f64));
        table.row([
            share(row.time_ns, budget.time_ns),
            share(row.excess_ns, budget.excess_ns),
            duration(row.time_ns / requests),
            calls.unwrap_or_default(),
            row.name,
        ]);
    }
    summary(document, &[budget]);
    document.table(table);
}
