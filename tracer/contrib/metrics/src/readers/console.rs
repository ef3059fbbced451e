//! Reads a query and its result, as they are copied from the table view of Prometheus.
//!
//! The first line is the query. Each row has the labels of a series, and then its value.

use super::labels::{self, Labels};
use super::samples::Samples;
use super::table::{Metric, computed, named};

/// Returns the first known metric in a query.
fn metric_of(query: &str) -> Option<&'static Metric> {
    let mut words = query.split(|character: char| !character.is_alphanumeric() && character != '_');
    words.find_map(named)
}

/// Splits the text into its query and the rest, which begins with the labels of the first row.
fn split(text: &str) -> Option<(&str, &str)> {
    let (query, rest) = text.trim_start().split_once('\n')?;
    let rows = rest.trim_start().trim_start_matches(['|', ' ']);
    (query.contains('(') && rows.starts_with('{')).then_some((query, rows))
}

/// Parses the next row, and returns it with the text after it. A browser may copy the value to a line
/// of its own.
fn next_row(text: &str) -> Option<(Labels, f64, &str)> {
    let (labels, rest) = labels::parse(text.split_once('{')?.1)?;
    let rest =
        rest.trim_start_matches(|character: char| character.is_whitespace() || character == '|');
    let (value, rest) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
    Some((labels, value.parse().ok()?, rest))
}

/// Returns whether the input is a query on a known metric, followed by a row.
pub(crate) fn is_console(prefix: &[u8]) -> bool {
    /// The query and the first row are within this many bytes.
    const HEAD_BYTES: usize = 4_096;

    let head = String::from_utf8_lossy(&prefix[..prefix.len().min(HEAD_BYTES)]);
    split(&head).is_some_and(|(query, rows)| metric_of(query).is_some() && next_row(rows).is_some())
}

impl Samples {
    /// Adds the rows of a result. Returns the number of those that could not be read.
    pub(crate) fn add_console(&mut self, text: &str) -> usize {
        let Some((query, mut rows)) = split(text) else { return 0 };
        let Some(metric) = metric_of(query) else { return 0 };

        // A quantile or a mean of a histogram has its unit, and a rate of its count does not.
        let is_statistic = query.contains("histogram_quantile") || query.contains("_sum");
        let is_duration = is_statistic && metric.name.contains("_seconds");
        let legend = metric.name.trim_end_matches("_bucket").trim_end_matches("_sum");

        while let Some((labels, value, rest)) = next_row(rows) {
            if let Some(series) = self.series_of(computed(is_duration), legend.to_owned(), labels) {
                self.push(series, (0, value));
            }
            rows = rest;
        }
        rows.matches('{').count()
    }
}
