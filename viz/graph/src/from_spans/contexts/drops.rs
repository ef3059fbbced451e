//! Finds the slices of tracing-chrome that are only the drop of a future.
//!
//! `tracing` enters the span of an instrumented future once more to drop it, and the threaded style writes
//! a slice for that too. It follows the last poll at once, calls nothing, and is far shorter. A function
//! may look like that by chance, so its last slice must: the last thing that happens to a future is its drop.

use foldhash::HashMap;
use raftlens_model::internal::profile::lane_of;

use super::Operation;
use super::forest::Forest;

/// Maximum time from the end of a poll to the end of the drop, in nanoseconds. It allows for two events
/// of a subscriber in a debug build, and for freeing the future's state.
const MAX_DROP_NS: u64 = 50_000;
/// A drop takes at most 1/N of the poll before it: an order of magnitude less.
const POLL_DIVISOR: u64 = 10;

/// Returns, for each span, whether it is a drop. `of_span` has the index of its operation.
pub(super) fn find(
    forest: &Forest<'_, '_>,
    of_span: &[u32],
    operations: &[Operation],
) -> Vec<bool> {
    let mut is_drop = vec![false; of_span.len()];
    let mut is_future = vec![false; operations.len()];

    // The last slice below each parent, on each thread.
    let mut latest = HashMap::default();
    for at in
        forest.spans.iter().copied().filter(|at| operations[of_span[*at] as usize].may_be_poll)
    {
        let span = forest.span(at);
        let place = (forest.assembly.parent(at), lane_of(span).and_then(|lane| lane.as_int()));

        if let Some(previous) = latest.insert(place, at).filter(|it| of_span[*it] == of_span[at]) {
            let poll = forest.span(previous);
            is_drop[at] = !is_drop[previous]
                && !forest.has_callees(at)
                && span.start_ns >= poll.end_ns
                && span.end_ns.saturating_sub(poll.end_ns) <= MAX_DROP_NS
                && span.duration_ns() <= poll.duration_ns() / POLL_DIVISOR;
        }
        is_future[of_span[at] as usize] = is_drop[at];
    }

    for (is_drop, operation) in is_drop.iter_mut().zip(of_span) {
        *is_drop = *is_drop && is_future[*operation as usize];
    }
    is_drop
}
