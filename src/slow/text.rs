//! The text of `raftlens slow`: the time budgets, the findings, and details on request.

use raftlens_tracer::explain::{
    self, Budget, BudgetRow, Explained, Finding, Group, Outcome, PathTotals, Population,
    ReadTotals, Reasons, Scope, Sketch,
};
use raftlens_tracer::operation_names::NAMES_MAX;
use raftlens_tracer::reader_view::wait_label;

use super::logs::Grouping;
use super::{budget, findings, logs, warnings};
use crate::repairs::RepairLog;
use crate::report::Align::{Left, Right};
use crate::report::figures::{change, count, duration, percent, share};
use crate::report::{Report, ReportOptions, Table};

/// Rows of a budget without `--verbose`, so that the report fits a terminal of 24 lines.
const BRIEF_ROWS: usize = 4;
/// Maximum number of verdicts, locations and thresholds in a list.
const MAX_LISTED: usize = 3;

/// The analysis, and the options that choose what is shown of it.
pub(crate) struct Text<'a> {
    pub(crate) explained: &'a Explained,
    pub(crate) found: &'a explain::Report,
    pub(crate) inputs: &'a [&'a str],
    pub(crate) top: usize,
    pub(crate) grouping: Grouping,
    pub(crate) has_totals: bool,
    pub(crate) is_compared: bool,
    pub(crate) options: ReportOptions,
    pub(crate) repairs: &'a RepairLog,
}

