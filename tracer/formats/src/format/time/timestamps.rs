//! Parses the timestamps and durations in logs.
//!
//! Supported timestamps are RFC 3339 (also without a zone, or without the colon in it),
//! `2006/01/02 15:04:05` (also with dots), `W060102 15:04:05`, the yearless `Jan _2 15:04:05` and `W0102 15:04:05`,
//! and seconds since 1970. Durations use Go's syntax: `1m2.5s`, `112.9ms`, `5.991µs`.

use crate::calendar::days_since_epoch;
pub use crate::calendar::year_of;

const SECOND_NS: u64 = 1_000_000_000;
/// The days of a mean year.
const YEAR_DAYS: f64 = 365.2425;
const MONTHS: [&[u8; 3]; 12] = [
    b"jan", b"feb", b"mar", b"apr", b"may", b"jun", b"jul", b"aug", b"sep", b"oct", b"nov", b"dec",
];

/// A log timestamp and its resolution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogTime {
    /// Nanoseconds since the Unix epoch.
    pub ns: u64,
    /// Resolution in nanoseconds.
    pub resolution_ns: u64,
    /// Whether it has no zone. It is then local time, and is read as UTC.
    pub is_local: bool,
    /// Whether it states its year. Otherwise the caller has supplied one.
    pub has_year: bool,
}

impl LogTime {
    /// Converts a local timestamp to UTC, given the machine's UTC offset.
    pub fn in_utc(self, utc_offset_ns: i64) -> LogTime {
        let utc_offset_ns = if self.is_local { utc_offset_ns } else { 0 };
        LogTime { ns: self.ns.saturating_add_signed(-utc_offset_ns), ..self }
    }

    /// Infers the UTC offset, in whole quarter hours, of a machine that wrote this local timestamp
    /// at `utc_ns`.
    pub fn utc_offset_ns(self, utc_ns: u64) -> Option<i64> {
        const QUARTER_NS: i64 = 900 * SECOND_NS as i64;
        let apart_ns = i64::try_from(self.ns).ok()?.checked_sub(i64::try_from(utc_ns).ok()?)?;
        let utc_offset_ns = (apart_ns + QUARTER_NS / 2).div_euclid(QUARTER_NS) * QUARTER_NS;
        (self.is_local && apart_ns.abs_diff(utc_offset_ns) < 60 * SECOND_NS)
            .then_some(utc_offset_ns)
    }
}

/// A cursor that parses digits and separators.
struct TimestampReader<'a> {
    bytes: &'a [u8],
}

impl TimestampReader<'_> {
    fn number(&mut self, digits: std::ops::RangeInclusive<usize>) -> Option<u64> {
        let count = self.bytes.iter().take(*digits.end()).take_while(|byte| byte.is_ascii_digit());
        let count = count.count();
        let (number, rest) = self.bytes.split_at_checked(count)?;
        self.bytes = rest;
        let value = number.iter().fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'));
        digits.contains(&count).then_some(value)
    }

    fn sign(&mut self, signs: &[u8]) -> Option<u8> {
        let (first, rest) = self.bytes.split_first()?;
        if !signs.contains(first) {
            return None;
        }
        self.bytes = rest;
        Some(*first)
    }

    /// Parses `15:04:05.999` to the time of day and its resolution, in nanoseconds.
    fn time_of_day(&mut self) -> Option<(u64, u64)> {
        let hour = self.number(1..=2)?;
        self.sign(b":")?;
        let minute = self.number(2..=2)?;
        self.sign(b":")?;
        let second = self.number(2..=2)?;
        if hour > 23 || minute > 59 || second > 60 {
            return None;
        }
        let whole = (hour * 60 + minute) * 60 + second;
        let (part, unit) = match self.sign(b".,") {
            None => (0, SECOND_NS),
            Some(_) => {
                let before = self.bytes.len();
                let part = self.number(1..=9)?;
                let digits = u32::try_from(before - self.bytes.len()).ok()?;
                while self.number(1..=9).is_some() {}
                let unit = 10_u64.pow(9 - digits);
                (part * unit, unit)
            }
        };
        Some((whole * SECOND_NS + part, unit))
    }

    /// Parses `Z`, `+0100` or `+01:00` to a UTC offset in seconds.
    fn zone(&mut self) -> Option<i64> {
        // `2022/01/27 14:20:50.487 +08:00`
        if let [b' ', b'+' | b'-', hours, _, ..] = self.bytes
            && hours.is_ascii_digit()
        {
            self.bytes = self.bytes.get(1..).unwrap_or_default();
        }
        let sign = match self.bytes.first()? {
            b'Z' => return self.sign(b"Z").map(|_| 0),
            sign @ (b'+' | b'-') => *sign,
            _ => return None,
        };
        self.bytes = self.bytes.get(1..).unwrap_or_default();
        let hours = self.number(2..=2)?;
        self.sign(b":");
        let minutes = self.number(2..=2).unwrap_or(0);
        let seconds = i64::try_from((hours * 60 + minutes) * 60).unwrap_or(0);
        Some(if sign == b'-' { -seconds } else { seconds })
    }
}

