//! Reads the columns of a Grafana panel: the member that each title names, and values with units.
//!
//! Grafana formats each value by itself, so `900 kB/s` may be followed by `45 MB/s`. The prefixes are
//! those of `valueFormats` in its package `grafana-data`.

use std::collections::BTreeSet;

use super::labels::{self, Labels};
use super::samples::Samples;
use super::table::{computed, named};

/// The units of time, in seconds.
const DURATIONS: [(&str, f64); 12] = [
    ("ns", 1e-9),
    ("µs", 1e-6),
    ("μs", 1e-6),
    ("us", 1e-6),
    ("ms", 1e-3),
    ("s", 1.0),
    ("min", 60.0),
    ("mins", 60.0),
    ("hour", 3_600.0),
    ("hours", 3_600.0),
    ("day", 86_400.0),
    ("days", 86_400.0),
];
/// The prefixes of other units, each before those that it begins with.
const PREFIXES: [(&str, f64); 12] = [
    ("Mil", 1e6),
    ("Bil", 1e9),
    ("Tri", 1e12),
    ("Ki", 1_024.0),
    ("Mi", 1_048_576.0),
    ("Gi", 1_073_741_824.0),
    ("Ti", 1_099_511_627_776.0),
    ("k", 1e3),
    ("K", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
];
/// The unit that all durations are converted to.
const SECONDS: &str = "s";

/// One row of a panel.
pub(crate) struct Row {
    /// Its time in milliseconds since the Unix epoch.
    pub(crate) time_ms: u64,
    /// One cell for each series.
    pub(crate) cells: Vec<String>,
}

/// Returns whether a cell is a number with any unit, or is blank.
pub(crate) fn is_value(cell: &str) -> bool {
    ["", "null", "undefined", "NaN"].contains(&cell.trim()) || parse_value(cell).is_some()
}

/// Parses a value such as `4.1 ms` or `45 MB/s`, and returns it in its unit without the prefix.
fn parse_value(cell: &str) -> Option<(f64, &str)> {
    let digits = cell.trim_end_matches(|character: char| !character.is_ascii_digit());
    let unit = cell[digits.len()..].trim();
    let number: f64 = digits.trim().parse().ok()?;

    if unit == "%" {
        return Some((number / 100.0, unit));
    }
    let of_time = unit.strip_suffix("/s").unwrap_or(unit);
    if let Some((_, factor)) = DURATIONS.iter().find(|(name, _)| *name == of_time) {
        return Some((number * factor, SECONDS));
    }

    let scaled =
        |(prefix, factor): &(&str, f64)| Some((number * factor, unit.strip_prefix(prefix)?));
    let (value, unit) = PREFIXES.iter().find_map(scaled).unwrap_or((number, unit));
    Some((value, unit.trim_start()))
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
    /// Adds the columns of a panel, which have these titles.
    pub(crate) fn add_panel(&mut self, titles: &[String], rows: &[Row]) {
        for (column, title) in titles.iter().enumerate() {
            let values: Vec<(u64, (f64, &str))> = rows
                .iter()
                .filter_map(|row| Some((row.time_ms, parse_value(row.cells.get(column)?)?)))
                .collect();
            self.add_column(title, &values);
        }
    }

    /// Adds a column's times in milliseconds, each with its value and unit.
    fn add_column(&mut self, title: &str, values: &[(u64, (f64, &str))]) {
        // Zero is often written without a unit.
        let nonzero = values.iter().filter(|(_, (value, _))| *value != 0.0);
        let units: BTreeSet<&str> = nonzero.map(|(_, (_, unit))| *unit).collect();
        if units.len() > 1 {
            let units: Vec<String> = units.iter().take(3).map(|unit| format!("{unit:?}")).collect();
            self.warn(format!(
                "the column {title:?} mixes the units {}, so its values may not be comparable; \
                 export it without \"Formatted data\"",
                units.join(", ")
            ));
        }

        let Some(series) = self.series_of_column(title, units.contains(SECONDS)) else { return };
        for (time_ms, (value, _)) in values {
            self.push(series, (*time_ms, *value));
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_scales_the_value_and_leaves_the_unit() {
        for (cell, expected) in [
            ("900 kB/s", (9e5, "B/s")),
            ("45 MB/s", (4.5e7, "B/s")),
            ("2 KiB", (2_048.0, "B")),
            ("4.5 Mil", (4.5e6, "")),
            ("1.5K ops/s", (1_500.0, "ops/s")),
            ("250 ms", (0.25, "s")),
            ("2 mins", (120.0, "s")),
        ] {
            assert_eq!(parse_value(cell), Some(expected), "{cell}");
        }
    }
}
