//! The report of `raftlens slow` on traces: a summary line, the causes, and totals on request.

use raftlens_tracer::explain::{
    Explained, Group, JudgedRead, Outcome, PathTotals, ReadTotals, Reasons, Sketch,
};
use raftlens_tracer::operation_names::NAMES_MAX;
use raftlens_tracer::reader_view::wait_label;

use super::{findings, warnings};
use crate::report::Align::{Left, Right};
use crate::report::figures::{change, count, duration, percent, share, time_range};
use crate::report::{Report, Table, is_verbose};

/// Rows of a table without `--verbose`, so that the report fits a terminal of 24 lines.
const BRIEF_ROWS: usize = 6;
/// Causes that get a block of their own without `--verbose`.
const BRIEF_BLOCKS: usize = 2;
/// Maximum number of verdicts, locations and thresholds in a list.
const MAX_LISTED: usize = 3;

/// Prints the report on Raft reads: a table of causes, and the slowest read of the main ones.
pub(crate) fn reads(explained: &Explained, inputs: &[&str], top: usize, has_totals: bool) {
    let reads = &explained.reads;
    let mut report = Report::new();
    report.summary(summary(
        count(reads.count(), "read"),
        reads.time_range_ns(),
        Some(reads.durations()),
        (reads.judged() - reads.failed()) as u64,
        Some(reads.failed() as u64),
    ));
    report.blank();
    if reads.judged() == 0 {
        report.paragraph("no slow or failed reads");
    }
    let (groups, tail): (Vec<_>, Vec<_>) =
        reads.groups().into_iter().partition(|(_, group)| is_verbose() || group.stands_out());
    report.table(causes(&groups, if is_verbose() { top } else { top.min(BRIEF_ROWS) }));
    ordinary_tail(&mut report, &tail, !groups.is_empty());
    for (name, group) in groups.iter().take(if is_verbose() { top } else { top.min(BRIEF_BLOCKS) })
    {
        cause(&mut report, name, group, inputs);
    }
    if is_verbose() {
        correlated_attributes(&mut report, reads, top);
    }
    if has_totals || is_verbose() {
        wait_states(&mut report, reads);
    }
    what_if(&mut report, reads.outcomes());
    report.blank();
    if reads.ungrouped() > 0 {
        let omitted = count(reads.ungrouped(), "read");
        report.warning(format!("{omitted} omitted: there are more than {} groups", groups.len()));
    }
    warnings::clock_skew(&mut report, &explained.clocks);
    report.print();
}

/// Adds one line for the groups that do not stand out.
fn ordinary_tail(report: &mut Report, tail: &[(&str, &Group)], has_findings: bool) {
    let slowest = tail.iter().filter_map(|(_, group)| group.slowest.first());
    let Some(max_ns) = slowest.map(|slowest| slowest.read.duration_ns).max() else { return };
    let reads: usize = tail.iter().map(|(_, group)| group.count).sum();
    if !has_findings {
        report.paragraph("no statistically significant cause of slow reads");
    }
    let (reads, max) = (count(reads, "slow read"), duration(max_ns));
    report
        .detail(format!("ordinary latency tail: {reads}, max {max}; --verbose lists their causes"));
}

/// The fields of the summary line. Figures that are not known for all requests are omitted.
fn summary(
    what: String,
    range_ns: Option<(u64, u64)>,
    durations: Option<&Sketch>,
    slow: u64,
    failed: Option<u64>,
) -> [String; 5] {
    let range = range_ns.map(|(from, to)| format!(", {}", time_range(from, to)));
    let percentile = |name: &str, quantile: f64| {
        let ns = durations.and_then(|durations| durations.quantile_ns(quantile));
        ns.map(|ns| format!("{name} {}", duration(ns))).unwrap_or_default()
    };
    [
        what + &range.unwrap_or_default(),
        percentile("p50", 0.5),
        percentile("p99", 0.99),
        format!("{slow} slow"),
        failed.map(|failed| format!("{failed} failed")).unwrap_or_default(),
    ]
}