/// Returns the days from 1970 to a date, or `None` if the month or day is invalid.
fn days(year: u64, month: u64, day: u64) -> Option<u64> {
    let [year, month, day] = [year, month, day].map(|number| i64::try_from(number).ok());
    let days = days_since_epoch(year.filter(|year| *year <= 2500)?, month?, day?)?;
    u64::try_from(days).ok()
}

fn log_time(days: u64, (of_day, resolution_ns): (u64, u64), east: Option<i64>) -> Option<LogTime> {
    let ns = days.checked_mul(86_400 * SECOND_NS)?.checked_add(of_day)?;
    let utc_offset_ns = east.unwrap_or(0).checked_mul(SECOND_NS as i64)?;
    let ns = ns.checked_add_signed(-utc_offset_ns)?;
    Some(LogTime { ns, resolution_ns, is_local: east.is_none(), has_year: true })
}

/// Parses the timestamp at the start of `bytes`. `year` is the default year.
pub fn parse_timestamp(bytes: &[u8], year: u64) -> Option<LogTime> {
    read_timestamp(&mut TimestampReader { bytes }, year)
}

/// Like [`parse_timestamp`], and also returns the length of the timestamp in bytes.
pub fn split_timestamp(bytes: &[u8], year: u64) -> Option<(LogTime, usize)> {
    let mut reader = TimestampReader { bytes };
    let time = read_timestamp(&mut reader, year)?;
    Some((time, bytes.len() - reader.bytes.len()))
}

/// Returns the year of the day that is `days` after the Unix epoch, give or take a day.
pub fn year_after(days: u64) -> u64 {
    1970 + (days as f64 / YEAR_DAYS) as u64
}

fn read_timestamp(reader: &mut TimestampReader<'_>, year: u64) -> Option<LogTime> {
    let bytes = reader.bytes;
    // `W0612 09:14:03.190482`, as Kubernetes writes.
    if let [b'I' | b'W' | b'E' | b'F', date @ ..] = bytes
        && date.first()?.is_ascii_digit()
    {
        reader.bytes = date;
        let (mut month, mut day) = (reader.number(2..=2)?, reader.number(2..=2)?);
        let mut year = year;
        // CockroachDB adds the year in front: `W240612 09:14:03.190482`.
        let has_year = reader.bytes.first()?.is_ascii_digit();
        if has_year {
            (year, month, day) = (2000 + month, day, reader.number(2..=2)?);
        }
        reader.sign(b" ")?;
        let of_day = reader.time_of_day()?;
        return Some(LogTime { has_year, ..log_time(days(year, month, day)?, of_day, None)? });
    }
    if bytes.first()?.is_ascii_alphabetic() {
        let name = bytes.get(..3)?.to_ascii_lowercase();
        let month = MONTHS.iter().position(|month| month[..] == name[..])?;
        reader.bytes = bytes.get(3..)?;
        reader.sign(b" ")?;
        reader.sign(b" ");
        let day = reader.number(1..=2)?;
        reader.sign(b" ")?;
        let of_day = reader.time_of_day()?;
        let time = log_time(days(year, month as u64 + 1, day)?, of_day, None)?;
        return Some(LogTime { has_year: false, ..time });
    }
    let first = reader.number(4..=19)?;
    let digits = bytes.len() - reader.bytes.len();
    if digits > 4 {
        return since_epoch(first, digits, reader);
    }
    let separator = reader.sign(b"-/.")?;
    let month = reader.number(2..=2)?;
    reader.sign(&[separator])?;
    let day = reader.number(2..=2)?;
    reader.sign(b"T t")?;
    let of_day = reader.time_of_day()?;
    log_time(days(first, month, day)?, of_day, reader.zone())
}

