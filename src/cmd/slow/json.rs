//! JSON output of `raftlens slow`.

use raftlens_analysis::internal::analysis::{Breakdown, SlowGroup, SlowRequest};
use raftlens_analysis::internal::attribution::WhatIfOutcome;
use raftlens_analysis::internal::prepare::clocks::ClockPair;
use raftlens_analysis::internal::results::figures::{Difference, Operation, StateTotal};
use raftlens_model::sketch::Sketch;
use raftlens_tracer::analysis::{Analysis, Budget, Finding, Request};
use raftlens_views::internal::incident::{IncidentList, Listed};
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
        "cause": found.map_or("none", |found| found.cause.counted_as().as_str()),
        "at_fault": found.map_or(&[][..], |found| &found.at_fault),
        "verdict": found.map_or(NOT_SLOW, |found| &found.headline),
        "evidence": found.map_or(&[][..], |found| &found.evidence),
        "next": found.map_or("", |found| found.help),
    })
}

/// One of the slowest reads of a group, with its verdict.
fn read(read: &SlowRequest) -> Value {
    json!({
        "trace_id": read.trace_id.to_string(),
        "duration_ns": read.duration_ns,
        "cause": read.cause.as_str(),
        "verdict": read.headline,
        "evidence": read.evidence,
        "next": read.help,
    })
}

