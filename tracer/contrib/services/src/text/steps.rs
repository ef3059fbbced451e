//! Renders where the time of the requests of services went: the steps of their critical paths.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::figures::compared;
use raftlens_analysis::internal::results::figures::{percents, whole_percent};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::{Budget, BudgetRow, Component};
use raftlens_model::internal::duration::write_duration as duration;

use super::table_size::TableSize;

/// A step needs 1/N of all time or of the lost time for a row: what is printed as 1%.
const VISIBLE_DIVISOR: u64 = 200;

/// A time of a step, in nanoseconds.
type Measure = fn(&BudgetRow) -> u64;

/// The cells of one row.
#[derive(Default)]
struct Cells {
    time: String,
    lost_time: String,
    per_request: String,
    calls: String,
    step: String,
}

/// Adds the largest steps, a row for the others, and the total.
pub(super) fn table(document: &mut Document, budget: &Budget, size: TableSize) {
    let steps = largest(budget, size.steps);
    if steps.is_empty() {
        return;
    }

    let times = shares(&steps, budget.time_ns, |row| row.time_ns);
    let lost_times = shares(&steps, budget.excess_ns, |row| row.excess_ns);
    let mut rows = Vec::from_iter(steps.iter().map(|step| step_cells(size, budget, step)));

    // Weights are rounded per row, which leaves a rest of some nanoseconds.
    let other_ns = rest_ns(&steps, budget.time_ns, |row| row.time_ns);
    let other_lost_ns = rest_ns(&steps, budget.excess_ns, |row| row.excess_ns);
    if other_ns > budget.time_ns / 1000 || other_lost_ns > budget.excess_ns / 1000 {
        let per_request = overall_mean(budget, other_ns);
        rows.push(Cells { per_request, step: other_steps(budget, &steps), ..Cells::default() });
    }
    for (row, (time, lost_time)) in rows.iter_mut().zip(times.into_iter().zip(lost_times)) {
        (row.time, row.lost_time) = (time, lost_time);
    }

    if rows.len() > 1 {
        rows.push(total(budget));
    }
    let table = layout(budget, rows, document.is_verbose());
    document.blank().table(table);
}

/// Returns at most `limit` steps, by descending lost time and then time. They are taken in turns by lost time and by
/// time: an incident shows in the first, and a fault that all requests have only in the second.
fn largest(budget: &Budget, limit: usize) -> Vec<&BudgetRow> {
    let ranked = |total_ns: u64, ns: Measure| {
        let mut indices = Vec::from_iter(0..budget.rows.len());
        indices.retain(|at| ns(&budget.rows[*at]) > total_ns / VISIBLE_DIVISOR);
        indices.sort_by_key(|at| Reverse(ns(&budget.rows[*at])));
        indices
    };
    let by_lost_time = ranked(budget.excess_ns, |row| row.excess_ns);
    let by_time = ranked(budget.time_ns, |row| row.time_ns.saturating_add(row.after_response_ns));

    let mut chosen = BTreeSet::new();
    for rank in 0..budget.rows.len() {
        for at in [by_lost_time.get(rank), by_time.get(rank)].into_iter().flatten() {
            if chosen.len() < limit {
                chosen.insert(*at);
            }
        }
    }

    let mut steps = Vec::from_iter(chosen.into_iter().map(|at| &budget.rows[at]));
    steps.sort_by_key(|step| Reverse((step.excess_ns, step.time_ns)));
    steps
}

/// Names the row of the steps that are not `shown`. One slow dependency may be called by many names, so if
/// that row has most of the time or of the lost time, it says where most of that is.
fn other_steps(budget: &Budget, shown: &[&BudgetRow]) -> String {
    let measures: [(u64, Measure); 2] =
        [(budget.excess_ns, |row| row.excess_ns), (budget.time_ns, |row| row.time_ns)];
    for (total_ns, ns) in measures {
        let mut by_place: BTreeMap<String, u64> = BTreeMap::new();
        for row in budget.rows.iter().filter(|row| !shown.iter().any(|own| own.name == row.name)) {
            let sum = by_place.entry(place(&row.component)).or_default();
            *sum = sum.saturating_add(ns(row));
        }

        let other_ns = rest_ns(shown, total_ns, ns);
        let largest = by_place.into_iter().max_by_key(|(_, ns)| *ns);
        if let Some((place, place_ns)) = largest
            && other_ns > total_ns / 2
            && place_ns > other_ns / 2
            && !place.is_empty()
        {
            return format!("all other steps, mostly {place}");
        }
    }
    "all other steps".to_owned()
}

