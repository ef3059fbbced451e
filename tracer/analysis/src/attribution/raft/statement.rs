//! Divides a logged statement of TiDB into its rows, and finds the wait that its verdict explains.

use raftlens_model::internal::store_step::StoreStep;

use super::attribution::Attribution;
use super::logged::LoggedWait;
use crate::results::statement::{StatementRow, StatementTimes};
use crate::results::stores::TIDB;

impl LoggedWait {
    /// Returns its row, if it is a wait of a statement.
    pub fn row(&self) -> StatementRow {
        StatementRow::of(StoreStep::of(&self.step))
    }
}

impl Attribution {
    /// Returns its waits if it is a statement of TiDB, or one of the store requests that TiDB logs.
    fn statement_waits(&self) -> Option<&[LoggedWait]> {
        let is_of_tidb = self.facts.logged.as_ref().is_some_and(|logged| *logged.store == *TIDB);
        self.facts.waits.as_ref().filter(|_| is_of_tidb).map(|waits| &waits.longest[..])
    }

    /// Returns whether its time is divided into the rows of a statement.
    pub fn is_statement(&self) -> bool {
        self.statement_waits().is_some()
    }

    /// Returns its time by row; `None` unless it is a statement.
    pub fn statement_times(&self) -> Option<StatementTimes> {
        let mut times = self.is_statement().then(StatementTimes::default)?;
        times.add(self);
        Some(times)
    }

    /// Returns its time in each row in nanoseconds, in the order of [`StatementRow::ALL`].
    pub fn statement_rows_ns(&self) -> [u64; StatementRow::ALL.len()] {
        let mut rows_ns = [0; StatementRow::ALL.len()];
        for wait in self.statement_waits().unwrap_or_default() {
            rows_ns[wait.row() as usize] += wait.ns;
        }
        rows_ns
    }

    /// Returns the row in which its verdict lies; `None` unless it is a statement.
    pub fn largest_statement_row(&self) -> Option<StatementRow> {
        self.statement_waits()?;
        let rows_ns = self.statement_rows_ns();
        StatementRow::ALL.into_iter().max_by_key(|row| rows_ns[*row as usize])
    }

    /// Returns the logged wait that its verdict explains: the longest one or, of a statement, the longest of the
    /// largest step in the largest row. Each operator of a plan has its own wait for a step.
    pub fn explained_wait(&self) -> Option<&LoggedWait> {
        let waits = &self.facts.waits.as_ref()?.longest;
        let Some(row) = self.largest_statement_row() else { return waits.first() };

        // The waits are ordered, so the first of a step is its longest.
        let mut steps: Vec<(Option<StoreStep>, u64, &LoggedWait)> = Vec::new();
        for wait in waits.iter().filter(|wait| wait.row() == row) {
            let step = StoreStep::of(&wait.step);
            match steps.iter_mut().find(|(known, ..)| *known == step) {
                Some((_, total_ns, _)) => *total_ns += wait.ns,
                None => steps.push((step, wait.ns, wait)),
            }
        }
        steps.into_iter().rev().max_by_key(|(_, total_ns, _)| *total_ns).map(|(.., wait)| wait)
    }
}

impl StatementTimes {
    /// Adds a request, if it is a statement.
    pub fn add(&mut self, request: &Attribution) {
        for wait in request.statement_waits().unwrap_or_default() {
            self.add_step(&wait.step, &wait.store, wait.ns);
        }
    }
}
