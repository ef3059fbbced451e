//! Parses times: numbers since 1970 in any unit, date strings and durations.

use raftlens_model::{Attribute, Value, find};

use super::dates::{date, date_in_parts};
use super::{FIRST_NS, LAST_NS, Unit};
use crate::format::parse::scalars;

/// Parses a timestamp to nanoseconds since the Unix epoch, with the unit in which it was written. A
/// date string has no unit.
pub fn timestamp(value: &Value) -> Option<(u64, Option<Unit>)> {
    let (time_ns, unit) = match value {
        Value::Int(number) => from_integer(i128::from(*number))?,
        Value::Double(number) => from_float(*number)?,
        Value::Str(text) => match text.trim().parse::<i128>() {
            Ok(number) => from_integer(number)?,
            Err(_) => match text.trim().parse::<f64>() {
                Ok(number) => from_float(number)?,
                Err(_) => (date(text)?, None),
            },
        },
        // `[seconds, nanoseconds]`, as Node.js has them.
        Value::Array(parts) => match &parts[..] {
            [Value::Int(seconds), Value::Int(nanos)] if *seconds > 100_000_000 => {
                (i128::from(*seconds) * 1_000_000_000 + i128::from(*nanos), None)
            }
            [_, _, _, _, _, ..] => {
                let numbers =
                    parts.iter().take(10).map(|element| i64::try_from(number(element)?).ok());
                (date_in_parts(&numbers.collect::<Option<Vec<i64>>>()?)?, None)
            }
            _ => return None,
        },
        Value::Map(entries) => return from_object(entries),
        Value::Bool(_) | Value::Bytes(_) => return None,
    };
    u64::try_from(time_ns).ok().map(|time_ns| (time_ns, unit))
}

/// Parses a value as a timestamp, if it is a plausible date for a span.
pub fn date_ns(value: &Value) -> Option<u64> {
    timestamp(value)
        .map(|timestamp| timestamp.0)
        .filter(|time_ns| (FIRST_NS..LAST_NS).contains(time_ns))
}

/// Parses seconds plus nanoseconds, JavaScript's 64-bit `{low, high}`, and MongoDB's `{$date}`.
fn from_object(entries: &[Attribute]) -> Option<(u64, Option<Unit>)> {
    let part = |key| find(entries, key).and_then(number);
    if let (Some(low), Some(high)) = (part("low"), part("high")) {
        // The low half is signed too.
        let number = (high << 32) + (low & 0xffff_ffff);
        return timestamp(&Value::Str(number.to_string().into()));
    }
    if let Some(inner) = find(entries, "$date").or_else(|| find(entries, "$numberLong")) {
        return timestamp(inner);
    }
    // Protobuf, Rust as it prints and as serde writes, Java, and Firestore.
    const NAMES: [(&str, &str); 5] = [
        ("seconds", "nanos"),
        ("tv_sec", "tv_nsec"),
        ("secs_since_epoch", "nanos_since_epoch"),
        ("epochSecond", "nano"),
        ("_seconds", "_nanoseconds"),
    ];
    let time_ns = NAMES.into_iter().find_map(|(seconds, nanos)| {
        part(seconds)?.checked_mul(1_000_000_000)?.checked_add(part(nanos).unwrap_or(0))
    })?;
    u64::try_from(time_ns).ok().map(|time_ns| (time_ns, None))
}

fn number(value: &Value) -> Option<i128> {
    match value {
        Value::Int(number) => Some(i128::from(*number)),
        Value::Str(text) => text.parse().ok(),
        _ => None,
    }
}

/// Infers a timestamp's unit from its magnitude, which is unambiguous between 1973 and 5138.
fn unit_of(size: f64) -> Option<Unit> {
    match size {
        1e8..1e11 => Some(Unit::Seconds),
        1e11..1e14 => Some(Unit::Millis),
        1e14..1e17 => Some(Unit::Micros),
        1e17..2e19 => Some(Unit::Nanos),
        _ => None,
    }
}

fn from_integer(number: i128) -> Option<(i128, Option<Unit>)> {
    let unit = unit_of(number as f64)?;
    Some((number * unit.nanoseconds(), Some(unit)))
}

fn from_float(number: f64) -> Option<(i128, Option<Unit>)> {
    let unit = unit_of(number)?;
    // A double of this magnitude has only microsecond precision.
    let micros = (number * unit.nanoseconds() as f64 / 1000.0).round() as i128;
    Some((micros * 1000, Some(unit)))
}

