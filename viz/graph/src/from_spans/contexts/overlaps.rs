//! Counts how often the callees of one span are concurrent.
//!
//! An overlap alone proves nothing: a wrapper that does not pass its context on is a sibling of the step that
//! it runs, and encloses it. So two operations are concurrent only if their spans cross, or if their threads
//! or their polls show it. The other overlaps are counted apart, since further calls may rule a wrapper out.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use foldhash::HashMap;
use raftlens_model::Span;
use raftlens_model::internal::profile;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::internal::view::polls::nanoseconds;
use raftlens_model::internal::view::recorded::{BUSY, IDLE};

use super::ContextId;
use super::forest::{Callee, SYNCHRONOUS_PERCENT};

/// Maximum number of open callees that a call is compared with, which keeps the sweep linear.
const MAX_OPEN: usize = 16;
/// Two calls overlap from 1/N of the shorter one. A span often ends just after the next has begun.
const OVERLAP_DIVISOR: u64 = 10;
/// One tick of the coarsest clocks of SDKs, in nanoseconds.
pub(super) const TICK_NS: u64 = 1_000_000;
/// One tick of the clock of a CI system, in nanoseconds.
const SECOND_NS: u64 = 1_000_000_000;

type PairCounts = HashMap<(ContextId, ContextId), u64>;

/// The overlaps so far.
#[derive(Clone, Default)]
pub(crate) struct Overlaps {
    /// The number of calls of the first context that were concurrent with one of the second.
    pub(crate) counts: PairCounts,
    /// The number of its other calls that overlapped one of the second, and ended before that.
    pub(crate) enclosed: PairCounts,
    /// The number of those in which both have the same start, so that their order is unknown.
    pub(crate) ties: PairCounts,
    /// The most calls of a context that one span of its caller had open at once.
    pub(crate) peaks: HashMap<ContextId, usize>,
    /// For the current caller: the call of each context that ends last.
    open: Vec<OpenCall>,
}

#[derive(Clone, Default)]
struct OpenCall {
    context: ContextId,
    span: usize,
    time_ns: Range<u64>,
    /// The contexts that it has been counted with.
    partners: Vec<ContextId>,
    /// The ends of the other open calls of its context, in nanoseconds since the Unix epoch.
    other_ends: BinaryHeap<Reverse<u64>>,
}

impl Overlaps {
    pub(super) fn start_caller(&mut self) {
        self.open.clear();
    }

    /// Adds the overlaps of the root spans, and moves every context by one for a new first one.
    pub(super) fn shift_with(&mut self, roots: &Overlaps) {
        let shifted = |own: &PairCounts, of_roots: &PairCounts| {
            let counts = own.iter().chain(of_roots);
            counts.map(|((one, other), count)| ((one + 1, other + 1), *count)).collect()
        };
        self.counts = shifted(&self.counts, &roots.counts);
        self.enclosed = shifted(&self.enclosed, &roots.enclosed);
        self.ties = shifted(&self.ties, &roots.ties);

        let peaks = self.peaks.iter().chain(&roots.peaks);
        self.peaks = peaks.map(|(id, peak)| (id + 1, *peak)).collect();
    }

    /// Adds a call of the current caller. Calls must come in order of their start.
    pub(super) fn add(&mut self, id: ContextId, callee: &Callee, spans: &[Span]) {
        let time_ns = callee.start_ns..spans[callee.span].end_ns.max(callee.start_ns);
        let mut call = OpenCall { context: id, span: callee.span, time_ns, ..OpenCall::default() };
        self.open.retain(|open| open.time_ns.end > call.time_ns.start);

        for open in &mut self.open {
            if !overlap(&open.time_ns, &call.time_ns) {
                continue;
            }
            if !are_concurrent(open, &call, spans) {
                if let Some(pair) = inner_and_outer(open, &call) {
                    *self.enclosed.entry(pair).or_default() += 1;
                    if open.time_ns.start == call.time_ns.start {
                        *self.ties.entry(pair).or_default() += 1;
                    }
                }
                continue;
            }

            call.partners.push(open.context);
            if !open.partners.contains(&id) {
                open.partners.push(id);
                *self.counts.entry((open.context, id)).or_default() += 1;
            }
            if open.context == id {
                let peak = self.peaks.entry(id).or_default();
                *peak = open.add_to_fan_out(&call.time_ns).max(*peak);
            }
        }
        for partner in &call.partners {
            *self.counts.entry((id, *partner)).or_default() += 1;
        }

        let has_room = self.open.len() < MAX_OPEN;
        match self.open.iter_mut().find(|open| open.context == id) {
            Some(open) if open.time_ns.end < call.time_ns.end => {
                call.other_ends = std::mem::take(&mut open.other_ends);
                *open = call;
            }
            None if has_room => self.open.push(call),
            _ => {}
        }
    }
}

