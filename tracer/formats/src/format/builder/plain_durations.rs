//! Durations that are a number and do not say what they count. The spans around settle it: a span begins
//! and ends while its caller runs.
//!
//! Each is taken by what its program probably means, and held until enough spans are there. If callers
//! would then have ended before they called, or would have lasted for a thousand times as long as
//! anything in them, another unit is what was meant.

use std::collections::{HashMap, HashSet};

use raftlens_model::{Span, SpanId, TraceId};

/// What a number counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unit {
    Nanos,
    Micros,
    Millis,
    Seconds,
}

impl Unit {
    /// All, the shortest first.
    const ALL: [Unit; 4] = [Unit::Nanos, Unit::Micros, Unit::Millis, Unit::Seconds];

    pub(crate) fn nanoseconds(self) -> i128 {
        match self {
            Unit::Seconds => 1_000_000_000,
            Unit::Millis => 1_000_000,
            Unit::Micros => 1_000,
            Unit::Nanos => 1,
        }
    }

    /// What people call it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Unit::Seconds => "seconds",
            Unit::Millis => "milliseconds",
            Unit::Micros => "microseconds",
            Unit::Nanos => "nanoseconds",
        }
    }

    /// So many of it, in nanoseconds.
    pub(crate) fn of(self, number: f64) -> u64 {
        (number * self.nanoseconds() as f64).round() as u64
    }
}

/// So many spans are held until it is settled.
const MAX_HELD: usize = 4_096;

/// A duration whose unit is not settled.
pub(crate) struct Plain {
    /// The index of its span.
    pub(crate) span: usize,
    pub(crate) number: f64,
    /// The one time that is known of the span.
    pub(crate) time_ns: u64,
    pub(crate) anchor: Anchor,
    /// Whether the span tells of a call of a language model.
    pub(crate) asks_model: bool,
}

/// What the time beside a duration is to its span.
#[derive(Clone, Copy)]
pub(crate) enum Anchor {
    Start,
    End,
    /// So much before its start, in the unit of the duration.
    Earlier(f64),
}

impl Anchor {
    /// When a span began that lasted for `number` of `unit`.
    pub(crate) fn start_ns(self, time_ns: u64, number: f64, unit: Unit) -> u64 {
        match self {
            Anchor::Start => time_ns,
            Anchor::End => time_ns.saturating_sub(unit.of(number)),
            Anchor::Earlier(offset) => time_ns.saturating_add(unit.of(offset)),
        }
    }
}

/// Durations beside starts of one form.
struct Group {
    /// What those starts count; `None` for dates.
    start_unit: Option<Unit>,
    held: Vec<Plain>,
    settled: Option<Unit>,
    /// How many there were in all.
    count: usize,
}

/// The plain durations of an input.
#[derive(Default)]
pub(crate) struct PlainDurations(Vec<Group>);

/// A unit that was settled, with how many durations count it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Settled {
    pub(crate) unit: Unit,
    pub(crate) count: usize,
}

impl PlainDurations {
    /// Takes the duration of a span that is added next; its unit, as far as that is known.
    pub(crate) fn take(&mut self, plain: Plain, start_unit: Option<Unit>) -> Unit {
        let known = self.0.iter().position(|it| it.start_unit == start_unit);
        let at = known.unwrap_or_else(|| {
            self.0.push(Group { start_unit, held: Vec::new(), settled: None, count: 0 });
            self.0.len() - 1
        });
        let group = &mut self.0[at];
        group.count += 1;
        match group.settled {
            Some(unit) => unit,
            None => {
                group.held.push(plain);
                start_unit.unwrap_or(Unit::Nanos)
            }
        }
    }

    /// Takes the times of these spans, whose indices rise, for their ends.
    pub(crate) fn anchor_at_ends(&mut self, spans: &[usize]) {
        let held = self.0.iter_mut().flat_map(|group| &mut group.held);
        held.filter(|it| spans.binary_search(&it.span).is_ok())
            .for_each(|it| it.anchor = Anchor::End);
    }

    /// Whether more spans may settle what is held.
    pub(crate) fn is_open(&self) -> bool {
        self.0.iter().any(|it| !it.held.is_empty() && it.held.len() < MAX_HELD)
    }

