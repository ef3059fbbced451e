//! Text output of `raftlens slow`.

use raftlens_tracer::explain::{
    ClockPair, Clocks, Explained, Group, Operation, Outcome, PathTotals, Reasons, Sketch,
};
use raftlens_tracer::operation_names::NAMES_MAX;
use raftlens_tracer::write_duration;

use crate::input_names::to_paste;
use crate::output::say;

/// A threshold that drifts by more than this factor during the input is reported.
const MOVED: f64 = 1.1;
/// Async work after the response is reported if it is at least 1/N of the total request time.
const OUTLASTED_PARTS: u128 = 10;
/// Minimum share of total time for an operation to be reported as dominant.
const MOST: f64 = 0.3;
/// Maximum number of verdicts and locations listed per group.
const MAX_KINDS: usize = 3;
/// Maximum number of clock pairs listed.
const MAX_PAIRS: usize = 10;

/// Prints the report on Raft reads: slow counts, causes and correlated attributes.
pub(crate) fn reads(explained: &Explained, inputs: &[&str], top: usize, has_totals: bool) {
    let reads = &explained.reads;
    let (all, failed) = (reads.count(), reads.failed());
    say!("{all} reads: {} slow, {failed} failed", reads.judged() - failed);
    clocks(explained);
    if reads.judged() == 0 {
        say!("no slow or failed reads");
    }
    let groups = reads.groups();
    for (name, group) in groups.iter().take(top) {
        print_group(name, group, inputs);
    }
    if groups.len() > top {
        say!("\n{} more groups: --top {}", groups.len() - top, groups.len());
    }
    if reads.ungrouped() > 0 {
        say!("\n{} reads are in groups beyond the first {}", reads.ungrouped(), groups.len());
    }
    let differences = reads.differences();
    if !differences.is_empty() {
        say!("\nwhat sets them apart, by the part of their extra time:");
    }
    for it in differences.iter().take(top) {
        say!(
            "  {:5.1} %  {}: {} of {} slow, {} of {} others",
            it.share * 100.0,
            it.what,
            it.slow_with,
            it.slow,
            it.normal_with,
            it.normal
        );
    }
    if has_totals {
        totals(explained);
    }
    outcomes(reads.outcomes());
}

fn print_group(name: &str, group: &Group, inputs: &[&str]) {
    let Some(first) = group.slowest.first() else { return };
    let time = write_duration(group.total_ns);
    say!("\n{name}: {} reads, {time} together", group.count);
    for (sentence, count) in group.sentences().iter().take(MAX_KINDS) {
        say!("  {count} of {}: {sentence}", group.count);
    }
    let places = group.places();
    let shown = places.iter().take(MAX_KINDS).map(|(place, count)| format!("{place} ({count})"));
    let more = if places.len() > MAX_KINDS { ", ..." } else { "" };
    say!("  where: {}{more}", shown.collect::<Vec<_>>().join(", "));
    let slowest = write_duration(first.read.duration_ns);
    say!("  the slowest, {slowest}: {}", first.verdict.sentence);
    for line in &first.verdict.evidence {
        say!("    - {line}");
    }
    say!("  next: {}", first.next_step());
    say!("  see:  raftlens explain {} {}", to_paste(inputs), first.read.trace_id);
}

/// Prints the time breakdown of all reads.
fn totals(explained: &Explained) {
    let reads = &explained.reads;
    let whole = reads.durations();
    say!("\nwhere the time of all reads went ({}):", quantiles(whole));
    for it in reads.states() {
        let share = it.times.sum_ns() as f64 / whole.sum_ns().max(1) as f64 * 100.0;
        let (state, count) = (it.state, it.times.count());
        say!("  {share:5.1} %  {state:<15} of {count} reads, {}", quantiles(&it.times));
    }
    say!("what was slow:");
    for limit in reads.limits() {
        let (asked, from) = (limit.asked.as_str(), write_duration(limit.last_ns));
        say!("  {asked} reads: from {from} on, of {}", limit.reads);
    }
}

