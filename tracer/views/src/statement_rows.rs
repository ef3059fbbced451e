//! The table of where the time of TiDB's statements went, for `slow` and `explain` alike.

use raftlens_analysis::internal::results::figures::{apportion, whole_percent};
use raftlens_analysis::internal::results::{RowTime, StatementTimes};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_model::internal::duration::write_duration as duration;

/// Adds the rows of `count` statements, as the mean time of one, which is called `noun`.
pub fn add_statement_rows(document: &mut Document, rows: &[RowTime], count: u64, noun: &str) {
    let title = format!("per {noun}");
    let mut table = Table::new([
        ("time", Right),
        (&*title, Right),
        ("where the time goes", Left),
        ("largest step", Left),
    ]);

    let times_ns = Vec::from_iter(rows.iter().map(|row| row.time_ns));
    let mean = |total_ns: u64| duration(total_ns / count.max(1));
    for (row, percent) in rows.iter().zip(apportion(&times_ns, 100)) {
        table.row([
            whole_percent(percent, row.time_ns),
            mean(row.time_ns),
            row.row.name().to_owned(),
            row.largest_step.clone().unwrap_or_default(),
        ]);
    }
    if rows.len() > 1 {
        let total_ns = times_ns.into_iter().fold(0, u64::saturating_add);
        let name = if count == 1 { "total" } else { "total, on average" };
        table.row(["100%".to_owned(), mean(total_ns), name.to_owned()]);
    }

    document.table(table);
    if rows.iter().any(|row| row.is_scaled) {
        document.detail(StatementTimes::SCALED);
    }
}
