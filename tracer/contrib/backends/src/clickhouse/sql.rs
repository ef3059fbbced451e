//! Builds ClickHouse SQL fragments: string literals, identifiers and time conditions.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_net::internal::live::time::rfc3339;

/// Quotes a string literal.
pub(crate) fn text(text: &str) -> String {
    format!("'{}'", text.replace('\\', r"\\").replace('\'', r"\'"))
}

/// Quotes a table or column name.
pub(crate) fn name(name: &str) -> String {
    format!("`{}`", name.replace('\\', r"\\").replace('`', r"\`"))
}

/// A comma-separated list of string literals.
pub(crate) fn texts<T: AsRef<str>>(all: impl IntoIterator<Item = T>) -> String {
    all.into_iter().map(|item| text(item.as_ref())).collect::<Vec<_>>().join(", ")
}

/// A `DateTime64` expression for a time in nanoseconds since the Unix epoch.
pub(crate) fn timestamp(epoch_ns: u64) -> String {
    let written = rfc3339(epoch_ns).replace('T', " ");
    format!("toDateTime64('{}', 9, 'UTC')", written.trim_end_matches('Z'))
}

/// Condition that a span starts in the time range.
pub(crate) fn starts_in(period_ns: &Range<u64>) -> String {
    let [from, until] = [period_ns.start, period_ns.end].map(timestamp);
    format!("Timestamp >= {from} AND Timestamp < {until}")
}

/// Condition that a span starts in any of the time ranges.
pub(crate) fn starts_in_any(periods_ns: &[Range<u64>]) -> String {
    let each: Vec<String> = periods_ns.iter().map(starts_in).collect();
    if each.is_empty() { "0".to_owned() } else { format!("({})", each.join(" OR ")) }
}

/// Maximum number of seconds listed individually; beyond it, ranges are merged to `PERIODS_MAX`.
const SECONDS_MAX: usize = 5_000;
const PERIODS_MAX: usize = 24;

/// Condition that a span starts in any second of many time ranges. It matches the table's sort key,
/// so it is a lookup instead of one comparison per range.
pub(super) fn starts_around(periods_ns: &[Range<u64>]) -> String {
    let mut seconds = BTreeSet::new();
    for period in periods_ns {
        let all = period.start / SECOND_NS..=period.end.saturating_sub(1) / SECOND_NS;
        seconds.extend(all.take(SECONDS_MAX + 1));
        if seconds.len() > SECONDS_MAX {
            return starts_in_any(&joined(periods_ns));
        }
    }
    let listed: Vec<String> = seconds.iter().map(ToString::to_string).collect();
    format!("toDateTime(Timestamp) IN ({})", listed.join(", "))
}

const SECOND_NS: u64 = 1_000_000_000;

/// Covers the ranges with fewer ranges by merging across the smallest gaps.
fn joined(periods: &[Range<u64>]) -> Vec<Range<u64>> {
    let mut periods = periods.to_vec();
    periods.sort_by_key(|period| period.start);
    let mut gaps: Vec<u64> =
        periods.windows(2).map(|two| two[1].start.saturating_sub(two[0].end)).collect();
    gaps.sort_by(|a, b| b.cmp(a));
    let least = gaps.get(PERIODS_MAX - 1).copied().unwrap_or(0);
    let mut joined: Vec<Range<u64>> = Vec::new();
    for next in periods {
        match joined.last_mut() {
            Some(last) if next.start.saturating_sub(last.end) <= least => {
                last.end = last.end.max(next.end);
            }
            _ => joined.push(next),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_and_identifiers_are_escaped() {
        assert_eq!(text(r"it's \' OR 1"), r"'it\'s \\\' OR 1'");
        assert_eq!(name("a`b"), r"`a\`b`");
        assert_eq!(texts(["a", "b"]), "'a', 'b'");
    }

    #[test]
    fn many_time_ranges_are_listed_or_merged() {
        let seconds = |from: u64, until: u64| from * SECOND_NS..until * SECOND_NS;
        let found = starts_around(&[seconds(5, 7), seconds(6, 8)]);
        assert_eq!(found, "toDateTime(Timestamp) IN (5, 6, 7)");
        let long: Vec<_> =
            (0..100).map(|index| seconds(index * 1_000, index * 1_000 + 500 + index)).collect();
        let condition = starts_around(&long);
        assert!(condition.matches(" OR ").count() < PERIODS_MAX, "{condition}");
        assert!(joined(&long).iter().any(|period| period.contains(&(50_400 * SECOND_NS))));
        assert_eq!(starts_in_any(&[]), "0");
    }

    #[test]
    fn timestamps_have_nanoseconds() {
        let at_ns = 1_790_000_000_000_000_001;
        assert_eq!(timestamp(at_ns), "toDateTime64('2026-09-21 14:13:20.000000001', 9, 'UTC')");
    }
}
