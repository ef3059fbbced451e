//! Parses the date-time formats of programs, databases, dashboards and spreadsheets.
//!
//! Parsing is anchored on the time of day: digits separated by a colon. The date precedes it, in
//! any recognizable order. It may be followed by AM or PM, a time zone and, in C's format, the
//! year.

use super::values::clock_ns;
use crate::calendar::days_since_epoch;

/// Go's zero time, which means unset.
const GO_ZERO: &str = "0001-01-01T00:00:00";

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// Time zone abbreviations with their UTC offsets in minutes, after the IANA database. Those in wide
/// use for several zones (AST, BST, CST, GST, IST) are missing on purpose.
#[rustfmt::skip]
const ZONES: [(&str, i128); 42] = [
    ("z", 0), ("ut", 0), ("utc", 0), ("gmt", 0),
    ("hst", -600), ("akst", -540), ("akdt", -480), ("pst", -480), ("pdt", -420), ("mst", -420),
    ("mdt", -360), ("cdt", -300), ("est", -300), ("edt", -240), ("nst", -210), ("ndt", -150),
    ("brt", -180), ("wet", 0), ("west", 60), ("wat", 60), ("cet", 60), ("cest", 120), ("eet", 120),
    ("eest", 180), ("cat", 120), ("sast", 120), ("eat", 180), ("msk", 180), ("pkt", 300),
    ("wib", 420), ("hkt", 480), ("sgt", 480), ("awst", 480), ("jst", 540), ("kst", 540),
    ("acst", 570), ("acdt", 630), ("aest", 600), ("aedt", 660), ("nzst", 720), ("nzdt", 780),
    ("etc/utc", 0),
];

const HOUR_NS: i128 = 3_600_000_000_000;

/// Parses a date to nanoseconds since 1970. A date without a zone is read as UTC.
pub fn date(text: &str) -> Option<i128> {
    date_and_zone(text).map(|(ns, _)| ns)
}

/// Parses a date and time as people write them, to nanoseconds since the Unix epoch. One without a zone
/// is UTC, and one with an unknown zone is refused.
pub fn date_ns(text: &str) -> Option<u64> {
    let (ns, zone) = date_and_zone(text)?;
    u64::try_from(ns).ok().filter(|_| !matches!(zone, Zone::Unknown(_)))
}

/// The time zone of a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Zone<'a> {
    /// The UTC offset in nanoseconds.
    Offset(i128),
    /// A name that is unknown or has several meanings.
    Unknown(&'a str),
    Missing,
}

/// Like [`date`], and also returns the zone. A date without a known zone is read as UTC.
pub fn date_and_zone(text: &str) -> Option<(i128, Zone<'_>)> {
    let text = text.trim();
    if text.starts_with(GO_ZERO) {
        return Some((0, Zone::Offset(0)));
    }
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let colon = text.match_indices(':').map(|(at, _)| at);
    let colon = colon.into_iter().find(|at| *at > 0 && is_digit(at - 1) && is_digit(at + 1))?;
    let begin = text[..colon].trim_end_matches(|character: char| character.is_ascii_digit()).len();
    let rest = &text[begin..];
    let end = rest.find(|character: char| !matches!(character, '0'..='9' | ':' | '.' | ','));
    let (clock, rest) = rest.split_at(end.unwrap_or(rest.len()));
    let clock_ns = clock_ns(clock.trim_end_matches([',', '.']))?;
    let half = half_of_day(rest);
    let clock_ns = half.as_ref().map_or(clock_ns, |half| half.on_full_clock(clock_ns));
    let (zone, year) = zone_and_year(half.as_ref().map_or(rest, |half| half.rest));
    let offset_ns = if let Zone::Offset(offset_ns) = zone { offset_ns } else { 0 };
    let (year, month, day) = day(&text[..begin], year, half.is_some())?;
    let days = days_since_epoch(year, month, day).filter(|_| year >= 1970)?;
    Some((i128::from(days) * 24 * HOUR_NS + clock_ns - offset_ns, zone))
}

