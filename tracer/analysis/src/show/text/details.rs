//! The tables of `--verbose`, `--totals`, `--group-by` and `--what-if`.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::internal::operation_names::NAMES_MAX;
use raftlens_model::sketch::Sketch;

use crate::analysis::breakdown::{CauseSearch, RequestBreakdown, SlowGroup, StoreBreakdown};
use crate::analysis::options::Options;
use crate::attribution::what_if::WhatIfOutcome;
use crate::results::budget::Population;
use crate::results::figures::{change, count, percent, share};
use crate::results::tables::{Difference, GroupBy};
use crate::results::wait_labels::wait_label;
use crate::show::document::Align::{Left, Right};
use crate::show::document::Document;
use crate::show::document::table::Table;
use crate::show::text::budget;

/// Maximum number of verdicts, locations and thresholds in a list.
const MAX_LISTED: usize = 3;

/// One row for each of the first `rows` groups, and one for all others.
pub fn group_table(groups: &[SlowGroup], noun: &str, options: &Options) -> Table {
    let (is_by_cause, rows) = (options.group_by == GroupBy::Cause, options.top);
    let mut table = Table::new([
        (if is_by_cause { "cause" } else { "group" }, Left),
        (&format!("{noun}s"), Right),
        ("total", Right),
        ("max", Right),
        ("what happened", Left),
    ]);
    let total_ns = |groups: &[SlowGroup]| {
        groups.iter().fold(0_u64, |sum, group| sum.saturating_add(group.total_ns))
    };
    let mut row = |name: String, members: &[SlowGroup], what: String| {
        let reads: usize = members.iter().map(|group| group.count).sum();
        let slowest = members.iter().filter_map(|group| group.slowest.first());
        let max_ns = slowest.map(|slowest| slowest.duration_ns).max().unwrap_or(0);
        table.row([name, reads.to_string(), duration(total_ns(members)), duration(max_ns), what]);
    };
    let (shown, rest) = groups.split_at(rows.min(groups.len()));
    for group in shown {
        let listed = group.headlines.iter().take(MAX_LISTED).map(|(text, reads)| match *reads {
            all if all == group.count => text.clone(),
            some => format!("{text} ({some})"),
        });
        row(group.name.clone(), std::slice::from_ref(group), listed.collect::<Vec<_>>().join("; "));
    }
    if !rest.is_empty() {
        row(format!("{} more", rest.len()), rest, format!("--top {}", groups.len()));
    }
    table
}

pub(super) fn correlated_attributes(
    document: &mut Document,
    differences: &[Difference],
    top: usize,
) {
    let mut table =
        Table::new([("share", Right), ("slow", Right), ("normal", Right), ("attribute", Left)]);
    for found in differences.iter().take(top) {
        table.row([
            percent(found.share),
            format!("{}/{}", found.slow_with, found.slow),
            format!("{}/{}", found.normal_with, found.normal),
            found.label(),
        ]);
    }
    if !differences.is_empty() {
        document.heading("correlated attributes, by share of lost time:").table(table);
    }
}

/// Adds the time of all reads by wait state, and the slow thresholds. `agreement` is the name of
/// [`WaitState::Agreement`] in this input.
pub(super) fn wait_states(
    document: &mut Document,
    store: &StoreBreakdown,
    population: Population,
    agreement: &str,
) {
    let noun = budget::noun(population);
    let mut table = Table::new([
        ("share", Right),
        (&*format!("{noun}s"), Right),
        ("p50", Right),
        ("p99", Right),
        ("wait state (a name for --what-if)", Left),
    ]);
    for total in &store.states {
        let [p50, p99] = percentiles(&total.times);
        let share = share(total.times.sum_ns(), store.durations.sum_ns());
        let label =
            if total.state == WaitState::Agreement { agreement } else { wait_label(total.state) };
        table.row([share, total.times.count().to_string(), p50, p99, label.to_owned()]);
    }
    document.heading(format!("time of all {noun}s, by wait state:")).table(table);
    if let Some(shared) = store.shared_rounds.describe() {
        document.item(shared);
    }

    // A store decides by its own threshold what it logs.
    if store.logged == store.requests {
        return;
    }
    let mut table =
        Table::new([("threshold", Right), (&*format!("{noun}s"), Right), ("read mode", Left)]);
    for limit in &store.thresholds {
        table.row([
            &*duration(limit.last_ns),
            &limit.requests.to_string(),
            if population == Population::Writes { noun } else { limit.kind.as_str() },
        ]);
    }
    for (name, limit_ns) in store.named_limits(population) {
        table.row([duration(limit_ns), String::new(), name]);
    }
    document.heading("slow thresholds:").table(table);
}

