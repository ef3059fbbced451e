//! The findings on one request: those of `raftlens slow` that it is part of, and its own patterns.

use raftlens_tracer::analysis::spans::{Lead, RequestReasons, TimeReason};
use raftlens_tracer::analysis::{Analysis, Finding, ReasonKind};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::document::Document;
use raftlens_tracer::document::figures::{count, percent};
use raftlens_tracer::model::TraceId;

/// The attributes that hold a SQL statement, in the current and the earlier semantic conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

/// Adds the leading reason of a request and its other patterns, and returns their advice.
///
/// Self time is listed only if nothing explains it: neither another reason, nor the cause of a read
/// within the request (`has_verdict`).
pub(super) fn render(
    report: &mut Document,
    assembly: &Assembly<'_>,
    id: TraceId,
    reasons: &RequestReasons<'_>,
    has_verdict: bool,
) -> Vec<String> {
    let is_verbose = report.is_verbose();
    let findings = reasons.findings.iter().take(if is_verbose { usize::MAX } else { 1 });
    let mut advice: Vec<String> =
        findings.clone().flat_map(|finding| finding.help.iter().cloned()).collect();

    if let Some(failure) = reasons.failure.as_ref().filter(|_| !has_verdict) {
        report.finding("error", failure);
    }

    let lead = match reasons.lead() {
        Some(Lead::Own(lead)) if !has_verdict => Some(lead),
        _ => None,
    };
    if let Some(lead) = lead {
        own(report, assembly, lead, &mut advice);
    }

    // One fact is one finding: a pattern that the request shows by itself has its own figures.
    for finding in findings.filter(|finding| reasons.instance_of(finding).is_none()) {
        shared(report, finding, id);
    }
    for reason in
        reasons.own.iter().filter(|reason| lead.is_none_or(|lead| !std::ptr::eq(lead, *reason)))
    {
        if is_verbose || matches!(reason.kind, ReasonKind::Pattern(_)) {
            own(report, assembly, reason, &mut advice);
        }
    }
    advice
}

fn own(
    report: &mut Document,
    assembly: &Assembly<'_>,
    reason: &TimeReason,
    advice: &mut Vec<String>,
) {
    report.finding(reason.label(), &reason.sentence);
    let span = assembly.traces().spans.get(reason.span);
    if let Some(statement) = STATEMENT_KEYS.iter().find_map(|key| span?.text(key)) {
        report.code(statement.split_whitespace().collect::<Vec<_>>().join(" "));
    }
    for line in &reason.evidence {
        report.detail(line);
    }
    advice.extend(reason.help().map(str::to_owned));
}

fn shared(report: &mut Document, finding: &Finding, id: TraceId) {
    report.finding(finding.label, &finding.headline);
    let size = match finding.is_counted() {
        true => String::new(),
        false => format!(", which explains {} of {}", percent(finding.share), finding.share_of),
    };
    let affected = count(finding.affected, "request");
    report.detail(format!("{}; one of {affected} with this finding{size}", finding.confidence));
    let shown = if report.is_verbose() { usize::MAX } else { 0 };
    for line in finding.evidence.iter().take(shown) {
        report.item(line);
    }
    let example = finding.examples.iter().position(|example| *example == id);
    if let Some(culprit) = example.and_then(|at| finding.culprits.get(at)) {
        report.example("the request that blocked it", *culprit);
    }
}

/// Adds the first finding, which rests on events or metrics alone.
pub(super) fn without_request(report: &mut Document, analysis: &Analysis) {
    let Some(finding) = analysis.report().first_finding() else { return };
    report.summary(["no slow request was logged".to_owned()]);
    report.finding(format!("cause[{}]", finding.label), &finding.headline);
    for line in &finding.cited {
        report.item(line.to_string());
    }

    report.blank();
    for help in &finding.help {
        report.help(help);
    }
}
