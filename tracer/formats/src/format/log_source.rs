//! What was read from one source, for the report's account of its input.

/// One process whose records an input has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogSource {
    /// Its file. A stream gives only the path of a member in its archive.
    pub file: String,
    /// Its labels, such as `kube-system/etcd-cp1/etcd`; empty if its records have none.
    pub labels: String,
    /// The service name of its program; empty if no reader knows it.
    pub program: String,
    /// The times of its first and its last record, in nanoseconds since the Unix epoch.
    pub period_ns: Option<(u64, u64)>,
    /// Whether its timestamps have no year, so that its times are in the current one.
    pub is_year_assumed: bool,
    /// The number of its lines that are not blank.
    pub lines: u64,
    /// Those with a known message, span or metric.
    pub used: u64,
    /// Those that are truncated, or lack a time or a duration.
    pub unreadable: u64,
}

impl LogSource {
    /// Returns the number of lines that say nothing that the analysis uses.
    pub fn ignored(&self) -> u64 {
        self.lines.saturating_sub(self.used).saturating_sub(self.unreadable)
    }
}

/// Counts of the records that a reader could not use as they are.
#[derive(Clone, Copy, Debug, Default)]
pub struct SkipCounts {
    /// Lines whose syntax shows that their end is missing.
    pub truncated: usize,
    /// Records without a time or a duration, and lines that are too long.
    pub skipped: usize,
    /// Records that were wrapped over several lines, and were rejoined.
    pub rejoined: usize,
}
