//! Collects what the spans of one request state themselves: failed calls, and logged warnings and errors.

use std::collections::HashMap;

use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::label_of;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanView as _, logged_problem};
use raftlens_model::{ArcStr, Span};

/// How a span states a problem. The most serious kind comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ProblemKind {
    /// The span failed.
    Failure,
    /// It has an event of the level ERROR.
    Error,
    /// It has an event of the level WARN.
    Warning,
}

/// One message in the spans of one operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Problem {
    /// How the spans state it.
    pub kind: ProblemKind,
    /// The service and the operation.
    pub operation: String,
    /// `None` for a failure without a message.
    pub message: Option<ArcStr>,
}

/// Returns the problems of a request by their kind, each with its number of occurrences. If the request
/// failed, the first is where that failure began.
pub fn problems(assembly: &Assembly<'_>, root: usize) -> Vec<(Problem, usize)> {
    let (spans, breakdown) = (&assembly.traces().spans, PathBreakdown::new(assembly, root));
    let origin = origin(assembly, &breakdown);
    let is_passed_on = passed_on(spans, &breakdown);

    let mut nodes: Vec<(usize, usize)> =
        breakdown.spans.iter().map(|node| node.span).enumerate().collect();
    nodes.sort_by_key(|(_, at)| (Some(*at) != origin, spans[*at].end_ns));

    let (mut counted, mut places) = (Vec::new(), HashMap::new());
    for (place, at) in nodes {
        let has_own_failure =
            spans[at].has_failed() && (Some(at) == origin || !is_passed_on[place]);
        let failure = has_own_failure.then(|| (ProblemKind::Failure, spans[at].exact_failure()));

        for (kind, message) in failure.into_iter().chain(logged(&spans[at])) {
            let problem = Problem { kind, operation: label_of(assembly, at), message };
            let index = *places.entry(problem.clone()).or_insert(counted.len());
            if index == counted.len() {
                counted.push((problem, 0));
            }
            counted[index].1 += 1;
        }
    }

    // The sort is stable, so each kind stays in order of time.
    counted.sort_by_key(|(problem, _)| problem.kind);
    counted
}

/// Returns the warnings and errors that a span has logged, except for the error that is its failure.
fn logged(span: &Span) -> impl Iterator<Item = (ProblemKind, Option<ArcStr>)> {
    let failure = span.exact_failure();
    span.events.iter().filter_map(logged_problem).filter_map(move |logged| {
        let kind = if logged.is_error { ProblemKind::Error } else { ProblemKind::Warning };
        let is_failure = failure.as_ref().is_some_and(|text| text.contains(&*logged.message));
        (!is_failure).then_some((kind, Some(logged.message)))
    })
}

/// Marks the nodes of a critical-path breakdown that add nothing to a failure below them: they have its message, or none.
fn passed_on(spans: &[Span], breakdown: &PathBreakdown) -> Vec<bool> {
    let mut is_passed_on = vec![false; breakdown.spans.len()];

    // Parents come first, so each node finds its nearest failed ancestor in its parent.
    let mut failed_above: Vec<Option<usize>> = Vec::with_capacity(breakdown.spans.len());
    let span = |place: usize| &spans[breakdown.spans[place].span];
    for place in 0..breakdown.spans.len() {
        let above = breakdown.parent(place).and_then(|parent| {
            if span(parent).has_failed() { Some(parent) } else { failed_above[parent] }
        });
        failed_above.push(above);

        if let Some(above) = above.filter(|_| span(place).has_failed()) {
            let message = span(above).exact_failure();
            is_passed_on[above] |= message.is_none() || message == span(place).exact_failure();
        }
    }
    is_passed_on
}

/// Returns where the last failure of a failed request began, with the status and the message.
pub fn failure(assembly: &Assembly<'_>, root: usize) -> Option<String> {
    let spans = &assembly.traces().spans;
    spans.get(root).filter(|root| root.has_failed())?;

    let at = origin(assembly, &PathBreakdown::new(assembly, root))?;
    Some(format!("{} failed: {}", label_of(assembly, at), spans[at].exact_failure()?))
}

/// Returns the innermost span of that failure that has a message.
fn origin(assembly: &Assembly<'_>, breakdown: &PathBreakdown) -> Option<usize> {
    let (spans, root) = (&assembly.traces().spans, breakdown.path.root);
    spans.get(root).filter(|root| root.has_failed())?;

    // A span that only waits repeats the failure of the work.
    let rank =
        |at: &usize| (breakdown.waits.iter().all(|wait| wait.waiter != *at), spans[*at].end_ns);
    let failed_child = |at: &usize| {
        assembly
            .children(*at)
            .iter()
            .copied()
            .filter(|child| spans[*child].has_failed())
            .max_by_key(rank)
    };
    let chain: Vec<usize> = std::iter::successors(Some(root), failed_child).collect();

    // Wrappers between a request and the call that failed it often have no status.
    let below = assembly
        .descendants(*chain.last()?)
        .into_iter()
        .filter(|at| spans[*at].has_failed() && !chain.contains(at));
    let mut outwards = below.max_by_key(rank).into_iter().chain(chain.iter().rev().copied());
    outwards.find(|at| spans[*at].exact_failure().is_some())
}
