//! Chooses the requests that are retained of an input that exceeds the window.

use std::cmp::Reverse;

use raftlens_model::{SpanId, TraceId};

use crate::prepare::wanted::{TraceIds, Wanted};
use crate::requests::request::{Class, Request};
use crate::stats::span_hash;

/// The number of normal requests in the sample, and of slow ones: more than a saved page has room for.
pub(crate) const SAMPLE_REQUESTS: usize = 4_096;
/// The number of the longest requests that are retained in any case: one screen of a sorted list.
pub(crate) const LONGEST: usize = 32;

/// Returns the place of a trace in a random order that is the same in every pass.
pub(crate) fn rank(trace: TraceId) -> u64 {
    span_hash(trace, SpanId::default())
}

/// Drops the requests that are not needed. The normal and the slow ones each keep those of the lowest
/// [`rank`] (bottom-k sampling; Cohen and Kaplan, 2007), so it does not matter how often this runs.
pub(crate) fn thin(requests: &mut Vec<Request>, wanted: Wanted, mut needed: TraceIds) {
    let mut longest: Vec<_> =
        requests.iter().map(|request| (request.duration_ns, request.trace_id)).collect();
    longest.sort_by_key(|entry| Reverse(*entry));
    needed.extend(longest.iter().take(LONGEST).map(|(_, trace)| trace));

    let is_slow = |request: &Request| request.class >= Class::Slow;
    let max_ranks = [false, true].map(|of_slow| {
        let own = requests.iter().filter(|request| is_slow(request) == of_slow);
        let mut ranks: Vec<u64> = own.map(|request| rank(request.trace_id)).collect();
        if ranks.len() <= SAMPLE_REQUESTS || of_slow && wanted.all_slow {
            return u64::MAX;
        }
        *ranks.select_nth_unstable(SAMPLE_REQUESTS).1
    });

    // A trace keeps all of its requests, and those that they waited with.
    for request in requests.iter() {
        let trace = request.trace_id;
        if rank(trace) <= max_ranks[usize::from(is_slow(request))]
            || wanted.has_trace(trace)
            || needed.contains(&trace)
        {
            needed.insert(trace);
            needed.extend(request.waited_with());
        }
    }
    requests.retain(|request| needed.contains(&request.trace_id));
}
