//! Extracts a span's start and end from whichever time fields it has.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{
    Anchor, END, FIRST_NS, LAST_NS, MAX_SPAN_NS, Record, RelativeTimes, START, Unit, bare_id,
    counted, foreign_span_id, names_time, timestamp, unit_of_duration, unit_of_offset,
    unit_of_time,
};
use raftlens_model::{SpanId, Value};

use super::durations::{UNITLESS, duration, parse_duration};
use super::span::Enclosing;
use super::unreadable_times::{unreadable_end, unreadable_start};
use super::zones::exact_timestamp;
use crate::dialects::{self, DialectVendors, Rank};
use crate::mapping::resolve::TRACE_OFFSET;
use crate::mapping::rule::Field;

/// The start and duration of a span.
pub(super) struct Times {
    pub(super) start_ns: u64,
    pub(super) duration: Extent,
    /// The span that `start_ns` is relative to, if any.
    pub(super) since: Option<SpanId>,
}

/// The duration of a span.
pub(super) enum Extent {
    /// In nanoseconds.
    Known(u64),
    /// It ended at this timestamp.
    Until(u64),
    /// It had not ended when it was written.
    Open,
    /// A unitless number, with the unit of the start; a date string has none.
    Unitless { number: f64, start_unit: Option<Unit>, anchor: Anchor },
}

/// A timestamp in nanoseconds, and the unit in which it was written.
pub(super) type Timestamp = (u64, Option<Unit>);

const SECOND_NS: u64 = 1_000_000_000;

/// Names of unitless numeric starts and ends.
pub(super) const STARTS: &[&str] = &[
    "start",
    "starttime",
    "starttimestamp",
    "startedat",
    "startts",
    "tstart",
    "t0",
    "begin",
    "begintime",
    "timestamp",
    "ts",
    "time",
];
const ENDS: &[&str] = &[
    "end",
    "endtime",
    "endtimestamp",
    "endedat",
    "endts",
    "tend",
    "t1",
    "stop",
    "finish",
    "finishtime",
];

/// Parses a timestamp from a number in `unit` since 1970, or from a value that shows its own unit.
pub(super) fn parse_timestamp(value: &Value, unit: Option<Unit>) -> Option<Timestamp> {
    match unit {
        Some(unit) => Some((counted(value, unit)?, Some(unit))),
        None => timestamp(value),
    }
}

/// Returns a span's explicit start time.
pub(super) fn start(record: &Record<'_>) -> Option<Timestamp> {
    let (start_ns, unit) = named(record, START)?;
    // Databases with second-resolution dates store the fraction in a separate column.
    let rest = |value: &Value| {
        counted(value, Unit::Nanos).filter(|nanos| *nanos < SECOND_NS && start_ns % SECOND_NS == 0)
    };
    let start_ns = start_ns.saturating_add(record.first(&["nanosecond"], rest).unwrap_or(0));
    // A number that is far from the date next to it counts from another origin.
    let date = |value: &Value| timestamp(value).filter(|(_, unit)| unit.is_none());
    match record.first(&["timestamp"], date).filter(|_| unit.is_some()) {
        Some(date) if date.0.abs_diff(start_ns) > MAX_SPAN_NS => Some(date),
        // If the start is given in two units, the finer one is exact and is the unit of durations.
        _ => Some(finer_start(record, unit).unwrap_or((start_ns, unit))),
    }
}

/// Returns the start in microseconds next to one in milliseconds.
fn finer_start(record: &Record<'_>, unit: Option<Unit>) -> Option<Timestamp> {
    let is_finer = |other: &Timestamp| unit == Some(Unit::Millis) && other.1 == Some(Unit::Micros);
    let has_both = record.has("starttime") && record.has("timestamp");
    record.first(&["timestamp"], timestamp).filter(|timestamp| has_both && is_finer(timestamp))
}

/// Returns the timestamp in the first field with one of these names and an optional unit suffix.
fn named(record: &Record<'_>, names: &[&str]) -> Option<Timestamp> {
    let read = |value| Some((timestamp(value)?, value));
    let (found, value) = record.first(names, read).or_else(|| {
        let is_match = |path: &str| names_time(path, names).then_some(());
        record.find_by_path(is_match, |value, ()| read(value))
    })?;
    Some(exact_timestamp(record, names, value).unwrap_or(found))
}