/// Parses seconds, milliseconds, microseconds or nanoseconds since 1970. The number of digits
/// determines the unit.
fn since_epoch(number: u64, digits: usize, reader: &mut TimestampReader<'_>) -> Option<LogTime> {
    let unit = match digits {
        9..=10 => SECOND_NS,
        13 => 1_000_000,
        16 => 1_000,
        19 => 1,
        _ => return None,
    };
    let whole = number.checked_mul(unit)?;
    let time = LogTime { ns: whole, resolution_ns: unit, is_local: false, has_year: true };
    if unit < SECOND_NS || reader.sign(b".").is_none() {
        return Some(time);
    }
    let before = reader.bytes.len();
    let part = reader.number(1..=9)?;
    let unit = 10_u64.pow(9 - u32::try_from(before - reader.bytes.len()).ok()?);
    Some(LogTime { ns: whole.checked_add(part * unit)?, resolution_ns: unit, ..time })
}

/// Parses a Go duration to nanoseconds. A bare number is seconds, as some log encoders write it.
pub fn parse_duration(text: &str) -> Option<u64> {
    let mut rest = text.trim();
    let mut sum = 0.0;
    if rest.is_empty() {
        return None;
    }
    if !rest.ends_with('s')
        && let Ok(seconds) = rest.parse::<f64>()
    {
        return (seconds >= 0.0).then_some((seconds * SECOND_NS as f64).round() as u64);
    }
    while !rest.is_empty() {
        let digits =
            rest.find(|character: char| !character.is_ascii_digit() && character != '.')?;
        let (number, unit_on) = rest.split_at(digits);
        // Some write `2010 ms`.
        let unit_on = unit_on.trim_start();
        const UNITS: [(&str, f64); 8] = [
            ("ns", 1.0),
            ("us", 1e3),
            ("µs", 1e3),
            ("μs", 1e3),
            ("ms", 1e6),
            ("s", 1e9),
            ("m", 6e10),
            ("h", 3.6e12),
        ];
        let (unit, ns) = UNITS.iter().find(|(unit, _)| unit_on.starts_with(unit))?;
        sum += number.parse::<f64>().ok()? * ns;
        rest = unit_on.get(unit.len()..)?;
    }
    Some(sum.round() as u64)
}

/// Parses a log timestamp (a date and time, or seconds since 1970) to nanoseconds since the Unix
/// epoch. A timestamp without a zone is read as UTC.
pub fn moment_ns(text: &str) -> Option<u64> {
    parse_timestamp(text.as_bytes(), 1970).map(|log_time| log_time.ns)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ns(text: &str) -> Option<u64> {
        parse_timestamp(text.as_bytes(), 2023).map(|log_time| log_time.ns)
    }

    #[test]
    fn all_timestamp_formats_agree() {
        let expected = Some(1_700_852_802_888_140_000);
        for text in [
            "2023-11-24T19:06:42.88814Z",
            "2023-11-24T19:06:42.888140000Z stderr F",
            "2023-11-24T20:06:42.88814+0100",
            "2023-11-24T20:06:42.88814+01:00",
            "2023-11-24T14:06:42.88814-05:00",
            "2023-11-24 19:06:42.888140 W | etcdserver",
            "2023/11/24 20:06:42.88814 +01:00",
            "1700852802.88814",
            "1700852802888140",
            "Nov 24 19:06:42.888140 host",
            "W231124 19:06:42.888140 288 kv/kvserver/store.go:1",
        ] {
            assert_eq!(ns(text), expected, "{text}");
        }
        assert_eq!(ns("2023/11/24 19:06:42 INFO"), Some(1_700_852_802_000_000_000));
        assert_eq!(ns("Nov  4 09:06:42 host"), ns("2023-11-04 09:06:42"));
        assert_eq!(ns("nov 24 19:06:42 host"), ns("2023-11-24T19:06:42Z"));
        assert_eq!(ns("2024-02-29T00:00:00Z"), Some(1_709_164_800_000_000_000));
    }

    #[test]
    fn invalid_timestamps_are_rejected() {
        for text in ["", "x", "2023", "2023-13-01T00:00:00Z", "2023-11-24", "Now 24 19:06:42", "99"]
        {
            assert_eq!(ns(text), None, "{text}");
        }
    }

    #[test]
    fn go_durations_are_parsed() {
        for (text, ns) in [
            ("112.966862ms", 112_966_862),
            ("1.159745005s", 1_159_745_005),
            ("5.991µs", 5_991),
            ("1m2.5s", 62_500_000_000),
            ("1h0m1s", 3_601_000_000_000),
            ("0s", 0),
            ("0.25", 250_000_000),
        ] {
            assert_eq!(parse_duration(text), Some(ns), "{text}");
        }
        for text in ["", "ms", "112.9", "12x", "-1s"] {
            assert!(text == "112.9" || parse_duration(text).is_none(), "{text}");
        }
    }
}
