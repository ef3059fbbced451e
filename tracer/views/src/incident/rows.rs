//! The rows of the table `what changed`.

use std::collections::BTreeSet;

use raftlens_analysis::Change;
use raftlens_analysis::internal::results::figures::count;

/// One row, which may stand for one signal on several members.
pub struct ChangeRow<'a> {
    /// The largest of its changes, and the index of that among all.
    pub change: &'a Change,
    pub(super) index: usize,
    /// The signal, the members, and the values before and during the incident.
    pub cells: [String; 4],
}

/// Returns the rows of some changes. Unless `is_verbose`, a signal that is not the cause has one row,
/// and so has a cause on many members.
pub fn change_rows(changes: &[Change], is_verbose: bool) -> Vec<ChangeRow<'_>> {
    /// The most rows of a cause that are listed one by one: the members of a large Raft group.
    const CAUSE_ROWS_MAX: usize = 5;

    let indexed: Vec<(usize, &Change)> = changes.iter().enumerate().collect();
    let is_same = |(_, one): &(usize, &Change), (_, next): &(usize, &Change)| {
        one.is_cause == next.is_cause && is_same_signal(one, next)
    };

    let mut rows = Vec::new();
    for group in indexed.chunk_by(is_same) {
        let is_short_cause =
            group[0].1.is_cause && group.len() <= CAUSE_ROWS_MAX && rows.len() < CAUSE_ROWS_MAX;
        let size = if is_verbose || is_short_cause { 1 } else { group.len() };
        rows.extend(group.chunks(size).filter_map(row));
    }
    rows
}

fn row<'a>(group: &[(usize, &'a Change)]) -> Option<ChangeRow<'a>> {
    let (index, change) =
        *group.iter().max_by(|(_, one), (_, other)| one.during.total_cmp(&other.during))?;
    let members: BTreeSet<&str> = group.iter().map(|(_, change)| &*change.member).collect();
    let has_several_peers = group.iter().any(|(_, other)| other.signal != change.signal);
    let others = match members.len() {
        // The signal names one peer, and the other members have other peers.
        _ if has_several_peers => format!(" (+{})", count(group.len() - 1, "link")),
        1 => String::new(),
        all => format!(" and {}", count(all - 1, "other")),
    };

    let cells = [
        change.signal.clone(),
        format!("{}{others}", change.member),
        change.before.map_or("-".to_owned(), |before| change.unit.format(before)),
        change.unit.format(change.during),
    ];
    Some(ChangeRow { change, index, cells })
}

/// The round trips to several peers are one signal.
fn is_same_signal(one: &Change, other: &Change) -> bool {
    let without_peer =
        |signal: &'_ str| signal.split_once(" to ").map(|(start, _)| start.to_owned());
    one.signal == other.signal
        || without_peer(&one.signal).is_some_and(|start| Some(start) == without_peer(&other.signal))
}
