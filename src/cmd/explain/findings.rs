//! What is said about one request: the problems that its spans state, its largest rows, and its patterns.

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{findings, is_brief_evidence};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::client_names::STATEMENT_KEYS;
use raftlens_tracer::analysis::{Analysis, ReasonKind};
use raftlens_views::internal::one_request::{Problem, ProblemKind, RequestReasons, TimeReason};

use super::rows;

/// Maximum number of failures, and of logged messages, without `--verbose`. With them, the table of rows
/// is still on the first screen.
const MAX_PROBLEMS: usize = 3;

/// Adds the failed calls of a request, and then its logged errors and warnings.
pub(super) fn render_problems(document: &mut Document, problems: &[(Problem, usize)]) {
    let limit = if document.is_verbose() { usize::MAX } else { MAX_PROBLEMS };
    let is_failure = |(problem, _): &(Problem, usize)| problem.kind == ProblemKind::Failure;

    // Each has its own limit, so that many failures hide no warning.
    let (failures, logged) = problems.split_at(problems.partition_point(is_failure));
    for (group, noun) in [(failures, "more failure"), (logged, "more logged message")] {
        for (problem, times) in group.iter().take(limit) {
            render_problem(document, problem, *times);
        }
        if let more @ 1.. = group.len().saturating_sub(limit) {
            document.note(format!("{}; --verbose lists all", count(more, noun)));
        }
    }
}

fn render_problem(document: &mut Document, problem: &Problem, times: usize) {
    let operation = &problem.operation;
    let times = if times > 1 { format!(" {times} times") } else { String::new() };
    let message = problem.message.as_ref().map(|text| format!(": {text}")).unwrap_or_default();

    match problem.kind {
        ProblemKind::Failure => {
            document.finding("error", format!("{operation} failed{times}{message}"))
        }
        ProblemKind::Error => {
            document.warning(format!("{operation} logged an error{times}{message}"))
        }
        ProblemKind::Warning => document.warning(format!("{operation} logged{times}{message}")),
    };
}

/// Adds the largest rows of a request, its headline, and its patterns. Returns their advice.
///
/// `has_verdict` is set if a read within the request explains it, and so has the headline.
pub(super) fn render(
    document: &mut Document,
    assembly: &Assembly<'_>,
    reasons: &RequestReasons<'_>,
    has_verdict: bool,
) -> Vec<String> {
    let is_verbose = document.is_verbose();
    document.blank().table(rows::table(&reasons.time.rows, is_verbose));

    let mut advice = Vec::new();
    for (rank, reason) in reasons.own.iter().enumerate() {
        let is_pattern = matches!(reason.kind, ReasonKind::Pattern(_));
        let is_row_wanted = if rank == 0 { !has_verdict } else { is_verbose };
        if is_pattern || is_row_wanted {
            own(document, assembly, reason, &mut advice);
        }
    }
    advice
}

/// Adds a reason with its statement and its evidence, and collects its advice.
fn own(
    document: &mut Document,
    assembly: &Assembly<'_>,
    reason: &TimeReason,
    advice: &mut Vec<String>,
) {
    document.finding(reason.label(), &reason.sentence);
    let span = assembly.traces().spans.get(reason.span);
    if let Some(statement) = STATEMENT_KEYS.iter().find_map(|key| span?.text(key)) {
        let words = Vec::from_iter(statement.split_whitespace());
        document.code(words.join(" "));
    }
    for line in &reason.evidence {
        if document.is_verbose() || is_brief_evidence(line) {
            document.detail(line);
        }
    }
    advice.extend(reason.help().map(str::to_owned));
}

/// Adds the first finding, which rests on events or metrics alone.
pub(super) fn without_request(document: &mut Document, analysis: &Analysis) {
    let Some(finding) = analysis.report().first_finding() else { return };
    document.summary(["no logged request belongs to the first finding".to_owned()]);
    findings::headline(document, finding);
    for line in &finding.store().cited {
        document.item(line.to_string());
    }

    document.blank();
    for help in &finding.help {
        document.help(help);
    }
}
