//! Infers the unit of unitless durations, from the constraint that a span starts and ends within
//! its parent.
//!
//! Each duration is first read in the producer's most likely unit, and held until there are enough
//! spans. Another unit is chosen if parents would otherwise end before their children start, or
//! last a thousand times as long as anything in them.

use std::collections::{HashMap, HashSet};

use raftlens_model::{Span, SpanId, TraceId};

use crate::format::time::Unit;

/// Maximum number of spans buffered until the unit is inferred.
const MAX_BUFFERED: usize = 4_096;

/// A duration whose unit is not yet known.
pub struct Unitless {
    /// The index of its span.
    pub span: usize,
    pub number: f64,
    /// The span's only known timestamp.
    pub time_ns: u64,
    pub anchor: Anchor,
    /// Whether the span is an LLM call.
    pub is_llm_call: bool,
}

/// The position of a span's timestamp relative to the span.
#[derive(Clone, Copy)]
pub enum Anchor {
    Start,
    End,
    /// This long before the start, in the unit of the duration.
    Earlier(f64),
}

impl Anchor {
    /// Returns the start of a span whose duration is `number` in `unit`.
    pub fn start_ns(self, time_ns: u64, number: f64, unit: Unit) -> u64 {
        match self {
            Anchor::Start => time_ns,
            Anchor::End => time_ns.saturating_sub(unit.to_ns(number)),
            Anchor::Earlier(offset) => time_ns.saturating_add(unit.to_ns(offset)),
        }
    }
}

/// Durations whose start times have the same representation.
struct Group {
    /// Unit of the start times; `None` for date strings.
    start_unit: Option<Unit>,
    held: Vec<Unitless>,
    inferred: Option<Unit>,
    /// Total number of durations.
    count: usize,
}

/// The unitless durations of an input.
#[derive(Default)]
pub struct UnitlessDurations(Vec<Group>);

/// An inferred unit, with the number of durations that use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InferredUnit {
    pub(crate) unit: Unit,
    pub(crate) count: usize,
}

impl UnitlessDurations {
    /// Records the duration of the next span, and returns the best current guess of its unit.
    pub fn add(&mut self, plain: Unitless, start_unit: Option<Unit>) -> Unit {
        let known = self.0.iter().position(|group| group.start_unit == start_unit);
        let at = known.unwrap_or_else(|| {
            self.0.push(Group { start_unit, held: Vec::new(), inferred: None, count: 0 });
            self.0.len() - 1
        });
        let group = &mut self.0[at];
        group.count += 1;
        match group.inferred {
            Some(unit) => unit,
            None => {
                group.held.push(plain);
                start_unit.unwrap_or(Unit::Nanos)
            }
        }
    }

    /// Treats the timestamps of these spans as end times. The indices must be ascending.
    pub(crate) fn anchor_at_ends(&mut self, spans: &[usize]) {
        let held = self.0.iter_mut().flat_map(|group| &mut group.held);
        held.filter(|held| spans.binary_search(&held.span).is_ok())
            .for_each(|held| held.anchor = Anchor::End);
    }

    /// Returns whether more spans may decide the unit.
    pub fn is_open(&self) -> bool {
        self.0.iter().any(|group| !group.held.is_empty() && group.held.len() < MAX_BUFFERED)
    }

    /// Sets the end times of the buffered spans.
    pub(crate) fn resolve_pending(&mut self, spans: &mut [Span]) {
        // A date string implies no unit, so durations with numeric starts in the same input are
        // better evidence.
        let beside_numbers = self.0.iter().find(|group| group.start_unit.is_some());
        let has_dates =
            self.0.iter().any(|group| group.start_unit.is_none() && group.inferred.is_none());
        let of_others = beside_numbers.filter(|_| has_dates).map(|group| group.unit(spans, None));
        for group in self.0.iter_mut().filter(|group| !group.held.is_empty()) {
            let unit = group.unit(spans, of_others.filter(|_| group.start_unit.is_none()));
            group.inferred = Some(unit);
            for Unitless { span, number, time_ns, anchor, .. } in group.held.drain(..) {
                if let Some(span) = spans.get_mut(span) {
                    // The start may have been shifted in the meantime.
                    if !matches!(anchor, Anchor::Start) {
                        span.start_ns = anchor.start_ns(time_ns, number, unit);
                    }
                    span.end_ns = span.start_ns.saturating_add(unit.to_ns(number));
                }
            }
        }
    }

