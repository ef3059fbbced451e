//! Finds the tasks that a request starts in a trace of their own.
//!
//! Such a task has a link in place of a parent. It is async work of that request, and no request itself. A
//! consumer that links to a producer is a request: its queue is a service that has a latency of its own.

use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::{Assembly, Place};
use raftlens_model::internal::view::polls::{WAKE_UP_NS, resume_limit_ns};
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::critical_path::last_end_ns;

/// Maximum number of ancestors between a task and the server span of its request. It keeps the search linear.
const MAX_DEPTH: usize = 64;

/// A span that more tasks follow from is an accept loop, and those tasks are its requests.
const MAX_TASKS: usize = 16;

/// Whether a root span is work of another request, and no request itself.
pub fn is_one_way_task<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> bool {
    match assembly.traces().view(root).map(SpanView::polls) {
        Some(polls) if polls.has_task => is_follower(assembly, root),
        _ => outlives_its_source(assembly, root),
    }
}

/// Whether the root span of a recorded task follows from a request of its process. A job that follows
/// from its predecessor does not.
fn is_follower<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> bool {
    let spans = assembly.traces();
    let Some(task) = spans.view(root).filter(|_| assembly.place(root) == Place::Root) else {
        return false;
    };
    let is_of_request = |at: usize| {
        spans.view(at).is_some_and(|source| {
            source.resource() == task.resource()
                && source.name() != task.name()
                && source.start_ns() <= task.start_ns()
                && assembly.followers(at).len() <= MAX_TASKS
        })
    };

    !matches!(task.kind(), SpanKind::Server | SpanKind::Consumer)
        && assembly.follows(root).iter().any(|link| is_of_request(link.from))
}

/// Returns the recorded tasks that follow from a span and that it waited for, as for a shared batch: it
/// ends or makes its next call when they end.
pub(crate) fn awaited_tasks<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    at: usize,
) -> impl Iterator<Item = usize> {
    let spans = assembly.traces();
    let resumes_after = move |task: S::View<'_>| {
        let from_ns = task.end_ns().saturating_sub(WAKE_UP_NS);
        let children = assembly.children(at);
        let next =
            children.partition_point(|it| spans.view(*it).map(SpanView::start_ns) < Some(from_ns));
        let next_ns = children.get(next).and_then(|it| spans.view(*it)).map(SpanView::start_ns);

        let soon_ns = from_ns..task.end_ns().saturating_add(resume_limit_ns(task.duration_ns()));
        next_ns
            .into_iter()
            .chain(spans.view(at).map(SpanView::end_ns))
            .any(|ns| soon_ns.contains(&ns))
    };

    assembly.followers(at).iter().map(|link| link.to).filter(move |to| {
        spans.view(*to).is_some_and(|task| task.polls().has_task && resumes_after(task))
            && is_follower(assembly, *to)
    })
}

/// Whether a root span starts during the one span that it links to, in the same process and below a
/// server span, and outlives that.
fn outlives_its_source<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> bool {
    let ([link], Place::Root) = (assembly.follows(root), assembly.place(root)) else {
        return false;
    };
    let spans = assembly.traces();
    let Some((task, source)) = spans.view(root).zip(spans.view(link.from)) else { return false };

    let resource = |index: u32| spans.resources().get(index as usize);
    let is_task = task.kind() != SpanKind::Server
        && source.kind() != SpanKind::Producer
        && task.trace_id() != source.trace_id()
        && (source.start_ns()..=source.end_ns()).contains(&task.start_ns())
        && task.end_ns() > source.end_ns()
        && resource(task.resource()) == resource(source.resource());

    let callers = std::iter::successors(Some(link.from), |at| assembly.parent(*at)).take(MAX_DEPTH);
    is_task && callers.filter_map(|at| spans.view(at)).any(|span| span.kind() == SpanKind::Server)
}

/// Returns the last end of the one-way tasks of a request, in nanoseconds since the Unix epoch; else zero.
pub(super) fn last_task_end_ns<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> u64 {
    if !assembly.has_links() {
        return 0;
    }

    let links = assembly.descendants(root).into_iter().flat_map(|at| assembly.followers(at));
    let tasks = links.filter(|link| is_one_way_task(assembly, link.to));
    tasks.map(|link| last_end_ns(assembly, link.to)).max().unwrap_or(0)
}
