//! The calls of jiff that the parsers of dates and of log timestamps share.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{Offset, TimeZone};

/// Parses the start of `text` with the first `strptime` pattern that fits, and returns the length too.
pub(crate) fn parse_prefix(patterns: &[&str], text: &[u8]) -> Option<(BrokenDownTime, usize)> {
    patterns.iter().find_map(|pattern| BrokenDownTime::parse_prefix(pattern, text).ok())
}

/// Converts a local time to nanoseconds since the Unix epoch. Returns `None` if a change of the zone's
/// clocks has skipped or repeated that time.
pub(crate) fn epoch_ns(time: DateTime, zone: &TimeZone) -> Option<i128> {
    Some(zone.to_ambiguous_timestamp(time).unambiguous().ok()?.as_nanosecond())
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
    fn a_year_begins_at_midnight_utc() {
        assert_eq!(year_of(1_704_067_199_999_999_999), Some(2023));
        assert_eq!(year_of(1_704_067_200_000_000_000), Some(2024));
    }
}
