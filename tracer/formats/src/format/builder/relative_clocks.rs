//! Infers the unit of timestamps that are relative to an arbitrary origin, such as process start.
//! All spans of an input contribute to the decision.

use raftlens_model::Span;

use super::unitless_durations::InferredUnit;
use crate::format::time::Unit;

/// Maximum number of spans buffered until the unit is inferred.
const MAX_BUFFERED: usize = 4_096;

/// The raw times of a span.
#[derive(Clone, Copy, Debug)]
pub struct RelativeTimes {
    pub start: f64,
    pub duration: f64,
    /// The unit of the start if it is an epoch timestamp after all, from long before tracing
    /// existed.
    pub as_date: Option<Unit>,
    /// Whether it reads as a recent date. Nanoseconds in the second and third second of a process
    /// look the same, so the other spans decide.
    pub is_recent: bool,
}

struct Held {
    /// The index of the span.
    span: usize,
    times: RelativeTimes,
}

/// The spans whose timestamps have an unknown origin and unit.
#[derive(Default)]
pub struct RelativeClocks {
    held: Vec<Held>,
    /// The inferred unit; `Some(None)` for epoch timestamps.
    inferred: Option<Option<Unit>>,
    /// Number of spans to which the unit was applied.
    count: usize,
}

impl RelativeClocks {
    /// Records the raw times of the span at index `span`.
    pub fn add(&mut self, span: usize, times: RelativeTimes) {
        self.held.push(Held { span, times });
    }

    /// Returns whether more spans may decide the unit.
    pub(crate) fn is_open(&self) -> bool {
        self.inferred.is_none() && !self.held.is_empty() && self.held.len() < MAX_BUFFERED
    }

    /// Sets the times of the buffered spans.
    pub(crate) fn resolve_pending(&mut self, spans: &mut [Span]) {
        if self.held.is_empty() {
            return;
        }
        let (recent, own): (Vec<Held>, Vec<Held>) =
            self.held.drain(..).partition(|held| held.times.is_recent);
        if own.is_empty() && self.inferred.is_none() {
            return;
        }
        let unit = *self.inferred.get_or_insert_with(|| unit(&own));
        let recent = recent.into_iter().filter(|_| unit == Some(Unit::Nanos));
        for Held { span, times } in own.into_iter().chain(recent) {
            if let Some((unit, span)) = unit.zip(spans.get_mut(span)) {
                let start_ns = unit.to_ns(times.start);
                let end_ns = start_ns.saturating_add(unit.to_ns(times.duration));
                self.count += usize::from(end_ns > 0);
                (span.start_ns, span.end_ns) = (start_ns, end_ns);
            }
        }
    }

    /// Returns the inferred unit.
    pub(crate) fn inferred(&self) -> Option<InferredUnit> {
        let unit = self.inferred.flatten()?;
        Some(InferredUnit { unit, count: self.count }).filter(|inferred| inferred.count > 0)
    }
}

/// Infers the unit; returns `None` for epoch timestamps.
fn unit(held: &[Held]) -> Option<Unit> {
    /// Requests longer than this are rare, and so are inputs with nothing else.
    const LONG_NS: u64 = 600_000_000_000;
    /// Largest plausible value of a clock that counts seconds or milliseconds since process start
    /// or boot.
    const LATE: f64 = 1e10;
    /// No nanosecond clock is precise enough for whole spans to be shorter than this.
    const FEW_NANOS: f64 = 1_000.0;
    /// If spans are in milliseconds, some are shorter than this.
    const MANY_MILLIS: f64 = 20_000.0;
    let duration =
        || held.iter().map(|held| held.times.duration).filter(|duration| *duration > 0.0);
    let longest = duration().fold(0.0, f64::max);
    let shortest = duration().fold(f64::MAX, f64::min);
    let latest = held.iter().map(|held| held.times.start + held.times.duration).fold(0.0, f64::max);
    let are_dates =
        |buffered: &Held| buffered.times.as_date.is_some_and(|unit| unit.to_ns(longest) <= LONG_NS);
    if held.iter().all(are_dates) {
        return None;
    }
    let has_fractions =
        held.iter().any(|held| held.times.start.fract() + held.times.duration.fract() != 0.0);
    let are_short =
        longest == 0.0 || shortest < MANY_MILLIS && Unit::Millis.to_ns(longest) <= LONG_NS;
    Some(match has_fractions {
        true if longest < 60.0 => Unit::Seconds,
        true => Unit::Millis,
        false if latest < LATE && are_short => Unit::Millis,
        false if shortest < FEW_NANOS => Unit::Micros,
        false => Unit::Nanos,
    })
}
