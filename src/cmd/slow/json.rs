//! JSON output of `raftlens slow`.

use raftlens_tracer::analysis::details::{
    ClockPair, Difference, Group, JudgedRead, Operation, Outcome, Reasons, Sketch, StateTotal,
    Totals,
};
use raftlens_tracer::analysis::{Analysis, Budget, Finding, Request};
use serde_json::{Map, Value, json};

/// The verdict on a normal request.
pub(crate) const NOT_SLOW: &str = "not slow for its kind";

/// One retained read or write. The cause of a normal one is `none`.
pub(crate) fn request(request: &Request) -> Value {
    let found = request.explanation();
    json!({
        "trace_id": request.trace_id.to_string(),
        "duration_ns": request.duration_ns,
        "p50_ns": request.p50_ns,
        "class": request.class,
        "cause": found.map_or("none", |found| found.cause.as_str()),
        "at_fault": found.map_or(&[][..], |found| &found.at_fault),
        "verdict": found.map_or(NOT_SLOW, |found| &found.headline),
        "evidence": found.map_or(&[][..], |found| &found.evidence),
        "next": found.map_or("", |found| found.help),
    })
}

/// One of the slowest reads of a group, with its verdict.
fn read(judged: &JudgedRead) -> Value {
    json!({
        "trace_id": judged.read.trace_id.to_string(),
        "duration_ns": judged.read.duration_ns,
        "cause": judged.verdict.cause.as_str(),
        "verdict": judged.verdict.sentence,
        "evidence": judged.verdict.evidence,
        "next": judged.next_step(),
    })
}

/// The report on Raft reads.
pub(crate) fn reads(totals: &Totals, top: usize) -> Value {
    let reads = &totals.reads;
    let group = |(name, group): &(&str, &Group)| {
        json!({
            "name": name,
            "count": group.count,
            "total_ns": group.total_ns,
            "stands_out": group.stands_out(),
            "verdicts": counted("verdict", group.sentences()),
            "places": counted("place", group.places()),
            "slowest": group.slowest.iter().take(top).map(read).collect::<Vec<_>>(),
        })
    };
    let difference = |found: &Difference| {
        json!({
            "what": found.what, "share": found.share,
            "slow_with": found.slow_with, "slow": found.slow,
            "normal_with": found.normal_with, "normal": found.normal,
        })
    };
    let state = |total: &StateTotal| {
        with_times(
            json!({"state": total.state.as_str(), "reads": total.times.count()}),
            &total.times,
        )
    };
    let limits = reads.limits().map(|limit| {
        json!({
            "asked": limit.asked.as_str(), "reads": limit.reads,
            "first_limit_ns": limit.first_ns, "limit_ns": limit.last_ns,
        })
    });
    let found = json!({
        "reads": reads.count(),
        "judged": reads.judged(),
        "failed": reads.failed(),
        "groups": reads.groups().iter().take(top).map(group).collect::<Vec<_>>(),
        "differences": reads.differences().iter().take(top).map(difference).collect::<Vec<_>>(),
        "states": reads.states().iter().map(state).collect::<Vec<_>>(),
        "limits": limits.collect::<Vec<_>>(),
        "write_what_if": totals.writes.outcomes().iter().map(outcome).collect::<Vec<_>>(),
        "what_if": reads.outcomes().iter().map(outcome).collect::<Vec<_>>(),
    });
    with_diagnostics(with_times(found, reads.durations()), totals)
}

/// The whole report: the findings and budgets, and the details of each kind of input that it has.
pub(crate) fn report(analysis: &Analysis, is_by_digest: bool) -> Value {
    let (report, totals, top) = (analysis.report(), analysis.totals(), analysis.options().top);
    let mut object = match analysis.logs() {
        Some(logs) => {
            with_requests(super::log_json::as_json(totals, logs, top, is_by_digest), totals, top)
        }
        None if totals.reads.count() + totals.writes.count() == 0 => requests(totals, top),
        None => with_requests(reads(totals, top), totals, top),
    };

    object["findings"] =
        report.findings.iter().take(top).map(|found| finding(analysis, found)).collect();
    object["budgets"] = budgets(&report.budgets, top);
    if let added @ 1.. = analysis.options().origin.context_spans {
        object["spans"] = json!(totals.spans.saturating_sub(added));
        object["context_spans"] = json!(added);
    }
    object["gaps"] = json!(report.gaps);
    object["scope"] = json!(report.scope);
    object["refused_options"] = json!(analysis.refused_options());
    object
}

/// A finding, with the links to its examples if the input is a Jaeger.
pub(crate) fn finding(analysis: &Analysis, finding: &Finding) -> Value {
    let mut object = json!(finding);
    let urls: Vec<String> =
        finding.examples.iter().filter_map(|id| analysis.trace_url(*id)).collect();
    if !urls.is_empty() {
        object["example_urls"] = json!(urls);
    }
    object
}

/// Time budgets, each with its first `top` rows and the rest.
pub(crate) fn budgets(budgets: &[Budget], top: usize) -> Value {
    let budget = |budget: &Budget| {
        let mut object = json!(budget);
        object["rows"] = json!(budget.top(top));
        object
    };
    budgets.iter().map(budget).collect()
}

