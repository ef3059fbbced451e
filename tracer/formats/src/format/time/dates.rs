//! Parses the dates of programs, databases, dashboards and spreadsheets, with jiff's `strptime`.
//!
//! A date is an optional weekday, a day, a time of day, and then a time zone and, in C's format, the year.
//! It is parsed whole, or refused.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{Offset, TimeZone};

use super::suffixes;
use crate::calendar::{epoch_ns, parse_prefix};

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
const TIMES: [&str; 2] = ["%H:%M:%S", "%H:%M"];

/// The last digits of the first year with traces (see [`FIRST_NS`](super::FIRST_NS)), and of the first year
/// of the recent ones that people analyze.
const FIRST_YEAR: u32 = 10;
const RECENT_YEAR: u32 = 24;

/// A parsed date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParsedDate {
    /// Nanoseconds since the Unix epoch.
    pub ns: i128,
    /// Whether it states its zone. Otherwise it is read as UTC.
    pub has_zone: bool,
}

/// Parses a date to nanoseconds since 1970. A date without a zone is read as UTC.
pub fn date(text: &str) -> Option<i128> {
    parse_date(text).map(|date| date.ns)
}

/// Parses a date and time as people write them, to nanoseconds since the Unix epoch. One without a zone
/// is UTC, and one with an unknown zone is refused.
pub fn date_ns(text: &str) -> Option<u64> {
    u64::try_from(date(text)?).ok()
}

/// Like [`date`], and also returns whether it has a zone.
pub fn parse_date(text: &str) -> Option<ParsedDate> {
    let (date, rest) = split_date(text, None)?;
    rest.trim_start_matches(']').is_empty().then_some(date)
}

/// Parses the date at the start of `text`, and returns what follows it. `default_year` is for a date
/// without one.
pub(crate) fn split_date(text: &str, default_year: Option<i16>) -> Option<(ParsedDate, &str)> {
    let text = text.trim();
    if text.starts_with(GO_ZERO) {
        return Some((ParsedDate { ns: 0, has_zone: true }, ""));
    }

    // The hour has one or two digits before the first colon.
    let (before, _) = text.split_once(':')?;
    let (day, rest) = text.split_at(before.trim_end_matches(|it: char| it.is_ascii_digit()).len());
    let (time, rest) = time_of_day(rest)?;

    let on_any_day = Date::ZERO.to_datetime(time);
    let meridiem = suffixes::meridiem(on_any_day, rest.trim_start().as_bytes());
    let (time, rest) = meridiem.map_or((time, rest), |(at, after)| (at.time(), tail(text, after)));

    let day = parse_day(day, meridiem.is_some())?;
    let mut ending = Ending { year: day.year(), zone: None };
    let rest = ending.read(rest);

    let year = ending.year.or(default_year).filter(|year| *year >= 1970)?;
    let local = Date::new(year, day.month()?, day.day()?).ok()?.to_datetime(time);
    let ns = epoch_ns(local, ending.zone.as_ref().unwrap_or(&TimeZone::UTC))?;
    Some((ParsedDate { ns, has_zone: ending.zone.is_some() }, rest))
}

/// Returns the end of `text` that has these bytes.
fn tail<'a>(text: &'a str, bytes: &[u8]) -> &'a str {
    &text[text.len() - bytes.len()..]
}

