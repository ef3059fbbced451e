//! The text on time series: the summary of a cluster, and the table of what changed.

use crate::results::changes::{Change, Unit};
use crate::results::figures::{count, dated_time_range};
use crate::results::measured::{MeasuredCluster, MeasuredIncident};
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Maximum number of rows without `--verbose`, so that a finding fits a terminal of 24 lines.
const ROWS_MAX: usize = 10;

/// Returns the fields of the line that summarizes a cluster.
pub(super) fn summary(cluster: &MeasuredCluster) -> Vec<String> {
    let name = format!("{} {}", cluster.store, cluster.name);
    let mut fields =
        vec![format!("{}, {}", name.trim_end(), count(cluster.members.len(), "member"))];

    let first = cluster.incidents.first().map(|incident| incident.finding);
    let own = cluster.incidents.iter().filter(|incident| Some(incident.finding) == first);
    let mut windows: Vec<_> = own.filter_map(|incident| incident.period_ns.as_ref()).collect();
    windows.sort_unstable_by_key(|window| window.start);
    let period = cluster.period_ns.as_ref().filter(|period| !period.is_empty());
    fields.extend(match &windows[..] {
        [] => period.map(|period| dated_time_range(period.start, period.end)),
        [only] => Some(format!("incident {}", dated_time_range(only.start, only.end))),
        [first, .., last] => Some(format!(
            "{}, {}",
            count(windows.len(), "episode"),
            dated_time_range(first.start, last.end)
        )),
    });

    fields.extend(cluster.latency.iter().map(|latency| {
        let before = latency.before.map(|before| format!("{} -> ", Unit::Seconds.format(before)));
        format!(
            "{} {}{}",
            latency.name,
            before.unwrap_or_default(),
            Unit::Seconds.format(latency.during)
        )
    }));
    fields.extend(cluster.failed.map(|failed| format!("{failed} failed")));
    fields
}

/// Adds the table of what changed. Without `--verbose`, a signal that is not the cause has one row.
pub(super) fn add_table(document: &mut Document, changes: &[Change]) {
    let has_remarks = changes.iter().any(|change| change.remark.is_some());
    let columns = [("what changed", Left), ("member", Left), ("before", Right), ("during", Right)];
    let mut table = Table::new(columns.into_iter().chain(has_remarks.then_some(("", Left))));

    let is_verbose = document.is_verbose();
    let groups: Vec<&[Change]> = changes
        .chunk_by(|one, next| !is_verbose && !one.is_cause && is_same_signal(one, next))
        .collect();
    let rows = if is_verbose { groups.len() } else { ROWS_MAX };

    for group in groups.iter().take(rows) {
        let Some(largest) = group.iter().max_by(|one, other| one.during.total_cmp(&other.during))
        else {
            continue;
        };
        let mut members: Vec<&str> = group.iter().map(|change| &*change.member).collect();
        members.dedup();

        let others = if members.len() > 1 {
            format!(" and {} more", members.len() - 1)
        } else {
            String::new()
        };
        let cells = [
            largest.signal.clone(),
            format!("{}{others}", largest.member),
            largest.before.map_or("-".to_owned(), |before| largest.unit.format(before)),
            largest.unit.format(largest.during),
        ];
        table.row(
            cells
                .into_iter()
                .chain(has_remarks.then(|| largest.remark.clone().unwrap_or_default())),
        );
    }

    document.table(table);
    if let more @ 1.. = groups.len().saturating_sub(rows) {
        document.detail(format!("{}: --verbose", count(more, "more change")));
    }
    if let Some(change) = changes.first().filter(|change| !change.query.is_empty()) {
        document.blank().command("PromQL", &change.query);
    }
}

/// Adds how the cause fared in its tests, and why each more upstream candidate was rejected.
pub(super) fn add_tests(document: &mut Document, incident: &MeasuredIncident) {
    if let Some(outcomes) = &incident.outcomes {
        document.note(format!("tests of {}: {outcomes}", incident.label));
    }
    for rejected in &incident.rejected {
        document.note(rejected.to_string());
    }
}

/// The round trips to several peers are one signal.
fn is_same_signal(one: &Change, other: &Change) -> bool {
    let without_peer =
        |signal: &'_ str| signal.split_once(" to ").map(|(start, _)| start.to_owned());
    one.signal == other.signal
        || without_peer(&one.signal).is_some_and(|start| Some(start) == without_peer(&other.signal))
}