impl OpenCall {
    /// Adds a concurrent call of the same context, and returns the number that are now open.
    fn add_to_fan_out(&mut self, time_ns: &Range<u64>) -> usize {
        let now_ns = time_ns.start.saturating_add(clock_error_ns(&self.time_ns, time_ns));
        while self.other_ends.peek().is_some_and(|end| end.0 <= now_ns) {
            self.other_ends.pop();
        }
        self.other_ends.push(Reverse(time_ns.end.min(self.time_ns.end)));
        self.other_ends.len() + 1
    }
}

/// Whether a call shares more time with a later one than the clock or a late end explains.
fn overlap(first: &Range<u64>, second: &Range<u64>) -> bool {
    let shared_ns = first.end.min(second.end).saturating_sub(second.start);
    let shorter_ns = (first.end - first.start).min(second.end - second.start);
    shared_ns > clock_error_ns(first, second).max(shorter_ns / OVERLAP_DIVISOR)
}

/// Returns the contexts of two calls in the order of their ends, if the clock tells those apart.
fn inner_and_outer(one: &OpenCall, other: &OpenCall) -> Option<(ContextId, ContextId)> {
    if one.time_ns.end.abs_diff(other.time_ns.end) <= clock_error_ns(&one.time_ns, &other.time_ns) {
        return None;
    }

    let (inner, outer) =
        if one.time_ns.end < other.time_ns.end { (one, other) } else { (other, one) };
    Some((inner.context, outer.context))
}

/// Whether neither of two overlapping calls can be a wrapper of the other.
fn are_concurrent(earlier: &OpenCall, later: &OpenCall, spans: &[Span]) -> bool {
    let (first, second) = (&earlier.time_ns, &later.time_ns);
    let error_ns = clock_error_ns(first, second);

    // The calls of a fan-out do not wrap each other.
    if earlier.context == later.context {
        return true;
    }

    // Of two open calls of a fan-out, at most one can be its wrapper.
    let mut other_ends = earlier.other_ends.iter().take(MAX_OPEN);
    if other_ends.any(|end| end.0 > first.start && overlap(&(first.start..end.0), second)) {
        return true;
    }

    // Rounding keeps the order of two starts, unless they are computed from rounded ends.
    let start_error_ns = if first.start.is_multiple_of(TICK_NS) { 0 } else { error_ns };
    let (one, other) = (&spans[earlier.span], &spans[later.span]);
    if other.start_ns.saturating_sub(first.start) > start_error_ns
        && second.end.saturating_sub(first.end) > error_ns
    {
        return true;
    }

    let (outer, inner) = if first.end < second.end { (other, one) } else { (one, other) };
    runs_beside(outer, inner)
}

/// Whether the polls or the threads of two spans show that the inner one is no call of the outer one.
fn runs_beside(outer: &Span, inner: &Span) -> bool {
    let polls = outer.polls();
    if polls.is_future || polls.is_spawned || inner.polls().is_spawned {
        return true;
    }

    // The thread of a future is only the one on which it began.
    let holds_thread = profile::is_slice(outer)
        || outer.busy_percent().is_some_and(|percent| percent >= SYNCHRONOUS_PERCENT);
    let threads = outer.attribute(profile::THREAD).zip(inner.attribute(profile::THREAD));
    holds_thread && threads.is_some_and(|(one, other)| one != other)
}

/// Returns how far the times of two calls may be off, in nanoseconds. An SDK may round their starts. A log
/// rounds the ends instead, from which the starts are computed.
pub(super) fn clock_error_ns(one: &Range<u64>, other: &Range<u64>) -> u64 {
    if [one.start, one.end, other.start, other.end].iter().all(|ns| ns.is_multiple_of(SECOND_NS)) {
        return SECOND_NS;
    }

    let is_rounded = [[one.start, other.start], [one.end, other.end]]
        .iter()
        .any(|times| times.iter().all(|ns| ns.is_multiple_of(TICK_NS)));
    if is_rounded { TICK_NS } else { 0 }
}

/// Returns the latest time at which a span can have started, in nanoseconds since the Unix epoch.
///
/// A log of `tracing` has the end of a span, and its busy and idle times to three digits. So `3.14s` puts
/// its start up to 5 ms too early, which may be before the call that it follows.
pub(super) fn latest_start_ns(span: &Span) -> u64 {
    let logged = |key| span.attribute(key).and_then(nanoseconds).and_then(rounding_error_ns);
    let error_ns = logged(BUSY).and_then(|busy_ns| Some(busy_ns + logged(IDLE)?));
    span.start_ns + error_ns.unwrap_or(0).min(span.duration_ns())
}

/// Returns half a unit of the third digit of a duration in nanoseconds, if it has no further digits.
fn rounding_error_ns(ns: u64) -> Option<u64> {
    let unit_ns = 10_u64.pow(ns.max(1).ilog10().saturating_sub(2));
    ns.is_multiple_of(unit_ns).then_some(unit_ns / 2)
}