impl Text<'_> {
    /// Builds the report on a store and the one on other requests. A store without findings comes
    /// last.
    pub(crate) fn render(&self) -> Report {
        let (on_store, on_requests): (Vec<&Finding>, Vec<&Finding>) =
            self.found.findings.iter().partition(|finding| finding.is_on_store());
        let (mut store, mut requests) = (Report::new(self.options), Report::new(self.options));
        let budgets = self.found.budgets.iter();
        let mut budgets: Vec<&Budget> =
            budgets.filter(|budget| budget.population != Population::Requests).collect();
        budgets.sort_by_key(|budget| budget.rows.iter().all(|row| !row.findings.contains(&0)));
        if self.explained.has_logs() {
            store = logs::render(
                self.explained,
                &on_store,
                self.inputs,
                self.top,
                self.grouping,
                self.options,
            );
            self.logged_budgets(&mut store, &budgets);
        } else if !budgets.is_empty() {
            self.store(&mut store, &budgets, &on_store);
        }
        match self.found.budget(Population::Requests) {
            Some(budget) => self.requests(&mut requests, budget, &on_requests),
            None if store.is_empty() => self.requests(&mut requests, &Budget::default(), &[]),
            None => {}
        }
        let is_store_first = !on_store.is_empty() || on_requests.is_empty() && !budgets.is_empty();
        let (mut report, second) =
            if is_store_first { (store, requests) } else { (requests, store) };
        report.append(second).blank();
        match self.found.scope {
            Scope::Source => report.note(
                "the input is an export of slow requests; the figures are those of its source",
            ),
            Scope::Selection => report.note(
                "the input favours slow requests; counts, percentiles and shares of time describe \
                 this selection, not all traffic",
            ),
            _ => &mut report,
        };
        report
    }

    fn budget(&self, report: &mut Report, budget: &Budget) {
        // A row that would print as `<1%` in both columns belongs to `other`.
        let is_visible = |row: &&BudgetRow| {
            row.time_ns >= budget.time_ns / 200 || row.excess_ns > budget.excess_ns / 200
        };
        let visible = budget.rows.iter().take_while(is_visible).take(BRIEF_ROWS).count();
        let rows = if report.is_verbose() { self.top } else { self.top.min(visible) };
        report.table(budget::table(budget, &self.found.findings, rows, report.is_verbose()));
    }

    /// Adds the time of the requests in logs, if the logs break it down.
    fn logged_budgets(&self, report: &mut Report, budgets: &[&Budget]) {
        let is_verbose = report.is_verbose();
        for budget in budgets.iter().filter(|budget| budget.rows.len() > 1 || is_verbose) {
            let noun = if budget.population == Population::Reads { "read" } else { "write" };
            report.heading(format!("time of the {} in the input:", count(budget.requests, noun)));
            self.budget(report, budget);
        }
    }

    /// Adds the report on the traces of a Raft store. The findings follow the first budget.
    fn store(&self, report: &mut Report, budgets: &[&Budget], found: &[&Finding]) {
        let reads = &self.explained.reads;
        for (at, budget) in budgets.iter().enumerate() {
            budget::summary(report, budget);
            self.budget(report, budget);
            if at == 0 {
                self.causes(report, found);
            }
        }
        if report.is_verbose() {
            correlated_attributes(report, reads, self.top);
        }
        if reads.count() > 0 && (self.has_totals || report.is_verbose()) {
            wait_states(report, reads);
        }
        what_if(report, reads.outcomes());
        report.blank();
        if reads.ungrouped() > 0 {
            let (omitted, groups) = (count(reads.ungrouped(), "read"), reads.groups().len());
            report.warning(format!("{omitted} omitted: there are more than {groups} groups"));
        }
        warnings::clock_skew(report, &self.explained.clocks);
    }

    /// Adds the findings on a store, and its slow requests that belong to none.
    fn causes(&self, report: &mut Report, found: &[&Finding]) {
        let Explained { reads, writes, .. } = self.explained;
        report.blank();
        if reads.judged() + writes.judged() == 0 && found.is_empty() {
            report.paragraph(match writes.count() {
                0 => "no slow or failed reads",
                _ => "no slow or failed reads or writes",
            });
        } else if found.is_empty() {
            report.paragraph("no statistically significant cause");
        }
        findings::blocks(report, found, self.inputs, self.top);
        for (noun, totals) in [("read", reads), ("write", writes)] {
            let groups = totals.groups();
            if report.is_verbose() || self.grouping == Grouping::Other {
                if !groups.is_empty() {
                    report.heading(format!("slow and failed {noun}s:"));
                }
                report.table(group_table(&groups, noun, self.top));
                continue;
            }
            let is_found = |name: &str| found.iter().any(|finding| finding.label == name);
            let tail = groups.iter().filter(|(name, group)| !group.stands_out() && !is_found(name));
            let slowest = tail.clone().filter_map(|(_, group)| group.slowest.first());
            if let Some(max_ns) = slowest.map(|slowest| slowest.read.duration_ns).max() {
                let slow = tail.map(|(_, group)| group.count).sum::<usize>();
                let (slow, max) = (count(slow, &format!("slow {noun}")), duration(max_ns));
                report.note(format!(
                    "ordinary latency tail: {slow}, max {max}; --verbose lists their causes"
                ));
            }
        }
    }

    /// Adds the report on other requests.
    fn requests(&self, report: &mut Report, budget: &Budget, found: &[&Finding]) {
        let Text { explained, top, .. } = *self;
        let (paths, reasons) = (&explained.paths, explained.paths.reasons());
        budget::summary(report, budget);
        self.budget(report, budget);
        self.repairs.add_defects(&reasons.defects);
        self.repairs.render(report);
        let has_store = explained.reads.count() + explained.writes.count() > 0;
        if reasons.explained_by_reads > 0 && found.is_empty() {
            report.blank().paragraph("the slow ones waited for the Raft store above");
        }
        findings::render(report, reasons, self.inputs, top);
        if report.is_verbose() || budget.p50_ns.is_none() {
            thresholds(report, reasons);
        }
        if report.is_verbose() {
            critical_path(report, paths, top);
        }
        renamed(report, paths);
        what_if(report, paths.outcomes());
        report.blank();
        if reasons.reasons.is_empty() && reasons.explained_by_reads == 0 {
            if reasons.slow > 0 {
                report.help("`raftlens explain` on the same input shows the slowest request");
            }
            if !self.is_compared {
                report.help(
                    "if all requests are slow, compare with a healthy period: --baseline FILE",
                );
            }
        }
        if !has_store || explained.has_logs() {
            warnings::clock_skew(report, &explained.clocks);
        }
    }
}

/// One row for each of the first `rows` groups, and one for all others.
fn group_table(groups: &[(&str, &Group)], noun: &str, rows: usize) -> Table {
    let is_by_cause = groups.iter().all(|(name, group)| {
        group.slowest.first().is_some_and(|slowest| slowest.verdict.label() == *name)
    });
    let mut table = Table::new([
        (if is_by_cause { "cause" } else { "group" }, Left),
        (&format!("{noun}s"), Right),
        ("total", Right),
        ("share", Right),
        ("max", Right),
        ("what happened", Left),
    ]);
    let total_ns = |groups: &[(&str, &Group)]| {
        groups.iter().fold(0_u64, |sum, (_, group)| sum.saturating_add(group.total_ns))
    };
    let mut row = |name: String, members: &[(&str, &Group)], what: String| {
        let reads: usize = members.iter().map(|(_, group)| group.count).sum();
        let slowest = members.iter().filter_map(|(_, group)| group.slowest.first());
        let max_ns = slowest.map(|slowest| slowest.read.duration_ns).max().unwrap_or(0);
        let ns = total_ns(members);
        let share = share(ns, total_ns(groups));
        table.row([name, reads.to_string(), duration(ns), share, duration(max_ns), what]);
    };
    let (shown, rest) = groups.split_at(rows.min(groups.len()));
    for member @ (name, group) in shown {
        let sentences = group.sentences();
        let listed = sentences.iter().take(MAX_LISTED).map(|(text, reads)| match *reads {
            all if all == group.count => (*text).to_owned(),
            some => format!("{text} ({some})"),
        });
        row((*name).to_owned(), &[*member], listed.collect::<Vec<_>>().join("; "));
    }
    if !rest.is_empty() {
        row(format!("{} more", rest.len()), rest, format!("--top {}", groups.len()));
    }
    table
}

