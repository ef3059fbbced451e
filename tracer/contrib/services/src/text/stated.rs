//! Renders what the spans state themselves: the calls that failed, and the warnings of slow requests.

use raftlens_analysis::internal::results::figures::compared;
use raftlens_analysis::internal::results::figures::{FailedCalls, LoggedWarning, count};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};

use super::table_size::TableSize;

/// Two figures, and the operation with its message.
type Row = [String; 3];

/// Adds the first kinds of failed calls.
pub(super) fn failed_calls(
    document: &mut Document,
    failures: &[FailedCalls],
    has_baseline: bool,
    size: TableSize,
) {
    let mut rows = Vec::new();
    for row in failures {
        let (mut failed, mut calls) = (row.failed.to_string(), row.calls.to_string());
        if has_baseline {
            failed = compared(Some(row.baseline_failed.to_string()), failed);
            calls = compared(Some(row.baseline_calls.to_string()), calls);
        }

        let mut text = size.shortened(&row.operation);
        if !row.message.is_empty() {
            text += &format!(": {}", size.message(&row.message));
        }
        rows.push([failed, calls, text]);
    }
    add(document, ["failed", "of calls", "where a failure began"], &rows, size.failures);
}

/// Adds at most `limit` warnings.
pub(super) fn warnings(document: &mut Document, warnings: &[LoggedWarning], limit: usize) {
    let mut rows = Vec::new();
    for LoggedWarning { operation, message, slow, others } in warnings {
        let text =
            if message.is_empty() { operation.clone() } else { format!("{operation}: {message}") };
        rows.push([slow.to_string(), others.to_string(), text]);
    }
    add(document, ["slow", "others", "requests that logged this warning"], &rows, limit);
}

fn add(document: &mut Document, [first, second, text]: [&str; 3], rows: &[Row], limit: usize) {
    if rows.is_empty() {
        return;
    }

    let mut table = Table::new([(first, Right), (second, Right), (text, Left)]);
    for row in rows.iter().take(limit) {
        table.row(row);
    }
    if rows.len() > limit {
        let more = format!("{}: --verbose", count(rows.len() - limit, "more row"));
        table.row([String::new(), String::new(), more]);
    }
    document.blank().table(table);
}
