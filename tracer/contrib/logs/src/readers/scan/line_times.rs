//! The times that envelopes gave to lines, which stand in where a line has none of its own.

use std::collections::VecDeque;

use raftlens_formats::internal::format::LogTime;

/// The times of the lines that were not read yet, by their 1-based number.
#[derive(Default)]
pub(crate) struct LineTimes {
    pending: VecDeque<(u64, LogTime)>,
    /// The first and the last of all times.
    pub(crate) range: Option<(LogTime, LogTime)>,
}

impl LineTimes {
    /// Adds the time of a line after all earlier ones.
    pub(crate) fn push(&mut self, line: u64, time: LogTime) {
        self.pending.push_back((line, time));
        self.range = Some((self.range.map_or(time, |(first, _)| first), time));
    }

    pub(crate) fn of(&self, line: u64) -> Option<LogTime> {
        let index = self.pending.binary_search_by_key(&line, |(number, _)| *number).ok()?;
        Some(self.pending[index].1)
    }

    /// Drops the times up to and including `line`.
    pub(crate) fn forget(&mut self, line: u64) {
        self.pending.drain(..self.pending.partition_point(|(number, _)| *number <= line));
    }
}
