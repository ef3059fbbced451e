//! What is said about one request: its largest rows, its patterns, and the findings of `raftlens slow`.

use raftlens_tracer::analysis::spans::{RequestReasons, TimeReason};
use raftlens_tracer::analysis::{Analysis, Finding, ReasonKind};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::document::Document;
use raftlens_tracer::document::figures::{count, duration, share};
use raftlens_tracer::model::TraceId;
use raftlens_tracer::model::client_names::STATEMENT_KEYS;
use raftlens_tracer::text::findings;

use super::rows;

/// Adds the largest rows of a request, its headline, and its other findings. Returns their advice.
///
/// `has_verdict` is set if a read within the request explains it, and so has the headline.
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

    // Why a request failed matters more than where its time went.
    if let Some(failure) = reasons.failure.as_ref().filter(|_| !has_verdict) {
        report.finding("error", failure);
    }

    // The facts come before any verdict.
    report.blank().table(rows::table(&reasons.leading_time().rows, is_verbose));
    if let Some(spread) = &reasons.leading_time().spread {
        let share = share(spread.ns, reasons.leading_time().path.duration_ns());
        let (time, rows) = (duration(spread.ns), count(spread.rows, "row"));
        report.detail(format!(
            "the {rows} of spans named {} add up to {time} ({share})",
            spread.name
        ));
    }

    let is_pattern = |reason: &TimeReason| matches!(reason.kind, ReasonKind::Pattern(_));
    if let Some(first) = reasons.own.first().filter(|first| !has_verdict || is_pattern(first)) {
        own(report, assembly, first, &mut advice);
    }
    if reasons.with_async_work.is_some() {
        let time = duration(reasons.time.path.duration_ns());
        report.heading(format!("without async work, the {time} until the response:"));
        report.table(rows::table(&reasons.time.rows, is_verbose));
    }

    // One fact is one finding: a pattern that the request shows by itself has its own figures.
    for finding in findings.filter(|finding| reasons.instance_of(finding).is_none()) {
        shared(report, finding, id);
    }
    for reason in reasons.own.iter().skip(1).filter(|reason| is_verbose || is_pattern(reason)) {
        own(report, assembly, reason, &mut advice);
    }
    advice
}

/// Adds a reason with its statement and its evidence, and collects its advice.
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
    findings::headline(report, finding);
    if let Some(size) = finding.size() {
        report.detail(format!("in the whole input: {size}"));
    }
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
    findings::headline(report, finding);
    for line in &finding.cited {
        report.item(line.to_string());
    }

    report.blank();
    for help in &finding.help {
        report.help(help);
    }
}
