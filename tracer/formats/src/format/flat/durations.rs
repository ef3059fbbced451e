//! Finds the duration, and its unit, of a span that has no end time.

use super::names::{DURATION, unit_behind, unit_called, unit_of_duration};
use super::record::{Record, text_of};
use super::span::{Around, is_of_javascript};
use super::span_times::{FAR_NS, FIRST_NS, Lasted, Moment};
use super::times::{duration_ns, moment};
use crate::format::builder::plain_durations::{Anchor, Unit};
use raftlens_model::{Value, find};

/// Names of unitless durations.
pub(super) const PLAIN: &[&str] = &["duration", "elapsed", "took", "latency"];

/// Fallback names of durations, with or without a unit.
const OTHERS: &[&str] = &[
    "dur",
    "totalduration",
    "totallatency",
    "totaltime",
    "total.time",
    "spanduration",
    "stepduration",
    "executiontime",
    "executionduration",
    "exectime",
    "processingtime",
    "requesttime",
    "responsetime",
    "elapsedtime",
    "durationtime",
    "timetaken",
    "timeelapsed",
    "walltime",
];
/// Fallback names that mean a duration only with a unit suffix.
const OTHERS_WITH_UNIT: &[&str] = &["total", "wall", "runtime", "execution", "cost", "timecost"];

/// Returns the unit in the name of any duration field.
pub(super) fn unit_of_any(path: &str) -> Option<Unit> {
    unit_of_duration(path).or_else(|| unit_of_other(path))
}

fn unit_of_other(path: &str) -> Option<Unit> {
    let path = path.strip_prefix("attributes.").unwrap_or(path);
    // The plural ending of `costs` and `totals` does not mean seconds.
    let with_unit = || unit_behind(path, OTHERS_WITH_UNIT).filter(|unit| *unit != Unit::Seconds);
    unit_behind(path, OTHERS).or_else(with_unit)
}

/// Whether a field of this name is a duration.
pub(super) fn names_duration(path: &str) -> bool {
    DURATION.contains(&path) || OTHERS.contains(&path) || unit_of_any(path).is_some()
}

/// Returns whether a duration has an explicit unit, in its key or its value.
pub(super) fn has_explicit_unit(record: &Record<'_>) -> bool {
    record.has_path(|path| unit_of_any(path).is_some())
        || record.sees(PLAIN, |value| stated(value).is_some())
}

/// Returns the duration of a span without an end time.
pub(super) fn lasted(
    record: &Record<'_>,
    around: &Around,
    (start_ns, start_unit): Moment,
) -> Option<Lasted> {
    // A cell may repeat the unit: `250.5 ms`.
    let in_unit = |value: &Value, unit| counted(value, unit).or_else(|| stated(value));
    let in_parts =
        record.first(&["duration"], |value| stated(value).filter(|_| is_in_parts(record)));
    // Prefer the finest of several units.
    let finest = || {
        [Unit::Nanos, Unit::Micros, Unit::Millis, Unit::Seconds].into_iter().find_map(|unit| {
            let is_match = |path: &str| (unit_of_duration(path) == Some(unit)).then_some(unit);
            record.find_by_path(is_match, in_unit)
        })
    };
    if let Some(lasted_ns) = in_parts.or_else(finest).or_else(|| record.first(PLAIN, stated)) {
        return Some(Lasted::Known(lasted_ns));
    }
    let plain = |names: &[&str]| {
        let number = record.first(names, number).filter(|duration| *duration >= 0.0)?;
        // `response_time` may be the timestamp of the response.
        let end = moment(&Value::Double(number))
            .filter(|moment| start_ns >= FIRST_NS && moment.0.abs_diff(start_ns) < FAR_NS);
        if let Some((end_ns, _)) = end.filter(|start| start.1 == start_unit) {
            return Some(Lasted::Until(end_ns));
        }
        let beside = || record.first(&["durationunit", "timeunit", "unit"], unit_in);
        let unit = around.unit.or_else(beside);
        Some(match unit.or_else(|| unit_of_program(record, (start_ns, start_unit))) {
            Some(unit) => Lasted::Known(unit.to_ns(number)),
            None => Lasted::Plain { number, start_unit, anchor: Anchor::Start },
        })
    };
    // Sentry calls the end `timestamp`, beside `start_timestamp`.
    let of_sentry = || {
        let end = record.first(&["timestamp"], moment).filter(|_| record.has("starttimestamp"));
        end.map(|(end_ns, _)| Lasted::Until(end_ns))
    };
    let of_others = || {
        // `time_ms` is the start if there is no other.
        let is_time = |path: &str| unit_behind(path, &["time"]).filter(|_| start_ns >= FIRST_NS);
        let is_short = |it: &u64| *it < FAR_NS;
        let of_time =
            || record.find_by_path(is_time, |value, unit| counted(value, unit).filter(is_short));
        let known =
            record.find_by_path(unit_of_other, in_unit).or_else(|| record.first(OTHERS, stated));
        known.or_else(of_time).map(Lasted::Known)
    };
    plain(PLAIN).or_else(of_sentry).or_else(of_others).or_else(|| plain(OTHERS))
}

