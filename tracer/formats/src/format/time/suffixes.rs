//! Parses what follows the seconds of a time: a fraction, `AM` or `PM`, and a time zone.
//!
//! Each parser returns its value and the rest of the bytes.

use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use crate::format::parse::number::digits;

/// Time zone abbreviations with their UTC offsets in minutes, after the IANA database. Those in wide
/// use for several zones (AST, BST, CST, GST, IST) are missing on purpose.
#[rustfmt::skip]
const ABBREVIATIONS: [(&str, i32); 41] = [
    ("z", 0), ("ut", 0), ("utc", 0), ("gmt", 0),
    ("hst", -600), ("akst", -540), ("akdt", -480), ("pst", -480), ("pdt", -420), ("mst", -420),
    ("mdt", -360), ("cdt", -300), ("est", -300), ("edt", -240), ("nst", -210), ("ndt", -150),
    ("brt", -180), ("wet", 0), ("west", 60), ("wat", 60), ("cet", 60), ("cest", 120), ("eet", 120),
    ("eest", 180), ("cat", 120), ("sast", 120), ("eat", 180), ("msk", 180), ("pkt", 300),
    ("wib", 420), ("hkt", 480), ("sgt", 480), ("awst", 480), ("jst", 540), ("kst", 540),
    ("acst", 570), ("acdt", 630), ("aest", 600), ("aedt", 660), ("nzst", 720), ("nzdt", 780),
];

/// The signs of a UTC offset. Word processors and some locales write U+2212 or an en dash.
const SIGNS: [(&str, i32); 4] = [("+", 1), ("-", -1), ("\u{2212}", -1), ("\u{2013}", -1)];
/// The hours of the largest UTC offset, that of Kiribati.
const MAX_OFFSET_HOURS: u64 = 14;

/// A fraction of a second.
#[derive(Clone, Copy)]
pub(super) struct Fraction {
    pub(super) ns: u64,
    /// The value of its last digit, in nanoseconds.
    pub(super) resolution_ns: u64,
}

pub(super) fn count_digits(bytes: &[u8]) -> usize {
    bytes.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// Parses one of the `separators` and the digits after it. Those beyond nanoseconds are dropped.
pub(super) fn fraction<'a>(bytes: &'a [u8], separators: &[u8]) -> Option<(Fraction, &'a [u8])> {
    let (separator, rest) = bytes.split_first().filter(|(first, _)| separators.contains(first))?;
    let (number, rest) = rest.split_at(count_digits(rest));

    // SQL Server's `:5` is five milliseconds, and ` 2026` is a year. Only a full unit is unambiguous.
    if !b".,".contains(separator) && !matches!(number.len(), 3 | 6 | 7 | 9) {
        return None;
    }

    let significant = number.get(..number.len().clamp(1, 9))?;
    let resolution_ns = 10_u64.pow(9 - significant.len() as u32);
    Some((Fraction { ns: digits(significant)? * resolution_ns, resolution_ns }, rest))
}

/// Parses `AM`, `pm` or `p.m.`, and returns `time` on the 24-hour clock.
pub(super) fn meridiem(time: DateTime, bytes: &[u8]) -> Option<(DateTime, &[u8])> {
    let (half, rest) = match bytes {
        [half, b'.', b'm' | b'M', b'.', rest @ ..] | [half, b'm' | b'M', rest @ ..] => (half, rest),
        _ => return None,
    };
    if rest.first().is_some_and(u8::is_ascii_alphabetic) {
        return None;
    }

    let hour = match half.to_ascii_lowercase() {
        b'a' if time.hour() <= 12 => time.hour() % 12,
        b'p' => time.hour() % 12 + 12,
        _ => return None,
    };
    Some((time.with().hour(hour).build().ok()?, rest))
}

/// Returns the sign of a UTC offset, and what follows it.
pub(super) fn sign(bytes: &[u8]) -> Option<(i32, &[u8])> {
    SIGNS.iter().find_map(|(text, sign)| Some((*sign, bytes.strip_prefix(text.as_bytes())?)))
}

/// Parses `+02:00`, `-0730`, `+530` or `+2`. jiff's `%z` takes only two-digit hours and ASCII signs.
pub(super) fn offset(bytes: &[u8]) -> Option<(Offset, &[u8])> {
    let (sign, bytes) = sign(bytes)?;
    let (number, rest) = bytes.split_at(count_digits(bytes));

    let (hours, minutes, rest) = match (number.len(), rest) {
        (1 | 2, [b':', after @ ..]) if count_digits(after) == 2 => {
            (number, &after[..2], &after[2..])
        }
        (1 | 2, _) => (number, &b"0"[..], rest),
        (length @ (3 | 4), _) => (&number[..length - 2], &number[length - 2..], rest),
        _ => return None,
    };
    let (hours, minutes) = (digits(hours)?, digits(minutes)?);

    // Every zone is a whole number of quarter hours from UTC, so `-123` is something else.
    if hours > MAX_OFFSET_HOURS || !matches!(minutes, 0 | 15 | 30 | 45) {
        return None;
    }
    Some((Offset::from_seconds(sign * (hours * 3_600 + minutes * 60) as i32).ok()?, rest))
}

/// Splits off what may be the name of a zone: `CEST`, `America/Port-au-Prince`, `Etc/GMT+8`.
pub(super) fn zone_name(bytes: &[u8]) -> (&[u8], &[u8]) {
    let letters = bytes.iter().take_while(|byte| byte.is_ascii_alphabetic()).count();
    if letters == 0 || bytes.get(letters) != Some(&b'/') {
        return bytes.split_at(letters);
    }

    let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || b"/_+-".contains(byte);
    bytes.split_at(bytes.iter().take_while(is_in_name).count())
}

/// Returns the zone with this abbreviation or IANA name. The database is part of the program, so the
/// result does not depend on the machine.
pub(super) fn named_zone(name: &[u8]) -> Option<TimeZone> {
    if name.contains(&b'/') {
        return TimeZoneDatabase::bundled().get(str::from_utf8(name).ok()?).ok();
    }

    let is_named = |(known, _): &&(&str, i32)| known.as_bytes().eq_ignore_ascii_case(name);
    let (_, minutes) = ABBREVIATIONS.iter().find(is_named)?;
    Some(TimeZone::fixed(Offset::from_seconds(minutes * 60).ok()?))
}
