//! States one row of a critical-path breakdown as a sentence, with the evidence of its longest call.

use raftlens_analysis::internal::attribution::{CriticalPath, PathBreakdown, StepKind};
use raftlens_analysis::internal::prepare::label_of;
use raftlens_analysis::internal::results::FindingLabel;
use raftlens_analysis::internal::results::figures::{count, percent};
use raftlens_analysis::{ComponentPart, Pattern, ReasonKind};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_views::internal::one_request::{TimeReason, TimeRow};

use crate::extract::busy_time::SelfTime;
use crate::render::advice;

/// Returns a row as a reason.
pub(super) fn reason<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    row: &TimeRow,
) -> TimeReason {
    let mut reason = TimeReason {
        kind: ReasonKind::SlowOperation,
        label: FindingLabel::SelfTime.as_str(),
        what: label_of(assembly, row.span),
        span: row.span,
        spans: row.spans.clone(),
        ns: row.ns,
        peers_ns: 0,
        share: row.share,
        sentence: String::new(),
        evidence: Vec::new(),
        help: None,
        inferred: None,
        explains_largest_row: false,
    };

    match row.part {
        ComponentPart::Transit => transit(assembly, breakdown, row, &mut reason),
        ComponentPart::Queue => queue_wait(row, &mut reason),
        ComponentPart::Pause => pause(row, &mut reason),
        _ => own_time(assembly, breakdown, row, &mut reason),
    }

    if !row.is_wait() && assembly.traces().view(row.span).is_some_and(SpanView::has_injected_delay)
    {
        reason.evidence.push("response_flags=DI: Envoy injected a delay".to_owned());
        reason.help = Some(advice::INJECTED_DELAY);
    }
    reason
}

fn set_pattern(reason: &mut TimeReason, pattern: Pattern) {
    reason.kind = ReasonKind::Pattern(pattern);
    reason.label = pattern.label();
}

/// Returns ` in 3 calls`, or nothing for one call.
fn in_calls(row: &TimeRow) -> String {
    if row.calls > 1 { format!(" in {}", count(row.calls, row.noun())) } else { String::new() }
}

fn transit<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    row: &TimeRow,
    reason: &mut TimeReason,
) {
    let spans = assembly.traces();
    let servers =
        row.spans.iter().filter_map(|span| breakdown.callee(spans, breakdown.place(*span)?));
    let servers = servers.filter_map(|at| spans.view(breakdown.spans[at].span));
    reason.peers_ns = servers.map(SpanView::duration_ns).fold(0, u64::saturating_add);

    set_pattern(reason, Pattern::OnTheWay);
    reason.sentence = format!(
        "{} -> {}: {} of network or queue time{} (server time {})",
        row.label(),
        row.target.as_deref().unwrap_or("its server"),
        write_duration(row.ns),
        in_calls(row),
        write_duration(reason.peers_ns)
    );
}

fn queue_wait(row: &TimeRow, reason: &mut TimeReason) {
    let (time, after) = (write_duration(row.ns), row.after.as_deref().unwrap_or_default());

    set_pattern(reason, Pattern::Queue);
    reason.sentence = match row.calls {
        1 => format!("a message from {after} waited {time} for {}", row.name()),
        calls => format!("{calls} messages waited {time} for {}", row.name()),
    };
}

fn pause(row: &TimeRow, reason: &mut TimeReason) {
    let (time, after) = (write_duration(row.ns), row.after.as_deref().unwrap_or_default());

    (reason.kind, reason.label) = (ReasonKind::Pause, FindingLabel::Pause.as_str());
    reason.sentence =
        format!("{time} ({}) pass between {after} and {}", percent(row.share), row.label());
    if row.calls > 1 {
        let longest = write_duration(row.longest_ns);
        reason.sentence += &format!(", in {} pauses of up to {longest}", row.calls);
    }
}

/// Describes time in which the spans of a row waited for nothing that was recorded.
fn own_time<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    row: &TimeRow,
    reason: &mut TimeReason,
) {
    let Some(span) = assembly.traces().view(row.span) else { return };
    let [time, self_time] = [row.ns, row.self_ns].map(write_duration);
    let (name, share, calls) = (row.name(), percent(row.share), in_calls(row));

    // Self time off the critical path is another figure, so the two must not share a name.
    if time == self_time {
        reason.sentence = format!("{name} has {time} of self time ({share}){calls}");
    } else {
        reason.label = FindingLabel::CriticalPath.as_str();
        reason.sentence = format!("{name} has {time} on the critical path ({share}){calls}");
    }

    // The remaining facts are about the longest call.
    let busy = SelfTime::new(assembly, row.span, assembly.self_ns(row.span));
    let clauses = clauses(assembly, breakdown, span, busy);
    if row.longest_ns > row.ns / 10 * 9 {
        reason.sentence += &clauses;
    } else {
        reason.evidence.push(format!(
            "the longest {} has {}{clauses}",
            row.noun(),
            write_duration(row.longest_ns)
        ));
    }
    match busy {
        Some(busy @ SelfTime::Busy) => reason.evidence.push(busy.evidence().to_owned()),
        Some(SelfTime::Unscheduled) => reason.help = Some(advice::NO_FREE_WORKER),
        Some(SelfTime::Idle) | None => {}
    }
    reason.evidence.extend(longest_gap(assembly, &breakdown.path, row.span));
}

/// Returns what else a span says about its time, as clauses that each begin with a comma.
fn clauses<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    breakdown: &PathBreakdown,
    span: S::View<'a>,
    busy: Option<SelfTime>,
) -> String {
    let root = assembly.traces().view(breakdown.path.root);
    let cause = if span.is_cold_start() || root.is_some_and(SpanView::is_cold_start) {
        ", in a cold start"
    } else {
        busy.map_or("", SelfTime::clause)
    };

    let polls = span.polls();
    let cause = format!("{}{cause}", if polls.is_spawned { ", in a spawned task" } else { "" });
    match span.exact_failure() {
        _ if polls.is_cancelled => format!("{cause}, and was cancelled"),
        Some(message) => format!("{cause}, and failed: {message}"),
        None if span.has_failed() => format!("{cause}, and failed"),
        None => cause,
    }
}

/// Describes the longest uninstrumented gap of a span by the child spans around it.
fn longest_gap<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    path: &CriticalPath,
    span: usize,
) -> Option<String> {
    let own = path
        .steps
        .iter()
        .enumerate()
        .filter(|(_, step)| step.span == span && step.doing == StepKind::Running);
    let (at, step) = own.max_by_key(|(_, step)| step.duration_ns())?;
    let child = |at: Option<usize>| {
        let mut inner = path.steps.get(at?)?.span;
        while let Some(parent) = assembly.parent(inner) {
            if parent == span {
                return Some(operation_of(assembly, inner));
            }
            inner = parent;
        }
        None
    };
    let position = match (child(at.checked_sub(1)), child(Some(at + 1))) {
        (Some(before), Some(after)) => format!("between {before} and {after}"),
        (Some(before), None) => format!("after {before}"),
        (None, Some(after)) => format!("before {after}"),
        (None, None) => return None,
    };
    Some(format!("uninstrumented gap: {} {position}", write_duration(step.duration_ns())))
}
