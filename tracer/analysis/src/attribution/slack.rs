//! Computes the slack of the spans of a request.
//!
//! *Slack*, as in the critical path method, is how much later a call could have ended without
//! delaying the request. It is the smaller of:
//!
//! - the time until the parent resumed after waiting for concurrent calls, plus the parent's slack;
//! - the time until the start of a sibling that may depend on the call (one that started after the
//!   call ended), plus that sibling's slack.
//!
//! Calls on the critical path have no slack. It is undefined for handed-off spans without a parent
//! in the trace, which are skipped.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};

use crate::attribution::critical_path::CriticalPath;

/// The number of siblings examined on each side of a span, in start order.
const NEIGHBOURS: usize = 256;

/// Pairs of a span index and a duration in nanoseconds.
pub(crate) type Times = Vec<(usize, u64)>;

/// Returns the critical-path time of each span, sorted by span index.
pub(crate) fn times_on_path(path: &CriticalPath) -> Times {
    let mut times: Times = path.steps.iter().map(|step| (step.span, step.duration_ns())).collect();
    add_up(&mut times, |sum, ns| *sum += ns);
    times
}

/// Sorts pairs by key and merges the values of equal keys.
pub(crate) fn add_up<K: Copy + Ord, T: Copy>(
    pairs: &mut Vec<(K, T)>,
    mut add: impl FnMut(&mut T, T),
) {
    pairs.sort_by_key(|pair| pair.0);
    pairs.dedup_by(|new, sum| {
        let is_same = new.0 == sum.0;
        if is_same {
            add(&mut sum.1, new.1);
        }
        is_same
    });
}

/// Returns the slack of each descendant of `root` that is off the critical path.
pub(crate) fn slacks<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize, times: &Times) -> Times {
    let spans = assembly.traces();
    let mut slacks = Times::new();
    let mut open = vec![(root, 0_u64)];
    // Per start time: the earliest deadline for starting among siblings that start then or later.
    let mut latest: Vec<(u64, u64)> = Vec::new();
    while let Some((caller, slack_of_caller)) = open.pop() {
        let resumed_ns = caller_resumed_ns(assembly, caller);
        latest.clear();
        // Children are sorted by start time, so this visits the latest first.
        for (child, went_on_ns) in assembly.children(caller).iter().zip(&resumed_ns).rev() {
            let Some(span) = spans.view(*child) else { continue };
            let mut slack = 0;
            if !is_critical(assembly, *child, times) {
                // `latest` is sorted by descending start time.
                let after = latest.partition_point(|(start, _)| *start >= span.end_ns());
                let sibling = after.checked_sub(1).and_then(|index| latest.get(index));
                let until_caller =
                    went_on_ns.saturating_sub(span.end_ns()).saturating_add(slack_of_caller);
                slack = sibling.map_or(until_caller, |(_, must)| {
                    until_caller.min(must.saturating_sub(span.end_ns()))
                });
                slacks.push((*child, slack));
            }
            let must = span.start_ns().saturating_add(slack);
            let so_far = latest.last().map_or(u64::MAX, |(_, must)| *must);
            latest.push((span.start_ns(), must.min(so_far)));
            if !assembly.children(*child).is_empty() {
                open.push((*child, slack));
            }
        }
    }
    slacks
}

/// Whether most of a span's self time is on the critical path. A parallel span that only fills the gaps
/// between others is on the path too, but has slack.
fn is_critical<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize, times: &Times) -> bool {
    let found = times.binary_search_by_key(&span, |entry| entry.0);
    found.is_ok_and(|at| times[at].1 >= assembly.self_ns(span) / 2)
}

/// Returns, for each child of `caller`, when the caller resumed: the first time at or after the
/// child's end when no child was running, capped at the caller's end.
fn caller_resumed_ns<S: SpanSet>(assembly: &Assembly<'_, S>, caller: usize) -> Vec<u64> {
    let spans = assembly.traces();
    let end_ns = spans.view(caller).map_or(0, SpanView::end_ns);
    let children = assembly.children(caller);
    let mut resumed_ns = vec![end_ns; children.len()];
    let (mut first, mut until_ns) = (0, 0);
    let mut close = |from: usize, to: usize, at_ns: u64| {
        resumed_ns.iter_mut().take(to).skip(from).for_each(|time_ns| *time_ns = at_ns.min(end_ns));
    };
    for (number, child) in children.iter().filter_map(|index| spans.view(*index)).enumerate() {
        if child.start_ns() >= until_ns {
            close(first, number, until_ns);
            first = number;
        }
        until_ns = until_ns.max(child.end_ns());
    }
    close(first, children.len(), until_ns);
    resumed_ns
}

/// Returns how many nanoseconds a span on the critical path can save before a concurrent sibling
/// becomes critical instead.
pub(crate) fn headroom_ns<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> u64 {
    let spans = assembly.traces();
    let (Some(span), Some(caller)) = (spans.view(at), assembly.parent(at)) else { return u64::MAX };
    let siblings = assembly.children(caller);
    let place = siblings.partition_point(|index| {
        spans.view(*index).is_some_and(|sibling| sibling.start_ns() < span.start_ns())
    });
    let near = place.saturating_sub(NEIGHBOURS)..siblings.len().min(place + NEIGHBOURS);
    let near = siblings.get(near).unwrap_or_default().iter().filter(|index| **index != at);
    let concurrent = near.filter_map(|index| spans.view(*index));
    let concurrent = concurrent
        .filter(|sibling| sibling.end_ns() > span.start_ns() && sibling.end_ns() <= span.end_ns());
    let last = concurrent.map(|sibling| sibling.end_ns()).max();
    last.map_or(u64::MAX, |last| span.end_ns() - last)
}