/// Prints the report on other requests: findings and critical path totals.
pub(crate) fn requests(explained: &Explained, inputs: &[&str], top: usize, is_compared: bool) {
    let paths = &explained.paths;
    let found = paths.reasons();
    let whole = paths.durations();
    let slow = if found.slow > 0 { format!(", {} slow", found.slow) } else { String::new() };
    let many = if found.requests == 1 { "" } else { "s" };
    // The strongest finding is the answer, so it comes first.
    reasons(found, inputs, top);
    if found.reasons.is_empty() && !is_compared {
        paths
            .operations()
            .first()
            .into_iter()
            .for_each(|operation| print_dominant_operation(operation, paths));
    }
    say!("{} request{many}{slow}", found.requests);
    if explained.reads.count() == 0 {
        clocks(explained);
    }
    print_thresholds(found);
    let together = u64::try_from(whole.sum_ns()).unwrap_or(u64::MAX);
    say!("\ncritical path of {} requests, {} together:", whole.count(), write_duration(together));
    if whole.count() > 1 {
        say!("  each: {}", quantiles(whole));
    }
    let operations = paths.operations();
    let shown = operations.iter().filter(|operation| operation.spans > 0);
    for operation in shown.take(top) {
        print_operation(operation, &operations, whole.sum_ns());
    }
    renamed(paths);
    outcomes(paths.outcomes());
}

/// Prints the findings, strongest first.
fn reasons(found: &Reasons, inputs: &[&str], top: usize) {
    for reason in found.reasons.iter().take(top) {
        say!("{}", reason.sentence);
        for line in &reason.evidence {
            say!("  - {line}");
        }
        if let Some(trace) = reason.traces.first() {
            say!("  see:  raftlens explain {} {trace}", to_paste(inputs));
        }
        say!("");
    }
    if found.reasons.is_empty() && found.requests > 1 {
        say!("nothing sets slow requests apart beyond what chance explains");
    }
}

/// Prints the latency threshold of each operation.
fn print_thresholds(found: &Reasons) {
    if found.slow > 0 {
        say!("\nwhat was slow:");
        for limit in found.limits.iter().filter(|limit| limit.slow > 0).take(MAX_KINDS) {
            say!(
                "  {}: from {} on, {} of {} (median {})",
                limit.operation,
                write_duration(limit.limit_ns),
                limit.slow,
                limit.requests,
                write_duration(limit.median_ns)
            );
        }
    }
}

/// Prints the dominant operation when no request stands out. Only a baseline can show whether its
/// time is abnormal.
fn print_dominant_operation(operation: &Operation, paths: &PathTotals) {
    let share = operation.on_path.sum_ns() as f64 / paths.durations().sum_ns().max(1) as f64;
    if let Some(each_ns) = operation.on_path.quantile_ns(0.5).filter(|_| share >= MOST) {
        say!(
            "  {:.0} % of all time is in {} {} itself, {} in each of {} requests; traces of an ordinary time \
             tell whether that is more than usual: --baseline FILE",
            share * 100.0,
            operation.service,
            operation.name,
            write_duration(each_ns),
            operation.on_path.count()
        );
    }
}

/// Prints the operation names in which IDs were replaced by a wildcard.
fn renamed(paths: &PathTotals) {
    let renamed = paths.renamed();
    for (name, names) in renamed.iter().take(MAX_KINDS) {
        let more = if *names >= NAMES_MAX { "at least " } else { "" };
        say!("  * in {name} stands for ids: {more}{names} names");
    }
    if renamed.len() > MAX_KINDS {
        say!("  and in {} more operations", renamed.len() - MAX_KINDS);
    }
}

fn print_operation(it: &Operation, all: &[&Operation], whole_ns: u128) {
    let share = it.on_path.sum_ns() as f64 / whole_ns.max(1) as f64 * 100.0;
    let time = write_duration(u64::try_from(it.on_path.sum_ns()).unwrap_or(u64::MAX));
    let is_alone = all.iter().filter(|other| other.name == it.name).count() == 1;
    let service = if is_alone { String::new() } else { format!("[{}] ", it.service) };
    let mut details = format!("{} spans", it.spans);
    if it.on_path.count() > 1 {
        details += &format!("; {} in each request", quantiles(&it.on_path));
    }
    if let Some(slack) = it.slack.quantile_ns(0.5) {
        let count = it.slack.count();
        details += &format!("; {count} more beside it, slack p50 {}", write_duration(slack));
    }
    say!("  {share:5.1} %  {time:>9}  {service}{} ({details})", it.name);
}

fn quantiles(times: &Sketch) -> String {
    let at = |share| times.quantile_ns(share).map_or_else(|| "none".to_owned(), write_duration);
    format!("p50 {}, p99 {}", at(0.5), at(0.99))
}

