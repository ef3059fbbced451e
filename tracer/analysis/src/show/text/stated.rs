//! Renders what the spans state themselves: the calls that failed, and the warnings of slow requests.

use crate::analysis::breakdown::CauseSearch;
use crate::results::figures::count;
use crate::results::finding::Finding;
use crate::results::tables::FailedCalls;
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Rows of each table without `--verbose`, so that the first finding stays on the first screen.
const BRIEF_ROWS: usize = 3;

/// Adds both tables, with at most `top` rows each. A failure that the first of `findings` states is not repeated.
pub(super) fn tables(
    document: &mut Document,
    found: &CauseSearch,
    findings: &[&Finding],
    top: usize,
) {
    let limit = if document.is_verbose() { top } else { top.min(BRIEF_ROWS) };

    let lead = findings.first().filter(|it| it.is_current() && it.error_rates.is_some());
    let is_repeated = |it: &&FailedCalls| {
        lead.is_some_and(|lead| {
            [&it.operation, &it.message].iter().all(|text| lead.headline.contains(*text))
        })
    };

    let failures = found.failures.iter().filter(|it| !is_repeated(it));
    let failures = failures.map(|it| ([it.failed, it.calls], &it.operation, &it.message));
    let titles = ["failed", "of calls", "where a failure began"];
    add(document, titles, failures.collect(), limit);

    let warnings =
        found.warnings.iter().map(|it| ([it.slow, it.others], &it.operation, &it.message));
    let titles = ["slow", "others", "requests that logged this warning"];
    add(document, titles, warnings.collect(), limit);
}

/// Two counts, an operation and a message.
type Row<'a> = ([u64; 2], &'a String, &'a String);

fn add(
    document: &mut Document,
    [first, second, text]: [&str; 3],
    rows: Vec<Row<'_>>,
    limit: usize,
) {
    if rows.is_empty() {
        return;
    }

    let mut table = Table::new([(first, Right), (second, Right), (text, Left)]);
    for ([one, other], operation, message) in rows.iter().take(limit) {
        let text = if message.is_empty() {
            (*operation).clone()
        } else {
            format!("{operation}: {message}")
        };
        table.row([one.to_string(), other.to_string(), text]);
    }
    if rows.len() > limit {
        let more = format!("{}: --verbose", count(rows.len() - limit, "more row"));
        table.row([String::new(), String::new(), more]);
    }
    document.blank().table(table);
}
