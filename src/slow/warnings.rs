//! Caveats about the input of an analysis: clock skew, incomplete traces, drifting thresholds.

use raftlens_tracer::explain::{ClockPair, Clocks, Explained};

use crate::report::Report;
use crate::report::figures::{count, duration};

/// A threshold that drifts by more than this factor during the input is reported.
const MAX_DRIFT: f64 = 1.1;
/// Async work after the response is reported if it is at least 1/N of the total request time. Any
/// service that cleans up after responding has a little.
const ASYNC_WORK_DIVISOR: u128 = 10;
/// Maximum number of clock pairs listed.
const MAX_PAIRS: usize = 10;

/// Adds a note for each pair of skewed clocks; pairs that may be in sync are omitted.
pub(crate) fn clock_skew(report: &mut Report, clocks: &Clocks) {
    let mut pairs = clocks.pairs();
    pairs.retain(|pair| pair.ahead_ns != Some(0) || pair.has_moved);
    for pair in pairs.iter().take(MAX_PAIRS) {
        report.note(format!("clock skew: {}", describe(pair)));
    }
    if let more @ 1.. = pairs.len().saturating_sub(MAX_PAIRS) {
        report.note(format!("clock skew between {} of nodes", count(more, "more pair")));
    }
    if clocks.has_left_out() {
        report.warning("too many nodes: the clocks of some were not compared");
    }
}

fn describe(pair: &ClockPair) -> String {
    let ClockPair { node, against, interval, .. } = pair;
    let signed =
        |ns: i64| format!("{}{}", if ns < 0 { "-" } else { "" }, duration(ns.unsigned_abs()));
    let drift = if pair.has_moved { "; it changed during the input" } else { "" };
    let Some(ahead_ns) = pair.ahead_ns else {
        return format!(
            "timestamps of {node} and {against} are inconsistent (a clock step?); each trace was \
             corrected separately{drift}"
        );
    };
    let bounds = match (interval.at_least_ns, interval.at_most_ns) {
        (Some(min), Some(max)) => format!("{} to {}", signed(min), signed(max)),
        (Some(min), None) => format!("at least {}", signed(min)),
        (None, Some(max)) => format!("at most {}", signed(max)),
        (None, None) => "unbounded".to_owned(),
    };
    let direction = if ahead_ns < 0 { "behind" } else { "ahead of" };
    format!(
        "{node} is {} {direction} {against} ({bounds}, from {}), corrected{drift}",
        duration(ahead_ns.unsigned_abs()),
        count(interval.messages, "message")
    )
}

/// Data quality warnings for standard error, one line each.
pub(crate) fn data_quality(explained: &Explained) -> Vec<String> {
    let unfit = &explained.unfit;
    let mut lines = Vec::new();
    let mut add = |number: u64, noun: &str, rest: &str| {
        if number > 0 {
            lines.push(format!("{}{rest}", count(number, noun)));
        }
    };
    let place = if explained.whole.is_some() { "input" } else { "buffer; raise --window" };
    let rest = format!(" batched with a ReadIndex whose trace is not in the {place}");
    add(explained.missing_carriers, "read", &rest);
    add(unfit.late_spans, "span", " arrived after the rest of the trace; raise --window");
    add(unfit.cut_traces, "trace", " larger than the buffer, analyzed in part; raise --window");
    add(unfit.left_out_spans, "span", " of such traces skipped");
    let orphans = explained.paths.without_root() as u64;
    add(orphans, "request", " without a root span; the input may be incomplete");
    let (requests, async_ns) = explained.paths.outlasted();
    if u128::from(async_ns) * ASYNC_WORK_DIVISOR >= explained.paths.durations().sum_ns() {
        let rest = format!(
            " with async work after the response ({} total, not counted); `raftlens explain` shows it",
            duration(async_ns)
        );
        add(requests, "request", &rest);
    }
    add(explained.sent_again, "duplicate span", " skipped");
    for limit in explained.reads.limits() {
        let (first, last) = (limit.first_ns.max(1) as f64, limit.last_ns.max(1) as f64);
        if (first / last).max(last / first) > MAX_DRIFT {
            lines.push(format!(
                "the slow threshold of {} reads drifted, {} -> {}; set one with --threshold",
                limit.asked.as_str(),
                duration(limit.first_ns),
                duration(limit.last_ns)
            ));
        }
    }
    lines
}
