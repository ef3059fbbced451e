//! Says which figures of one request rest on an inference, and what the spans recorded instead.

use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::label_of;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::coverage::covered_ns;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_views::internal::one_request::TimeRow;

/// Describes the inferred wait or parent through which the critical path reaches a span.
pub(super) fn describe<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    span: usize,
) -> Option<String> {
    for at in std::iter::successors(Some(span), |at| assembly.parent(*at)) {
        if let Some(wait) = breakdown.waits.iter().find(|wait| wait.work == at) {
            return Some(wait.describe(assembly));
        }
        if assembly.has_inferred_parent(at) {
            let [child, parent] = [at, assembly.parent(at)?].map(|at| label_of(assembly, at));
            return Some(format!(
                "inferred: {child} runs within {parent}, and counts as its child"
            ));
        }
    }
    None
}

/// Names the span that has the time of the largest row without an inference. Times alone cannot show which
/// of two overlapping spans waits for the other.
pub(super) fn other_reading<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    largest: &TimeRow,
) -> Option<String> {
    let waiters = waiters(assembly, breakdown, largest.span).into_iter();
    let (span, ns) = waiters.max_by_key(|(_, ns)| *ns).filter(|(_, ns)| *ns >= largest.ns)?;

    let (time, name) = (write_duration(ns), label_of(assembly, span));
    Some(format!("as recorded, {time} is self time of {name}"))
}

/// Returns the spans whose time an inference has passed on to `span`, each with its recorded self time in
/// nanoseconds.
fn waiters<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    span: usize,
) -> Vec<(usize, u64)> {
    let name = |at: usize| assembly.traces().view(at).map(SpanView::name);
    let own = |at: usize| (at, recorded_self_ns(assembly, at));

    let mut found = Vec::new();
    for at in std::iter::successors(Some(span), |at| assembly.parent(*at)) {
        if assembly.has_inferred_parent(at) {
            found.extend(assembly.parent(at).map(own));
        }

        for wait in breakdown.waits.iter().filter(|wait| wait.work == at) {
            let Some(parent) = assembly.parent(wait.waiter).filter(|_| wait.polls > 0) else {
                found.push(own(wait.waiter));
                continue;
            };

            // The time of a poll lies in its calls, or in the sleeps between them.
            let polls =
                assembly.children(parent).iter().filter(|at| name(**at) == name(wait.waiter));
            let polls_ns = polls.map(|at| own(*at).1).fold(0, u64::saturating_add);
            found.extend([(wait.waiter, polls_ns), own(parent)]);
        }
    }
    found
}

/// Returns the self time of a span without its inferred children, in nanoseconds.
fn recorded_self_ns<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> u64 {
    let spans = assembly.traces();
    let Some(span) = spans.view(at) else { return 0 };

    let children = assembly.children(at).iter().filter(|at| !assembly.has_inferred_parent(**at));
    let times = children.filter_map(|at| spans.view(*at)).map(SpanView::time_ns);
    span.duration_ns().saturating_sub(covered_ns(span.time_ns(), times))
}
