//! Extracts a span's start and end from whichever time fields it has.

use super::durations::{UNITLESS, duration};
use super::names::{END, START, names_time, unit_of_duration, unit_of_offset, unit_of_time};
use super::record::{Field, Record};
use super::span::{Enclosing, is_of_javascript};
use super::zones::exact_timestamp;
use crate::format::builder::relative_clocks::RelativeTimes;
use crate::format::builder::unitless_durations::Anchor;
use crate::format::mapping::resolve::TRACE_OFFSET;
use crate::format::parse::ids::{bare_id, foreign_span_id};
use crate::format::parse::scalars::number;
use crate::format::time::values::{counted, timestamp};
use crate::format::time::{FIRST_NS, LAST_NS, Unit};
use raftlens_model::{SpanId, Value};

/// Whether the SDK for Swift printed it, which calls the span's name `span`.
pub(super) fn is_of_swift(record: &Record<'_>) -> bool {
    record.has("span") && record.has("traceflags.sampled") && !record.has("name")
}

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
    Plain { number: f64, start_unit: Option<Unit>, anchor: Anchor },
}

/// A timestamp in nanoseconds, and the unit in which it was written.
pub(super) type Timestamp = (u64, Option<Unit>);

const SECOND_NS: u64 = 1_000_000_000;

/// Upper bound on the distance between a span's start and its other timestamps, in nanoseconds.
pub(super) const FAR_NS: u64 = 30 * 86_400_000_000_000;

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

/// Returns a span's explicit start time.
pub(super) fn start(record: &Record<'_>) -> Option<Timestamp> {
    let (start_ns, unit) = named(record, START)?;
    // Databases with second-resolution dates store the fraction in a separate column.
    let rest = |value: &Value| {
        counted(value, Unit::Nanos).filter(|nanos| *nanos < SECOND_NS && start_ns % SECOND_NS == 0)
    };
    let start_ns = start_ns.saturating_add(record.first(&["nanosecond"], rest).unwrap_or(0));
    // Highlight counts `startTime` from the beginning of the trace, and has a date besides.
    let date = |value: &Value| timestamp(value).filter(|(_, unit)| unit.is_none());
    match record.first(&["timestamp"], date).filter(|_| unit.is_some()) {
        Some(date) if date.0.abs_diff(start_ns) > FAR_NS => Some(date),
        // If the start is given in two units, the finer one is exact and is the unit of durations.
        _ => Some(finer_start(record, unit).unwrap_or((start_ns, unit))),
    }
}

/// Returns the start in microseconds next to one in milliseconds, as in some Next.js spans.
fn finer_start(record: &Record<'_>, unit: Option<Unit>) -> Option<Timestamp> {
    let is_finer = |it: &Timestamp| unit == Some(Unit::Millis) && it.1 == Some(Unit::Micros);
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
        let is_far = matches!(times.duration, Extent::Until(end_ns) if end_ns.saturating_sub(times.start_ns) > FAR_NS);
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
    if let Some(times) = times_in_transaction(record, enclosing) {
        return Some(times);
    }
    if let Some(times) = times_of_relative_clock(record, enclosing) {
        return Some(times);
    }
    if let Some(times) = plain_offset_times(record, enclosing) {
        return Some(times);
    }
    let micros = |value: &Value| Some((counted(value, Unit::Micros)?, Some(Unit::Micros)));
    // The parts of an object do not all start with it.
    let of_enclosing =
        enclosing.start.filter(|_| !enclosing.is_part && enclosing.parent_id.is_none());
    let start = record.first(&["timestamp.us"], micros).or_else(|| start(record)).or(of_enclosing);
    // In truncated output, the duration is useful even without a start.
    let is_shortened = is_of_javascript(record) && !record.has("start") && record.has("duration");
    let end = named(record, END);
    let shortened = Some((0, Some(Unit::Micros))).filter(|_| is_shortened && end.is_none());
    let Some((mut start_ns, start_unit)) = start.or(shortened) else {
        return offset_times(record, enclosing).or_else(|| times_before(record, enclosing, end?));
    };
    if !record.has("timestamp.us") {
        // Elastic's first servers gave spans the time of their transaction.
        let offset = record.first(&["span.start.us"], |value| counted(value, Unit::Micros));
        start_ns = start_ns.saturating_add(offset.unwrap_or(0));
    }
    let duration = match end {
        Some((end_ns, Some(Unit::Seconds))) if start_unit == Some(Unit::Seconds) => {
            let (start, end_ns) = finer((start_ns, end_ns));
            start_ns = start;
            Extent::Until(end_ns)
        }
        Some((end_ns, _)) => {
            finer_duration(record, start_ns, end_ns).map_or(Extent::Until(end_ns), Extent::Known)
        }
        None => match duration(record, enclosing, (start_ns, start_unit)) {
            Some(duration) => duration,
            // A log line also has ids and one timestamp, but does not call it a start.
            None if begins(record) && !has_duration_field(record) => Extent::Open,
            None => return None,
        },
    };
    Some(Times { start_ns, duration, since: None })
}