/// One row for each of the first `rows` groups, and one for all others.
fn causes(groups: &[(&str, &Group)], rows: usize) -> Table {
    let is_by_cause = groups.iter().all(|(name, group)| {
        group.slowest.first().is_some_and(|slowest| slowest.verdict.cause.as_str() == *name)
    });
    let mut table = Table::new([
        (if is_by_cause { "cause" } else { "group" }, Left),
        ("reads", Right),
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
        let most_frequent = group.sentences().first().map(|(text, _)| (*text).to_owned());
        row((*name).to_owned(), &[*member], most_frequent.unwrap_or_default());
    }
    if !rest.is_empty() {
        row(format!("{} more", rest.len()), rest, format!("--verbose --top {}", groups.len()));
    }
    table
}

/// Adds the block of one group: its slowest read, and what to do.
fn cause(report: &mut Report, name: &str, group: &Group, inputs: &[&str]) {
    let Some(slowest) = group.slowest.first() else { return };
    let JudgedRead { read, verdict } = slowest;
    let cause = verdict.cause.as_str();
    let label = if name == cause { format!("cause[{cause}]") } else { format!("{name} [{cause}]") };
    report.finding(label, &verdict.sentence);
    let region = read.facts.region.map(|region| format!(" of region {region}"));
    let wait = read.largest().map(|(state, ns)| {
        format!(", {} ({}) in {}", duration(ns), share(ns, read.duration_ns), wait_label(state))
    });
    report.detail(format!(
        "slowest read{}: {}{}",
        region.unwrap_or_default(),
        duration(read.duration_ns),
        wait.unwrap_or_default()
    ));
    if is_verbose() {
        for line in &verdict.evidence {
            report.item(line);
        }
        let places = group.places();
        let listed = places.iter().take(MAX_LISTED).map(|(place, n)| format!("{place} ({n})"));
        let more = if places.len() > MAX_LISTED { ", ..." } else { "" };
        if !places.is_empty() {
            report.detail(format!("served by: {}{more}", listed.collect::<Vec<_>>().join(", ")));
        }
        for (sentence, reads) in group.sentences().iter().take(MAX_LISTED) {
            if *reads < group.count {
                report.detail(format!("{reads} of {}: {sentence}", group.count));
            }
        }
    }
    report.example(inputs, read.trace_id).help(slowest.next_step());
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
            found.what.to_string(),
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
        ("wait state", Left),
        ("name for --what-if", Left),
    ]);
    for total in reads.states() {
        let [p50, p99] = percentiles(&total.times);
        let share = share(total.times.sum_ns(), reads.durations().sum_ns());
        let (label, name) = (wait_label(total.state).to_owned(), total.state.to_string());
        table.row([share, total.times.count().to_string(), p50, p99, label, name]);
    }
    report.heading("time of all reads, by wait state:").table(table);
    let mut table = Table::new([("threshold", Right), ("reads", Right), ("read mode", Left)]);
    for limit in reads.limits() {
        table.row([&duration(limit.last_ns), &limit.reads.to_string(), limit.asked.as_str()]);
    }
    report.heading("slow thresholds:").table(table);
}

/// Prints the report on other requests: the findings, and critical path totals if there are none.
pub(crate) fn requests(explained: &Explained, inputs: &[&str], top: usize, is_compared: bool) {
    let paths = &explained.paths;
    let found = paths.reasons();
    let mut report = Report::new();
    // A backend counts all requests but returns a sample that favours slow ones.
    let durations = Some(paths.all_durations())
        .filter(|times| times.count() >= found.requests || found.sampled.is_some());
    let range_ns = found.period_ns.as_ref().map(|period| (period.start, period.end));
    report.summary(summary(
        count(found.requests, "request"),
        range_ns,
        durations,
        found.slow,
        Some(found.failed),
    ));
    crate::repairs::render(&mut report);
    if found.explained_by_reads > 0 && found.findings.is_empty() && !is_verbose() {
        report.detail("the slow ones waited for the Raft reads above");
        what_if(&mut report, paths.outcomes());
        return report.print();
    }
    findings::render(&mut report, found, inputs, top);
    if is_verbose() || durations.is_none() {
        thresholds(&mut report, found);
    }
    // One request has nothing to be compared with, so its profile is part of the answer.
    if is_verbose() || found.reasons.is_empty() || found.requests == 1 {
        critical_path(&mut report, paths, top);
    }
    what_if(&mut report, paths.outcomes());
    report.blank();
    if found.reasons.is_empty() && !is_compared {
        report.help("if all requests are slow, compare with a healthy period: --baseline FILE");
    }
    if explained.reads.count() == 0 {
        warnings::clock_skew(&mut report, &explained.clocks);
    }
    report.print();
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
    columns
        .extend([("off path", Right), ("slack p50", Right)].into_iter().filter(|_| is_verbose()));
    let mut table = Table::new(columns.into_iter().chain([("operation", Left)]));
    for operation in paths.operations().iter().filter(|operation| operation.spans > 0).take(top) {
        let times = &operation.on_path;
        let mut row =
            vec![share(times.sum_ns(), all.sum_ns()), total(times), operation.spans.to_string()];
        row.extend(percentiles(times).into_iter().filter(|_| all.count() > 1));
        if is_verbose() {
            let [slack, _] = percentiles(&operation.slack);
            row.extend([operation.slack.count().to_string(), slack]);
        }
        row.push(format!("{} {}", operation.service, operation.name).trim().to_owned());
        table.row(row);
    }
    let requests = count(all.count(), "request");
    report.heading(format!("critical path of {requests}, {} total:", total(all))).table(table);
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