/// Returns unitless times that are not recent epoch timestamps: they have an arbitrary origin or
/// are synthetic.
pub(super) fn relative_times(record: &Record<'_>, known: Option<&Times>) -> Option<RelativeTimes> {
    if known.is_some_and(|times| times.since.is_some() || times.start_ns == 0) {
        return None;
    }
    let is_recent = known.is_some_and(|times| {
        let is_far = matches!(times.duration, Extent::Until(end_ns) if end_ns.saturating_sub(times.start_ns) > MAX_SPAN_NS);
        (FIRST_NS..LAST_NS).contains(&times.start_ns) && !is_far
    });
    // The number must be the one that was read as a date.
    let is_taken = |value: &Value| match (
        known.filter(|times| times.start_ns >= FIRST_NS),
        timestamp(value),
    ) {
        (None, _) => true,
        (Some(known), Some((start_ns, unit))) => {
            let is_whole = unit == Some(Unit::Seconds) && start_ns.is_multiple_of(SECOND_NS);
            start_ns == known.start_ns && (is_whole || !is_recent)
        }
        (Some(_), None) => false,
    };
    let start = record.first(STARTS, |value| number(value).filter(|_| is_taken(value)));
    let start = start.filter(|start| *start >= 0.0)?;
    let until = record.first(ENDS, number).map(|end| end - start);
    let duration =
        until.or_else(|| record.first(UNITLESS, number)).filter(|duration| *duration >= 0.0)?;
    let as_date = known.and_then(|_| timestamp(&Value::Double(start))).and_then(|(_, unit)| unit);
    let as_date = as_date.filter(|_| known.is_some_and(|times| times.start_ns < LAST_NS));
    Some(RelativeTimes { start, duration, as_date, is_recent })
}

/// Returns a span's start and end. Both are required, since a log line also has ids and one
/// timestamp.
pub(super) fn times(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    if let Some(start_ns) = record.first(&[TRACE_OFFSET], |value| counted(value, Unit::Nanos)) {
        let duration = duration(record, enclosing, (start_ns, None))?;
        return Some(Times { start_ns, duration, since: Some(SpanId(0)) });
    }
    let vendors = &enclosing.vendors;
    if let Some((start_ns, since)) = vendors.relative_start(record)
        && let Some(duration) = duration(record, enclosing, (start_ns, Some(Unit::Millis)))
    {
        return Some(Times { start_ns, duration, since: Some(foreign_span_id(&bare_id(&since))) });
    }
    if let Some(times) = times_of_relative_clock(record, enclosing) {
        return Some(times);
    }
    if let Some(times) = unitless_offset_times(record, enclosing) {
        return Some(times);
    }
    let hinted = |field, rank| vendors.hint((field, rank), record, parse_timestamp);
    // The steps of an object do not all start with it.
    let inherited = enclosing.start.filter(|_| !enclosing.is_part && enclosing.parent_id.is_none());
    let start = hinted(Field::Start, Rank::Preferred).or_else(|| start(record));
    let start = start.or_else(|| inherited.filter(|_| unreadable_start(record).is_none()));
    let end = hinted(Field::End, Rank::Preferred).or_else(|| named(record, END));
    // An end and a duration give a better start than a fallback does.
    let fallback = || end.is_none().then(|| hinted(Field::Start, Rank::Fallback))?;
    let Some((start_ns, start_unit)) = start.or_else(fallback) else {
        return offset_times(record, enclosing).or_else(|| times_before(record, enclosing, end?));
    };
    let mut start_ns = start_ns.saturating_add(dialects::start_offset_ns(record));
    let duration = match end {
        Some((end_ns, Some(Unit::Seconds))) if start_unit == Some(Unit::Seconds) => {
            let (start, end_ns) = finer((start_ns, end_ns));
            start_ns = start;
            Extent::Until(end_ns)
        }
        Some((end_ns, _)) => finer_duration(record, vendors, start_ns, end_ns)
            .map_or(Extent::Until(end_ns), Extent::Known),
        None => match duration(record, enclosing, (start_ns, start_unit)) {
            Some(duration) => duration,
            // A log line also has ids and one timestamp, but does not call it a start.
            None if begins(record)
                && !has_duration_field(record)
                && unreadable_end(record).is_none() =>
            {
                Extent::Open
            }
            None => return None,
        },
    };
    Some(Times { start_ns, duration, since: None })
}

/// Returns the duration if it is consistent with the rounded start and end, and more precise.
fn finer_duration(
    record: &Record<'_>,
    vendors: &DialectVendors,
    start_ns: u64,
    end_ns: u64,
) -> Option<u64> {
    let is_grain = |grain: &u64| start_ns.is_multiple_of(*grain) && end_ns.is_multiple_of(*grain);
    let resolution_ns = [SECOND_NS, 1_000_000].into_iter().find(is_grain)?;
    let agrees = |duration_ns: &u64| {
        duration_ns.abs_diff(end_ns.saturating_sub(start_ns)) < resolution_ns
            && !duration_ns.is_multiple_of(resolution_ns)
    };
    let hinted = |value: &Value, unit| parse_duration(value, unit).filter(agrees);
    vendors.hint((Field::Duration, Rank::Preferred), record, hinted).or_else(|| {
        record.find_by_path(unit_of_duration, |value, unit| counted(value, unit).filter(agrees))
    })
}

