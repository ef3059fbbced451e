//! The tables of a report on logs that need no cause: the slow operations, their errors, steps and bursts.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_analysis::BudgetRow;
use raftlens_analysis::internal::results::figures::{count, date, whole_percent};
use raftlens_analysis::internal::results::{
    LogFacts, MOST_PARTS, SlowOperations, WarningGroup, is_dated, parts, yearless_range,
};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_model::ArcStr;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_views::internal::statement_rows::add_statement_rows;

use super::limits::Limits;
use crate::readers::KUBERNETES_CLIENT;

/// The number of unrecognized warnings that are shown without `--verbose`.
const WARNINGS_MAX: usize = 3;

/// Adds the tables of the slow operations and of their errors; with `--verbose`, also their bursts.
pub(super) fn add(document: &mut Document, facts: &LogFacts, limits: Limits) {
    let dated = facts.operations.iter().filter(|row| is_dated(&row.period_ns));
    let times = dated.flat_map(|row| [row.period_ns.start, row.period_ns.end]);
    let has_dates = times.map(date).collect::<BTreeSet<_>>().len() > 1;

    add_operations(document, facts, limits, has_dates);
    add_errors(document, facts, limits);
    if let Some(document) = document.if_verbose().filter(|_| facts.bursts.len() > 1) {
        add_bursts(document, facts, has_dates);
    }
    document.blank();
}

/// Returns what the counted requests have in common.
pub(super) fn adjective(facts: &LogFacts) -> &'static str {
    if facts.has_fast_failure { "slow or failed" } else { "slow" }
}

/// Divides the average request of one `row` of the slow operations by step.
pub(super) fn add_steps(document: &mut Document, facts: &LogFacts, row: &SlowOperations) {
    let noun = if row.name == "applies" { "apply" } else { row.name.trim_end_matches('s') };
    let requests = count(row.count, &format!("{} {noun}", adjective(facts)));
    document.paragraph(format!("Where the time of {requests} in {} went:", row.program));
    if !row.statement_rows.is_empty() {
        return add_statement_rows(document, &row.statement_rows, row.count, noun);
    }

    let mut steps = Vec::new();
    for step in &row.steps {
        let name = step.name.clone();
        steps.push(BudgetRow { name, time_ns: step.time_ns, ..BudgetRow::default() });
    }
    let parts = parts(steps, row.total_ns, |step| step.time_ns, MOST_PARTS);

    let title = format!("per {noun}");
    let mut table = Table::new([("time", Right), (&*title, Right), ("where the time goes", Left)]);
    let average = |total_ns: u64| duration(total_ns / row.count.max(1));
    for part in &parts {
        table.row([whole_percent(part.percent, part.ns), average(part.ns), part.name.clone()]);
    }
    if parts.len() > 1 {
        table.row(["100%".to_owned(), average(row.total_ns), "total, on average".to_owned()]);
    }
    document.table(table);
}

fn add_operations(document: &mut Document, facts: &LogFacts, limits: Limits, has_dates: bool) {
    let mut table = Table::new([
        ("slow or failed", Left),
        ("n", Right),
        ("failed", Right),
        ("p50", Right),
        ("max", Right),
        ("time (UTC)", Left),
    ]);
    let figure = |ns: Option<u64>| ns.map_or("-".to_owned(), duration);

    for row in facts.operations.iter().take(limits.operations) {
        let program = if row.program == KUBERNETES_CLIENT { "clients'" } else { &row.program };
        table.row([
            format!("{program} {}", row.name),
            row.count.to_string(),
            if row.failed > 0 { row.failed.to_string() } else { "-".to_owned() },
            figure(row.p50_ns),
            figure(row.max_ns),
            period(&row.period_ns, has_dates),
        ]);
    }

    document.blank().table(table);
    if let more @ 1.. = facts.operations.len().saturating_sub(limits.operations) {
        document.detail(format!("{}: --verbose", count(more, "more row")));
    }

    // Without this, the rows would not add up to the number of requests.
    if let uncounted @ 1.. = facts.uncounted_parts {
        let parts = facts.operations.iter().filter(|row| row.is_part);
        let names = Vec::from_iter(parts.map(|row| row.name)).join(" and ");
        document.detail(format!(
            "not counted as requests: {uncounted} of the {names}, which may be parts of others"
        ));
    }
}

fn add_errors(document: &mut Document, facts: &LogFacts, limits: Limits) {
    let mut table = Table::new([("failed", Right), ("in", Left), ("error", Left)]);
    for error in facts.errors.iter().take(limits.errors) {
        table.row([error.count.to_string(), error.program.to_string(), error.message.clone()]);
    }

    document.blank().table(table);
    if let more @ 1.. = facts.errors.len().saturating_sub(limits.errors) {
        document.detail(format!("{}: --verbose", count(more, "more error")));
    }
}

fn add_bursts(document: &mut Document, facts: &LogFacts, has_dates: bool) {
    let programs: BTreeSet<&ArcStr> =
        facts.bursts.iter().flat_map(|burst| burst.requests.keys()).collect();
    let title = count(facts.bursts.len(), "burst");
    let counts = programs.iter().map(|program| (program.as_str(), Right));
    let mut table = Table::new([(&*title, Left)].into_iter().chain(counts).chain([("max", Right)]));

    for burst in &facts.bursts {
        let counts = programs
            .iter()
            .map(|program| burst.requests.get(*program).map_or("-".to_owned(), u64::to_string));
        let max = if burst.max_ns > 0 { duration(burst.max_ns) } else { "-".to_owned() };
        table.row([period(&burst.period_ns, has_dates)].into_iter().chain(counts).chain([max]));
    }
    document.blank().table(table);
}

/// Formats a period for a table, with its day if the table `has_dates`.
fn period(period_ns: &Range<u64>, has_dates: bool) -> String {
    if is_dated(period_ns) { yearless_range(period_ns, has_dates) } else { "-".to_owned() }
}

/// Lists the unrecognized warnings and errors; without `--verbose`, only the first few.
pub(super) fn add_warnings(document: &mut Document, warnings: &[WarningGroup], limits: Limits) {
    if warnings.is_empty() {
        return;
    }

    // A message that mostly came with slow requests goes before one that is logged all the time.
    let mut groups: Vec<&WarningGroup> = warnings.iter().collect();
    groups.sort_by_key(|group| Reverse(group.near_slow_requests > group.count / 2));
    if !document.is_verbose() {
        groups.truncate(WARNINGS_MAX.min(limits.context));
    }

    let mut table =
        Table::new([("n", Right), ("time (UTC)", Left), ("first", Left), ("message", Left)]);
    for group in &groups {
        let (from_ns, to_ns) = group.period_ns;
        let time = period(&(from_ns..to_ns), false);
        let location = group.first.location();
        let file = location.rsplit('/').next().unwrap_or_default();
        table.row([&group.count.to_string(), &time, file, &group.template]);
    }

    document.heading("unrecognized warnings and errors:").table(table);
    if let more @ 1.. = warnings.len() - groups.len() {
        document.detail(format!("{}: --verbose", count(more, "more message")));
    }
}