/// The report on Raft reads.
pub(crate) fn reads(breakdown: &Breakdown, top: usize) -> Value {
    let reads = &breakdown.reads;
    let group = |group: &SlowGroup| {
        json!({
            "name": group.name,
            "count": group.count,
            "total_ns": group.total_ns,
            "stands_out": group.stands_out,
            "verdicts": counted("verdict", &group.headlines),
            "places": counted("place", &group.places),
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
    let limits = reads.thresholds.iter().map(|limit| {
        json!({
            "asked": limit.kind.as_str(), "reads": limit.requests,
            "first_limit_ns": limit.first_ns, "limit_ns": limit.last_ns,
        })
    });
    let found = json!({
        "reads": reads.records.all,
        "judged": reads.records.slow_or_failed,
        "failed": reads.records.failed,
        "groups": reads.groups.iter().take(top).map(group).collect::<Vec<_>>(),
        "differences": reads.correlations.iter().take(top).map(difference).collect::<Vec<_>>(),
        "states": reads.states.iter().map(state).collect::<Vec<_>>(),
        "limits": limits.collect::<Vec<_>>(),
        "write_what_if": breakdown.writes.what_if.iter().map(outcome).collect::<Vec<_>>(),
        "what_if": reads.what_if.iter().map(outcome).collect::<Vec<_>>(),
    });
    with_diagnostics(with_times(found, &reads.durations), breakdown)
}

/// The whole report: the findings and budgets, and the details of each kind of input that it has.
pub(crate) fn report(analysis: &Analysis, is_by_digest: bool) -> Value {
    let (report, breakdown, top) =
        (analysis.report(), analysis.breakdown(), analysis.options().top);
    let mut object = match analysis.logs() {
        Some(logs) => with_requests(
            super::log_json::as_json(breakdown, logs, top, is_by_digest),
            breakdown,
            top,
        ),
        None if breakdown.reads.records.all + breakdown.writes.records.all == 0 => {
            requests(breakdown, top)
        }
        None => with_requests(reads(breakdown, top), breakdown, top),
    };

    object["findings"] =
        report.findings.iter().take(top).map(|found| finding(analysis, found)).collect();
    let lists = IncidentList::all(analysis);
    if !lists.is_empty() {
        object["incidents"] = lists.iter().flat_map(incidents).collect();
        object["blind_periods"] = lists.iter().flat_map(blind_periods).collect();
        let first = analysis.report().first_finding();
        object["read_budgets"] = json!(first.map_or(&[][..], |finding| finding.read_budgets()));
    }
    object["budgets"] = budgets(&report.budgets, top);
    object["causes"] = json!(report.causes);
    if let added @ 1.. = analysis.options().origin.context_spans {
        object["spans"] = json!(breakdown.input.spans.saturating_sub(added));
        object["context_spans"] = json!(added);
    }
    object["gaps"] = json!(report.gaps);
    object["scope"] = json!(report.scope);
    object["refused_options"] = json!(analysis.refused_options());
    object
}

/// The periods in which no member of a cluster has samples.
fn blind_periods(list: &IncidentList<'_>) -> Vec<Value> {
    let period = |period_ns: &std::ops::Range<u64>| {
        json!({
            "store": list.store(),
            "cluster": list.name(),
            "start_ns": period_ns.start,
            "end_ns": period_ns.end,
        })
    };
    list.blind_ns().iter().map(period).collect()
}

/// The incidents of one cluster. `finding` is an index among all findings, of which `--top` may omit some.
fn incidents(list: &IncidentList<'_>) -> Vec<Value> {
    let incident = |listed: &Listed<'_>| {
        json!({
            "store": list.store(),
            "cluster": list.name(),
            "start_ns": listed.period_ns.start,
            "end_ns": listed.period_ns.end,
            "is_ongoing": listed.is_ongoing,
            "is_condition": listed.is_condition,
            "label": listed.label,
            "headline": listed.headline,
            "confidence": listed.confidence,
            "at_fault": listed.at_fault,
            "latency_s": listed.latency,
            "failed": listed.failed,
            "finding": listed.finding,
        })
    };
    list.incidents.iter().map(incident).collect()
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
        object["operations"] = json!(budget.operations.iter().take(top).collect::<Vec<_>>());
        object
    };
    budgets.iter().map(budget).collect()
}

/// Adds the report on ordinary requests to that on a store, if the input has both.
///
/// Its fields keep their names. Those that the report on a store has too go into `other_requests`.
fn with_requests(mut report: Value, breakdown: &Breakdown, top: usize) -> Value {
    if breakdown.requests.search.requests == 0 {
        return report;
    }
    let mut others = requests(breakdown, top);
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
fn requests(breakdown: &Breakdown, top: usize) -> Value {
    let (requests, search) = (&breakdown.requests, &breakdown.requests.search);
    let operation = |operation: &Operation| {
        json!({
            "operation": &*operation.name,
            "service": &*operation.service,
            "on_path_ns": saturating_u64(operation.on_path.sum_ns()),
            "spans": operation.spans,
            "requests": operation.on_path.count(),
            "p50_ns": operation.on_path.quantile_ns(0.5),
            "p99_ns": operation.on_path.quantile_ns(0.99),
            "spans_beside": operation.slack.count(),
            "slack_p50_ns": operation.slack.quantile_ns(0.5),
        })
    };
    let renamed = |(name, names): &(String, usize)| json!({"operation": name, "names": names});
    let shown = requests.operations.iter().filter(|operation| operation.spans > 0).take(top);
    let found = json!({
        "reads": 0,
        "requests": search.requests,
        "sampled_traces": search.sampled_traces,
        "failed": search.failed,
        "explained_by_reads": search.explained_by_reads,
        "new_errors": search.new_errors,
        "defects": search.defects,
        "slow": search.slow,
        "reasons": search.reasons.iter().take(top).collect::<Vec<_>>(),
        "limits": search.thresholds.iter().take(top).collect::<Vec<_>>(),
        "operations": shown.map(operation).collect::<Vec<_>>(),
        "renamed": requests.renamed.iter().take(top).map(renamed).collect::<Vec<_>>(),
        "what_if": requests.what_if.iter().map(outcome).collect::<Vec<_>>(),
    });
    with_diagnostics(with_times(found, &requests.durations), breakdown)
}

fn saturating_u64(ns: u128) -> u64 {
    u64::try_from(ns).unwrap_or(u64::MAX)
}

pub(super) fn with_times(mut object: Value, times: &Sketch) -> Value {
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

fn outcome(it: &WhatIfOutcome) -> Value {
    let times = |times: &Sketch| with_times(json!({}), times);
    json!({
        "what": it.what_if.to_string(),
        "method": "arithmetic",
        "with": it.with,
        "before": times(&it.before),
        "after": times(&it.after),
    })
}

/// Adds clock skew and data quality information.
fn with_diagnostics(mut object: Value, breakdown: &Breakdown) -> Value {
    let pair = |clocks: &ClockPair| {
        json!({
            "node": clocks.node, "against": clocks.against,
            "ahead_ns": clocks.ahead_ns,
            "at_least_ns": clocks.interval.at_least_ns, "at_most_ns": clocks.interval.at_most_ns,
            "messages": clocks.interval.messages,
            "contradictory": clocks.ahead_ns.is_none(), "changed": clocks.has_moved,
            "drift_ppm": breakdown.input.clocks.drift_ppm(clocks),
        })
    };
    let clocks: Vec<Value> = breakdown.input.clocks.pairs().iter().map(pair).collect();
    let unfit = json!({
        "missing_carriers": breakdown.input.missing_batch_leaders,
        "late_spans": breakdown.input.overflow.late_spans,
        "cut_traces": breakdown.input.overflow.cut_traces,
        "left_out_spans": breakdown.input.overflow.left_out_spans,
        "requests_without_root": breakdown.requests.without_root,
        "requests_outlasted": breakdown.requests.with_async_work,
        "outlasted_ns": breakdown.requests.async_work_ns,
        "sent_again": breakdown.input.duplicate_spans,
    });
    if let Some(object) = object.as_object_mut() {
        object.insert("spans".to_owned(), json!(breakdown.input.spans));
        object.insert("clocks".to_owned(), json!(clocks));
        object.insert("unfit".to_owned(), unfit);
    }
    object
}

fn counted(name: &str, all: &[(String, usize)]) -> Vec<Value> {
    all.iter().map(|(what, count)| json!({name: what, "reads": count})).collect()
}
