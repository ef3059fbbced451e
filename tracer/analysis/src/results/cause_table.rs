//! The table by cause: it divides the slow and failed requests, and the time that they lost.
//!
//! Each request is counted in one row, and its lost time is in the rows of the steps that lost it. The shares of findings are those of their
//! rows, so every output has the same figures.

use serde::{Deserialize, Serialize};

use crate::results::finding::Finding;

/// The requests that one table divides. An application's request may contain a read of a store, so
/// their times cannot be added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Section {
    /// The traced reads and writes of a Raft store.
    Store,
    /// The slow requests in logs.
    Logs,
    /// All other traced requests.
    #[default]
    #[serde(other)]
    Requests,
}

impl Section {
    /// Returns the section that reports a finding.
    pub fn of(finding: &Finding) -> Section {
        if finding.basis.is_logged() {
            Section::Logs
        } else if finding.is_on_store() {
            Section::Store
        } else {
            Section::Requests
        }
    }
}

/// The slow and failed requests of one [`Section`] by cause; with a baseline, all of its requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct CauseTable {
    /// The requests that it divides.
    pub section: Section,
    /// The sum of the rows.
    pub total: CauseRow,
    /// One row for each finding that has requests, in their order, and then one for the rest, if any.
    pub rows: Vec<CauseRow>,
    /// The step or wait in which the requests without a finding lost the most time.
    pub largest_unexplained: Option<String>,
    /// Whether that step has over half of the time that no finding has.
    pub is_mostly_one_step: bool,
}

impl CauseTable {
    /// Returns a table without rows.
    pub(crate) fn new(
        section: Section,
        total: CauseRow,
        largest: Option<LargestStep>,
    ) -> CauseTable {
        CauseTable {
            section,
            total,
            rows: Vec::new(),
            is_mostly_one_step: largest.as_ref().is_some_and(|step| step.has_most),
            largest_unexplained: largest.map(|step| step.name),
        }
    }
}

/// The step or wait with the most of some lost time.
#[derive(Clone, Debug)]
pub struct LargestStep {
    pub name: String,
    /// Whether it has over half of that time.
    pub has_most: bool,
}

/// The requests with one cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CauseRow {
    /// The index of the cause in [`Report::findings`](crate::analysis::Report::findings); `None` for
    /// the requests without a common cause, and for a total.
    pub finding: Option<usize>,
    /// The number of requests.
    pub requests: u64,
    /// The number of further requests, counted in other rows, that lost a part of their time here.
    pub shared_requests: u64,
    /// The number of its requests that failed. Logs do not give it.
    pub failed: u64,
    /// The time that they took beyond normal requests, in nanoseconds. A log has no normal requests,
    /// so there it is their whole time.
    pub lost_ns: u64,
    /// That time as a whole percentage of the table's. The rows add up to 100, unless no time was lost.
    pub percent: u64,
}

impl CauseRow {
    pub fn new(requests: u64, failed: u64, lost_ns: u64) -> CauseRow {
        CauseRow { requests, failed, lost_ns, ..CauseRow::default() }
    }

    /// Returns the sum of two rows, without a finding.
    pub fn plus(self, other: &CauseRow) -> CauseRow {
        CauseRow {
            finding: None,
            requests: self.requests.saturating_add(other.requests),
            shared_requests: 0,
            failed: self.failed.saturating_add(other.failed),
            lost_ns: self.lost_ns.saturating_add(other.lost_ns),
            percent: self.percent.saturating_add(other.percent),
        }
    }
}
