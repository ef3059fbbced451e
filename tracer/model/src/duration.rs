//! Parses and formats human-readable durations: `90s`, `15m`, `1.5ms`.

use std::time::Duration;

const NS_PER_S: u64 = 1_000_000_000;

/// Duration units and their length in nanoseconds.
const UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("ms", 1_000_000),
    ("s", NS_PER_S),
    ("m", 60 * NS_PER_S),
    ("h", 3_600 * NS_PER_S),
    ("d", 86_400 * NS_PER_S),
];

/// Parses a number with the unit `ns`, `us`, `ms`, `s`, `m`, `h` or `d`, such as `90s` or `1.5ms`.
/// Returns `None` if the text is malformed or out of range.
///
/// ```
/// # use raftlens_model::internal::duration::parse_duration;
/// assert_eq!(parse_duration("1.5ms").map(|time| time.as_micros()), Some(1_500));
/// assert_eq!(parse_duration("90"), None);
/// ```
pub fn parse_duration(text: &str) -> Option<Duration> {
    let digits = text.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b'.').count();
    let (number, unit) = text.split_at(digits);
    let (_, unit_ns) = UNITS.iter().find(|(name, _)| *name == unit)?;
    let number: f64 = number.parse().ok()?;
    let seconds = number * *unit_ns as f64 / NS_PER_S as f64;
    Duration::try_from_secs_f64(seconds).ok()
}

/// Formats nanoseconds with three significant digits: `850 ns`, `12.3 µs`, `1.04 ms`.
///
/// ```
/// # use raftlens_model::internal::duration::write_duration;
/// assert_eq!(write_duration(12_345), "12.3 µs");
/// ```
pub fn write_duration(nanoseconds: u64) -> String {
    let (unit, size) = match nanoseconds {
        0..1_000 => return format!("{nanoseconds} ns"),
        // A value that rounds to 1000 takes the next unit.
        1_000..999_500 => ("µs", 1e3),
        999_500..999_500_000 => ("ms", 1e6),
        _ => ("s", 1e9),
    };
    let number = nanoseconds as f64 / size;
    let digits = if number < 9.995 {
        2
    } else if number < 99.95 {
        1
    } else {
        0
    };
    format!("{number:.digits$} {unit}")
}

/// Parses a duration as PromQL writes it, such as `1h30m` or `1w`.
pub fn parse_lookback(mut text: &str) -> Option<Duration> {
    const DAYS: [(&str, u32); 3] = [("d", 1), ("w", 7), ("y", 365)];

    let mut total = None;
    while !text.is_empty() {
        let unit_at = text.find(char::is_alphabetic)?;
        let end = text[unit_at..]
            .find(|next: char| next.is_ascii_digit())
            .map_or(text.len(), |at| unit_at + at);
        let (part, rest) = text.split_at(end);

        let length = match DAYS.iter().find(|(unit, _)| *unit == &part[unit_at..]) {
            Some((_, days)) => {
                parse_duration(&format!("{}h", &part[..unit_at]))?.checked_mul(24 * days)?
            }
            None => parse_duration(part)?,
        };
        (total, text) = (Some(length.checked_add(total.unwrap_or_default())?), rest);
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_duration_has_the_unit_that_fits() {
        let written = [0, 999, 1_000, 12_345, 999_400, 1_040_000, 17_486_500, 2_000_000_000];
        let texts =
            ["0 ns", "999 ns", "1.00 µs", "12.3 µs", "999 µs", "1.04 ms", "17.5 ms", "2.00 s"];
        assert_eq!(written.map(write_duration), texts);
        assert_eq!([999_600, 999_600_000].map(write_duration), ["1.00 ms", "1.00 s"]);
    }

    #[test]
    fn a_duration_is_a_number_with_a_unit() {
        assert_eq!(parse_duration("90s"), Some(Duration::from_secs(90)));
        assert_eq!(parse_duration("1.5ms"), Some(Duration::from_micros(1_500)));
        assert_eq!(parse_duration("2d"), Some(Duration::from_secs(172_800)));
        assert_eq!(parse_duration("500µs"), Some(Duration::from_micros(500)));
        for wrong in ["", "s", "5", "-1s", "1h30m", "1..2s", "1e400s", "5 s"] {
            assert_eq!(parse_duration(wrong), None, "{wrong}");
        }
    }
}