/// Returns the duration if it is consistent with the rounded start and end, and more precise.
fn finer_duration(record: &Record<'_>, start_ns: u64, end_ns: u64) -> Option<u64> {
    let is_grain = |grain: &u64| start_ns.is_multiple_of(*grain) && end_ns.is_multiple_of(*grain);
    let resolution_ns = [SECOND_NS, 1_000_000].into_iter().find(is_grain)?;
    let agrees = |it: &u64| {
        it.abs_diff(end_ns.saturating_sub(start_ns)) < resolution_ns
            && !it.is_multiple_of(resolution_ns)
    };
    let of_datadog = record.peek("custom.duration").and_then(|value| counted(value, Unit::Nanos));
    of_datadog.filter(agrees).or_else(|| {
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
    let is_of_elastic = enclosing.unit.is_some() || record.has("timestamp.us");
    matches!(times.duration, Extent::Known(_) | Extent::Plain { anchor: Anchor::Start, .. })
        && times.since.is_none()
        && times.start_ns >= FIRST_NS
        && !is_of_elastic
        && !begins(record)
        && named(record, END).is_none()
}

/// Returns the original name of a span's time field.
pub(super) fn field_of_time(record: &Record<'_>) -> Option<String> {
    let is_match =
        |field: &&Field<'_>| names_time(&field.path, START) && timestamp(field.value).is_some();
    record.fields().iter().find(is_match).map(|field| record.spelling(field))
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
    match are_whole && end_ns.saturating_sub(start_ns) > FAR_NS {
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
pub(super) fn plain_offset_times(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    let (start_ns, start_unit) = enclosing.first_start.filter(|start| start.0 >= FIRST_NS)?;
    if start(record).is_some_and(|start| start.0 >= FIRST_NS) {
        return None;
    }
    let offset =
        record.first(&["start", "starttime", "offset"], number).filter(|start| *start >= 0.0)?;
    let number = record.first(UNITLESS, number).filter(|duration| *duration >= 0.0)?;
    let duration = Extent::Plain { number, start_unit, anchor: Anchor::Earlier(offset) };
    Some(Times { start_ns, duration, since: None })
}

/// Returns the times of a span that has only an end and a duration.
fn times_before(record: &Record<'_>, enclosing: &Enclosing, end: Timestamp) -> Option<Times> {
    let duration = duration(record, enclosing, end)?;
    let (start_ns, duration) = match duration {
        Extent::Known(duration_ns) => (end.0.saturating_sub(duration_ns), duration),
        Extent::Plain { number, .. } => {
            (end.0, Extent::Plain { number, start_unit: end.1, anchor: Anchor::End })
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

/// Returns the times of a span whose start is relative to its transaction, as from Elastic's
/// agents: in milliseconds, or in microseconds in Elasticsearch.
fn times_in_transaction(record: &Record<'_>, enclosing: &Enclosing) -> Option<Times> {
    /// Below any timestamp since 1970, and above any offset.
    const MAX: f64 = 1e8;
    if record.has("timestamp.us") || record.first(&["timestamp"], timestamp).is_some() {
        return None;
    }
    let of_agent = || record.text(&["parentid"]).filter(|_| enclosing.unit.is_some());
    let transaction = record.text(&["transactionid", "transaction.id"]).or_else(of_agent)?;
    let of = |paths: &[&str], unit: Unit| {
        let offset = record.first(paths, number).filter(|offset| (0.0..MAX).contains(offset))?;
        Some(unit.to_ns(offset))
    };
    let start_ns = of(&["start"], Unit::Millis).or_else(|| of(&["span.start.us"], Unit::Micros))?;
    let duration = duration(record, enclosing, (start_ns, Some(Unit::Millis)))?;
    Some(Times { start_ns, duration, since: Some(foreign_span_id(&bare_id(&transaction))) })
}