/// The `AM` or `PM` directly after a time of day.
struct Half<'a> {
    is_late: bool,
    rest: &'a str,
}

impl Half<'_> {
    fn on_full_clock(&self, clock_ns: i128) -> i128 {
        let noon = 12 * HOUR_NS;
        clock_ns % noon + if self.is_late { noon } else { 0 }
    }
}

fn half_of_day(tail: &str) -> Option<Half<'_>> {
    // Some formats use a non-breaking space here.
    let rest = tail.trim_start_matches([' ', '\u{a0}', '\u{202f}']);
    let words = [("am", false), ("pm", true), ("a.m.", false), ("p.m.", true)];
    words.into_iter().find_map(|(word, is_late)| {
        let (begin, tail) = rest.split_at_checked(word.len())?;
        let is_match = begin.eq_ignore_ascii_case(word);
        (is_match && !tail.starts_with(char::is_alphanumeric))
            .then_some(Half { is_late, rest: tail })
    })
}

/// Parses what follows the time of day: `Z`, `+02:00`, ` +0000 UTC`, ` GMT+0200 (Central European Summer
/// Time)`, or ` CEST 2026`, where C prints the year last.
fn zone_and_year(rest: &str) -> (Zone<'_>, Option<i64>) {
    let digits_at =
        |at: &usize| rest[at + 1..].starts_with(|character: char| character.is_ascii_digit());
    let sign = rest.find(['+', '-']).filter(digits_at);
    // Go prints its monotonic clock as `m=+0.012`.
    let sign = sign.filter(|at| !rest[..*at].ends_with('='));
    let is_name = |char: char| char.is_alphabetic() || matches!(char, '/' | '_');
    let name = rest.trim_start().trim_start_matches(['[', '(']);
    let name = &name[..name.find(|char| !is_name(char)).unwrap_or(name.len())];
    let zone = match sign {
        Some(at) => Zone::Offset(offset_ns(&rest[at..])),
        None if name.is_empty() => Zone::Missing,
        None => match ZONES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            Some((_, minutes)) => Zone::Offset(minutes * HOUR_NS / 60),
            None => Zone::Unknown(name),
        },
    };
    let mut words = rest.split_whitespace();
    let year = words.find(|word| word.len() == 4 && word.bytes().all(|byte| byte.is_ascii_digit()));
    (zone, year.and_then(|year| year.parse().ok()))
}

/// `+02:00`, `-0730`, `+2`
fn offset_ns(text: &str) -> i128 {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let part = text[1..].find(|character: char| !character.is_ascii_digit() && character != ':');
    let digits = text[1..][..part.unwrap_or(text.len() - 1)].replace(':', "");
    let number: i128 =
        digits.get(..digits.len().min(4)).and_then(|text| text.parse().ok()).unwrap_or(0);
    let minutes = if digits.len() > 2 { number / 100 * 60 + number % 100 } else { number * 60 };
    sign * minutes * HOUR_NS / 60
}

/// Parses the year, month and day before a time of day. `9/21` is unambiguous. An ambiguous date is
/// read day first, as in most of the world, unless the time has AM or PM.
fn day(text: &str, late_year: Option<i64>, has_halves: bool) -> Option<(i64, i64, i64)> {
    let text = text.trim_end_matches(['T', 't', '@', ' ', ',', '\u{a0}']);
    let (mut numbers, mut month) = (Vec::new(), None);
    for part in
        text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty())
    {
        let digits = part.trim_end_matches(|character: char| character.is_ascii_alphabetic());
        if let Ok(number) = digits.parse::<i64>() {
            numbers.push((number, digits.len()));
        } else {
            let begin = part.get(..3).unwrap_or_default();
            // A weekday name may precede it.
            month = month.or(MONTHS.iter().position(|name| begin.eq_ignore_ascii_case(name)));
        }
    }
    let full = |(year, digits): (i64, usize)| if digits == 2 { 2000 + year } else { year };
    if let Some(month) = month {
        let month = month as i64 + 1;
        return match (&numbers[..], late_year) {
            ([(day, _)], Some(year)) => Some((year, month, *day)),
            ([(year, 4), (day, _)], _) => Some((*year, month, *day)),
            ([(day, _), year], _) => Some((full(*year), month, *day)),
            _ => None,
        };
    }
    match numbers[..] {
        [(year, 4), (month, _), (day, _)] => Some((year, month, day)),
        [(one, _), (other, _), year] => {
            let is_month_first = other > 12 || has_halves && one <= 12;
            let (day, month) = if is_month_first { (other, one) } else { (one, other) };
            Some((full(year), month, day))
        }
        _ => None,
    }
}