    /// Returns the inferred units.
    pub(crate) fn inferred(&self) -> impl Iterator<Item = InferredUnit> + '_ {
        self.0
            .iter()
            .filter_map(|group| Some(InferredUnit { unit: group.inferred?, count: group.count }))
    }
}

/// A parent-child pair, both with unitless durations.
struct Call {
    /// Offset from the parent's start to the child's or, for end timestamps, from the child's end
    /// to the parent's.
    offset_ns: i128,
    parent: f64,
    span: f64,
}

impl Group {
    /// Infers the unit. `of_others` is the fallback if parent-child pairs give no evidence.
    fn unit(&self, spans: &[Span], of_others: Option<Unit>) -> Unit {
        if let Some(unit) = self.inferred {
            return unit;
        }
        let resolution_ns = self.resolution_ns();
        // A child that starts together with its parent fits any unit.
        let calls: Vec<Call> = self
            .calls(spans)
            .into_iter()
            .filter(|call| call.offset_ns > 2 * resolution_ns)
            .collect();
        let share = |is_so: &dyn Fn(&Call) -> bool| {
            calls.iter().filter(|call| is_so(call)).count() as f64 / calls.len().max(1) as f64
        };
        let ns = |number: f64, unit: Unit| unit.to_ns(number) as i128;
        let nests = |unit: Unit| {
            share(&|call| {
                call.offset_ns + ns(call.span, unit) <= ns(call.parent, unit) + resolution_ns
            })
        };
        let fitting = Unit::ALL.into_iter().find(|unit| nests(*unit) >= 0.8);
        let probable = self.probable_unit();
        let Some(fitting) = fitting.filter(|_| !calls.is_empty()) else {
            return self.within_known_parents(spans, of_others.unwrap_or(probable));
        };
        if !self.is_unambiguous() {
            return fitting;
        }
        // Async work may outlive its parent, so a few pairs do not override the unit of a numeric
        // start.
        const FEW: usize = 3;
        let begins = share(&|call| call.offset_ns <= ns(call.parent, probable) + resolution_ns);
        let is_idle = share(&|call| call.offset_ns * 500 <= ns(call.parent, probable)) == 1.0;
        match calls.len() >= FEW && (begins < 0.2 || is_idle) {
            true => fitting,
            false => probable,
        }
    }

    /// Returns `probable`, or a finer unit if children would otherwise last many times as long as
    /// parents with known ends.
    fn within_known_parents(&self, spans: &[Span], probable: Unit) -> Unit {
        /// Async work may outlive its parent, but not all of it by this factor.
        const TIMES: u64 = 10;
        // Buffered spans have no end times yet.
        let held: HashSet<usize> = self.held.iter().map(|held| held.span).collect();
        let others = spans
            .iter()
            .enumerate()
            .filter(|(at, span)| span.duration_ns() > 0 && !held.contains(at));
        let known: HashMap<_, _> =
            others.map(|(_, span)| ((span.trace_id, span.span_id), span.duration_ns())).collect();
        let mut calls: HashMap<_, f64> = HashMap::new();
        for plain in &self.held {
            let Some(span) = spans.get(plain.span) else { continue };
            let parent = span.parent_span_id.map(|id| (span.trace_id, id));
            if let Some((parent, duration_ns)) = parent.and_then(|id| known.get_key_value(&id)) {
                let number = calls.entry((parent, *duration_ns)).or_default();
                // Children may run concurrently. But starts in seconds since 1970 are such weak
                // evidence for the unit that the sum of the durations may override them.
                *number = match self.start_unit {
                    Some(Unit::Seconds) => *number + plain.number,
                    _ => number.max(plain.number),
                };
            }
        }
        let is_too_long = |unit: &Unit| {
            let longer = calls
                .iter()
                .filter(|((_, parent_ns), number)| unit.to_ns(**number) / TIMES > *parent_ns);
            2 * longer.count() > calls.len()
        };
        Unit::ALL
            .into_iter()
            .rev()
            .find(|unit| *unit <= probable && !is_too_long(unit))
            .unwrap_or(probable)
    }

