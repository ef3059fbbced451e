//! The JSON report on store logs and metrics.

use raftlens_tracer::analysis::Cause;
use raftlens_tracer::analysis::details::{
    Diagnosis, DigestTotals, LogFinding, LogReport, Logs, Occurrence, Totals, WarningGroup,
};
use serde_json::{Value, json};

use crate::cmd::slow::json as slow_json;

/// Returns the report: reads in the same form as for traces, plus the fields of logs.
pub(crate) fn as_json(totals: &Totals, found: &LogReport, top: usize, is_by_digest: bool) -> Value {
    let logs = totals.reads.logs();
    let mut report = slow_json::reads(totals, top);
    let writes = totals.writes.groups().into_iter().take(top).map(|(name, group)| {
        let first = group.slowest.first();
        json!({
            "name": name,
            "count": group.count,
            "total_ns": group.total_ns,
            "verdict": first.map(|slowest| &slowest.verdict.sentence),
            "evidence": first.map(|slowest| &slowest.verdict.evidence),
            "next": first.map(|slowest| slowest.next_step()),
        })
    });
    report["write_groups"] = writes.collect();
    add_confidence(&mut report["groups"], logs);
    add_confidence(&mut report["write_groups"], totals.writes.logs());
    report["digests"] = found.digests.iter().take(top).map(digest).collect();
    if is_by_digest {
        report["groups"] = report["digests"].clone();
    } else if totals.reads.count() == 0 {
        // Keep causes under `groups` even if only writes were slow.
        report["groups"] = report["write_groups"].clone();
    }
    report["log_findings"] =
        found.findings.iter().take(top).map(|found| finding(found, top)).collect();
    report["unrecognized_warnings"] = found.warnings.iter().map(warning).collect();
    report["occurrences"] = logs.occurrences().iter().take(top).map(occurrence).collect();
    report["nodes"] =
        logs.nodes().map(|node| json!({"name": &*node.name, "file": &*node.file})).collect();
    report["measured"] = logs.measured_lines().into();
    report["input_limits"] = json!(found.limits);
    report["failed_requests"] = found.failed.into();
    report["traced_requests"] = found.traced.count().into();
    report["writes"] = totals.writes.count().into();
    report
}

/// Adds the confidence and the alternatives to each group that is named after a cause.
fn add_confidence(groups: &mut Value, logs: &Logs) {
    for group in groups.as_array_mut().into_iter().flatten() {
        let cause = Cause::ALL.iter().find(|cause| group["name"] == cause.as_str());
        if let Some(diagnosis) = cause.and_then(|cause| logs.diagnosis(*cause)) {
            group["confidence"] = diagnosis.confidence.as_str().into();
            group["alternatives"] = alternatives(diagnosis);
        }
    }
}

fn alternatives(diagnosis: &Diagnosis) -> Value {
    let alternatives = diagnosis.alternatives.iter();
    alternatives.map(|other| json!({"cause": other.cause.as_str(), "check": other.check})).collect()
}

fn finding(finding: &LogFinding, top: usize) -> Value {
    let diagnosis = &finding.diagnosis;
    json!({
        "cause": diagnosis.cause.as_str(),
        "confidence": diagnosis.confidence,
        "alternatives": alternatives(diagnosis),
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
        "cause": totals.cause.as_str(),
        "count": durations.count(),
        "total_ns": u64::try_from(durations.sum_ns()).unwrap_or(u64::MAX),
        "p50_ns": durations.quantile_ns(0.5),
        "p99_ns": durations.quantile_ns(0.99),
        "max_ns": durations.most_ns(),
        "wait_ns": totals.wait_ns,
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
