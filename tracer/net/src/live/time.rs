//! Timestamp formatting for Jaeger's APIs.

/// Formats a timestamp as RFC 3339 in UTC, with nanoseconds.
pub(super) fn rfc3339(epoch_ns: u64) -> String {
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
