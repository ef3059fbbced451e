//! Parses the dates of programs, databases, dashboards and spreadsheets, with jiff's `strptime`.
//!
//! A date is an optional weekday, a day, a time of day, and then a time zone and, in C's format, the year.

use jiff::fmt::strtime::{BrokenDownTime, Meridiem};

use crate::calendar::{days_since_epoch, parse_prefix, time_of_day_ns};

/// Go's zero time, which means unset.
const GO_ZERO: &str = "0001-01-01T00:00:00";

/// The forms of a day that begins with its year.
const YEAR_FIRST: [&str; 6] =
    ["%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%Y-%b-%d", "%Y %b %d", "%Y. %m. %d."];
/// The forms with the name of the month. The last two are followed by the year after the time.
const NAMED_MONTH: [&str; 13] = [
    "%b %d, %Y",
    "%B %d, %Y",
    "%b %d %Y",
    "%B %d %Y",
    "%b. %d, %Y",
    "%d %b %Y",
    "%d %B %Y",
    "%d-%b-%Y",
    "%d/%b/%Y",
    "%d %b, %Y",
    "%d. %b %Y",
    "%b %d",
    "%d %b",
];
const DAY_FIRST: [&str; 3] = ["%d/%m/%Y", "%d.%m.%Y", "%d-%m-%Y"];
const MONTH_FIRST: [&str; 3] = ["%m/%d/%Y", "%m.%d.%Y", "%m-%d-%Y"];
const TIMES: [&str; 2] = ["%H:%M:%S%.f", "%H:%M"];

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

const MINUTE_NS: i128 = 60_000_000_000;
const HOUR_NS: i128 = 60 * MINUTE_NS;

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

    // The hour has one or two digits before the first colon.
    let (before, _) = text.split_once(':')?;
    let (day, rest) = text.split_at(before.trim_end_matches(|it: char| it.is_ascii_digit()).len());
    let (time_ns, rest) = time_of_day(rest)?;
    let (meridiem, rest) = meridiem(rest);
    let time_ns = match meridiem {
        Some(Meridiem::AM) => time_ns % (12 * HOUR_NS),
        Some(Meridiem::PM) => time_ns % (12 * HOUR_NS) + 12 * HOUR_NS,
        None => time_ns,
    };

    let day = parse_day(day, meridiem.is_some())?;
    let year = match day.year() {
        Some(short @ 0..100) => 2000 + short,
        Some(year) => year,
        None => rest.split_whitespace().find_map(four_digits)?,
    };
    let days = days_since_epoch(year.into(), day.month()?.into(), day.day()?.into())?;

    let zone = zone(rest);
    let offset_ns = if let Zone::Offset(offset_ns) = zone { offset_ns } else { 0 };
    (year >= 1970).then_some((i128::from(days) * 24 * HOUR_NS + time_ns - offset_ns, zone))
}

fn four_digits(word: &str) -> Option<i16> {
    word.parse().ok().filter(|year| (1000..10_000).contains(year))
}

/// Parses the text before the time of day. An ambiguous date is read day first, as in most of the world,
/// unless the time has AM or PM.
fn parse_day(text: &str, has_meridiem: bool) -> Option<BrokenDownTime> {
    let text = text.trim_start_matches('[').trim_end_matches(['T', 't', '@', ' ', ',', '\u{a0}']);
    let parse = |patterns: &[&str], text: &str| {
        patterns.iter().find_map(|pattern| BrokenDownTime::parse(pattern, text).ok())
    };
    if text.get(..4).and_then(four_digits).is_some() {
        return parse(&YEAR_FIRST, text);
    }

    let text = text.strip_suffix(" at").unwrap_or(text);
    let weekday = parse_prefix(&["%A", "%a"], text.as_bytes());
    let text = text[weekday.map_or(0, |(_, length)| length)..].trim_start_matches([',', ' ']);
    if text.contains(char::is_alphabetic) {
        return parse(&NAMED_MONTH, &without_ordinal(text));
    }

    let (usual, other) =
        if has_meridiem { (MONTH_FIRST, DAY_FIRST) } else { (DAY_FIRST, MONTH_FIRST) };
    parse(&usual, text).or_else(|| parse(&other, text))
}

/// Turns `21st` into `21`.
fn without_ordinal(text: &str) -> String {
    let follows_digit = |at: &usize| text[..*at].ends_with(|it: char| it.is_ascii_digit());
    let suffixes = ["st", "nd", "rd", "th"].into_iter().flat_map(|it| text.match_indices(it));
    match suffixes.map(|(at, _)| at).find(follows_digit) {
        Some(at) => [&text[..at], &text[at + 2..]].concat(),
        None => text.to_owned(),
    }
}

/// Parses a time of day to nanoseconds, and returns what follows it.
fn time_of_day(text: &str) -> Option<(i128, &str)> {
    // `%.f` takes no decimal comma.
    let (time, length) = parse_prefix(&TIMES, text.replacen(',', ".", 1).as_bytes())
        .filter(|(time, _)| time.second().is_some())
        .or_else(|| parse_prefix(&TIMES, text.as_bytes()))?;

    // Digits beyond nanoseconds are dropped.
    let rest = text[length..].trim_start_matches(|it: char| it.is_ascii_digit());
    Some((time_of_day_ns(&time)?.into(), rest))
}

/// Parses the `AM` or `PM` directly after a time of day, and returns what follows it.
fn meridiem(text: &str) -> (Option<Meridiem>, &str) {
    let word = text.trim_start();
    let (word, rest) = word.split_at(word.find([' ', ',', '+', '-']).unwrap_or(word.len()));
    match BrokenDownTime::parse("%p", word.replace('.', "")) {
        Ok(time) => (time.meridiem(), rest),
        Err(_) => (None, text),
    }
}

/// Parses what follows the time of day: `Z`, `+02:00`, ` +0000 UTC`, ` GMT+0200 (Central European Summer
/// Time)`, or ` CEST 2026`.
fn zone(text: &str) -> Zone<'_> {
    // Go prints its monotonic clock as `m=+0.012`.
    let sign = text.find(['+', '-']).filter(|at| !text[..*at].ends_with('='));
    if let Some(offset_ns) = sign.and_then(|at| offset_ns(&text[at..])) {
        return Zone::Offset(offset_ns);
    }

    let is_name = |char: char| char.is_alphabetic() || matches!(char, '/' | '_');
    let name = text.trim_start().trim_start_matches(['[', '(']);
    let name = &name[..name.find(|char| !is_name(char)).unwrap_or(name.len())];
    match ZONES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
        Some((_, minutes)) => Zone::Offset(minutes * MINUTE_NS),
        None if name.is_empty() => Zone::Missing,
        None => Zone::Unknown(name),
    }
}

/// Parses `+02:00`, `-0730` or `+2`.
fn offset_ns(text: &str) -> Option<i128> {
    let (sign, digits) = text.split_at_checked(1)?;
    let (offset, _) = parse_prefix(&["%H:%M", "%H%M", "%H"], digits.as_bytes())?;

    let ns = i128::from(time_of_day_ns(&offset)?);
    Some(if sign == "-" { -ns } else { ns })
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