/// Whether a numeric day whose last number has two digits may as well begin with its year.
///
/// With dashes, `26-03-21` is as common as `21-03-26`. With slashes or dots the year is usually last, unless
/// only the first number is a recent year: `26/03/12`.
pub fn is_year_ambiguous([first, middle, last]: [u32; 3], separator: char) -> bool {
    let is_date = first >= FIRST_YEAR && (1..=12).contains(&middle) && (1..=31).contains(&last);
    is_date && (separator == '-' || first >= RECENT_YEAR && last < RECENT_YEAR)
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
    let (usual, other) =
        if has_meridiem { (MONTH_FIRST, DAY_FIRST) } else { (DAY_FIRST, MONTH_FIRST) };
    let has_month_name = text.contains(char::is_alphabetic);
    let mut day = if has_month_name {
        parse(&NAMED_MONTH, &without_ordinal(text))?
    } else {
        parse(&usual, text).or_else(|| parse(&other, text))?
    };

    let Some(short_year @ 0..100) = day.year() else { return Some(day) };
    if !has_month_name {
        let separator = text.chars().find(|it| !it.is_ascii_digit())?;
        let numbers = Vec::from_iter(text.split(separator).filter_map(|it| it.trim().parse().ok()));
        if is_year_ambiguous(numbers.try_into().ok()?, separator) {
            return None;
        }
    }

    day.set_year(Some(2000 + short_year)).ok()?;
    Some(day)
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

/// Parses a time of day, and returns what follows it.
fn time_of_day(text: &str) -> Option<(Time, &str)> {
    let (parsed, length) = parse_prefix(&TIMES, text.as_bytes())?;
    let (time, rest) = (parsed.to_time().ok()?, &text[length..]);

    match suffixes::fraction(rest.as_bytes(), b".,: ").filter(|_| parsed.second().is_some()) {
        Some((fraction, after)) => {
            let time = time.with().subsec_nanosecond(fraction.ns.try_into().ok()?).build().ok()?;
            Some((time, tail(text, after)))
        }
        None => Some((time, rest)),
    }
}

/// What follows the time of day: `Z`, `+02:00[Europe/Paris]`, ` +0000 UTC m=+0.01`, ` CEST 2026`, or
/// ` GMT+0200 (Central European Summer Time)`.
struct Ending {
    year: Option<i16>,
    zone: Option<TimeZone>,
}

impl Ending {
    /// Reads the parts that start `text`, and returns the rest.
    fn read<'a>(&mut self, mut text: &'a str) -> &'a str {
        while let Some(rest) = self.read_part(text.trim_start().trim_start_matches(", ")) {
            text = rest;
        }
        text
    }

    fn read_part<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        // Go prints its monotonic clock last.
        if let Some(clock) = text.strip_prefix("m=") {
            return Some(
                clock.trim_start_matches(|it: char| it.is_ascii_digit() || "+-.".contains(it)),
            );
        }

        if self.year.is_none()
            && let Some((year, rest)) = text.split_at_checked(4)
            && year.bytes().all(|byte| byte.is_ascii_digit())
        {
            self.year = four_digits(year);
            return Some(rest);
        }

        let closing = if text.starts_with('(') { ')' } else { ']' };
        if let Some((inside, rest)) =
            text.strip_prefix(['(', '[']).and_then(|it| it.split_once(closing))
        {
            return (self.zone.is_some() || self.read_zone(inside) == Some("")).then_some(rest);
        }
        self.read_zone(text)
    }

    fn read_zone<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        let (name, after_name) = suffixes::zone_name(text.as_bytes());
        let is_from_utc =
            ["", "UTC", "GMT"].iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()));

        // An offset is exact, so it wins over a name on either side. Go writes it twice for some zones.
        if let Some((offset, rest)) = suffixes::offset(after_name).filter(|_| is_from_utc) {
            self.zone = Some(TimeZone::fixed(offset));
            let rest = tail(text, rest);
            return Some(rest.strip_prefix(":00").unwrap_or(rest));
        }

        let is_label =
            name.first().is_some_and(u8::is_ascii_uppercase) && !matches!(name, b"AM" | b"PM");
        let has_offset = || suffixes::offset(after_name.trim_ascii_start()).is_some();
        if self.zone.is_none() && !has_offset() {
            self.zone = Some(suffixes::named_zone(name)?);
        } else if !is_label {
            return None;
        }
        Some(tail(text, after_name))
    }
}

