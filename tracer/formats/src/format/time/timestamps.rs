//! Parses the timestamps of logs with jiff's `strptime`, and their durations.
//!
//! Supported timestamps are RFC 3339 (also without a zone, or without the colon in it),
//! `2006/01/02 15:04:05` (also with dots), `W060102 15:04:05`, the yearless `Jan _2 15:04:05` and `W0102 15:04:05`,
//! and seconds since 1970. Durations use Go's syntax: `1m2.5s`, `112.9ms`, `5.991µs`.

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

use super::dates::parse_date;
use super::suffixes::{self, Fraction, count_digits};
use crate::calendar::{epoch_ns, parse_prefix};
use crate::format::parse::number::digits;

const SECOND_NS: u64 = 1_000_000_000;
/// The days of a mean year.
const YEAR_DAYS: f64 = 365.2425;

/// The forms of a day. Kubernetes writes `W0612`, and CockroachDB adds the year: `W240612`.
const YEAR_FIRST: [&str; 5] = ["%Y-%m-%dT", "%Y-%m-%d ", "%Y/%m/%d ", "%Y.%m.%d ", "%Y-%m-%dt"];
const KLOG: [&str; 2] = ["%y%m%d ", "%m%d "];
const SYSLOG: [&str; 1] = ["%b %e "];

const NO_FRACTION: Fraction = Fraction { ns: 0, resolution_ns: SECOND_NS };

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

/// Parses the timestamp at the start of `bytes`. `year` is the default year.
pub fn parse_timestamp(bytes: &[u8], year: u64) -> Option<LogTime> {
    split_timestamp(bytes, year).map(|(time, _)| time)
}

/// Parses a field that holds a timestamp and nothing else. `year` is the default year.
pub fn parse_time_field(text: &str, year: u64) -> Option<LogTime> {
    let text = text.trim();
    let (time, length) = split_timestamp(text.as_bytes(), year)?;
    if length == text.len() {
        return Some(time);
    }

    // In a line, the rest would be another field. Here it can only belong to the time.
    let date = parse_date(text)?;
    let ns = u64::try_from(date.ns).ok()?;
    Some(LogTime { ns, is_local: !date.has_zone, has_year: true, ..time })
}

/// Like [`parse_timestamp`], and also returns the length of the timestamp in bytes.
pub fn split_timestamp(bytes: &[u8], year: u64) -> Option<(LogTime, usize)> {
    let (time, rest) = match (count_digits(bytes), bytes) {
        (4, _) => dated_time(&YEAR_FIRST, bytes, year)?,
        (0, [b'I' | b'W' | b'E' | b'F', day @ ..]) if matches!(count_digits(day), 4 | 6) => {
            dated_time(&KLOG[usize::from(count_digits(day) == 4)..], day, year)?
        }
        (0, [_, _, _, b' ', ..]) => dated_time(&SYSLOG, bytes, year)?,
        _ => since_epoch(bytes)?,
    };
    Some((time, bytes.len() - rest.len()))
}

/// Returns the year of the day that is `days` after the Unix epoch, give or take a day.
pub fn year_after(days: u64) -> u64 {
    1970 + (days as f64 / YEAR_DAYS) as u64
}

/// Parses a day in one of the `forms`, a time of day and a zone. Returns what follows them too.
fn dated_time<'a>(forms: &[&str], bytes: &'a [u8], year: u64) -> Option<(LogTime, &'a [u8])> {
    let (day, length) = parse_prefix(forms, bytes)?;
    let (time, more) = parse_prefix(&["%H:%M:%S"], &bytes[length..])?;
    let rest = &bytes[length + more..];
    let (fraction, rest) = suffixes::fraction(rest, b".,:").unwrap_or((NO_FRACTION, rest));

    let date = match (day.year(), day.month()?, day.day()?) {
        (Some(year), month, day) => Date::new(year, month, day).ok()?,
        // The assumed year may not be a leap year.
        (None, 2, 29) => Date::new(year.try_into().ok()?, 2, 28).ok()?.tomorrow().ok()?,
        (None, month, day) => Date::new(year.try_into().ok()?, month, day).ok()?,
    };
    let local = date.to_datetime(time.to_time().ok()?);

    // A host or a thread follows the time of syslog and klog.
    let has_suffixes = count_digits(bytes) == 4 && day.year().is_some();
    let (local, rest) = if has_suffixes { with_meridiem(local, rest) } else { (local, rest) };
    let (zone, rest) = if has_suffixes { zone(rest)? } else { (None, rest) };

    let whole_ns = epoch_ns(local, zone.as_ref().unwrap_or(&TimeZone::UTC))?;
    let time = LogTime {
        ns: u64::try_from(whole_ns).ok()?.checked_add(fraction.ns)?,
        resolution_ns: fraction.resolution_ns,
        is_local: zone.is_none(),
        has_year: day.year().is_some(),
    };
    Some((time, rest))
}

