//! The calls of jiff that the parsers of dates and of log timestamps share.

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::Offset;

const DAY_S: i64 = 86_400;

/// Parses the start of `text` with the first `strptime` pattern that fits, and returns the length too.
pub(crate) fn parse_prefix(patterns: &[&str], text: &[u8]) -> Option<(BrokenDownTime, usize)> {
    patterns.iter().find_map(|pattern| BrokenDownTime::parse_prefix(pattern, text).ok())
}

/// Returns the nanoseconds since midnight.
pub(crate) fn time_of_day_ns(parsed: &BrokenDownTime) -> Option<u64> {
    let since_midnight = parsed.to_time().ok()?.duration_since(Time::midnight());
    since_midnight.as_nanos().try_into().ok()
}

/// Returns the days from 1970-01-01 to a Gregorian date, or `None` if a number is out of range.
///
/// A day beyond the end of its month counts into the next one. Logs without a year need that for
/// 29 February, since the assumed year may not be a leap year.
pub(crate) fn days_since_epoch(year: i64, month: i64, day: i64) -> Option<i64> {
    let first = Date::new(year.try_into().ok()?, month.try_into().ok()?, 1).ok()?;
    let days = first.duration_since(Date::constant(1970, 1, 1)).as_secs() / DAY_S;
    (1..=31).contains(&day).then(|| days + day - 1)
}

/// Returns the UTC year of a timestamp in nanoseconds since the Unix epoch.
pub fn year_of(ns: u64) -> Option<u64> {
    let timestamp = Timestamp::from_nanosecond(ns.into()).ok()?;
    Offset::UTC.to_datetime(timestamp).year().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leap_days_count_and_overflow_into_march() {
        assert_eq!(days_since_epoch(1970, 1, 1), Some(0));
        assert_eq!(days_since_epoch(2024, 2, 29), Some(19_782));
        assert_eq!(days_since_epoch(2023, 2, 29), days_since_epoch(2023, 3, 1));
        for (year, month, day) in [(2024, 13, 1), (2024, 1, 0), (2024, 1, i64::MAX), (10_000, 1, 1)]
        {
            assert_eq!(days_since_epoch(year, month, day), None);
        }
        assert_eq!(year_of(1_704_067_199_999_999_999), Some(2023));
        assert_eq!(year_of(1_704_067_200_000_000_000), Some(2024));
    }
}