    /// Gives the spans that are held their ends.
    pub(crate) fn settle(&mut self, spans: &mut [Span]) {
        // A date says nothing of a unit, so those of the same input say more that stand beside numbers.
        let beside_numbers = self.0.iter().find(|it| it.start_unit.is_some());
        let has_dates = self.0.iter().any(|it| it.start_unit.is_none() && it.settled.is_none());
        let of_others = beside_numbers.filter(|_| has_dates).map(|it| it.unit(spans, None));
        for group in self.0.iter_mut().filter(|it| !it.held.is_empty()) {
            let unit = group.unit(spans, of_others.filter(|_| group.start_unit.is_none()));
            group.settled = Some(unit);
            for Plain { span, number, time_ns, anchor, .. } in group.held.drain(..) {
                if let Some(span) = spans.get_mut(span) {
                    // A start may have been moved meanwhile.
                    if !matches!(anchor, Anchor::Start) {
                        span.start_ns = anchor.start_ns(time_ns, number, unit);
                    }
                    span.end_ns = span.start_ns.saturating_add(unit.of(number));
                }
            }
        }
    }

    /// What was settled.
    pub(crate) fn settled(&self) -> impl Iterator<Item = Settled> + '_ {
        self.0.iter().filter_map(|it| Some(Settled { unit: it.settled?, count: it.count }))
    }
}

/// A span with its caller, both with plain durations.
struct Call {
    /// From the caller's start to the span's; where ends are told, from the span's end to the caller's.
    offset_ns: i128,
    caller: f64,
    span: f64,
}

impl Group {
    /// `of_others` counts where no calls say more.
    fn unit(&self, spans: &[Span], of_others: Option<Unit>) -> Unit {
        if let Some(unit) = self.settled {
            return unit;
        }
        let grain_ns = self.grain_ns();
        // What begins together with its caller fits any unit.
        let calls: Vec<Call> =
            self.calls(spans).into_iter().filter(|it| it.offset_ns > 2 * grain_ns).collect();
        let share = |is_so: &dyn Fn(&Call) -> bool| {
            calls.iter().filter(|call| is_so(call)).count() as f64 / calls.len().max(1) as f64
        };
        let ns = |number: f64, unit: Unit| unit.of(number) as i128;
        let nests = |unit: Unit| {
            share(&|it| it.offset_ns + ns(it.span, unit) <= ns(it.caller, unit) + grain_ns)
        };
        let fitting = Unit::ALL.into_iter().find(|unit| nests(*unit) >= 0.8);
        let probable = self.probable_unit();
        let Some(fitting) = fitting.filter(|_| !calls.is_empty()) else {
            return self.within_known_callers(spans, of_others.unwrap_or(probable));
        };
        if !self.is_sure() {
            return fitting;
        }
        // Work may go on when its caller has ended, so a few calls say nothing against a number beside a
        // number.
        const FEW: usize = 3;
        let begins = share(&|it| it.offset_ns <= ns(it.caller, probable) + grain_ns);
        let is_idle = share(&|it| it.offset_ns * 500 <= ns(it.caller, probable)) == 1.0;
        match calls.len() >= FEW && (begins < 0.2 || is_idle) {
            true => fitting,
            false => probable,
        }
    }

    /// `probable`, or a finer unit if spans would else last many times as long as callers whose ends are known.
    fn within_known_callers(&self, spans: &[Span], probable: Unit) -> Unit {
        /// Work may go on when its caller has ended, but not all of it for so many times as long.
        const TIMES: u64 = 10;
        // Those that are held have no ends yet.
        let held: HashSet<usize> = self.held.iter().map(|it| it.span).collect();
        let others =
            spans.iter().enumerate().filter(|(at, it)| it.duration_ns() > 0 && !held.contains(at));
        let known: HashMap<_, _> =
            others.map(|(_, it)| ((it.trace_id, it.span_id), it.duration_ns())).collect();
        let mut calls: HashMap<_, f64> = HashMap::new();
        for plain in &self.held {
            let Some(span) = spans.get(plain.span) else { continue };
            let caller = span.parent_span_id.map(|it| (span.trace_id, it));
            if let Some((caller, lasted_ns)) = caller.and_then(|it| known.get_key_value(&it)) {
                let number = calls.entry((caller, *lasted_ns)).or_default();
                // Calls may run side by side. But seconds since 1970 say so little of the unit of a duration that
                // their sum speaks against it.
                *number = match self.start_unit {
                    Some(Unit::Seconds) => *number + plain.number,
                    _ => number.max(plain.number),
                };
            }
        }
        let is_too_long = |unit: &Unit| {
            let longer = calls
                .iter()
                .filter(|((_, caller_ns), number)| unit.of(**number) / TIMES > *caller_ns);
            2 * longer.count() > calls.len()
        };
        Unit::ALL
            .into_iter()
            .rev()
            .find(|it| *it <= probable && !is_too_long(it))
            .unwrap_or(probable)
    }

