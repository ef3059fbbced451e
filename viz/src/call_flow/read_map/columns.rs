//! Writes the figures beside the map, and marks the row that a finding held up.
//!
//! The map of a finding compares like with like: a mean is over the reads that passed its row, and the other
//! reads are those outside all findings. For two runs it is over all reads, so that a column adds up to its total.

use raftlens_graph::internal::change_between;
use raftlens_graph::{FlowGraph, NodeId};
use raftlens_render::internal::{Latency, MapCell, MapColumn, RouteMap, units};
use raftlens_tracer::analysis::Finding;

use super::caption::counted;
use super::stops::Stop;
use super::tally::{Tally, Visits};
use super::{ReadMap, ReadMapRow, View};
use crate::canvas::with_arrows;
use raftlens_tracer::analysis::Cause;

fn column(title: &str, words: [&'static str; 2], has_bars: bool) -> MapColumn {
    MapColumn { title: title.to_owned(), words, has_bars, is_accent: false }
}

/// Writes a time. Zero has no unit.
fn time(ns: u64) -> String {
    if ns == 0 { "0".to_owned() } else { units::duration(ns) }
}

impl Tally {
    /// Returns its time in each row, in nanoseconds; `None` where it has no read, or the row no time.
    fn times_ns(&self, rows: &[ReadMapRow]) -> Vec<Option<u128>> {
        let visits = |row: &ReadMapRow| self.visits(*row).filter(|_| row.has_time());
        rows.iter().map(|row| visits(row).map(|visits| visits.times.sum_ns())).collect()
    }

    /// Returns its mean time in each row, in nanoseconds.
    fn means_ns(&self, rows: &[ReadMapRow]) -> Vec<Option<u64>> {
        let count = u128::from(self.count().max(1));
        let mean = |sum_ns: u128| u64::try_from((sum_ns + count / 2) / count).unwrap_or(u64::MAX);
        self.times_ns(rows).into_iter().map(|sum_ns| sum_ns.map(mean)).collect()
    }

    /// Returns the mean time of the reads that passed each row, in nanoseconds.
    fn means_of_visits_ns(&self, rows: &[ReadMapRow]) -> Vec<Option<u64>> {
        let means_ns = rows.iter().map(|row| {
            let times = &self.visits(*row).filter(|_| row.has_time())?.times;
            let count = u128::from(times.count().max(1));
            u64::try_from((times.sum_ns() + count / 2) / count).ok()
        });
        means_ns.collect()
    }
}

impl ReadMap<'_> {
    pub(super) fn add_columns(
        &self,
        rows: &[ReadMapRow],
        graph: &mut FlowGraph,
        map: &mut RouteMap,
    ) {
        let columns = match self.view() {
            View::All => self.distribution_columns(rows),
            View::Finding | View::Difference => self.mean_columns(rows),
        };
        for (column, cells) in columns {
            map.columns.push(column);
            map.rows.iter_mut().zip(cells).for_each(|(row, cell)| row.cells.push(cell));
        }

        // A wait of zero says something. The same beside each stage, as in a simulation, would hide those.
        for (row, map_row) in rows.iter().zip(&mut map.rows).skip(1) {
            let tallies = [&self.reference, &self.subject];
            let has_time = tallies.iter().filter_map(|it| it.visits(*row)).any(|it| it.waited > 0);
            if !has_time && !row.is_wait() {
                map_row.cells.fill(MapCell::default());
            }
        }
        map.total = format!("whole {}", self.noun.trim_start_matches("logged "));

        // The graph answers for the share of each node, as that of any other chart does.
        for (id, ns) in Vec::from_iter(graph.nodes().map(|(id, node)| (id, node.latency.sum_ns())))
        {
            match id.index() {
                0 => graph.annotations.total_ns = ns,
                _ => _ = graph.timings.path_ns.insert(id, ns),
            }
        }

        if self.view() == View::Difference {
            self.mark_changes(rows, graph);
        }
    }

    /// Returns the p50 and the p99 of the reads in each row, and its share of the time. One read has only its time.
    fn distribution_columns(&self, rows: &[ReadMapRow]) -> Vec<(MapColumn, Vec<MapCell>)> {
        let all = &self.reference;
        let cells = |figure: fn(&Latency) -> Option<u64>| {
            let visits = rows.iter().map(|row| all.visits(*row).filter(|_| row.has_time()));
            let text = |visits: Option<&Visits>| figure(&visits?.times).map(time);
            Vec::from_iter(
                visits.map(|visits| MapCell { text: text(visits).unwrap_or_default(), bar: 0.0 }),
            )
        };

        let mut columns = match all.count() {
            1 => vec![(column("time", ["", ""], false), cells(Latency::p50_ns))],
            _ => vec![
                (column("p50", ["p50: ", ""], false), cells(Latency::p50_ns)),
                (column("p99", ["p99: ", ""], false), cells(Latency::p99_ns)),
            ],
        };
        columns.push((
            column("share of the time", ["", " of the time"], true),
            shares(&all.times_ns(rows)),
        ));
        columns
    }

    /// Returns the mean time of two groups in each row. Their bars have one scale.
    fn mean_columns(&self, rows: &[ReadMapRow]) -> Vec<(MapColumn, Vec<MapCell>)> {
        let columns = if self.view() == View::Difference {
            [
                column("before: mean", ["mean before: ", ""], true),
                column("after: mean", ["mean after: ", ""], true),
            ]
        } else {
            let own =
                format!("the {} of this finding: mean", counted(self.subject.count(), self.noun));
            [
                column("normal: mean", ["mean of the normal ones: ", ""], false),
                column(&own, ["mean in this finding: ", ""], true),
            ]
        };

        let means_ns = match self.view() {
            View::Difference => [&self.reference, &self.subject].map(|it| it.means_ns(rows)),
            _ => [&self.normal, &self.subject].map(|it| it.means_of_visits_ns(rows)),
        };

        // A wait that is shorter than a normal one must not get a long bar.
        let longest_ns =
            means_ns.iter().flat_map(|means_ns| &means_ns[1..]).flatten().max().copied();

        let mut result = Vec::new();
        for (at, (mut column, means_ns)) in columns.into_iter().zip(&means_ns).enumerate() {
            column.is_accent = at == 1 && self.finding.is_some();
            let cell = |(index, mean_ns): (usize, &Option<u64>)| match mean_ns {
                Some(ns) if index == 0 => MapCell { text: time(*ns), bar: 0.0 },
                Some(ns) => MapCell {
                    text: time(*ns),
                    bar: *ns as f64 / longest_ns.unwrap_or(0).max(1) as f64,
                },
                None => MapCell::default(),
            };
            result.push((column, means_ns.iter().enumerate().map(cell).collect()));
        }

        // A finding may have all reads.
        result.retain(|(_, cells): &(_, Vec<MapCell>)| !cells[0].text.is_empty());
        result
    }

    /// Gives each node whose times differ significantly between two runs the class of that change.
    fn mark_changes(&self, rows: &[ReadMapRow], graph: &mut FlowGraph) {
        for (index, row) in rows.iter().enumerate().skip(1).filter(|(_, row)| row.has_time()) {
            if let Some((before, after)) =
                self.reference.visits(*row).zip(self.subject.visits(*row))
            {
                let change = change_between(&before.times, &after.times, rows.len());
                graph.node_mut(NodeId::new(index)).provenance = change;
            }
        }
    }

    /// Marks the wait and the exit that a finding explains.
    pub(super) fn mark_finding(
        &self,
        rows: &[ReadMapRow],
        graph: &mut FlowGraph,
        map: &mut RouteMap,
    ) {
        let Some(finding) = self.finding else { return };
        let (wait, exit) = (self.explained_row(), self.explained_exit(finding));

        for (index, row) in
            rows.iter().enumerate().filter(|(_, row)| [wait, exit].contains(&Some(**row)))
        {
            graph.emphasis.finding_nodes.insert(NodeId::new(index));
            let notes = &mut map.rows[index].notes;
            if wait.or(exit) == Some(*row) {
                notes.push(fault(finding));
            }

            // The later of two runs has other reads too.
            let Some(visits) = self.subject.visits(*row).filter(|_| self.view() == View::Finding)
            else {
                continue;
            };
            if finding.cause == Some(Cause::LinearizabilityViolation) {
                notes.push(format!("{} missed a write", counted(visits.times.count(), self.noun)));
            } else if wait == Some(*row) {
                notes.extend(self.waits_in(*row, visits));
            } else {
                notes.push(format!("{} failed here", counted(visits.times.count(), self.noun)));
            }
        }
    }

    /// Returns the row in which the finding's reads spent most of the wait that it explains.
    fn explained_row(&self) -> Option<ReadMapRow> {
        if self.finding?.cause == Some(Cause::LinearizabilityViolation) {
            return Some(ReadMapRow::Stop(Stop::Engine));
        }
        if self.view() == View::All {
            return self.explained_wait().map(|state| ReadMapRow::Stop(Stop::Wait(state)));
        }

        let blamed = self.blamed_ns.iter().filter(|(_, ns)| **ns > 0);
        let ((index, is_exit), _) = blamed.max_by_key(|(_, ns)| **ns)?;
        Some(if *is_exit { ReadMapRow::Exit(*index) } else { ReadMapRow::Stop(Stop::at(*index)) })
    }

    /// Returns the exit at which most of the finding's reads got the error that it explains.
    fn explained_exit(&self, finding: &Finding) -> Option<ReadMapRow> {
        let error = finding.store().exit.as_deref()?;
        let counts =
            self.subject.exits.iter().map(|(index, exit)| (exit.errors.count(error), *index));
        counts.filter(|(count, _)| *count > 0).max().map(|(_, index)| ReadMapRow::Exit(index))
    }

    /// Says how many reads of the subject waited in a row and for how long, which their mean does not show.
    fn waits_in(&self, row: ReadMapRow, visits: &Visits) -> Option<String> {
        let mean_ns = visits.times.sum_ns().checked_div(u128::from(visits.waited))?;
        let (mean, longest) =
            (time(u64::try_from(mean_ns).unwrap_or(u64::MAX)), time(visits.max_ns));
        let how_long =
            if mean == longest { longest } else { format!("{mean} on average, at most {longest}") };

        let count = counted(visits.waited, self.noun);
        Some(match row {
            ReadMapRow::Stop(_) => format!("{count} waited here for {how_long}"),
            ReadMapRow::Exit(_) => format!("{count} then waited without a response for {how_long}"),
        })
    }
}

