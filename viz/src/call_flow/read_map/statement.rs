//! The outer map: the rows of TiDB's statements, of which the Raft read path is one.
//!
//! The analysis divides a statement. Its rows are stops like any other, so they get the same columns and captions.

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::results::StatementRow::*;
use raftlens_analysis::internal::results::{StatementRow, StatementTimes};
use raftlens_graph::{FlowGraph, FlowNode};
use raftlens_render::internal::Mark;

use super::stops::Stop;
use super::way::Way;
use super::{ReadMap, View};

/// A row names its largest step from 1/N of the time on.
const NOTED_DIVISOR: u128 = 20;

impl Way<'_> {
    /// Adds the rows of a statement. Those of a read are drawn even without time, so that two maps compare.
    pub(super) fn add_statement_rows(&mut self, statement: &Attribution) {
        for (row, ns) in StatementRow::ALL.into_iter().zip(statement.statement_rows_ns()) {
            let stop = Stop::Statement(row);
            self.times_ns[stop.index()] = ns;
            self.passed.add(stop);
            if ns > 0 || !matches!(row, NotItemized | LocksAndCommit) {
                self.shown.add(stop);
            }
        }
        self.passed.add_all(self.shown);
    }
}

impl ReadMap<'_> {
    /// Counts the largest row of a statement of the finding, in which its verdict lies.
    pub(super) fn blame_statement(&mut self, statement: &Attribution) {
        let Some(row) = statement.largest_statement_row() else { return };
        let blamed_ns = self.blamed_ns.entry((Stop::Statement(row).index(), false)).or_default();
        *blamed_ns = blamed_ns.saturating_add(statement.statement_rows_ns()[row as usize]);
    }

    /// Names the largest step of a row whose name does not say what it holds.
    pub(super) fn statement_notes(&self, row: StatementRow) -> Vec<String> {
        let tally = if self.view() == View::All { &self.reference } else { &self.subject };
        let Some(time) = tally.statements.row(row) else { return Vec::new() };
        let is_large =
            u128::from(time.time_ns) * NOTED_DIVISOR >= tally.at(Stop::Request).times.sum_ns();

        match (row, time.largest_step) {
            (NotItemized, Some(step)) => {
                vec![format!("the log does not divide this; largest step: {step}")]
            }
            (LocksAndCommit | InTidb, Some(step)) if is_large => {
                vec![format!("largest step: {step}")]
            }
            _ => Vec::new(),
        }
    }

    /// Returns the sentences of the legend on statements; `None` if the map has none.
    pub(super) fn statement_legend(&self) -> Option<String> {
        if !self.shown().has(Stop::Statement(InTidb)) {
            return None;
        }

        let mut legend =
            "The rows add up to the statement; a row counts the requests whose log timed it."
                .to_owned();
        if self.reference.statements.is_scaled() || self.subject.statements.is_scaled() {
            legend = format!("{legend} {}", StatementTimes::SCALED);
        }
        Some(legend)
    }
}

/// Returns the node of a row.
pub(super) fn node(row: StatementRow, graph: &mut FlowGraph) -> FlowNode {
    let identity = format!("{} of a statement", row.name());
    graph.annotations.marks.insert(identity.clone(), Mark::Wait);
    FlowNode { identity, title: row.name().to_owned(), ..FlowNode::default() }
}

/// Says what a row stands for.
pub(super) fn meaning(row: StatementRow) -> &'static str {
    match row {
        Backoff => "TiDB sleeps before it retries a request, or resolves the locks that it met.",
        Network => "The request and its response travel, or wait in TiDB's client.",
        Grpc => "TiKV's gRPC threads receive the request and send its response.",
        ReadPool => "The request waits for a thread of the read pool, at first and between slices.",
        AsyncSnapshot => {
            "TiKV confirms the read by its lease or by ReadIndex, and takes a snapshot."
        }
        EngineRead => "TiKV reads keys from its storage engine.",
        Computing => "The store filters, aggregates and encodes the rows that it read.",
        LocksAndCommit => "The statement takes pessimistic locks, prewrites and commits.",
        InTidb => "TiDB parses, plans, asks PD, runs its own operators and sends the result.",
        _ => "Time that the log does not assign to one of the other rows.",
    }
}