    fn numbers(&self) -> impl Iterator<Item = f64> + '_ {
        self.held.iter().map(|it| it.number)
    }

    fn has_fractions(&self) -> bool {
        self.numbers().any(|it| it.fract() != 0.0)
    }

    /// Whether numbers stand beside numbers of the same form.
    fn is_sure(&self) -> bool {
        self.start_unit == Some(self.probable_unit()) && !self.has_fractions()
    }

    /// What such numbers mean where no span says more.
    fn probable_unit(&self) -> Unit {
        /// Below, integers beside a date are no nanoseconds: nothing that is recorded is so short.
        const LEAST_NANOS: f64 = 100_000.0;
        /// In fewer milliseconds no language model has its longest answer.
        const LEAST_OF_MODEL: f64 = 200.0;
        let asks_model = self.held.iter().any(|it| it.asks_model);
        let longest = self.numbers().fold(0.0, f64::max);
        match (self.start_unit, self.has_fractions()) {
            // Who knows the fractions of a start would not round them off a duration.
            (Some(Unit::Seconds), false) if self.grain_ns() < Unit::Seconds.nanoseconds() => {
                Unit::Millis
            }
            (Some(Unit::Seconds), _) => Unit::Seconds,
            (Some(Unit::Nanos), _) if (1.0..LEAST_NANOS / 10.0).contains(&longest) => Unit::Millis,
            (Some(_), true) if longest < 1.0 => Unit::Seconds,
            (Some(unit), _) => unit,
            (None, true) if longest < 10.0 => Unit::Seconds,
            (None, true) if asks_model && longest < LEAST_OF_MODEL => Unit::Seconds,
            (None, false) if longest >= LEAST_NANOS || longest == 0.0 => Unit::Nanos,
            (None, _) => Unit::Millis,
        }
    }

    /// How finely the starts are told: they may be rounded by as much.
    fn grain_ns(&self) -> i128 {
        let starts = || self.held.iter().map(|it| it.time_ns);
        let grains = [1_000_000_000, 1_000_000, 1_000];
        let grain = grains.into_iter().find(|grain| starts().all(|it| it % grain == 0));
        i128::from(grain.unwrap_or(1))
    }

    fn calls(&self, spans: &[Span]) -> Vec<Call> {
        let span_of = |plain: &Plain| spans.get(plain.span);
        let known: HashMap<(TraceId, SpanId), &Plain> = self
            .held
            .iter()
            .filter_map(|it| span_of(it).map(|span| ((span.trace_id, span.span_id), it)))
            .collect();
        let call = |plain: &Plain| {
            let span = span_of(plain)?;
            let caller = known.get(&(span.trace_id, span.parent_span_id?))?;
            let offset_ns = match (caller.anchor, plain.anchor) {
                (Anchor::Start, Anchor::Start) => {
                    i128::from(span.start_ns) - i128::from(span_of(caller)?.start_ns)
                }
                (Anchor::End, Anchor::End) => {
                    i128::from(caller.time_ns) - i128::from(plain.time_ns)
                }
                _ => return None,
            };
            Some(Call { offset_ns, caller: caller.number, span: plain.number })
        };
        self.held.iter().filter_map(call).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::builder::span_parts::new_span;

    /// A caller of 250 and a span of 200 in it, 10 ms after its start, both in this unit.
    fn settled(in_a_unit: f64, start_unit: Option<Unit>) -> Unit {
        let mut durations = PlainDurations::default();
        let mut spans = Vec::new();
        for (at, number) in [250.0, 200.0].into_iter().enumerate() {
            let mut span = new_span();
            (span.trace_id, span.span_id) = (TraceId(1), SpanId(at as u64 + 1));
            span.parent_span_id = (at > 0).then_some(SpanId(1));
            span.start_ns = 1_790_000_000_000_000_000 + at as u64 * 10_000_000;
            let (number, time_ns) = (number * in_a_unit, span.start_ns);
            durations.take(
                Plain { span: at, number, time_ns, anchor: Anchor::Start, asks_model: false },
                start_unit,
            );
            spans.push(span);
        }
        durations.settle(&mut spans);
        let unit = durations.0[0].settled.expect("it was settled");
        assert_eq!(spans[0].duration_ns(), unit.of(250.0 * in_a_unit));
        unit
    }

    #[test]
    fn a_span_begins_while_its_caller_runs() {
        assert_eq!(settled(1e6, None), Unit::Nanos);
        assert_eq!(settled(1e3, None), Unit::Micros);
        assert_eq!(settled(1.0, None), Unit::Millis);
        assert_eq!(settled(1e-3, None), Unit::Seconds);
        assert_eq!(settled(1e-3, Some(Unit::Millis)), Unit::Seconds);
        assert_eq!(settled(1.0, Some(Unit::Millis)), Unit::Millis);
    }
}
