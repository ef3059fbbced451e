//! Finds the slices of a profile whose nesting records no call.
//!
//! On a thread that runs one thing at a time, a slice within another is its callee. An event loop interleaves
//! its jobs, and so does an async track. There a job may lie within another by chance.

use foldhash::HashMap;
use raftlens_model::TraceSet;
use raftlens_model::internal::profile;

/// A process interleaves its jobs if more than 1/N of its slices cross another on their thread. A few
/// crossings also come from lost events.
const CROSSING_DIVISOR: usize = 20;
/// The resolution of Chrome's format, in nanoseconds.
const ROUNDING_NS: u64 = 1_000;

/// Returns, for each span, whether it is such a slice. `selected` is sorted by start.
pub(super) fn find(traces: &TraceSet, selected: &[usize]) -> Vec<bool> {
    let mut is_interleaved = vec![false; traces.spans.len()];
    let slices = || selected.iter().copied().filter(|at| profile::is_slice(&traces.spans[*at]));

    // By process: its numbers of slices and of crossings. By thread: the times of its open slices.
    let mut counts: HashMap<u32, (usize, usize)> = HashMap::default();
    let mut threads: HashMap<_, Vec<(u64, u64)>> = HashMap::default();
    for at in slices() {
        let span = &traces.spans[at];
        if span.attribute(profile::TASK).is_some() {
            is_interleaved[at] = true;
            continue;
        }

        let thread = span.attribute(profile::THREAD).map(|id| (id.as_int(), id.as_str()));
        let open = threads.entry((span.resource, thread)).or_default();
        while open
            .pop_if(|(_, end_ns)| end_ns.saturating_sub(span.start_ns) <= ROUNDING_NS)
            .is_some()
        {}

        let crosses = open.last().is_some_and(|(start_ns, end_ns)| {
            *start_ns < span.start_ns && span.end_ns.saturating_sub(*end_ns) > ROUNDING_NS
        });
        open.push((span.start_ns, span.end_ns));

        let (all, crossings) = counts.entry(span.resource).or_default();
        *all += 1;
        *crossings += usize::from(crosses);
    }

    counts.retain(|_, (all, crossings)| *crossings * CROSSING_DIVISOR > *all);
    if !counts.is_empty() {
        slices()
            .for_each(|at| is_interleaved[at] |= counts.contains_key(&traces.spans[at].resource));
    }
    is_interleaved
}