/// Returns the service, the link or the backend of a step; empty if the spans name none.
fn place(Component { service, callee, backend, .. }: &Component) -> String {
    match (callee, backend) {
        _ if service.is_empty() => String::new(),
        (Some(callee), _) => format!("in transit from {service} to {callee}"),
        (None, Some(backend)) => format!("of {service}, in {backend}"),
        (None, None) => format!("of {service}"),
    }
}

fn rest_ns(steps: &[&BudgetRow], total_ns: u64, ns: Measure) -> u64 {
    steps.iter().map(|step| ns(step)).fold(total_ns, u64::saturating_sub)
}

/// Returns the percentages of the steps and of their rest, which add up to 100.
fn shares(steps: &[&BudgetRow], total_ns: u64, ns: Measure) -> Vec<String> {
    let mut times_ns = Vec::from_iter(steps.iter().map(|step| ns(step)));
    times_ns.push(rest_ns(steps, total_ns, ns));

    let parts = percents(&times_ns).into_iter().zip(times_ns);
    parts.map(|(percent, ns)| whole_percent(percent, ns)).collect()
}

/// Returns the cells of a step, other than its shares.
fn step_cells(size: TableSize, budget: &Budget, step: &BudgetRow) -> Cells {
    let operations = step.operations.as_ref();
    let requests = operations.map_or(budget.requests, |own| own.requests).max(1);

    // Nobody waits for a response then, so the share of the time does not show it.
    let mut name = size.shortened(&step.name);
    if step.after_response_ns > step.time_ns {
        name = format!("after the response: {name}");
    }
    if let Some(own) = operations.filter(|_| budget.operations.len() != 1) {
        // A service that all operations have says nothing.
        let prefix = format!("{} ", own.service);
        let is_shared = budget.operations.iter().all(|row| row.operation.starts_with(&prefix));
        let first = own.first.strip_prefix(&prefix).filter(|_| is_shared).unwrap_or(&own.first);

        let first = size.shortened(first);
        match own.others {
            // The step is the root span itself.
            0 if step.name == own.first || step.name.starts_with(&format!("{}, ", own.first)) => {}
            0 => name += &format!(" ({first})"),
            others => name += &format!(" ({first} and {others} more)"),
        }
    }

    let mut mean = duration(step.time_ns.saturating_add(step.after_response_ns) / requests);
    if let Some(own) = operations.filter(|_| budget.has_baseline) {
        mean = compared(own.baseline_mean_ns.map(duration), mean);
    }
    let calls = format!("{:.2}", step.calls as f64 / requests as f64);
    Cells { per_request: mean, calls, step: name, ..Cells::default() }
}

/// Returns a time per request. It is empty for several operations, whose average is the time of no request.
fn overall_mean(budget: &Budget, ns: u64) -> String {
    if budget.operations.len() != 1 {
        return String::new();
    }
    duration(ns / budget.requests.max(1))
}

fn total(budget: &Budget) -> Cells {
    let step = match budget.operations.len() {
        1 => "total, on average".to_owned(),
        // A backend returned only a sample.
        0 => "total".to_owned(),
        _ => format!("total of {}", duration(budget.time_ns)),
    };
    let per_request = overall_mean(budget, budget.time_ns);
    Cells { time: "100%".into(), lost_time: "100%".into(), per_request, step, ..Cells::default() }
}

/// Builds the table from the columns that have figures.
fn layout(budget: &Budget, rows: Vec<Cells>, is_verbose: bool) -> Table {
    let step = match budget.operations.len() {
        1 => "where the time goes",
        _ => "where the time goes (in which operation)",
    };
    let columns = [
        ("time", Right),
        ("lost time", Right),
        ("per request", Right),
        ("calls per request", Right),
        (step, Left),
    ];
    let is_used = [true, budget.excess_ns > 0, true, is_verbose, true];

    let mut table = Table::new(used(columns, is_used));
    for Cells { time, lost_time, per_request, calls, step } in rows {
        table.row(used([time, lost_time, per_request, calls, step], is_used));
    }
    table
}

fn used<T>(cells: [T; 5], is_used: [bool; 5]) -> impl Iterator<Item = T> {
    cells.into_iter().zip(is_used).filter(|(_, is_used)| *is_used).map(|(cell, _)| cell)
}