/// Parses `HH:MM:SS.fraction` to nanoseconds.
pub(crate) fn clock_ns(text: &str) -> Option<i128> {
    /// Upper bound on the digits of a clock component.
    const MAX_DIGITS: usize = 9;

    // A third colon precedes milliseconds or a finer unit.
    let after_colon = text.rsplit_once(':').filter(|(whole, fraction)| {
        whole.split(':').count() == 3 && matches!(fraction.len(), 3 | 6 | 7 | 9)
    });
    let (whole, fraction) = text.split_once(['.', ',']).or(after_colon).unwrap_or((text, ""));
    if whole.split(':').count() > 3 || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    let mut seconds = 0;
    for part in whole.split(':') {
        if part.len() > MAX_DIGITS {
            return None;
        }
        seconds = seconds * 60 + part.parse::<i128>().ok()?;
    }
    if whole.split(':').count() == 2 {
        seconds *= 60;
    }
    let digits: String = fraction.chars().chain(std::iter::repeat('0')).take(9).collect();
    Some(seconds * 1_000_000_000 + digits.parse::<i128>().ok()?)
}

/// Parses a duration with a unit: `5ms`, `1m2.5s`, `PT0.005S`, `00:00:00.0050000`.
pub fn duration_ns(text: &str) -> Option<u64> {
    let text = text.trim();
    if text.contains(':') {
        // .NET puts days before the hours.
        let with_days = text.split_once('.').filter(|(days, _)| !days.contains(':'));
        let (days, clock) = with_days.unwrap_or(("0", text));
        let days_ns = i128::from(days.parse::<u32>().ok()?) * 86_400_000_000_000;
        return u64::try_from(days_ns + clock_ns(clock)?).ok();
    }
    let mut rest = text.strip_prefix("PT").or_else(|| text.strip_prefix("pt")).unwrap_or(text);
    let mut sum = 0.0;
    if rest.is_empty() {
        return None;
    }
    while !rest.is_empty() {
        let end = rest.find(|character: char| !matches!(character, '0'..='9' | '.'))?;
        let number: f64 = rest[..end].parse().ok()?;
        rest = rest[end..].trim_start();
        let end = rest
            .find(|character: char| character.is_ascii_digit() || character == ' ')
            .unwrap_or(rest.len());
        sum += number
            * match &rest[..end] {
                "ns" => 1.0,
                "us" | "µs" | "μs" => 1e3,
                "ms" => 1e6,
                "s" | "S" => 1e9,
                "m" | "M" | "min" => 60e9,
                "h" | "H" => 3600e9,
                _ => return None,
            };
        rest = rest[end..].trim_start();
    }
    Some(sum.round() as u64)
}

/// Converts a value in `unit` to nanoseconds.
pub fn counted(value: &Value, unit: Unit) -> Option<u64> {
    match value {
        Value::Int(number) => u64::try_from(i128::from(*number) * unit.nanoseconds()).ok(),
        value => {
            scalars::number(value).filter(|number| *number >= 0.0).map(|number| unit.to_ns(number))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_unit_is_inferred_from_magnitude() {
        let expected = 1_790_000_000_500_000_000;
        for value in [
            Value::Int(1_790_000_000_500),
            Value::Int(1_790_000_000_500_000),
            Value::Int(1_790_000_000_500_000_000),
            Value::Double(1_790_000_000.5),
            Value::Str("1790000000500000000".into()),
            Value::Str("2026-09-21T14:13:20.5Z".into()),
            Value::Str("2026-09-21T16:13:20.500+02:00".into()),
            Value::Str("2026-09-21 14:13:20.5 +0000 UTC".into()),
            Value::Str("2026-09-21 14:13:20.500000000".into()),
            vec![Value::Int(1_790_000_000), Value::Int(500_000_000)].into(),
        ] {
            assert_eq!(timestamp(&value).map(|(time_ns, _)| time_ns), Some(expected), "{value:?}");
        }
        for value in
            [Value::Int(5), Value::Str("soon".into()), Value::Str("2026-13-01T00:00:00Z".into())]
        {
            assert_eq!(timestamp(&value), None, "{value:?}");
        }
    }

    #[test]
    fn durations_with_units_are_parsed() {
        for (text, expected) in [
            ("5ms", Some(5_000_000)),
            ("63.2µs", Some(63_200)),
            ("1m2.5s", Some(62_500_000_000)),
            ("PT0.005S", Some(5_000_000)),
            ("00:00:00.0050000", Some(5_000_000)),
            ("1.00:00:00.005", Some(86_400_005_000_000)),
            ("00:00:00:005", Some(5_000_000)),
            ("00:00:00:5", None),
            ("0.005s", Some(5_000_000)),
            ("5", None),
            ("", None),
            ("5 parsecs", None),
        ] {
            assert_eq!(duration_ns(text), expected, "{text}");
        }
    }
}
