//! Timestamps in the queries to backends.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub const SECOND_NS: u64 = 1_000_000_000;
/// Allowance for clock skew, in nanoseconds: the traced host's clock may be ahead of ours.
pub const CLOCK_TOLERANCE_NS: u64 = 60 * SECOND_NS;

/// Converts a duration to nanoseconds, saturating.
pub fn ns(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Converts a time to nanoseconds since the Unix epoch.
pub(super) fn epoch_ns(time: SystemTime) -> u64 {
    ns(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// Formats a timestamp as RFC 3339 in UTC, with nanoseconds.
pub fn rfc3339(epoch_ns: u64) -> String {
    // Every `u64` of nanoseconds is in jiff's range.
    format!("{:.9}", jiff::Timestamp::from_nanosecond(epoch_ns.into()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_handle_leap_years() {
        for (epoch_s, expected) in [
            (0, "1970-01-01T00:00:00.000000007Z"),
            (951_782_399, "2000-02-28T23:59:59.000000007Z"),
            (951_782_400, "2000-02-29T00:00:00.000000007Z"),
            (978_307_200, "2001-01-01T00:00:00.000000007Z"),
            (4_107_542_399, "2100-02-28T23:59:59.000000007Z"),
            (4_107_542_400, "2100-03-01T00:00:00.000000007Z"),
        ] {
            assert_eq!(rfc3339(epoch_s * 1_000_000_000 + 7), expected);
        }
    }
}
