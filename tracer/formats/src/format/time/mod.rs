//! Units of time, and parsers for timestamps and durations.

pub(crate) mod dates;
mod suffixes;
pub(crate) mod timestamps;
pub(crate) mod values;

/// Earliest plausible timestamp: no spans were recorded before 2010.
pub const FIRST_NS: u64 = 1_262_304_000_000_000_000;

/// Latest plausible timestamp: the start of 2100.
pub const LAST_NS: u64 = 4_102_444_800_000_000_000;

/// Upper bound on the distance between the timestamps of one span, in nanoseconds: 30 days.
pub const MAX_SPAN_NS: u64 = 30 * 86_400_000_000_000;

/// Returns the likely reason why a time or a duration cannot be parsed, and the remedy.
pub fn advice_for(unreadable: &str) -> &'static str {
    let unit = unreadable.trim_start_matches(|it: char| it.is_ascii_digit() || ". ".contains(it));
    if unit.ends_with('s') && !unit.contains(':') && !unit.bytes().all(|it| it.is_ascii_lowercase())
    {
        return "its unit is probably µs in the wrong encoding, as after a Windows code page; save \
                the original output as UTF-8, or replace the unit by us";
    }
    "write a date that exists as 2026-12-31T23:59:59.5+01:00, with four digits for the year and an \
     offset for a zone such as CST or IST, and a duration as 5ms"
}

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    Nanos,
    Micros,
    Millis,
    Seconds,
}

impl Unit {
    /// All units, shortest first.
    pub(crate) const ALL: [Unit; 4] = [Unit::Nanos, Unit::Micros, Unit::Millis, Unit::Seconds];

    pub fn nanoseconds(self) -> i128 {
        match self {
            Unit::Seconds => 1_000_000_000,
            Unit::Millis => 1_000_000,
            Unit::Micros => 1_000,
            Unit::Nanos => 1,
        }
    }

    /// Returns the display name.
    pub fn name(self) -> &'static str {
        match self {
            Unit::Seconds => "seconds",
            Unit::Millis => "milliseconds",
            Unit::Micros => "microseconds",
            Unit::Nanos => "nanoseconds",
        }
    }

    /// Converts `number` in this unit to nanoseconds.
    pub fn to_ns(self, number: f64) -> u64 {
        (number * self.nanoseconds() as f64).round() as u64
    }
}
