//! Times that count from a beginning of their own, such as the start of a program, and do not say in what.
//! All spans of an input decide it together.

use super::plain_durations::{Settled, Unit};
use raftlens_model::Span;

/// So many spans are held until it is settled.
const MAX_HELD: usize = 4_096;

/// The times of a span as its program wrote them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnTimes {
    pub(crate) start: f64,
    pub(crate) lasted: f64,
    /// What the start counts if it is a date after all, from long before there were such recordings.
    pub(crate) as_date: Option<Unit>,
    /// Whether it is a date of these years, unless the others count nanoseconds: the second and third second
    /// of a program look so.
    pub(crate) is_recent: bool,
}

struct Held {
    /// The index of the span.
    span: usize,
    times: OwnTimes,
}

/// The spans of an input with such times.
#[derive(Default)]
pub(crate) struct OwnClocks {
    held: Vec<Held>,
    /// The unit; `Some(None)` if they are dates.
    settled: Option<Option<Unit>>,
    /// How many spans got their times by that.
    count: usize,
}

impl OwnClocks {
    /// Takes notice of the times of the span that will stand at `span`.
    pub(crate) fn take(&mut self, span: usize, times: OwnTimes) {
        self.held.push(Held { span, times });
    }

    /// Whether more spans may settle what is held.
    pub(crate) fn is_open(&self) -> bool {
        self.settled.is_none() && !self.held.is_empty() && self.held.len() < MAX_HELD
    }

    /// Gives the spans that are held their times.
    pub(crate) fn settle(&mut self, spans: &mut [Span]) {
        if self.held.is_empty() {
            return;
        }
        let (recent, own): (Vec<Held>, Vec<Held>) =
            self.held.drain(..).partition(|it| it.times.is_recent);
        if own.is_empty() && self.settled.is_none() {
            return;
        }
        let unit = *self.settled.get_or_insert_with(|| unit(&own));
        let recent = recent.into_iter().filter(|_| unit == Some(Unit::Nanos));
        for Held { span, times } in own.into_iter().chain(recent) {
            if let Some((unit, span)) = unit.zip(spans.get_mut(span)) {
                let start_ns = unit.of(times.start);
                let end_ns = start_ns.saturating_add(unit.of(times.lasted));
                self.count += usize::from(end_ns > 0);
                (span.start_ns, span.end_ns) = (start_ns, end_ns);
            }
        }
    }

    /// What was settled.
    pub(crate) fn settled(&self) -> Option<Settled> {
        let unit = self.settled.flatten()?;
        Some(Settled { unit, count: self.count }).filter(|it| it.count > 0)
    }
}

/// What the times count; `None` if they are dates.
fn unit(held: &[Held]) -> Option<Unit> {
    /// Requests that take longer are rare, and so are traces of nothing else.
    const LONG_NS: u64 = 600_000_000_000;
    /// The latest time of a clock that counts seconds or milliseconds since a program or a machine began.
    const LATE: f64 = 1e10;
    /// No clock tells nanoseconds so finely that whole spans take fewer.
    const FEW_NANOS: f64 = 1_000.0;
    /// Of spans that count milliseconds, some take fewer than this.
    const MANY_MILLIS: f64 = 20_000.0;
    let lasted = || held.iter().map(|it| it.times.lasted).filter(|it| *it > 0.0);
    let longest = lasted().fold(0.0, f64::max);
    let shortest = lasted().fold(f64::MAX, f64::min);
    let latest = held.iter().map(|it| it.times.start + it.times.lasted).fold(0.0, f64::max);
    let are_dates = |it: &Held| it.times.as_date.is_some_and(|unit| unit.of(longest) <= LONG_NS);
    if held.iter().all(are_dates) {
        return None;
    }
    let has_fractions =
        held.iter().any(|it| it.times.start.fract() + it.times.lasted.fract() != 0.0);
    let are_short = longest == 0.0 || shortest < MANY_MILLIS && Unit::Millis.of(longest) <= LONG_NS;
    Some(match has_fractions {
        true if longest < 60.0 => Unit::Seconds,
        true => Unit::Millis,
        false if latest < LATE && are_short => Unit::Millis,
        false if shortest < FEW_NANOS => Unit::Micros,
        false => Unit::Nanos,
    })
}