fn outcomes(outcomes: &[Outcome]) {
    for it in outcomes {
        say!("\nif {}: {} of {} requests change", it.what_if, it.with, it.before.count());
        for (name, share) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99)] {
            let (Some(before), Some(after)) =
                (it.before.quantile_ns(share), it.after.quantile_ns(share))
            else {
                continue;
            };
            let change = match before.cmp(&after) {
                std::cmp::Ordering::Equal => "stays".to_owned(),
                std::cmp::Ordering::Greater => {
                    format!("falls by {}", write_duration(before - after))
                }
                std::cmp::Ordering::Less => format!("rises by {}", write_duration(after - before)),
            };
            let (before, after) = (write_duration(before), write_duration(after));
            say!("  {name} {change}: {before} -> {after}");
        }
    }
}

fn clocks(explained: &Explained) {
    for line in clock_lines(&explained.clocks) {
        say!("{line}");
    }
}

/// One line per pair of skewed clocks; pairs that may be in sync are omitted.
pub(crate) fn clock_lines(clocks: &Clocks) -> Vec<String> {
    let pairs = clocks.pairs();
    let differ: Vec<_> =
        pairs.iter().filter(|pair| pair.ahead_ns != Some(0) || pair.has_moved).collect();
    let told =
        differ.iter().take(MAX_PAIRS).map(|pair| format!("clocks: {}", describe_clock_pair(pair)));
    let mut lines: Vec<String> = told.collect();
    if differ.len() > MAX_PAIRS {
        lines.push(format!("clocks: {} more pairs differ", differ.len() - MAX_PAIRS));
    }
    if clocks.has_left_out() {
        lines.push("clocks: there are so many nodes that some were not compared".to_owned());
    }
    lines
}

fn describe_clock_pair(pair: &ClockPair) -> String {
    let ClockPair { node, against, interval, .. } = pair;
    let signed = |ns: i64| {
        let sign = if ns < 0 { "-" } else { "" };
        format!("{sign}{}", write_duration(ns.unsigned_abs()))
    };
    let moved = if pair.has_moved { "; it changed during the input" } else { "" };
    let Some(ahead_ns) = pair.ahead_ns else {
        return format!(
            "messages between {node} and {against} contradict each other, as when a clock is set: \
             each trace was moved on its own{moved}"
        );
    };
    let bounds = match (interval.at_least_ns, interval.at_most_ns) {
        (Some(least), Some(most)) => format!("{} to {}", signed(least), signed(most)),
        (Some(least), None) => format!("at least {}", signed(least)),
        (None, Some(most)) => format!("at most {}", signed(most)),
        (None, None) => "unbounded".to_owned(),
    };
    let direction = if ahead_ns < 0 { "behind" } else { "ahead of" };
    format!(
        "{node} is {} {direction} {against} ({bounds}, from {} messages), corrected{moved}",
        write_duration(ahead_ns.unsigned_abs()),
        interval.messages
    )
}

/// Data quality warnings, one line each.
pub(crate) fn unfit(explained: &Explained) -> Vec<String> {
    let unfit = &explained.unfit;
    let is_whole = explained.whole.is_some();
    let mut lines = Vec::new();
    let mut add = |count: u64, words: String| {
        if count > 0 {
            lines.push(words);
        }
    };
    let count = explained.missing_carriers;
    let place = if is_whole { "in the input" } else { "within the window (--window)" };
    add(count, format!("{count} reads joined a carrier that was not {place}"));
    let count = unfit.late_spans;
    add(count, format!("{count} spans came after their trace was explained (--window)"));
    let count = unfit.cut_traces;
    add(count, format!("{count} traces outgrew the window and were explained in part (--window)"));
    let count = unfit.left_out_spans;
    add(count, format!("{count} spans of such traces were left out"));
    let count = explained.paths.without_root() as u64;
    add(
        count,
        format!("{count} requests begin with a span whose caller is not there: they may be parts"),
    );
    let (count, ns) = explained.paths.outlasted();
    // Any service that cleans up after responding has a little of this.
    let is_much = u128::from(ns) * OUTLASTED_PARTS >= explained.paths.durations().sum_ns();
    let time = write_duration(ns);
    add(
        if is_much { count } else { 0 },
        format!(
            "{count} requests caused work that went on when they had ended, for {time} together: it \
             is on no critical path here, `raftlens explain` shows it"
        ),
    );
    add(
        explained.sent_again,
        format!("{} spans sent more than once, taken once", explained.sent_again),
    );
    for limit in explained.reads.limits() {
        let (first, last) = (limit.first_ns.max(1) as f64, limit.last_ns.max(1) as f64);
        if (first / last).max(last / first) > MOVED {
            let asked = limit.asked.as_str();
            lines.push(format!(
                "what counts as slow ({asked} reads) went from {} to {} while the input was read: \
                 --threshold fixes it",
                write_duration(limit.first_ns),
                write_duration(limit.last_ns)
            ));
        }
    }
    lines
}
