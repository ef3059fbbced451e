//! Finds the duration, and its unit, of a span that has no end time.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{
    Anchor, DURATION, FIRST_NS, MAX_SPAN_NS, Record, Unit, counted, duration_ns, timestamp,
    unit_named, unit_of_duration, unit_suffix,
};
use raftlens_model::{Value, find};

use super::span::Enclosing;
use super::span_times::{Extent, Timestamp, parse_timestamp};
use crate::dialects::Rank;
use crate::mapping::rule::Field;

/// Names of unitless durations.
pub(super) const UNITLESS: &[&str] = &["duration", "elapsed", "took", "latency"];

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
    let with_unit = || unit_suffix(path, OTHERS_WITH_UNIT).filter(|unit| *unit != Unit::Seconds);
    unit_suffix(path, OTHERS).or_else(with_unit)
}

/// Whether a field of this name is a duration.
pub(crate) fn names_duration(path: &str) -> bool {
    DURATION.contains(&path) || OTHERS.contains(&path) || unit_of_any(path).is_some()
}

/// Returns whether a duration has an explicit unit, in its key or its value.
pub(super) fn has_explicit_unit(record: &Record<'_>) -> bool {
    record.has_path(|path| unit_of_any(path).is_some())
        || record.sees(UNITLESS, |value| stated(value).is_some())
}

/// Returns the duration of a span without an end time.
pub(super) fn duration(
    record: &Record<'_>,
    enclosing: &Enclosing,
    (start_ns, start_unit): Timestamp,
) -> Option<Extent> {
    let vendors = &enclosing.vendors;
    let hinted =
        |rank| vendors.hint((Field::Duration, rank), record, parse_duration).map(Extent::Known);
    if let Some(duration) = hinted(Rank::Preferred) {
        return Some(duration);
    }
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
    if let Some(duration_ns) = in_parts.or_else(finest).or_else(|| record.first(UNITLESS, stated)) {
        return Some(Extent::Known(duration_ns));
    }
    let plain = |names: &[&str]| {
        let number = record.first(names, number).filter(|duration| *duration >= 0.0)?;
        // `response_time` may be the timestamp of the response.
        let end = timestamp(&Value::Double(number)).filter(|timestamp| {
            start_ns >= FIRST_NS && timestamp.0.abs_diff(start_ns) < MAX_SPAN_NS
        });
        if let Some((end_ns, _)) = end.filter(|start| start.1 == start_unit) {
            return Some(Extent::Until(end_ns));
        }
        let beside = || record.first(&["durationunit", "timeunit", "unit"], unit_in);
        Some(match beside().or_else(|| vendors.duration_unit(record, (start_ns, start_unit))) {
            Some(unit) => Extent::Known(unit.to_ns(number)),
            None => Extent::Unitless { number, start_unit, anchor: Anchor::Start },
        })
    };
    let fallback_end = || {
        let end = vendors.hint((Field::End, Rank::Fallback), record, parse_timestamp);
        end.map(|(end_ns, _)| Extent::Until(end_ns))
    };
    let of_others = || {
        // `time_ms` is the start if there is no other.
        let is_time = |path: &str| unit_suffix(path, &["time"]).filter(|_| start_ns >= FIRST_NS);
        let is_short = |duration_ns: &u64| *duration_ns < MAX_SPAN_NS;
        let of_time =
            || record.find_by_path(is_time, |value, unit| counted(value, unit).filter(is_short));
        let known =
            record.find_by_path(unit_of_other, in_unit).or_else(|| record.first(OTHERS, stated));
        known.or_else(of_time).map(Extent::Known)
    };
    plain(UNITLESS)
        .or_else(fallback_end)
        .or_else(of_others)
        .or_else(|| plain(OTHERS))
        .or_else(|| hinted(Rank::Fallback))
}

/// Parses a duration in nanoseconds from a number in `unit`, or from a value that states its own.
pub(super) fn parse_duration(value: &Value, unit: Option<Unit>) -> Option<u64> {
    unit.and_then(|unit| counted(value, unit)).or_else(|| stated(value))
}

fn unit_in(value: &Value) -> Option<Unit> {
    unit_named(&value.as_str()?.to_ascii_lowercase())
}

/// Parses a duration with an explicit unit: `"5ms"`, `{"value": 5, "unit": "ms"}`, or seconds plus
/// nanoseconds as in Node.js, Rust and protobuf.
pub(crate) fn stated(value: &Value) -> Option<u64> {
    let sum = |seconds: Option<&Value>, nanos: Option<&Value>| {
        let part = |part: Option<&Value>, unit| part.map_or(Some(0), |value| counted(value, unit));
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

/// Returns whether a record describes an LLM call, judging by its usage counters or inputs.
pub(super) fn is_llm_call(record: &Record<'_>) -> bool {
    record.has_path(|path| {
        path.ends_with("tokens")
            || matches!(path, "cost" | "totalcost" | "costusd" | "prompt" | "answer")
    })
}