fn unit_in(value: &Value) -> Option<Unit> {
    unit_called(&value.as_str()?.to_ascii_lowercase())
}

/// Parses a duration with an explicit unit: `"5ms"`, `{"value": 5, "unit": "ms"}`, or seconds plus
/// nanoseconds as in Node.js, Rust and protobuf.
pub(super) fn stated(value: &Value) -> Option<u64> {
    let sum = |seconds: Option<&Value>, nanos: Option<&Value>| {
        let part = |it: Option<&Value>, unit| it.map_or(Some(0), |value| counted(value, unit));
        seconds.or(nanos)?;
        part(seconds, Unit::Seconds)?.checked_add(part(nanos, Unit::Nanos)?)
    };
    match value {
        Value::Str(text) => duration_ns(text),
        Value::Array(parts) if parts.len() == 2 => sum(parts.first(), parts.last()),
        Value::Map(parts) => match find(parts, "unit") {
            Some(unit) => counted(find(parts, "value")?, unit_in(unit)?),
            None => {
                sum(find(parts, "secs").or_else(|| find(parts, "seconds")), find(parts, "nanos"))
            }
        },
        _ => None,
    }
}

/// Returns whether a duration is split into separate seconds and nanoseconds fields.
fn is_in_parts(record: &Record<'_>) -> bool {
    record.has("duration.nanos") && (record.has("duration.secs") || record.has("duration.seconds"))
}

/// Returns the duration unit of a producer that is recognized by its other fields.
fn unit_of_program(record: &Record<'_>, (start_ns, start_unit): Moment) -> Option<Unit> {
    let has_all = |paths: &[&str]| paths.iter().all(|path| record.has(path));
    let has_any = |paths: &[&str]| paths.iter().any(|path| record.has(path));
    let is_other_clock = |value: &Value| {
        number(value).is_some()
            && moment(value).is_none_or(|(time_ns, _)| time_ns.abs_diff(start_ns) > FAR_NS)
    };
    let units = [
        // Application Insights, the collector's tables in ClickHouse, New Relic.
        ("operationid", Unit::Millis),
        ("resourceattributes", Unit::Nanos),
        ("guid", Unit::Seconds),
    ];
    let known = units.into_iter().find(|(field, _)| record.has(field)).map(|(_, unit)| unit);
    // The JavaScript SDK, and Zipkin, whose field names it adopted.
    let is_micros = |value: &Value| matches!(moment(value), Some((_, Some(Unit::Micros))));
    let known = known.or_else(|| {
        let is_match = is_of_javascript(record) && record.sees(&["timestamp"], is_micros);
        is_match.then_some(Unit::Micros)
    });
    // Jaeger and Datadog use the same unit for durations and starts.
    let known = known.or_else(|| {
        start_unit.filter(|unit| match unit {
            Unit::Micros => record.has("operationname") && has_any(&["process", "processid"]),
            Unit::Nanos => has_all(&["resource", "service", "start"]),
            Unit::Millis | Unit::Seconds => false,
        })
    });
    // Jaeger's own model has dates, and Go's durations.
    let is_of_jaeger = start_unit.is_none()
        && has_all(&["operationname", "process.servicename", "traceid", "spanid", "starttime"])
        && record.sees(&["duration"], |value| matches!(value, Value::Int(1_000..)));
    let known = known.or(is_of_jaeger.then_some(Unit::Nanos));
    // Next.js gives the start in two units, and durations in the finer one.
    let has_two_clocks =
        || has_all(&["starttime", "timestamp"]) && record.sees(&["timestamp"], is_other_clock);
    known.or_else(|| has_two_clocks().then_some(Unit::Micros))
}

/// Returns whether a record describes an LLM call, judging by its usage counters or inputs.
pub(super) fn is_llm_call(record: &Record<'_>) -> bool {
    record.has_path(|path| {
        path.ends_with("tokens")
            || matches!(path, "cost" | "totalcost" | "costusd" | "prompt" | "answer")
    })
}

/// Parses an optionally quoted number.
pub(super) fn number(value: &Value) -> Option<f64> {
    let number = match value {
        Value::Int(number) => *number as f64,
        Value::Double(number) => *number,
        value => text_of(value)?.trim().parse().ok()?,
    };
    number.is_finite().then_some(number)
}

/// Converts a value in `unit` to nanoseconds.
pub(super) fn counted(value: &Value, unit: Unit) -> Option<u64> {
    match value {
        Value::Int(number) => u64::try_from(i128::from(*number) * unit.nanoseconds()).ok(),
        value => number(value).filter(|number| *number >= 0.0).map(|number| unit.to_ns(number)),
    }
}
