//! Spans with a duration and one time that is not called a start. It is one in most formats, but a logger stamps
//! a line when it is written, which is at the end. The spans around settle it.

use std::collections::HashMap;

use super::notices::{Meaning, Notices};
use super::open_spans::Ids;
use super::plain_durations::PlainDurations;
use raftlens_model::Span;
use raftlens_model::sorting::Order as _;

/// While no more than so many spans are there, more are waited for.
const MAX_HELD: usize = 4_096;

/// The spans of an input whose time may be their end.
#[derive(Default)]
pub(crate) struct LoggedTimes {
    /// Their indices, rising.
    held: Vec<usize>,
    /// What the time of the first one is called.
    field: Option<String>,
    are_ends: Option<bool>,
}

/// How many pairs of spans speak for each reading, and how many were looked at.
#[derive(Default)]
struct Votes {
    for_starts: usize,
    for_ends: usize,
    pairs: usize,
}

impl Votes {
    fn add(&mut self, fits_as_start: bool, fits_as_end: bool) {
        self.for_starts += usize::from(fits_as_start && !fits_as_end);
        self.for_ends += usize::from(fits_as_end && !fits_as_start);
        self.pairs += 1;
    }

    /// A few pairs among many fit by chance.
    fn are_for_ends(&self, least: usize) -> bool {
        self.for_ends >= least.max(4 * self.for_starts).max(self.pairs / 4)
    }
}

impl LoggedTimes {
    /// Takes notice that the span that will stand at `span` begins at a time that may be its end.
    pub(crate) fn take(&mut self, span: usize, field: impl FnOnce() -> Option<String>) {
        if self.are_ends != Some(false) {
            self.held.push(span);
            self.field = self.field.take().or_else(field);
        }
    }

    /// Whether more spans may settle it.
    pub(crate) fn wants_more(&self, spans: usize) -> bool {
        self.are_ends.is_none() && !self.held.is_empty() && spans < MAX_HELD
    }

    /// Moves the spans whose time is their end, and has the units of their durations settled: callers tell which
    /// time it is without a unit, and the unit follows from that.
    pub(crate) fn settle(
        &mut self,
        spans: &mut [Span],
        durations: &mut PlainDurations,
        notices: &mut Notices,
    ) {
        let mut held = std::mem::take(&mut self.held);
        held.retain(|at| *at < spans.len());
        self.are_ends = self.are_ends.or_else(|| by_callers(&held, spans));
        if self.are_ends == Some(true) {
            durations.anchor_at_ends(&held);
            end_at_starts(&held, spans);
        }
        durations.settle(spans);
        if self.are_ends.is_none() && !held.is_empty() {
            self.are_ends = Some(follow_as_ends(&held, spans));
            if self.are_ends == Some(true) {
                end_at_starts(&held, spans);
            }
        }
        if let (Some(true), Some(field)) = (self.are_ends, &self.field) {
            held.iter().for_each(|_| notices.took(field, Meaning::TimeOfEnd));
        }
    }
}

fn end_at_starts(held: &[usize], spans: &mut [Span]) {
    for at in held {
        let span = &mut spans[*at];
        (span.start_ns, span.end_ns) =
            (span.start_ns.saturating_sub(span.duration_ns()), span.start_ns);
    }
}

/// Whether callers say that the times are ends: nothing begins before its caller, and most ends before it. Other
/// services have other clocks, so only calls within one can speak for ends.
fn by_callers(held: &[usize], spans: &[Span]) -> Option<bool> {
    let held = || held.iter().map(|at| &spans[*at]);
    let known: HashMap<Ids, &Span> = held().map(|it| ((it.trace_id, it.span_id), it)).collect();
    let mut votes = Votes::default();
    for span in held() {
        let caller = span.parent_span_id.and_then(|it| known.get(&(span.trace_id, it)));
        if let Some(caller) = caller.filter(|it| it.start_ns != span.start_ns) {
            let is_earlier = span.start_ns < caller.start_ns;
            votes.add(!is_earlier, is_earlier && span.resource == caller.resource);
        }
    }
    (votes.pairs > 0).then(|| votes.are_for_ends(1))
}

/// Whether the steps of a trace follow one another as ends do: from one time to the next is as long as the later
/// step took, and not the earlier one.
fn follow_as_ends(held: &[usize], spans: &[Span]) -> bool {
    /// Times are rounded to this, and less is no evidence.
    const GRAIN_NS: u64 = 1_000_000;
    let mut steps: Vec<_> = held.iter().map(|at| &spans[*at]).collect();
    steps.order_by_key(|it| (it.trace_id, it.start_ns));
    let mut votes = Votes::default();
    for (earlier, later) in steps.iter().zip(steps.iter().skip(1)) {
        let gap_ns = later.start_ns.saturating_sub(earlier.start_ns);
        if earlier.trace_id == later.trace_id && gap_ns > 4 * GRAIN_NS {
            let fills = |it: &Span| it.duration_ns().abs_diff(gap_ns) <= GRAIN_NS + gap_ns / 20;
            votes.add(fills(earlier), fills(later));
        }
    }
    votes.are_for_ends(2)
}