    fn numbers(&self) -> impl Iterator<Item = f64> + '_ {
        self.held.iter().map(|held| held.number)
    }

    fn has_fractions(&self) -> bool {
        self.numbers().any(|number| number.fract() != 0.0)
    }

    /// Returns whether starts and durations are numbers of the same form.
    fn is_unambiguous(&self) -> bool {
        self.start_unit == Some(self.probable_unit()) && !self.has_fractions()
    }

    /// Returns the default unit, for when spans give no evidence.
    fn probable_unit(&self) -> Unit {
        /// Smaller integers next to a date are not nanoseconds: nothing that is traced is so short.
        const LEAST_NANOS: f64 = 100_000.0;
        /// The longest LLM call of an input takes at least this many milliseconds.
        const MIN_LLM_MILLIS: f64 = 200.0;
        let is_llm_call = self.held.iter().any(|held| held.is_llm_call);
        let longest = self.numbers().fold(0.0, f64::max);
        match (self.start_unit, self.has_fractions()) {
            // A producer with fractional start times would not round durations to whole seconds.
            (Some(Unit::Seconds), false) if self.resolution_ns() < Unit::Seconds.nanoseconds() => {
                Unit::Millis
            }
            (Some(Unit::Seconds), _) => Unit::Seconds,
            (Some(Unit::Nanos), _) if (1.0..LEAST_NANOS / 10.0).contains(&longest) => Unit::Millis,
            (Some(_), true) if longest < 1.0 => Unit::Seconds,
            (Some(unit), _) => unit,
            (None, true) if longest < 10.0 => Unit::Seconds,
            (None, true) if is_llm_call && longest < MIN_LLM_MILLIS => Unit::Seconds,
            (None, false) if longest >= LEAST_NANOS || longest == 0.0 => Unit::Nanos,
            (None, _) => Unit::Millis,
        }
    }

    /// Returns the resolution of the start times, which bounds their rounding error.
    fn resolution_ns(&self) -> i128 {
        let starts = || self.held.iter().map(|held| held.time_ns);
        let grains = [1_000_000_000, 1_000_000, 1_000];
        let grain = grains.into_iter().find(|grain| starts().all(|start_ns| start_ns % grain == 0));
        i128::from(grain.unwrap_or(1))
    }

    fn calls(&self, spans: &[Span]) -> Vec<Call> {
        let span_of = |plain: &Unitless| spans.get(plain.span);
        let known: HashMap<(TraceId, SpanId), &Unitless> = self
            .held
            .iter()
            .filter_map(|held| span_of(held).map(|span| ((span.trace_id, span.span_id), held)))
            .collect();
        let call = |plain: &Unitless| {
            let span = span_of(plain)?;
            let parent = known.get(&(span.trace_id, span.parent_span_id?))?;
            let offset_ns = match (parent.anchor, plain.anchor) {
                (Anchor::Start, Anchor::Start) => {
                    i128::from(span.start_ns) - i128::from(span_of(parent)?.start_ns)
                }
                (Anchor::End, Anchor::End) => {
                    i128::from(parent.time_ns) - i128::from(plain.time_ns)
                }
                _ => return None,
            };
            Some(Call { offset_ns, parent: parent.number, span: plain.number })
        };
        self.held.iter().filter_map(call).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::builder::span_parts::new_span;

    /// Infers the unit for a parent of 250 and a child of 200 that starts 10 ms later, both in this
    /// unit.
    fn inferred(in_a_unit: f64, start_unit: Option<Unit>) -> Unit {
        let mut durations = UnitlessDurations::default();
        let mut spans = Vec::new();
        for (at, number) in [250.0, 200.0].into_iter().enumerate() {
            let mut span = new_span();
            (span.trace_id, span.span_id) = (TraceId(1), SpanId(at as u64 + 1));
            span.parent_span_id = (at > 0).then_some(SpanId(1));
            span.start_ns = 1_790_000_000_000_000_000 + at as u64 * 10_000_000;
            let (number, time_ns) = (number * in_a_unit, span.start_ns);
            durations.add(
                Unitless { span: at, number, time_ns, anchor: Anchor::Start, is_llm_call: false },
                start_unit,
            );
            spans.push(span);
        }
        durations.resolve_pending(&mut spans);
        let unit = durations.0[0].inferred.expect("it was settled");
        assert_eq!(spans[0].duration_ns(), unit.to_ns(250.0 * in_a_unit));
        unit
    }

    #[test]
    fn inferred_unit_fits_children_into_parents() {
        assert_eq!(inferred(1e6, None), Unit::Nanos);
        assert_eq!(inferred(1e3, None), Unit::Micros);
        assert_eq!(inferred(1.0, None), Unit::Millis);
        assert_eq!(inferred(1e-3, None), Unit::Seconds);
        assert_eq!(inferred(1e-3, Some(Unit::Millis)), Unit::Seconds);
        assert_eq!(inferred(1.0, Some(Unit::Millis)), Unit::Millis);
    }
}