fn correlated_attributes(report: &mut Report, reads: &ReadTotals, top: usize) {
    let differences = reads.differences();
    let mut table =
        Table::new([("excess", Right), ("slow", Right), ("normal", Right), ("attribute", Left)]);
    for found in differences.iter().take(top) {
        table.row([
            percent(found.share),
            format!("{}/{}", found.slow_with, found.slow),
            format!("{}/{}", found.normal_with, found.normal),
            found.label(),
        ]);
    }
    if !differences.is_empty() {
        report.heading("correlated attributes, by share of excess latency:").table(table);
    }
}

/// Adds the time of all reads by wait state, and the slow thresholds.
fn wait_states(report: &mut Report, reads: &ReadTotals) {
    let mut table = Table::new([
        ("share", Right),
        ("reads", Right),
        ("p50", Right),
        ("p99", Right),
        ("wait state (a name for --what-if)", Left),
    ]);
    for total in reads.states() {
        let [p50, p99] = percentiles(&total.times);
        let share = share(total.times.sum_ns(), reads.durations().sum_ns());
        let label = wait_label(total.state).to_owned();
        table.row([share, total.times.count().to_string(), p50, p99, label]);
    }
    report.heading("time of all reads, by wait state:").table(table);
    let mut table = Table::new([("threshold", Right), ("reads", Right), ("read mode", Left)]);
    for limit in reads.limits() {
        table.row([&duration(limit.last_ns), &limit.reads.to_string(), limit.asked.as_str()]);
    }
    report.heading("slow thresholds:").table(table);
}

fn thresholds(report: &mut Report, found: &Reasons) {
    let mut table =
        Table::new([("threshold", Right), ("p50", Right), ("slow", Right), ("operation", Left)]);
    for limit in found.limits.iter().filter(|limit| limit.slow > 0).take(MAX_LISTED) {
        let slow = format!("{}/{}", limit.slow, limit.requests);
        table.row([&duration(limit.limit_ns), &duration(limit.median_ns), &slow, &limit.operation]);
    }
    if found.slow > 0 {
        report.heading("slow thresholds:").table(table);
    }
}

/// Adds each operation's self time on the critical path, with percentiles per request.
fn critical_path(report: &mut Report, paths: &PathTotals, top: usize) {
    let all = paths.durations();
    let total = |sketch: &Sketch| duration(u64::try_from(sketch.sum_ns()).unwrap_or(u64::MAX));
    let mut columns = vec![("share", Right), ("self", Right), ("spans", Right)];
    columns.extend([("p50", Right), ("p99", Right)].into_iter().filter(|_| all.count() > 1));
    columns.extend([("off path", Right), ("slack p50", Right)]);
    let mut table = Table::new(columns.into_iter().chain([("operation", Left)]));
    for operation in paths.operations().iter().filter(|operation| operation.spans > 0).take(top) {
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
    report.heading(format!("critical path of {requests}, {} total:", total(all))).table(table);
}

/// Notes the operations whose names contain IDs.
fn renamed(report: &mut Report, paths: &PathTotals) {
    let renamed = paths.renamed();
    for (name, names) in renamed.iter().take(MAX_LISTED) {
        let at_least = if *names >= NAMES_MAX { "at least " } else { "" };
        report.note(format!("* in {name} replaces IDs ({at_least}{})", count(*names, "span name")));
    }
    if let more @ 1.. = renamed.len().saturating_sub(MAX_LISTED) {
        report.note(format!("IDs were replaced in {}", count(more, "more operation")));
    }
}

/// p50 and p99.
fn percentiles(times: &Sketch) -> [String; 2] {
    [0.5, 0.99].map(|quantile| times.quantile_ns(quantile).map_or_else(|| "-".to_owned(), duration))
}

fn what_if(report: &mut Report, outcomes: &[Outcome]) {
    for outcome in outcomes {
        let requests = count(outcome.before.count(), "request");
        report
            .heading(format!("if {} ({} of {requests} affected):", outcome.what_if, outcome.with));
        for (name, quantile) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99)] {
            let [before, after] =
                [&outcome.before, &outcome.after].map(|times| times.quantile_ns(quantile));
            if let Some((before, after)) = before.zip(after) {
                report.detail(format!("{name} {}", change(before, after)));
            }
        }
    }
}
