//! The largest rows of a request's ledger, as a table.

use raftlens_analysis::internal::results::figures::{count, percents, whole_percent};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::Table;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_views::internal::one_request::TimeRow;
use unicode_width::UnicodeWidthStr as _;

use crate::output::columns::{truncate, truncate_among};

/// Maximum number of rows, without and with `--verbose`.
const MAX_ROWS: [usize; 2] = [5, 100];
/// Without `--verbose`, a row needs this share of the request.
const MIN_SHARE: f64 = 0.01;
/// The columns of a line of 100 that the figures leave for the operation, the target and the remark.
const TEXT_WIDTH: usize = 70;
/// The widths of an operation, in columns: what it keeps beside long targets, and what a table aligns.
const NAME_WIDTHS: [usize; 2] = [36, 64];
/// The least width of a long target, and the widest remark, in columns.
const MIN_TARGET_WIDTH: usize = 16;
const MAX_REMARK_WIDTH: usize = 24;

/// Returns the table of rows, which are sorted by time. One line adds up those that do not fit.
pub(super) fn table(rows: &[TimeRow], is_verbose: bool) -> Table {
    let large = rows.iter().take_while(|row| is_verbose || row.share >= MIN_SHARE).count();
    let mut shown = large.clamp(1, MAX_ROWS[usize::from(is_verbose)]).min(rows.len());

    // The sum of one row would take the line that the row needs.
    if shown + 1 == rows.len() {
        shown += 1;
    }
    let (rows, rest) = rows.split_at(shown);

    // The remarks keep their width. Long targets give way first, and then long operations.
    let widest =
        |text: fn(&TimeRow) -> String| rows.iter().map(|row| text(row).width()).max().unwrap_or(0);
    let remark_width = widest(TimeRow::remark).min(MAX_REMARK_WIDTH);
    let room = TEXT_WIDTH - remark_width;
    let kept_width = widest(TimeRow::label).min(NAME_WIDTHS[0]);
    let target_width = widest(|row| row.distinct_target().unwrap_or_default().to_owned())
        .min((room - kept_width).max(MIN_TARGET_WIDTH));
    let name_width = (room - target_width).min(NAME_WIDTHS[1]);
    let limit = |width: usize| if is_verbose { usize::MAX } else { width };

    let counted = if rows.iter().any(|row| row.noun() == "slice") { "slices" } else { "calls" };
    let mut columns =
        vec![("time", Right), ("share", Right), (counted, Right), ("operation", Left)];
    columns.extend((target_width > 0).then_some(("target", Left)));
    columns.extend((remark_width > 0).then_some(("remark", Left)));
    let mut table = Table::new(columns);

    // The service of the largest row gives way to what tells the rows apart. The tree has it too.
    let is_tight = widest(TimeRow::label) > limit(name_width);
    let name = |row: &TimeRow| match is_tight
        && row.service == rows[0].service
        && !row.operation.is_empty()
    {
        true => row.operation.clone(),
        false => row.label(),
    };
    let names: Vec<String> = rows.iter().map(name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();

    let rest_ns: u64 = rest.iter().map(|row| row.ns).sum();
    let times_ns: Vec<u64> = rows.iter().map(|row| row.ns).chain([rest_ns]).collect();
    let percents = percents(&times_ns);

    for ((row, name), percent) in rows.iter().zip(&names).zip(&percents) {
        let mut cells =
            vec![duration(row.ns), whole_percent(*percent, row.ns), row.calls.to_string()];
        cells.push(truncate_among(name, &names, limit(name_width)));
        if target_width > 0 {
            cells.push(truncate(row.distinct_target().unwrap_or_default(), limit(target_width)));
        }
        cells.push(truncate(&row.remark(), limit(MAX_REMARK_WIDTH)));
        table.row(cells);
    }

    if !rest.is_empty() {
        table.row([
            duration(rest_ns),
            whole_percent(percents[rows.len()], rest_ns),
            rest.iter().map(|row| row.calls).sum::<u64>().to_string(),
            count(rest.len(), "more row"),
        ]);
    }
    if rows.len() > 1 {
        table.row([&*duration(times_ns.iter().sum()), "100%", "", "total"]);
    }
    table
}
