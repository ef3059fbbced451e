//! The JSON report on store logs and metrics.

use raftlens_analysis::internal::analysis::{Breakdown, SlowGroup};
use raftlens_analysis::internal::results::{
    DigestTotals, LogFinding, LogReport, Occurrence, WarningGroup,
};
use raftlens_formats::internal::format::LogSource;
use serde_json::{Value, json};

use crate::cmd::slow::json as slow_json;

/// Returns the report: reads in the same form as for traces, plus the fields of logs.
pub(crate) fn as_json(
    breakdown: &Breakdown,
    found: &LogReport,
    top: usize,
    is_by_digest: bool,
) -> Value {
    let Breakdown { reads, writes, nodes, .. } = breakdown;
    let mut report = slow_json::reads(breakdown, top);
    let write_groups = writes.groups.iter().take(top).map(|group| {
        let first = group.slowest.first();
        json!({
            "name": group.name,
            "count": group.count,
            "total_ns": group.total_ns,
            "verdict": first.map(|slowest| &slowest.headline),
            "evidence": first.map(|slowest| &slowest.evidence),
            "next": first.map(|slowest| slowest.help),
        })
    });
    report["write_groups"] = write_groups.collect();
    add_confidence(&mut report["groups"], &reads.groups);
    add_confidence(&mut report["write_groups"], &writes.groups);
    report["digests"] = found.digests.iter().take(top).map(digest).collect();
    if is_by_digest {
        report["groups"] = report["digests"].clone();
    } else if reads.records.all == 0 && reads.groups.is_empty() {
        // Keep causes under `groups` even if only writes were slow.
        report["groups"] = report["write_groups"].clone();
    }
    report["log_findings"] =
        found.findings.iter().take(top).map(|found| finding(found, top)).collect();
    report["slow_operations"] = json!(found.facts.operations);
    report["bursts"] = json!(found.facts.bursts.iter().take(top).collect::<Vec<_>>());
    report["unrecognized_warnings"] = found.warnings.iter().map(warning).collect();
    report["occurrences"] = nodes.occurrences.iter().take(top).map(occurrence).collect();
    report["nodes"] =
        nodes.names.iter().map(|node| json!({"name": &*node.name, "file": &*node.file})).collect();
    report["sources"] = breakdown.input.sources.iter().map(source).collect();
    report["measured"] = json!(nodes.measurements);
    report["input_limits"] = json!(found.limits);
    report["failed_requests"] = found.failed.into();
    report["traced_requests"] = found.traced.count().into();
    report["writes"] = writes.records.all.into();
    report
}

/// Adds the confidence to each group that is named after a cause.
fn add_confidence(objects: &mut Value, groups: &[SlowGroup]) {
    for (object, group) in objects.as_array_mut().into_iter().flatten().zip(groups) {
        if let Some(diagnosis) = &group.diagnosis {
            object["confidence"] = diagnosis.confidence.as_str().into();
        }
    }
}

fn finding(finding: &LogFinding, top: usize) -> Value {
    let diagnosis = &finding.diagnosis;
    json!({
        "cause": diagnosis.id.counted_as().as_str(),
        "confidence": diagnosis.confidence,
        "summary": diagnosis.summary,
        "count": finding.count,
        "time_ns": finding.time_ns,
        "evidence": diagnosis.evidence,
        "notes": diagnosis.notes,
        "help": diagnosis.help,
        "digests": finding.digests.iter().take(top).map(digest).collect::<Value>(),
    })
}

fn digest(totals: &DigestTotals) -> Value {
    let durations = &totals.durations;
    json!({
        "name": &*totals.digest,
        "statement": totals.statement,
        "cause": totals.id.as_str(),
        "count": durations.count(),
        "total_ns": u64::try_from(durations.sum_ns()).unwrap_or(u64::MAX),
        "p50_ns": durations.quantile_ns(0.5),
        "p99_ns": durations.quantile_ns(0.99),
        "max_ns": durations.most_ns(),
        "wait_ns": totals.wait_ns,
    })
}

fn source(source: &LogSource) -> Value {
    let (first_ns, last_ns) = source.period_ns.unzip();
    json!({
        "file": source.file,
        "labels": source.labels,
        "program": if source.program.is_empty() { "unknown" } else { &source.program },
        "first_ns": first_ns,
        "last_ns": last_ns,
        "used": source.used,
        "ignored": source.ignored(),
        "unreadable": source.unreadable,
    })
}

fn warning(group: &WarningGroup) -> Value {
    json!({
        "template": &*group.template,
        "count": group.count,
        "is_error": group.is_error,
        "first_ns": group.period_ns.0,
        "last_ns": group.period_ns.1,
        "place": group.first.location(),
    })
}

fn occurrence(event: &Occurrence) -> Value {
    json!({
        "node": &*event.node.name,
        "what": event.what.as_str(),
        "count": event.count,
        "longest_ns": event.longest_ns,
        "place": event.place,
        "next": event.next,
    })
}