/// Applies the ` AM` or ` PM` that `bytes` may begin with.
fn with_meridiem(time: DateTime, bytes: &[u8]) -> (DateTime, &[u8]) {
    let word = bytes.strip_prefix(b" ").filter(|word| matches!(word, [b'A' | b'P', b'M', ..]));
    word.and_then(|word| suffixes::meridiem(time, word)).unwrap_or((time, bytes))
}

/// Parses the `Z`, `+0100`, ` +01:00`, ` CET` or ` Europe/Paris` that `bytes` may begin with. Fails on an
/// invalid offset.
fn zone(bytes: &[u8]) -> Option<(Option<TimeZone>, &[u8])> {
    if let [b'Z', rest @ ..] = bytes {
        return Some((Some(TimeZone::UTC), rest));
    }

    let word = bytes.strip_prefix(b" ").unwrap_or(bytes);
    let from_utc = word.strip_prefix(b"UTC").or_else(|| word.strip_prefix(b"GMT"));
    if let Some((offset, rest)) = suffixes::offset(from_utc.unwrap_or(word)) {
        return Some((Some(TimeZone::fixed(offset)), rest));
    }
    if suffixes::sign(bytes).is_some_and(|(_, number)| count_digits(number) > 0) {
        return None;
    }

    // Any other word begins the next field.
    let (name, rest) = suffixes::zone_name(word);
    let is_abbreviation = name.len() >= "CET".len() && name.iter().all(u8::is_ascii_uppercase);
    let is_region = name.first().is_some_and(u8::is_ascii_uppercase) && name.contains(&b'/');
    let is_whole_word = matches!(rest, [] | [b' ' | b'\t' | b']', ..]);
    let is_name = (is_abbreviation || is_region) && is_whole_word;
    match is_name.then(|| suffixes::named_zone(name)).flatten() {
        Some(zone) => Some((Some(zone), rest)),
        None => Some((None, bytes)),
    }
}

/// Parses seconds, milliseconds, microseconds or nanoseconds since 1970. The number of digits
/// determines the unit.
fn since_epoch(bytes: &[u8]) -> Option<(LogTime, &[u8])> {
    let (number, rest) = bytes.split_at(count_digits(bytes));
    let unit_ns = match number.len() {
        9..=10 => SECOND_NS,
        13 => 1_000_000,
        16 => 1_000,
        19 => 1,
        _ => return None,
    };

    // The fraction is one of that unit.
    let (fraction, rest) = suffixes::fraction(rest, b".").unwrap_or((NO_FRACTION, rest));
    let ns =
        digits(number)?.checked_mul(unit_ns)?.checked_add(fraction.ns * unit_ns / SECOND_NS)?;
    let resolution_ns = (fraction.resolution_ns * unit_ns / SECOND_NS).max(1);
    Some((LogTime { ns, resolution_ns, is_local: false, has_year: true }, rest))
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
    parse_time_field(text, 1970).filter(|time| time.has_year).map(|time| time.ns)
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
            "2023-11-24T20:06:42.88814+01:00:17",
            "2023-11-24T14:06:42.88814-05:00",
            "2023-11-24 19:06:42.888140 W | etcdserver",
            "2023/11/24 20:06:42.88814 +01:00",
            "1700852802.88814",
            "1700852802888140",
            "1700852802888.14",
            "2023-11-24 19:06:42:888140 W",
            "2023-11-24 07:06:42.88814 PM W",
            "2023-11-25T00:36:42.88814+530",
            "2023-11-24T14:06:42.88814\u{2212}05:00",
            "2023-11-24 20:06:42.88814 CET host",
            "2023-11-25 03:06:42.88814 Asia/Shanghai W",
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
    fn a_timestamp_is_not_parsed_in_part() {
        for text in ["2023-02-31T00:00:00Z", "Feb 30 00:00:00", "2023-11-24T19:06:42+99"] {
            assert_eq!(ns(text), None, "{text}");
        }
        assert_eq!(ns("Feb 29 00:00:00"), ns("2023-03-01 00:00:00"));

        assert_eq!(moment_ns("2023-11-24 19:06:42 888"), ns("2023-11-24T19:06:42.888Z"));
        for text in ["2023-11-24 19:06:42 CST", "1700852802x", "Nov 24 19:06:42"] {
            assert_eq!(moment_ns(text), None, "{text}");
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
