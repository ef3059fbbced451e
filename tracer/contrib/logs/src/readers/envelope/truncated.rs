//! Detects logs whose lines were cut at a fixed width, by a pager, a terminal or `cut`.
//!
//! A line that was cut before its message looks like any line that does not matter, so the readers
//! cannot notice it. The distribution of line lengths shows it: several lines have exactly the
//! maximum length, and they end with a pager's mark, inside a JSON object, or at arbitrary places.

use std::collections::BTreeSet;

use super::wrapped::{MIN_WIDTH, begins_record, has_open_object, sample_lines, width};

/// Truncation marks of `less -S`, `journalctl`, editors and web consoles.
const MARKS: [&str; 4] = [">", "\u{2026}", "...", "$"];

/// Without a mark, lines count as cut if 1/N of all lines, or this many, have the maximum width.
const MIN_SHARE_DIVISOR: usize = 8;
const MIN_LINES: usize = 10;

/// Returns the width in characters at which the lines of a log were cut, if they were.
pub(crate) fn truncation_width(prefix: &[u8]) -> Option<usize> {
    let lines = sample_lines(prefix);
    let max_width = lines.iter().map(|line| width(line)).max().filter(|max| *max >= MIN_WIDTH)?;
    let at_max = || (0..lines.len()).filter(|index| width(&lines[*index]) == max_width);
    let longest: Vec<&str> = at_max().map(|index| &*lines[index]).collect();
    let is_marked = MARKS.iter().any(|mark| longest.iter().all(|line| line.ends_with(mark)));
    // A line that goes on in the next one is wrapped. SQL follows the last field of a statement.
    let has_next_record = |index: &usize| {
        lines
            .get(index + 1)
            .is_none_or(|next| begins_record(next) || next.trim_end().ends_with(';'))
    };
    let is_wrapped = 4 * at_max().filter(has_next_record).count() < 3 * longest.len();
    let is_open = longest.iter().all(|line| has_open_object(line));
    // In a log of some length, a few intact lines share the maximum by chance.
    let is_frequent =
        longest.len() * MIN_SHARE_DIVISOR >= lines.len() || longest.len() >= MIN_LINES;
    let is_unmarked = !is_wrapped && (is_open || is_frequent && end_at_arbitrary_places(&longest));
    (longest.len() >= 2 && (is_marked || is_unmarked)).then_some(max_width)
}

/// Returns whether the ends differ in their punctuation. Intact lines of equal length come from one
/// format string or are rows of a table.
fn end_at_arbitrary_places(lines: &[&str]) -> bool {
    let punctuation = |line: &&str| -> String {
        let end = line.chars().rev().take(12);
        end.map(|char| if char.is_alphanumeric() { 'a' } else { char }).collect()
    };
    // A sample of a metrics dump ends with its labels and a number.
    let is_sample =
        |line: &str| line.rsplit_once("} ").is_some_and(|(_, value)| value.parse::<f64>().is_ok());
    let closed = lines
        .iter()
        .filter(|line| line.ends_with(['|', '+', ';', '}', ']', ')', '"']) || is_sample(line));
    lines.len() >= 3
        && 2 * closed.count() < lines.len()
        && lines.iter().map(punctuation).collect::<BTreeSet<_>>().len() > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_of_equal_length_are_not_truncated() {
        let sample = |(bound, count)| {
            format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{bound}\"}} {count}\n")
        };
        let dump = [("0.001", 7), ("0.25", 70), ("2.5", 700)].map(sample).concat();
        assert_eq!(truncation_width(dump.repeat(4).as_bytes()), None);
    }

    #[test]
    fn a_few_lines_may_share_the_maximum_width() {
        let line = |text: &str| format!("2026-01-01T00:00:00Z [INFO] raft: {text}\n");
        let longest = ["peer=10.0.0.1 next=1", "peer=10.0.0.2 next=1", "some other words end"]
            .map(line)
            .concat();
        assert_eq!(truncation_width(longest.as_bytes()), Some(54));
        assert_eq!(truncation_width((line("short").repeat(30) + &longest).as_bytes()), None);
    }
}
