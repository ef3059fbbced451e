//! Finds the tasks that a request starts in a trace of their own, and does not wait for.
//!
//! Such a task has a link in place of a parent. It is async work of that request, and no request itself. A
//! consumer that links to a producer is a request: its queue is a service that has a latency of its own.

use raftlens_model::SpanKind;
use raftlens_model::assemble::{Assembly, Place};
use raftlens_model::view::{SpanSet, SpanView};

use super::critical_path::last_end_ns;

/// Maximum number of ancestors between a task and the server span of its request. It keeps the search linear.
const MAX_DEPTH: usize = 64;

/// Whether a root span starts during the one span that it links to, in the same process and below a
/// server span, and outlives that.
pub fn is_one_way_task<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> bool {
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