/// Converts a date given as an array to nanoseconds since 1970. Accepts Java's
/// `[year, month, day, hour, minute, second, nanosecond]`, which omits trailing zeros, and
/// `[year, day of the year, hour, minute, second, nanosecond]` plus three offset components, from
/// Rust's `time` crate.
pub(crate) fn date_in_parts(parts: &[i64]) -> Option<i128> {
    let seconds = |hour: i64, minute: i64, second: i64| hour * 3_600 + minute * 60 + second;
    let (days, clock, zone_s) = match *parts {
        [
            year @ 1970..=2500,
            day @ 1..=366,
            ref clock @ ..,
            hour @ -23..=23,
            minute @ -59..=59,
            second @ -59..=59,
        ] if clock.len() == 4 => {
            (days_since_epoch(year, 1, 1)? + day - 1, clock, seconds(hour, minute, second))
        }
        [year @ 1970..=2500, month @ 1..=12, day @ 1..=31, ref clock @ ..]
            if (2..=4).contains(&clock.len()) =>
        {
            (days_since_epoch(year, month, day)?, clock, 0)
        }
        _ => return None,
    };
    let part = |at: usize, end: i64| {
        Some(clock.get(at).copied().unwrap_or(0)).filter(|part| (0..end).contains(part))
    };
    let whole_s = days * 86_400 + seconds(part(0, 24)?, part(1, 60)?, part(2, 61)?) - zone_s;
    Some(i128::from(whole_s) * 1_000_000_000 + i128::from(part(3, 1_000_000_000)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_date_formats_are_parsed() {
        let expected = 1_790_000_000_500_000_000;
        for text in [
            "2026-09-21T14:13:20.5Z",
            "2026-09-21T16:13:20.500+02:00",
            "2026-09-21 14:13:20,500",
            "2026-09-21 14:13:20.5 +0000 UTC",
            "2026-09-21 16:13:20.5 +0200 CEST m=+0.012",
            "2026/09/21 14:13:20.500",
            "9/21/2026, 2:13:20.500 PM",
            "21/09/2026 14:13:20.500",
            "21.09.2026 14:13:20,500",
            "Sep 21, 2026 @ 14:13:20.500",
            "Sep 21, 2026, 2:13:20.500\u{202f}PM",
            "Mon, 21 Sep 2026 14:13:20.500 GMT",
            "Mon Sep 21 2026 16:13:20.500 GMT+0200 (Central European Summer Time)",
            "Mon Sep 21 14:13:20.500 UTC 2026",
            "21-Sep-26 07:13:20.500 PDT",
            "September 21st, 2026 14:13:20.500",
        ] {
            assert_eq!(date(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn am_pm_implies_month_first() {
        let of = |text: &str| date(text).map(|ns| ns / HOUR_NS);
        assert_eq!(of("1/2/2026 12:00:00 AM"), of("2026-01-02 00:00:00"));
        assert_eq!(of("1/2/2026 12:00:00 PM"), of("2026-01-02 12:00:00"));
        assert_eq!(of("1/2/2026 12:00:00"), of("2026-02-01 12:00:00"));
    }

    #[test]
    fn invalid_dates_are_rejected() {
        for text in ["soon", "14:13:20", "GET 14:13:20", "2026-13-01T00:00:00Z", "2026-09-21", "::"]
        {
            assert_eq!(date(text), None, "{text}");
        }
        assert_eq!(date("0001-01-01T00:00:00Z"), Some(0));
    }
}