/// Converts a date given as an array to nanoseconds since 1970. Accepts Java's
/// `[year, month, day, hour, minute, second, nanosecond]`, which omits trailing zeros, and
/// `[year, day of the year, hour, minute, second, nanosecond]` plus three offset components, from
/// Rust's `time` crate.
pub(crate) fn date_in_parts(parts: &[i64]) -> Option<i128> {
    let (day, clock, offset_s) = match *parts {
        [
            year @ 1970..=2500,
            day,
            ref clock @ ..,
            hour @ -23..=23,
            minute @ -59..=59,
            second @ -59..=59,
        ] if clock.len() == 4 => {
            let first = Date::new(year as i16, 1, 1).ok()?;
            let day = first.with().day_of_year(day.try_into().ok()?).build().ok()?;
            (day, clock, hour * 3_600 + minute * 60 + second)
        }
        [year @ 1970..=2500, month @ 1..=12, day @ 1..=31, ref clock @ ..]
            if (2..=4).contains(&clock.len()) =>
        {
            (Date::new(year as i16, month as i8, day as i8).ok()?, clock, 0)
        }
        _ => return None,
    };

    let part = |at: usize| i8::try_from(clock.get(at).copied().unwrap_or(0)).ok();
    let nanosecond = clock.get(3).copied().unwrap_or(0).try_into().ok()?;
    let time = Time::new(part(0)?, part(1)?, part(2)?, nanosecond).ok()?;

    let zone = TimeZone::fixed(Offset::from_seconds(offset_s as i32).ok()?);
    epoch_ns(DateTime::from_parts(day, time), &zone)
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
            "21 Sep 2026 14:13:20:500",
            "Sep 21 2026  2:13:20:500PM",
            "2026-09-21 14:13:20 500",
            "2026-09-21 19:43:20.5 +530",
            "2026-09-21T09:13:20.5\u{2212}05:00",
            "2026-09-21 22:13:20.5 Asia/Shanghai",
            "2026-09-21 06:13:20.5 Etc/GMT+8",
            "2026-09-21T16:13:20.5[Europe/Paris]",
            "2026-09-21T16:13:20.5+02:00[Europe/Paris]",
            "2026-09-21 22:13:20.5 +0800 CST",
            "2026-09-21 22:13:20.5 CST +0800",
            "2026-09-21 22:13:20.5 +0800 China Standard Time",
            "2026-09-21 22:13:20.5 +0800 +08",
            "2026-09-21 22:13:20.5 (UTC+8)",
            "[21/09/26 14:13:20.5]",
            "09-21-26 14:13:20.5",
        ] {
            assert_eq!(date(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn am_pm_implies_month_first() {
        let of = |text: &str| date(text).unwrap();
        assert_eq!(of("1/2/2026 12:00:00 AM"), of("2026-01-02 00:00:00"));
        assert_eq!(of("1/2/2026 12:00:00 PM"), of("2026-01-02 12:00:00"));
        assert_eq!(of("1/2/2026 12:00:00"), of("2026-02-01 12:00:00"));
    }

    #[test]
    fn a_date_is_not_parsed_in_part() {
        for text in [
            "2026-02-31 10:00:00",
            "26-03-12 10:00:00",
            "26-03-21 10:00:00",
            "26/03/12 10:00:00",
            "26/09/21 10:00:00",
            "2026-03-12 10:00:00:5",
            "2026-03-12 10:00:00.123.456",
            "2026-03-12 10:00.5",
            "2026-03-12 10:00:00 +5.5",
            "2026-03-12 10:00:00 +99",
            "2026-03-12 10:00:00 CST",
            "2026-03-12 10:00:00 Mars/Olympus",
            "2026-03-12 13:00:00 AM",
            "2026-03-12 10:00:00 nachm.",
            "2026-10-25 02:30:00 Europe/Paris",
        ] {
            assert_eq!(date(text), None, "{text}");
        }
        assert_eq!(date_in_parts(&[2026, 2, 31, 10, 0]), None);
        assert_eq!(date_in_parts(&[2026, 366, 10, 0, 0, 0, 0, 0, 0]), None);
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
