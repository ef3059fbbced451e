//! The findings on one request: those of `raftlens slow` that it is part of, and its own patterns.

use raftlens_tracer::Threads;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{Explained, Finding, ReasonKind, Reasons, TimeReason, time_reasons};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::analysis;
use crate::repairs::RepairLog;
use crate::report::Report;
use crate::report::figures::{count, percent};

/// The attributes that hold a SQL statement, in the current and the earlier semantic conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

/// Analyzes `traces` as `raftlens slow` does.
pub(super) fn analyze(traces: TraceSet, threads: &Threads) -> Explained {
    let mut explainer = analysis::explainer(threads);
    explainer.keep_requests();
    explainer.add(traces);
    explainer.finish()
}

/// The analysis of the whole input. One trace cannot show a regression, a stall or a lock holder.
pub(super) struct Context<'a> {
    found: &'a Reasons,
    inputs: Vec<&'a str>,
    pub(super) repairs: &'a RepairLog,
    /// Whether the verdict on a Raft read or write within the request explains it.
    pub(super) has_verdict: bool,
}

impl<'a> Context<'a> {
    pub(super) fn new(found: &'a Reasons, inputs: &'a [String], repairs: &'a RepairLog) -> Self {
        Context {
            found,
            inputs: inputs.iter().map(String::as_str).collect(),
            repairs,
            has_verdict: false,
        }
    }

    /// The median duration of a root operation, if it has other requests.
    pub(super) fn p50_ns(&self, operation: &str) -> Option<u64> {
        let limit = self.found.limits.iter().find(|limit| limit.operation == operation)?;
        (limit.requests > 1).then_some(limit.median_ns)
    }

    /// Adds the findings on the request with this root span, and returns their advice.
    ///
    /// One fact is one finding: a pattern that the request shows by itself is reported with its own
    /// figures, and self time is a finding only if nothing explains it.
    pub(super) fn render(
        &self,
        report: &mut Report,
        assembly: &Assembly<'_>,
        root: usize,
    ) -> Vec<String> {
        let Some(id) = assembly.traces().spans.get(root).map(|span| span.trace_id) else {
            return Vec::new();
        };
        let own = time_reasons(assembly, root);
        let is_pattern = |reason: &&TimeReason| matches!(reason.kind, ReasonKind::Pattern(_));
        let (patterns, self_times): (Vec<_>, Vec<_>) = own.iter().partition(is_pattern);
        let is_affected =
            |finding: &&Finding| finding.examples.contains(&id) || finding.requests.contains(&id);
        let is_verbose = report.is_verbose();
        let shown = if is_verbose { usize::MAX } else { 1 };
        let shared = self.found.findings.iter().filter(is_affected).take(shown);
        let is_own = |finding: &Finding| patterns.iter().any(|reason| reason.kind == finding.kind);
        let mut advice = Vec::new();
        let mut is_explained = self.has_verdict || !patterns.is_empty();
        for finding in shared {
            advice.extend(finding.help.iter().cloned());
            if !is_own(finding) {
                self.shared(report, finding, id);
                is_explained = true;
            }
        }
        let self_times = self_times.into_iter().filter(|_| is_verbose || !is_explained);
        for reason in patterns.into_iter().chain(self_times) {
            report.finding(reason.label(), &reason.sentence);
            let span = assembly.traces().spans.get(reason.span);
            let statement = STATEMENT_KEYS.iter().find_map(|key| span?.text(key));
            if let Some(statement) = statement {
                report.code(statement.split_whitespace().collect::<Vec<_>>().join(" "));
            }
            for line in &reason.evidence {
                report.detail(line);
            }
            advice.extend(reason.help().map(str::to_owned));
        }
        advice
    }

    fn shared(&self, report: &mut Report, finding: &Finding, id: TraceId) {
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
            report.explain_command("blocked by", &self.inputs, *culprit);
        }
    }
}
