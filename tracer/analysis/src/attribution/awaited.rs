//! Decides which of its children a span was waiting for, as the walk of a critical path moves back in
//! time.
//!
//! Whatever happens at the current time was released by the child that ended closest to it. That child
//! may still be running: clocks are coarse, and one stage often lingers after the next has begun. It
//! then keeps the part before the current time. Dropping it, as the Jaeger UI does, would give its
//! whole time to the parent. CRISP (Zhang et al., USENIX ATC 2022) allows a small, fixed overlap; the
//! closest end needs no such limit.
//!
//! A gap between two children is self time only if no other child runs in it. One that does fills the
//! gap, so a span never has more time on the path than self time.

use std::ops::Range;

use raftlens_model::internal::view::polls::WAKE_UP_NS;
use raftlens_model::internal::view::{SpanSet, SpanView};

/// A span that another one may have waited for, with its times in nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    end_ns: u64,
    start_ns: u64,
    span: usize,
}

/// What a span was waiting for, just before the current time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Awaited {
    /// A span that ended, or that is clipped to the current time. It is followed back to its start.
    Whole(usize),
    /// A parallel span that only fills the gap back to `from_ns`.
    Gap { span: usize, from_ns: u64 },
}

/// The spans that one span may have waited for. Each is moved and removed once, so a walk is linear.
#[derive(Debug)]
pub(super) struct Candidates {
    /// The start of the waiting span.
    start_ns: u64,
    /// Those that end by the current time, by ascending end.
    ended: Vec<Candidate>,
    /// Those that end after it, by descending end.
    running: Vec<Candidate>,
}

impl Candidates {
    /// Collects the candidates of a span that starts at `start_ns`.
    pub(super) fn new<S: SpanSet>(
        spans: &S,
        start_ns: u64,
        candidates: impl Iterator<Item = usize>,
    ) -> Candidates {
        let mut ended = Vec::with_capacity(candidates.size_hint().1.unwrap_or(0));
        for span in candidates {
            let time_ns = spans.view(span).map_or(0..0, time_for_order);
            ended.push(Candidate { end_ns: time_ns.end, start_ns: time_ns.start, span });
        }

        // Candidates with equal times keep their order, which does not depend on that of the input.
        ended.sort_by_key(|candidate| (candidate.end_ns, candidate.start_ns));

        Candidates { start_ns, ended, running: Vec::new() }
    }

    /// Returns what the span waited for last before `now`, which must not grow from call to call.
    ///
    /// A candidate remains until the walk has passed its start, or until it is [skipped](Self::skip).
    pub(super) fn before(&mut self, now: u64) -> Option<Awaited> {
        if now <= self.start_ns {
            return None;
        }

        // Sort the candidates to either side of the current time. One without a duration stays, since
        // its links may lead further back.
        while let Some(late) = self.ended.pop_if(|last| last.end_ns > now) {
            if late.start_ns < now {
                self.running.push(late);
            }
        }
        while self.running.pop_if(|next| next.start_ns >= now).is_some() {}

        let ended = self.ended.last().filter(|ended| ended.end_ns >= self.start_ns);
        let (Some(ended), Some(running)) = (ended, self.running.last()) else {
            return ended.or(self.running.last()).map(|only| Awaited::Whole(only.span));
        };

        let (gap_ns, overlap_ns) = (now - ended.end_ns, running.end_ns - now);
        if gap_ns == 0 {
            return Some(Awaited::Whole(ended.span));
        }
        if overlap_ns < gap_ns {
            return Some(Awaited::Whole(running.span));
        }
        Some(Awaited::Gap { span: running.span, from_ns: ended.end_ns.max(running.start_ns) })
    }

    /// Removes the span that [`before`](Self::before) has just returned.
    pub(super) fn skip(&mut self, span: usize) {
        if self.ended.pop_if(|last| last.span == span).is_none() {
            self.running.pop_if(|next| next.span == span);
        }
    }
}

/// Returns the time of a candidate. The loser of a race is cancelled just after the winner has ended, so it
/// counts as ending before that.
fn time_for_order<'a>(span: impl SpanView<'a>) -> Range<u64> {
    /// On a busy host, the cancellation may come 1/N of its duration after the winner.
    const LATE_DIVISOR: u64 = 50;

    let Range { start, end } = span.time_ns();
    if !span.polls().is_cancelled {
        return start..end;
    }
    let late_ns = WAKE_UP_NS.max(span.duration_ns() / LATE_DIVISOR);
    start..end.saturating_sub(late_ns).max(start)
}
