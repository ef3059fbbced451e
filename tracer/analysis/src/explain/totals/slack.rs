//! How much room the spans of a request had.
//!
//! *Slack* is how much later a call could have ended without the request taking longer: until its caller,
//! which was then waiting for the calls beside it, went on, plus the caller's own slack; or until a sibling
//! began that may have waited for it (it began after the call had ended), plus that sibling's slack;
//! whichever is less. Calls on the path have none. Spans that were handed over, without a caller in the
//! trace, have no such measure and are left out of it.

use crate::explain::critical_path::CriticalPath;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

/// Of the siblings of a span, so many that began before it, and so many that began later, are looked at.
const NEIGHBOURS: usize = 256;

/// Spans, each with some nanoseconds.
pub(super) type Times = Vec<(usize, u64)>;

/// How long each span was on the path, sorted by span.
pub(super) fn times_on_path(path: &CriticalPath) -> Times {
    let mut times: Times = path.steps.iter().map(|it| (it.span, it.duration_ns())).collect();
    add_up(&mut times, |sum, ns| *sum += ns);
    times
}

/// Sorts pairs by key and merges the values of equal keys.
pub(super) fn add_up<K: Copy + Ord, T: Copy>(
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

/// The slack of each span that was called below `root` and was not on the path.
pub(super) fn slacks<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize, times: &Times) -> Times {
    let spans = assembly.traces();
    let mut slacks = Times::new();
    let mut open = vec![(root, 0_u64)];
    // For siblings that began at a time or later, the earliest moment that one had to begin at.
    let mut latest: Vec<(u64, u64)> = Vec::new();
    while let Some((caller, slack_of_caller)) = open.pop() {
        let went_on = caller_went_on(assembly, caller);
        latest.clear();
        // The earliest of them first, so the last ones are looked at first.
        for (child, went_on_ns) in assembly.children(caller).iter().zip(&went_on).rev() {
            let Some(span) = spans.view(*child) else { continue };
            let mut slack = 0;
            if times.binary_search_by_key(child, |it| it.0).is_err() {
                // `latest` is in falling order of starts.
                let after = latest.partition_point(|(start, _)| *start >= span.end_ns());
                let sibling = after.checked_sub(1).and_then(|it| latest.get(it));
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

/// For each child of `caller`, the first moment from its end on at which no child ran, so that the
/// caller went on; no later than its end.
fn caller_went_on<S: SpanSet>(assembly: &Assembly<'_, S>, caller: usize) -> Vec<u64> {
    let spans = assembly.traces();
    let end_ns = spans.view(caller).map_or(0, SpanView::end_ns);
    let children = assembly.children(caller);
    let mut went_on = vec![end_ns; children.len()];
    let (mut first, mut until_ns) = (0, 0);
    let mut close = |from: usize, to: usize, at_ns: u64| {
        went_on.iter_mut().take(to).skip(from).for_each(|it| *it = at_ns.min(end_ns));
    };
    for (number, child) in children.iter().filter_map(|it| spans.view(*it)).enumerate() {
        if child.start_ns() >= until_ns {
            close(first, number, until_ns);
            first = number;
        }
        until_ns = until_ns.max(child.end_ns());
    }
    close(first, children.len(), until_ns);
    went_on
}

/// By how much a span on the path may get faster before a sibling that ran beside it is waited for
/// instead.
pub(super) fn room_ns<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> u64 {
    let spans = assembly.traces();
    let (Some(span), Some(caller)) = (spans.view(at), assembly.parent(at)) else { return u64::MAX };
    let siblings = assembly.children(caller);
    let place = siblings
        .partition_point(|it| spans.view(*it).is_some_and(|it| it.start_ns() < span.start_ns()));
    let near = place.saturating_sub(NEIGHBOURS)..siblings.len().min(place + NEIGHBOURS);
    let near = siblings.get(near).unwrap_or_default().iter().filter(|it| **it != at);
    let beside = near.filter_map(|it| spans.view(*it));
    let beside = beside.filter(|it| it.end_ns() > span.start_ns() && it.end_ns() <= span.end_ns());
    let last = beside.map(|it| it.end_ns()).max();
    last.map_or(u64::MAX, |last| span.end_ns() - last)
}