/// Adds the report on ordinary requests to that on a store, if the input has both.
///
/// Its fields keep their names. Those that the report on a store has too go into `other_requests`.
fn with_requests(mut report: Value, totals: &Totals, top: usize) -> Value {
    if totals.paths.reasons().requests == 0 {
        return report;
    }
    let mut others = requests(totals, top);
    for key in [
        "requests",
        "slow",
        "explained_by_reads",
        "reasons",
        "operations",
        "renamed",
        "new_errors",
        "defects",
    ] {
        report[key] = others[key].take();
    }
    for key in ["failed", "sampled_traces", "limits", "what_if", "total_ns", "p50_ns", "p99_ns"] {
        report["other_requests"][key] = others[key].take();
    }
    report
}

/// The report on requests other than Raft reads.
fn requests(totals: &Totals, top: usize) -> Value {
    let paths = &totals.paths;
    let operation = |totals: &&Operation| {
        json!({
            "operation": &*totals.name,
            "service": &*totals.service,
            "on_path_ns": saturating_u64(totals.on_path.sum_ns()),
            "spans": totals.spans,
            "requests": totals.on_path.count(),
            "p50_ns": totals.on_path.quantile_ns(0.5),
            "p99_ns": totals.on_path.quantile_ns(0.99),
            "spans_beside": totals.slack.count(),
            "slack_p50_ns": totals.slack.quantile_ns(0.5),
        })
    };
    let renamed = |(name, names): (&str, usize)| json!({"operation": name, "names": names});
    let Reasons { reasons, limits, failed, sampled, .. } = paths.reasons();
    let operations = paths.operations();
    let shown = operations.iter().filter(|operation| operation.spans > 0).take(top);
    let found = json!({
        "reads": 0,
        "requests": paths.reasons().requests,
        "sampled_traces": sampled,
        "failed": failed,
        "explained_by_reads": paths.reasons().explained_by_reads,
        "new_errors": paths.reasons().new_errors,
        "defects": paths.reasons().defects,
        "slow": paths.reasons().slow,
        "reasons": reasons.iter().take(top).collect::<Vec<_>>(),
        "limits": limits.iter().take(top).collect::<Vec<_>>(),
        "operations": shown.map(operation).collect::<Vec<_>>(),
        "renamed": paths.renamed().into_iter().take(top).map(renamed).collect::<Vec<_>>(),
        "what_if": paths.outcomes().iter().map(outcome).collect::<Vec<_>>(),
    });
    with_diagnostics(with_times(found, paths.durations()), totals)
}

fn saturating_u64(ns: u128) -> u64 {
    u64::try_from(ns).unwrap_or(u64::MAX)
}

fn with_times(mut object: Value, times: &Sketch) -> Value {
    let fields: Map<String, Value> = [
        ("total_ns".to_owned(), json!(saturating_u64(times.sum_ns()))),
        ("p50_ns".to_owned(), json!(times.quantile_ns(0.5))),
        ("p99_ns".to_owned(), json!(times.quantile_ns(0.99))),
    ]
    .into_iter()
    .collect();
    if let Some(object) = object.as_object_mut() {
        object.extend(fields);
    }
    object
}

fn outcome(it: &Outcome) -> Value {
    let times = |times: &Sketch| with_times(json!({}), times);
    json!({
        "what": it.what_if.to_string(),
        "with": it.with,
        "before": times(&it.before),
        "after": times(&it.after),
    })
}

/// Adds clock skew and data quality information.
fn with_diagnostics(mut object: Value, totals: &Totals) -> Value {
    let pair = |clocks: &ClockPair| {
        json!({
            "node": clocks.node, "against": clocks.against,
            "ahead_ns": clocks.ahead_ns,
            "at_least_ns": clocks.interval.at_least_ns, "at_most_ns": clocks.interval.at_most_ns,
            "messages": clocks.interval.messages,
            "contradictory": clocks.ahead_ns.is_none(), "changed": clocks.has_moved,
            "drift_ppm": totals.clocks.drift_ppm(clocks),
        })
    };
    let clocks: Vec<Value> = totals.clocks.pairs().iter().map(pair).collect();
    let unfit = json!({
        "missing_carriers": totals.missing_carriers,
        "late_spans": totals.unfit.late_spans,
        "cut_traces": totals.unfit.cut_traces,
        "left_out_spans": totals.unfit.left_out_spans,
        "requests_without_root": totals.paths.without_root(),
        "requests_outlasted": totals.paths.outlasted().0,
        "outlasted_ns": totals.paths.outlasted().1,
        "sent_again": totals.sent_again,
    });
    if let Some(object) = object.as_object_mut() {
        object.insert("spans".to_owned(), json!(totals.spans));
        object.insert("clocks".to_owned(), json!(clocks));
        object.insert("unfit".to_owned(), unfit);
    }
    object
}

fn counted(name: &str, all: Vec<(&str, usize)>) -> Vec<Value> {
    all.into_iter().map(|(what, count)| json!({name: what, "reads": count})).collect()
}
