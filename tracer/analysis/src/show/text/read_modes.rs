//! Renders the table of read modes, of one run or of two.

use raftlens_model::internal::duration::write_duration as duration;

use crate::results::budget::Budget;
use crate::results::figures::compared;
use crate::results::read_modes::{LeaseMisses, ReadModeRow};
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Adds the table of a budget, if that has traced reads.
pub(super) fn add(document: &mut Document, budget: &Budget) {
    if budget.read_modes.is_empty() {
        return;
    }

    let mut table =
        Table::new([("reads", Right), ("p50", Right), ("p99", Right), ("read mode", Left)]);
    for row in &budget.read_modes {
        table.row([
            &row.reads.to_string(),
            &duration(row.p50_ns),
            &duration(row.p99_ns),
            &row.name,
        ]);
    }
    document.blank().table(table);
    add_lease_misses(document, budget.lease_misses.as_ref());
}

/// Adds the tables of two runs as one, unless neither has traced reads. `misses` are those of the later.
pub fn add_compared(
    document: &mut Document,
    [before, after]: &[Vec<ReadModeRow>; 2],
    misses: Option<&LeaseMisses>,
) {
    let mut names = Vec::from_iter(before.iter().map(|row| &row.name));
    for row in after {
        if !names.contains(&&row.name) {
            names.push(&row.name);
        }
    }
    if names.is_empty() {
        return;
    }

    let mut table = Table::new([
        ("before", Right),
        ("after", Right),
        ("reads by mode", Left),
        ("p50", Right),
        ("p99", Right),
    ]);
    for name in names {
        let rows = [before, after].map(|rows| rows.iter().find(|row| row.name == *name));
        let [reads_before, reads_after] = rows.map(|row| row.map_or(0, |it| it.reads).to_string());
        table.row([
            reads_before,
            reads_after,
            format!("- {name}"),
            latencies(rows.map(|row| row.map(|it| it.p50_ns))),
            latencies(rows.map(|row| row.map(|it| it.p99_ns))),
        ]);
    }
    document.blank().table(table);
    add_lease_misses(document, misses);
}

fn latencies([before_ns, after_ns]: [Option<u64>; 2]) -> String {
    compared(before_ns.map(duration), after_ns.map_or("none".to_owned(), duration))
}

fn add_lease_misses(document: &mut Document, misses: Option<&LeaseMisses>) {
    if let Some(LeaseMisses { reason, help, .. }) = misses {
        document.blank().paragraph(format!("{reason}."));
        document.help(help);
    }
}
