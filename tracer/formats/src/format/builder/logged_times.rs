//! Decides whether a span's only timestamp is its start or its end.
//!
//! Most formats mean the start, but a logger stamps a line when it writes it, at the end. Related
//! spans decide between the two.

use std::collections::HashMap;

use raftlens_model::Span;

use super::open_spans::Ids;
use super::unitless_durations::UnitlessDurations;
use crate::format::notice_collector::{Meaning, Notices};

/// Maximum number of spans buffered while waiting for more evidence.
const MAX_BUFFERED: usize = 4_096;

/// The spans whose timestamp may be their end time.
#[derive(Default)]
pub struct LoggedTimes {
    /// Span indices, ascending.
    held: Vec<usize>,
    /// Name of the first span's time field.
    field: Option<String>,
    are_ends: Option<bool>,
}

/// Number of span pairs that support each interpretation, and the number examined.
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

    /// Returns whether the votes favour end times. A few matches among many pairs are noise.
    fn favor_ends(&self, least: usize) -> bool {
        self.for_ends >= least.max(4 * self.for_starts).max(self.pairs / 4)
    }
}

impl LoggedTimes {
    /// Records that the start time of the span at index `span` may be its end time.
    pub fn add(&mut self, span: usize, field: impl FnOnce() -> Option<String>) {
        if self.are_ends != Some(false) {
            self.held.push(span);
            self.field = self.field.take().or_else(field);
        }
    }

    /// Returns whether more spans may decide the question.
    pub(crate) fn needs_more_spans(&self, spans: usize) -> bool {
        self.are_ends.is_none() && !self.held.is_empty() && spans < MAX_BUFFERED
    }

    /// Shifts the spans whose timestamp is their end, and resolves their duration units. Parents
    /// show the meaning of the timestamp regardless of the unit, and the unit then follows.
    pub(crate) fn resolve_pending(
        &mut self,
        spans: &mut [Span],
        durations: &mut UnitlessDurations,
        notices: &mut Notices,
    ) {
        let mut held = std::mem::take(&mut self.held);
        held.retain(|at| *at < spans.len());
        self.are_ends = self.are_ends.or_else(|| parents_indicate_ends(&held, spans));
        if self.are_ends == Some(true) {
            durations.anchor_at_ends(&held);
            end_at_starts(&held, spans);
        }
        durations.resolve_pending(spans);
        if self.are_ends.is_none() && !held.is_empty() {
            self.are_ends = Some(gaps_indicate_ends(&held, spans));
            if self.are_ends == Some(true) {
                end_at_starts(&held, spans);
            }
        }
        if let (Some(true), Some(field)) = (self.are_ends, &self.field) {
            held.iter().for_each(|_| notices.guessed_field(field, Meaning::TimeOfEnd));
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

/// Returns whether parent-child pairs indicate end times: no child starts before its parent, and
/// most end before it. Because of clock skew, only pairs within one service count as evidence for
/// end times.
fn parents_indicate_ends(held: &[usize], spans: &[Span]) -> Option<bool> {
    let held = || held.iter().map(|at| &spans[*at]);
    let known: HashMap<Ids, &Span> =
        held().map(|span| ((span.trace_id, span.span_id), span)).collect();
    let mut votes = Votes::default();
    for span in held() {
        let parent = span.parent_span_id.and_then(|id| known.get(&(span.trace_id, id)));
        if let Some(parent) = parent.filter(|parent| parent.start_ns != span.start_ns) {
            let is_earlier = span.start_ns < parent.start_ns;
            votes.add(!is_earlier, is_earlier && span.resource == parent.resource);
        }
    }
    (votes.pairs > 0).then(|| votes.favor_ends(1))
}

/// Returns whether sequential steps indicate end times: the gap between two timestamps equals the
/// duration of the later step, not of the earlier one.
fn gaps_indicate_ends(held: &[usize], spans: &[Span]) -> bool {
    /// Assumed timestamp resolution in nanoseconds; smaller differences are no evidence.
    const RESOLUTION_NS: u64 = 1_000_000;
    let mut steps: Vec<_> = held.iter().map(|at| &spans[*at]).collect();
    steps.sort_by_key(|span| (span.trace_id, span.start_ns));
    let mut votes = Votes::default();
    for (earlier, later) in steps.iter().zip(steps.iter().skip(1)) {
        let gap_ns = later.start_ns.saturating_sub(earlier.start_ns);
        if earlier.trace_id == later.trace_id && gap_ns > 4 * RESOLUTION_NS {
            let fills =
                |span: &Span| span.duration_ns().abs_diff(gap_ns) <= RESOLUTION_NS + gap_ns / 20;
            votes.add(fills(earlier), fills(later));
        }
    }
    votes.favor_ends(2)
}
