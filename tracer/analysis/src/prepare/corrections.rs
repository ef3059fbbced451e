//! Records the repairs and clock shifts of a first pass, so that a second pass can repeat them.
//!
//! They depend on the other traces of a window, and so cannot be derived from a part of the input.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::internal::view::{SpanSet as _, SpanView};
use raftlens_model::{SpanId, TraceId, TraceSet};

use crate::prepare::clocks::Shifts;
use crate::prepare::defects::Repair;
use crate::prepare::window::compact_spans::CompactSpans;
use crate::stats::span_hash;

/// The changes to the spans of an input. An input without defects or clock skew has none.
#[derive(Debug, Default)]
pub(crate) struct Corrections {
    repairs: HashMap<(TraceId, SpanId), Vec<Repair>, RandomState>,
    /// The hash of each shifted span, and its shift in nanoseconds.
    shifts: Vec<(u64, i64)>,
}

impl Corrections {
    /// Records the repairs of those `records` that are `due`.
    pub(crate) fn add_repairs(
        &mut self,
        records: &CompactSpans,
        due: &[bool],
        repairs: &[(u32, Repair)],
    ) {
        for (at, repair) in repairs.iter().filter(|(at, _)| due[*at as usize]) {
            if let Some(span) = records.view(*at as usize) {
                self.repairs.entry((span.trace_id(), span.span_id())).or_default().push(*repair);
            }
        }
    }

    /// Records the shifts of those `records` that are `due`.
    pub(crate) fn add_shifts(&mut self, records: &CompactSpans, due: &[bool], shifts: &Shifts) {
        for ((span, shift_ns), is_due) in records.views().zip(shifts.each()).zip(due) {
            if *is_due && *shift_ns != 0 {
                self.shifts.push((span_hash(span.trace_id(), span.span_id()), *shift_ns));
            }
        }
    }

    /// Ends the first pass.
    pub(crate) fn finish(&mut self) {
        self.shifts.sort_unstable();
    }

    /// Repairs and shifts spans as the first pass did.
    pub(crate) fn apply(&self, traces: &mut TraceSet) {
        if !self.repairs.is_empty() {
            traces.spans.retain_mut(|span| {
                let Some(repairs) = self.repairs.get(&(span.trace_id, span.span_id)) else {
                    return true;
                };
                repairs.iter().for_each(|repair| repair.change(span));
                !repairs.iter().any(|repair| matches!(repair, Repair::Remove))
            });
        }
        self.shift(traces);
    }

    /// Moves spans onto the corrected clocks.
    pub(crate) fn shift(&self, traces: &mut TraceSet) {
        if self.shifts.is_empty() {
            return;
        }

        let shifts = traces.spans.iter().map(|span| {
            let hash = span_hash(span.trace_id, span.span_id);
            self.shifts
                .binary_search_by_key(&hash, |(hash, _)| *hash)
                .map_or(0, |at| self.shifts[at].1)
        });
        Shifts(shifts.collect()).apply(traces);
    }
}