/// Names the cause of a finding, and its places.
fn fault(finding: &Finding) -> String {
    match finding.describe_places() {
        Some(places) => format!("{} {}", finding.label, with_arrows(&places)),
        None => finding.label.to_owned(),
    }
}

/// Returns the share of each row in the time of the first, in percentages that add up to 100.
///
/// This is the largest remainder method (Hamilton): each gets its whole percent, and the rest go to those that
/// rounding down has cost most.
fn shares(times_ns: &[Option<u128>]) -> Vec<MapCell> {
    let Some(total_ns) = times_ns[0].filter(|ns| *ns > 0) else {
        return vec![MapCell::default(); times_ns.len()];
    };

    let hundredfold = |index: usize| times_ns[index].unwrap_or(0) * 100;
    let mut percents =
        Vec::from_iter((0..times_ns.len()).map(|index| hundredfold(index) / total_ns));
    let rest = 100_u128.saturating_sub(percents[1..].iter().sum());

    let mut by_remainder = Vec::from_iter(1..times_ns.len());
    by_remainder.sort_by_key(|index| std::cmp::Reverse(hundredfold(*index) % total_ns));
    by_remainder.into_iter().take(rest as usize).for_each(|index| percents[index] += 1);

    let longest_ns = times_ns[1..].iter().flatten().max().copied().unwrap_or(0).max(1);
    let cell = |(index, ns): (usize, &Option<u128>)| match (*ns, percents[index]) {
        (None, _) => MapCell::default(),
        (Some(1..), 0) => MapCell { text: "<1%".to_owned(), bar: 0.0 },
        (Some(ns), percent) => {
            let bar = if index == 0 { 0.0 } else { ns as f64 / longest_ns as f64 };
            MapCell { text: format!("{percent}%"), bar }
        }
    };
    times_ns.iter().enumerate().map(cell).collect()
}
