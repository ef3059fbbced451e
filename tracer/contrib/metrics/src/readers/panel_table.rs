//! Finds the table in the CSV export of a Grafana panel, also after a spreadsheet has saved it again.

use raftlens_formats::internal::delimited;
use raftlens_formats::internal::format::{Notices, SkipCounts, date};
use raftlens_vendors::generic::ColumnFormats;

use crate::readers::{Row, Samples, is_value};

const SEPARATORS: [u8; 3] = *b",;\t";
/// The header is among this many lines; a title or the line `sep=;` may be above it.
const HEADER_LINES: usize = 5;
/// A column with one of these words is a field of spans.
const SPAN_WORDS: [&str; 5] = ["duration", "elapsed", "latency", "span", "trace"];

/// A table with one column of times.
struct ReaderTable<'a> {
    separator: u8,
    /// The index of the column of times, and the titles of the others.
    time_column: usize,
    titles: Vec<String>,
    /// The lines below the header.
    lines: std::str::Lines<'a>,
}

impl<'a> ReaderTable<'a> {
    fn find(text: &'a str) -> Option<ReaderTable<'a>> {
        let mut lines = text.lines();
        for _ in 0..HEADER_LINES {
            let line = lines.next()?;
            for separator in SEPARATORS {
                let mut titles = delimited::cells(line.as_bytes(), separator);
                let time =
                    titles.iter().position(|title| title.trim().eq_ignore_ascii_case("time"));
                if let Some(time_column) = time.filter(|_| titles.len() > 1) {
                    titles.remove(time_column);
                    return Some(ReaderTable { separator, time_column, titles, lines });
                }
            }
        }
        None
    }

    /// Returns the time of each row as it is written, with the other cells.
    fn rows(&self) -> impl Iterator<Item = (String, Vec<String>)> {
        let rows = self.lines.clone().map(|line| delimited::cells(line.as_bytes(), self.separator));
        rows.filter(|cells| cells.iter().any(|cell| !cell.trim().is_empty())).map(|mut cells| {
            let has_time = self.time_column < cells.len();
            let time = if has_time { cells.remove(self.time_column) } else { String::new() };

            // Other separators come from locales with a decimal comma.
            let comma = if self.separator == b',' { "" } else { "." };
            (time, cells.iter().map(|cell| cell.replace(',', comma)).collect())
        })
    }
}

/// Returns a time in milliseconds since the Unix epoch. One without a zone is UTC.
fn time_ms(cell: &str) -> Option<u64> {
    let cell = cell.trim();
    match cell.parse::<u64>() {
        Ok(ms) if cell.len() == "1700000000000".len() => Some(ms),
        _ => u64::try_from(date(cell)? / 1_000_000).ok(),
    }
}

/// Returns whether the input is a table of times and numbers.
pub(crate) fn is_panel(prefix: &[u8]) -> bool {
    /// The number of rows that are tested.
    const ROWS: usize = 3;

    // Most inputs are JSON, whose lines may be very long.
    if prefix.trim_ascii_start().starts_with(b"{") || prefix.trim_ascii_start().starts_with(b"[") {
        return false;
    }
    let text = String::from_utf8_lossy(prefix);
    let Some(table) = ReaderTable::find(&text) else { return false };

    let is_of_spans = |title: &String| {
        let title = title.to_lowercase();
        !title.contains(['{', ':']) && SPAN_WORDS.iter().any(|word| title.starts_with(word))
    };
    let is_numeric = |(time, cells): &(String, Vec<String>)| {
        time_ms(time).is_some() && cells.iter().all(|cell| is_value(cell))
    };

    let rows: Vec<_> = table.rows().take(ROWS).collect();
    !table.titles.iter().any(is_of_spans) && rows.len() == ROWS && rows.iter().all(is_numeric)
}

/// Adds a panel to `samples`. Rows without a time, and dates with two readings, go to `notices`.
pub(super) fn read(text: &str, samples: &mut Samples, notices: &mut Notices) {
    let Some(table) = ReaderTable::find(text) else { return };

    // Only another row can tell whether `3/4/2026` has the day or the month first.
    let mut formats = ColumnFormats::for_table(table.separator, &["Time".to_owned()]);
    for (time, _) in table.rows() {
        formats.observe_row(&[time]);
    }

    let (mut rows, mut skipped) = (Vec::new(), 0);
    for (mut time, cells) in table.rows() {
        formats.normalize_row(std::slice::from_mut(&mut time), notices);
        match time_ms(&time) {
            Some(time_ms) => rows.push(Row { time_ms, cells }),
            None => skipped += 1,
        }
    }

    notices.add_skipped(SkipCounts { skipped, ..SkipCounts::default() });
    samples.add_panel(&table.titles, &rows);
}