pub fn thresholds(document: &mut Document, found: &CauseSearch) {
    let mut table =
        Table::new([("threshold", Right), ("p50", Right), ("slow", Right), ("operation", Left)]);
    for limit in found.thresholds.iter().filter(|limit| limit.slow > 0).take(MAX_LISTED) {
        let slow = format!("{}/{}", limit.slow, limit.requests);
        table.row([&duration(limit.limit_ns), &duration(limit.median_ns), &slow, &limit.operation]);
    }
    if found.slow > 0 {
        document.heading("slow thresholds:").table(table);
    }
}

/// Adds each operation's self time on the critical path, with percentiles per request.
pub fn critical_path(document: &mut Document, requests: &RequestBreakdown, top: usize) {
    let all = &requests.durations;
    let total = |sketch: &Sketch| duration(u64::try_from(sketch.sum_ns()).unwrap_or(u64::MAX));
    let mut columns = vec![("share", Right), ("self", Right), ("spans", Right)];
    columns.extend(
        [("p50 per request", Right), ("p99 per request", Right)]
            .into_iter()
            .filter(|_| all.count() > 1),
    );
    columns.extend([("off path", Right), ("slack p50", Right)]);
    let mut table = Table::new(columns.into_iter().chain([("operation", Left)]));
    for operation in requests.operations.iter().filter(|operation| operation.spans > 0).take(top) {
        let times = &operation.on_path;
        let mut row =
            vec![share(times.sum_ns(), all.sum_ns()), total(times), operation.spans.to_string()];
        row.extend(percentiles(times).into_iter().filter(|_| all.count() > 1));
        let [slack, _] = percentiles(&operation.slack);
        row.extend([operation.slack.count().to_string(), slack]);
        row.push(format!("{} {}", operation.service, operation.name).trim().to_owned());
        table.row(row);
    }
    let requests = count(all.count(), "request");
    document.heading(format!("critical path of {requests}, {} total:", total(all))).table(table);
}

/// Notes the operations whose names contain IDs.
pub fn renamed(document: &mut Document, renamed: &[(String, usize)]) {
    for (name, names) in renamed.iter().take(MAX_LISTED) {
        let at_least = if *names >= NAMES_MAX { "at least " } else { "" };
        document
            .note(format!("* in {name} replaces IDs ({at_least}{})", count(*names, "span name")));
    }
    if let more @ 1.. = renamed.len().saturating_sub(MAX_LISTED) {
        document.note(format!("IDs were replaced in {}", count(more, "more operation")));
    }
}

/// p50 and p99.
fn percentiles(times: &Sketch) -> [String; 2] {
    [0.5, 0.99].map(|quantile| times.quantile_ns(quantile).map_or_else(|| "-".to_owned(), duration))
}

pub fn what_if(document: &mut Document, outcomes: &[WhatIfOutcome], noun: &str) {
    for outcome in outcomes {
        let requests = count(outcome.before.count(), noun);
        document.heading(format!(
            "if {} ({} of {requests} affected), by arithmetic on the recorded times:",
            outcome.what_if, outcome.with
        ));
        for (name, quantile) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99)] {
            let [before, after] =
                [&outcome.before, &outcome.after].map(|times| times.quantile_ns(quantile));
            if let Some((before, after)) = before.zip(after) {
                document.detail(format!("{name} {}", change(before, after)));
            }
        }
    }
}
