//! Renders the plain facts about requests: the latency of each operation, and the longest request.

use std::cmp::Reverse;

use raftlens_analysis::internal::results::figures::compared;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::{Budget, OperationLatency};
use raftlens_model::internal::duration::write_duration as duration;

use super::table_size::TableSize;

/// A column of figures: its title, and its cell for one operation.
type Column = (&'static str, fn(&OperationLatency) -> String);

const REQUESTS: Column = ("requests", |row| row.requests.to_string());
const FAILED: Column = ("failed", |row| row.failed.to_string());
const SLOW: Column = ("slow", |row| row.slow.map_or("-".to_owned(), |slow| slow.to_string()));
const P50: Column = ("p50", |row| duration(row.p50_ns));
const P99: Column = ("p99", |row| row.p99_ns.map_or("-".to_owned(), duration));
const MAX: Column = ("max", |row| duration(row.max_ns));
const LIMIT: Column = ("slow from", |row| row.limit_ns.map_or("-".to_owned(), duration));

/// Adds the most notable operations with their counts and their latency, and a row for the others.
pub(super) fn table(document: &mut Document, budget: &Budget, size: TableSize) {
    // The first line of the report has these figures of a single request.
    if budget.requests < 2 && !budget.has_baseline {
        return;
    }

    let (compared_columns, own_columns) = columns(budget, document.is_verbose());
    let titles = compared_columns.iter().chain(&own_columns).map(|(title, _)| (*title, Right));
    let mut table = Table::new(titles.chain([("operation", Left)]));

    let shown = most_notable(budget, size.operations);
    for row in &shown {
        let mut cells = Vec::new();
        for (_, cell) in &compared_columns {
            cells.push(compared(row.baseline.as_deref().map(cell), cell(row)));
        }
        cells.extend(own_columns.iter().map(|(_, cell)| cell(row)));
        cells.push(size.shortened(&row.operation));
        table.row(cells);
    }

    if budget.operations.len() > shown.len() {
        let rest = rest(budget, &shown);
        let mut cells = Vec::new();
        for (title, cell) in compared_columns.iter().chain(&own_columns) {
            let is_count = [REQUESTS.0, FAILED.0, SLOW.0].contains(title);
            cells.push(if is_count { cell(&rest) } else { String::new() });
        }
        cells.push("other operations".to_owned());
        table.row(cells);
    }
    document.blank().table(table);
}

/// Returns the columns that compare the input with its baseline, and those of the input alone.
fn columns(budget: &Budget, is_verbose: bool) -> (Vec<Column>, Vec<Column>) {
    let mut earlier = budget.operations.iter().filter_map(|row| row.baseline.as_ref());
    let mut counts = vec![REQUESTS];
    if budget.failed > 0 || earlier.any(|row| row.failed > 0) {
        counts.push(FAILED);
    }

    // An older export has no figures of its baseline.
    let is_compared = budget.operations.iter().any(|row| row.baseline.is_some());
    match (is_compared, is_verbose) {
        (true, true) => ([counts, vec![P50, P99]].concat(), vec![SLOW, LIMIT]),
        (true, false) => ([counts, vec![P50, P99]].concat(), Vec::new()),
        (false, true) => (Vec::new(), [counts, vec![SLOW, P50, P99, MAX, LIMIT]].concat()),
        (false, false) => (Vec::new(), [counts, vec![SLOW, P50, P99, MAX]].concat()),
    }
}

/// Returns the operations with the most slow and failed requests, and then those with the most time. By time
/// alone, long polls would lead, and an operation that fails at once would have no row.
fn most_notable(budget: &Budget, limit: usize) -> Vec<&OperationLatency> {
    let mut rows = Vec::from_iter(&budget.operations);
    rows.sort_by_key(|row| {
        Reverse((row.slow.unwrap_or(0).saturating_add(row.failed), row.time_ns))
    });

    // The row for the others would take the line of a single one.
    if rows.len() > limit.saturating_add(1) {
        rows.truncate(limit);
    }
    rows
}

/// Returns the counts of the requests that no row has.
fn rest(budget: &Budget, shown: &[&OperationLatency]) -> OperationLatency {
    let (mut requests, mut failed, mut slow) = (budget.requests, budget.failed, Some(budget.slow));
    for row in shown {
        requests = requests.saturating_sub(row.requests);
        failed = failed.saturating_sub(row.failed);
        slow = slow.zip(row.slow).map(|(all, own)| all.saturating_sub(own));
    }

    let mut rest = OperationLatency::default();
    (rest.requests, rest.failed, rest.slow) = (requests, failed, slow);
    rest
}

/// Whether any request is slow or takes twice the median, or there are several operations. Otherwise the
/// first line says all about the longest.
pub(super) fn has_notable_longest(budget: &Budget) -> bool {
    let longest_ns = budget.longest.as_ref().map_or(0, |longest| longest.duration_ns);
    budget.slow > 0
        || budget.operations.len() > 1
        || budget.p50_ns.is_some_and(|p50_ns| longest_ns / 2 >= p50_ns)
}

/// Names the longest request, which need not be slow for its operation.
pub(super) fn longest(document: &mut Document, budget: &Budget) {
    let Some(longest) = budget.longest.as_ref().filter(|_| budget.requests > 1) else { return };

    let time = duration(longest.duration_ns);
    document
        .blank()
        .paragraph(format!("The longest request is {}, with {time}.", longest.operation));
    document.example("trace", longest.trace_id);
}

/// Notes that most slow requests are the first of their kind, if so.
pub(super) fn first_requests(document: &mut Document, budget: &Budget) {
    let (first, slow) = (budget.slow_and_first, budget.slow);
    if first * 2 <= slow || first > slow {
        return;
    }

    let subject = match (first, slow) {
        (_, 1) => "the slow request is".to_owned(),
        _ if first == slow => "each slow request is".to_owned(),
        _ => format!("{first} of the {} are each", count(slow, "slow request")),
    };
    document.note(format!(
        "{subject} the first of its operation in its process, within this input; a cold start looks like that"
    ));
}