/// Returns whether a timestamp is explicitly named as a start.
pub(super) fn begins(record: &Record<'_>) -> bool {
    let is_match = |path: &str| {
        let is_beginning =
            path.starts_with("start") || path.starts_with("begin") || path.ends_with("start");
        (is_beginning && names_time(path, START)).then_some(())
    };
    record.find_by_path(is_match, |value, ()| timestamp(value)).is_some()
}

/// Returns whether a span's timestamp may be the time of logging: it is not named as a start, and
/// there is no end.
pub(super) fn may_be_end(record: &Record<'_>, times: &Times, enclosing: &Enclosing) -> bool {
    matches!(times.duration, Extent::Known(_) | Extent::Unitless { anchor: Anchor::Start, .. })
        && times.since.is_none()
        && times.start_ns >= FIRST_NS
        && !enclosing.vendors.states_start(record)
        && !begins(record)
        && named(record, END).is_none()
}

/// Returns the original name of a span's time field.
pub(super) fn field_of_time(record: &Record<'_>) -> Option<String> {
    let mut fields = record.fields().iter();
    fields
        .find(|field| names_time(&field.path, START) && timestamp(field.value).is_some())
        .map(|field| record.spelling(field))
}

/// Returns whether there is a duration field, even an unparsable one.
fn has_duration_field(record: &Record<'_>) -> bool {
    let is_match =
        |path: &str| (UNITLESS.contains(&path) || unit_of_duration(path).is_some()).then_some(());
    record.find_by_path(is_match, |_, ()| Some(())).is_some()
}

/// No traced operation takes a month, so whole seconds that imply this are read as nanoseconds,
/// relative to process start or synthetic.
fn finer((start_ns, end_ns): (u64, u64)) -> (u64, u64) {
    let are_whole = start_ns % SECOND_NS == 0 && end_ns % SECOND_NS == 0;
    match are_whole && end_ns.saturating_sub(start_ns) > MAX_SPAN_NS {
        true => (start_ns / SECOND_NS, end_ns / SECOND_NS),
        false => (start_ns, end_ns),
    }
}

/// Returns the times of a span whose start is an offset from the first span of its trace.
fn offset_times(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    let start_ns = record.find_by_path(unit_of_offset, counted)?;
    let duration = duration(record, enclosing, (start_ns, None))?;
    Some(Times { start_ns, duration, since: Some(SpanId(0)) })
}

/// Returns the times of a span with a unitless offset inside a dated span. The offset has the unit
/// of the duration.
pub(super) fn unitless_offset_times(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    let (start_ns, start_unit) = enclosing.first_start.filter(|start| start.0 >= FIRST_NS)?;
    if start(record).is_some_and(|start| start.0 >= FIRST_NS) {
        return None;
    }
    let offset =
        record.first(&["start", "starttime", "offset"], number).filter(|start| *start >= 0.0)?;
    let number = record.first(UNITLESS, number).filter(|duration| *duration >= 0.0)?;
    let duration = Extent::Unitless { number, start_unit, anchor: Anchor::Earlier(offset) };
    Some(Times { start_ns, duration, since: None })
}

/// Returns the times of a span that has only an end and a duration.
fn times_before(record: &Record<'_>, enclosing: &Enclosing, end: Timestamp) -> Option<Times> {
    let duration = duration(record, enclosing, end)?;
    let (start_ns, duration) = match duration {
        Extent::Known(duration_ns) => (end.0.saturating_sub(duration_ns), duration),
        Extent::Unitless { number, .. } => {
            (end.0, Extent::Unitless { number, start_unit: end.1, anchor: Anchor::End })
        }
        _ => (end.0, duration),
    };
    Some(Times { start_ns, duration, since: None })
}

/// Returns the times of a span with an explicit unit but an arbitrary origin, such as process
/// start: `start_ms`.
fn times_of_relative_clock(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    let own = |value: &Value, unit: Unit| {
        let is_date = timestamp(value).is_some_and(|(time_ns, _)| time_ns >= FIRST_NS);
        counted(value, unit).filter(|_| !is_date)
    };
    let start_ns = record.find_by_path(|path| unit_of_time(path, START), own)?;
    // The `nanos` of a start in seconds and nanoseconds are no offset.
    if record.sees(START, |value| matches!(value, Value::Map(_)) && timestamp(value).is_some()) {
        return None;
    }
    let is_end = |path: &str| names_time(path, END).then_some(());
    let duration = match record.find_by_path(is_end, |value, ()| Some(value.clone())) {
        Some(end) => {
            let end_ns = record.find_by_path(|path| unit_of_time(path, END), own)?;
            // If the end is a date, the start is missing.
            own(&end, Unit::Nanos)?;
            Extent::Known(end_ns.checked_sub(start_ns)?)
        }
        None => duration(record, enclosing, (start_ns, None))?,
    };
    Some(Times { start_ns, duration, since: Some(SpanId(0)) })
}
