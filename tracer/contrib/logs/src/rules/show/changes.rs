//! The text on time series: the list of incidents, and the table of what changed.

use raftlens_analysis::Change;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_views::internal::incident::{IncidentList, change_rows};

/// Maximum number of changes without `--verbose`, so that a finding fits a terminal of 24 lines.
const CHANGES_MAX: usize = 10;
/// Maximum number of incidents without `--verbose`, so that the whole report fits 50 lines.
const INCIDENTS_MAX: usize = 20;

/// Adds the list of a cluster's incidents. Columns without any figure are left out.
pub(super) fn add_list(document: &mut Document, list: &IncidentList<'_>) {
    let limit = if document.is_verbose() { usize::MAX } else { INCIDENTS_MAX };
    let rows: Vec<[String; 5]> =
        list.incidents.iter().take(limit).map(|incident| list.cells(incident)).collect();
    let is_used = |column: &usize| rows.iter().any(|cells| cells[*column] != "-");
    let columns: Vec<usize> = (0..5).filter(is_used).collect();

    let (titles, aligns) = (list.columns(), [Left, Right, Left, Right, Left]);
    let mut table = Table::new(columns.iter().map(|column| (titles[*column], aligns[*column])));
    for cells in &rows {
        table.row(columns.iter().map(|column| &cells[*column]));
    }

    document.blank().table(table);
    if let more @ 1.. = list.incidents.len().saturating_sub(limit) {
        document.detail(format!("{}: --verbose", count(more, "earlier incident")));
    }
}

/// Says how to ask for an incident that the report only lists.
pub(super) fn point_to_another(document: &mut Document, lists: &[IncidentList<'_>]) {
    let mut all =
        lists.iter().flat_map(|list| list.incidents.iter().map(move |incident| (list, incident)));
    let Some((_, first)) = all.next() else { return };

    if let Some((list, other)) =
        all.find(|(_, other)| other.period_ns.start != first.period_ns.start)
    {
        let time = list.time(other.period_ns.start).replace(' ', "T");
        document.help(format!("for another incident, add its time, as in `--at {time}`"));
    }
}

/// Adds the table of what changed.
pub(super) fn add_table(document: &mut Document, changes: &[Change]) {
    let has_remarks = changes.iter().any(|change| change.remark.is_some());
    let columns = [("what changed", Left), ("member", Left), ("before", Right), ("during", Right)];
    let mut table = Table::new(columns.into_iter().chain(has_remarks.then_some(("", Left))));

    let rows = change_rows(changes, document.is_verbose());
    let limit = if document.is_verbose() { usize::MAX } else { CHANGES_MAX };
    for row in rows.iter().take(limit) {
        let remark = has_remarks.then(|| row.change.remark.clone().unwrap_or_default());
        table.row(row.cells.iter().cloned().chain(remark));
    }

    document.table(table);
    if let more @ 1.. = rows.len().saturating_sub(limit) {
        document.detail(format!("{}: --verbose", count(more, "more change")));
    }
    if let Some(change) = changes.first().filter(|change| !change.query.is_empty()) {
        document.blank().command("PromQL", &change.query);
    }
}
