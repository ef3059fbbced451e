//! Reads the CSV export of a Grafana panel: a column of times, and one for each series.

use super::labels::{self, Labels};
use super::samples::Samples;
use super::table::{computed, named};
use crate::delimited;
use crate::logs::time::parse_timestamp;

/// The units of Grafana's formatted values, with their factors and whether they are of time.
const UNITS: [(&str, f64, bool); 9] = [
    ("", 1.0, false),
    ("%", 0.01, false),
    ("K", 1e3, false),
    ("ns", 1e-9, true),
    ("µs", 1e-6, true),
    ("us", 1e-6, true),
    ("ms", 1e-3, true),
    ("s", 1.0, true),
    ("min", 60.0, true),
];

/// A column with one of these words is a field of spans.
const SPAN_WORDS: [&str; 5] = ["duration", "elapsed", "latency", "span", "trace"];

/// The rows of a table after its header, which must begin with the time.
fn table(text: &str) -> Option<(Vec<String>, impl Iterator<Item = Vec<String>>)> {
    // "Download for Excel" adds a line that names the separator.
    let is_row = |line: &&str| !line.trim().is_empty() && !line.starts_with("sep=");
    let mut lines = text.lines().filter(is_row).peekable();

    let after_time = lines.peek()?.trim_start_matches('"').strip_prefix("Time")?;
    let separator =
        after_time.trim_start_matches('"').bytes().next().filter(|byte| b",;\t".contains(byte))?;
    let mut rows = lines.map(move |line| delimited::cells(line.as_bytes(), separator));
    Some((rows.next()?, rows))
}

/// Returns whether the input is a table of times and numbers.
pub(crate) fn is_panel(prefix: &[u8]) -> bool {
    /// The number of rows that are tested.
    const ROWS: usize = 3;

    if !["Time", "\"Time", "sep="].iter().any(|start| prefix.starts_with(start.as_bytes())) {
        return false;
    }
    let text = String::from_utf8_lossy(prefix);
    let Some((header, rows)) = table(&text) else { return false };

    let is_of_spans = |title: &String| {
        let title = title.to_lowercase();
        !title.contains(['{', ':']) && SPAN_WORDS.iter().any(|word| title.starts_with(word))
    };
    let is_numeric = |row: &Vec<String>| {
        let mut values = row.iter().skip(1).filter(|cell| !is_blank(cell));
        time_ms(row).is_some() && values.all(|cell| parse_value(cell).is_some())
    };

    let rows: Vec<_> = rows.take(ROWS).collect();
    !header.iter().any(is_of_spans) && rows.len() == ROWS && rows.iter().all(is_numeric)
}

fn is_blank(cell: &str) -> bool {
    ["", "null", "undefined", "NaN"].contains(&cell.trim())
}

/// Returns the time of a row in milliseconds since the Unix epoch. One without a zone is UTC.
fn time_ms(row: &[String]) -> Option<u64> {
    let cell = row.first()?.trim();
    match cell.parse::<u64>() {
        Ok(ms) if cell.len() == "1700000000000".len() => Some(ms),
        _ => Some(parse_timestamp(cell.as_bytes(), 1970)?.ns / 1_000_000),
    }
}

/// Parses a value such as `4.1 ms`, and returns it with whether it is a duration, in seconds.
fn parse_value(cell: &str) -> Option<(f64, bool)> {
    let number = cell.trim_end_matches(|character: char| !character.is_ascii_digit());
    let unit = cell[number.len()..].trim().trim_end_matches("/s");
    let number: f64 = number.trim().parse().ok()?;

    // Other units, such as `ops` or `MiB`, are kept as they are shown.
    let known = UNITS.iter().find(|(name, ..)| *name == unit);
    Some(known.map_or((number, false), |(_, factor, is_duration)| (number * factor, *is_duration)))
}

/// Splits a column's title into the labels of its target and the rest, such as `WAL fsync`.
fn parse_title(title: &str) -> (Labels, String) {
    if let Some((name, rest)) = title.split_once('{')
        && let Some((mut labels, _)) = labels::parse(rest)
    {
        let name = labels.remove("__name__").unwrap_or_else(|| name.trim().to_owned());
        return (labels, name);
    }

    // The member is the word with a port or, failing that, with a digit, other than a percentile.
    let words: Vec<&str> = title.split_whitespace().collect();
    let is_numbered = |word: &&str| {
        word.contains(|character: char| character.is_ascii_digit())
            && word.trim_matches(['p', 'P', '%']).parse::<f64>().is_err()
    };
    let member = words.iter().position(|word| word.contains(':') && is_numbered(word));
    let member = member.or_else(|| words.iter().position(is_numbered));

    let mut rest = words;
    let labels = member.map(|at| ("instance".to_owned(), rest.remove(at).to_owned()));
    (labels.into_iter().collect(), rest.join(" ").trim_matches([' ', '-']).to_owned())
}

impl Samples {
    /// Adds the columns of a panel. Returns the number of rows without a time.
    pub(crate) fn add_panel(&mut self, text: &str) -> usize {
        let Some((header, rows)) = table(text) else { return 0 };
        let mut columns: Vec<Option<usize>> = vec![None; header.len()];
        let mut skipped = 0;

        for row in rows {
            let Some(time_ms) = time_ms(&row) else {
                skipped += 1;
                continue;
            };
            for ((cell, title), series) in row.iter().zip(&header).zip(&mut columns).skip(1) {
                let Some((value, is_duration)) = parse_value(cell) else { continue };
                *series = series.or_else(|| self.series_of_column(title, is_duration));
                if let Some(series) = *series {
                    self.push(series, (time_ms, value));
                }
            }
        }
        skipped
    }

    fn series_of_column(&mut self, title: &str, is_duration: bool) -> Option<usize> {
        let (mut labels, legend) = parse_title(title);
        if named(&legend).is_some() {
            return self.series_named(&legend, labels);
        }

        labels.insert("__name__".to_owned(), title.to_owned());
        self.series_of(computed(is_duration), legend, labels)
    }
}
