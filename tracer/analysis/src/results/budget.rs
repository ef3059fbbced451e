//! The time budget: the critical-path time of a population of requests, by component.

use std::cmp::Reverse;
use std::ops::Range;

use raftlens_model::redact::Redaction;
use raftlens_model::{TraceId, WaitState};
use serde::{Deserialize, Serialize};

use crate::results::figures::apportion;
use crate::results::finding::{Component, ComponentPart, Finding, Pattern};
use crate::results::finding_json::{by_name, hexadecimal_id};
use crate::results::read_modes::{LeaseMisses, ReadModeRow};

/// Maximum number of rows of a budget. The components beyond it count as `other`.
const MAX_ROWS: usize = 100;

/// Requests that are compared with each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Population {
    /// Reads of a Raft store.
    Reads,
    /// Writes of a Raft store.
    Writes,
    /// All other requests.
    #[default]
    Requests,
}

/// The counts and latency of a population, and where its time went.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Budget {
    /// The population.
    pub population: Population,
    /// The number of its requests.
    pub requests: u64,
    /// The number of slow ones.
    pub slow: u64,
    /// The number of failed ones.
    pub failed: u64,
    /// The number of those that `slow` counts too. A store counts a failed request as failed only.
    pub slow_and_failed: u64,
    /// The number of requests that did not fail, although one of their calls did.
    pub with_failed_call: u64,
    /// The number of requests that are neither slow nor failed, but that a finding delays.
    pub delayed: u64,
    /// The number of slow ones that are the first of their operation in their process, within the input.
    pub slow_and_first: u64,
    /// The first and the last start of a request, in nanoseconds since the Unix epoch.
    pub period_ns: Option<Range<u64>>,
    /// The median latency in nanoseconds; `None` if a backend returned only a biased sample.
    pub p50_ns: Option<u64>,
    /// The 99th percentile of the latency, in nanoseconds.
    pub p99_ns: Option<u64>,
    /// The critical-path time of all requests, in nanoseconds.
    pub time_ns: u64,
    /// The excess time of all components, in nanoseconds.
    pub excess_ns: u64,
    /// Whether excess time is measured against a baseline, instead of the typical requests.
    pub has_baseline: bool,
    /// Whether a flight recorder selected the requests by their latency.
    pub is_tail_sampled: bool,
    /// For such a sample, the number of all requests that its processes have finished, if they counted them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_requests: Option<u64>,
    /// The number of failed ones among those.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_failed: Option<u64>,
    /// The components, by the sum of their shares of time and of excess time.
    pub rows: Vec<BudgetRow>,
    /// The operations of the requests, those with the most time first. Empty for reads and writes, and
    /// if a backend returned only a biased sample.
    pub operations: Vec<OperationLatency>,
    /// The longest request, where there are `operations`.
    pub longest: Option<LongestRequest>,
    /// How the traced reads were served, the cheapest mode first. Empty for other populations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub read_modes: Vec<ReadModeRow>,
    /// Why most reads missed the lease, if they did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_misses: Option<LeaseMisses>,
}

/// The requests of one operation: a route, a handler or a root span.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct OperationLatency {
    /// The service and the operation.
    pub operation: String,
    /// The number of its requests.
    pub requests: u64,
    /// The number of failed ones.
    pub failed: u64,
    /// Their median latency, in nanoseconds.
    pub p50_ns: u64,
    /// The 99th percentile of their latency, in nanoseconds; `None` in an export that did not store it.
    pub p99_ns: Option<u64>,
    /// Their maximum latency, in nanoseconds.
    pub max_ns: u64,
    /// The sum of their latencies, in nanoseconds; zero in an export that did not store it.
    pub time_ns: u64,
    /// The number of slow ones; `None` in an export that did not store it.
    pub slow: Option<u64>,
    /// The same operation in the baseline, if there is one and it has that operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Box<OperationLatency>>,
    /// The latency from which they are slow, in nanoseconds; `None` if none can be.
    pub limit_ns: Option<u64>,
}

/// The request with the maximum latency.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct LongestRequest {
    /// The service and the operation.
    pub operation: String,
    /// Its latency, in nanoseconds.
    pub duration_ns: u64,
    /// Its trace.
    #[serde(with = "hexadecimal_id")]
    pub trace_id: TraceId,
}

/// One component of a [`Budget`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BudgetRow {
    /// The component in words, such as `quorum wait on store 1`.
    pub name: String,
    /// The operation and its service. For a wait state, the service is the store or the link.
    pub component: Component,
    /// The wait state, for Raft reads and writes.
    #[serde(with = "by_name")]
    pub wait_state: Option<WaitState>,
    /// Its time on all critical paths, in nanoseconds.
    pub time_ns: u64,
    /// The time in nanoseconds that slow requests spent in it beyond typical requests of the same
    /// operation. With a baseline, the time that all requests spent in it beyond the baseline.
    pub excess_ns: u64,
    /// For a queue wait, its time after the responses, in nanoseconds. That can make a request slow, but
    /// is no part of `time_ns`.
    pub after_response_ns: u64,
    /// The number of calls, or of requests that entered the wait state.
    pub calls: u64,
    /// The findings on it, as indices into [`Report::findings`](crate::analysis::Report::findings).
    pub findings: Vec<usize>,
    /// The operations whose requests have this step; `None` for reads and writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<StepOperations>,
}

/// The operations whose requests have the step of a [`BudgetRow`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StepOperations {
    /// The service and the operation whose requests spent the most time in the step.
    pub first: String,
    /// That service alone.
    pub service: String,
    /// The number of the other operations.
    pub others: u64,
    /// The number of the requests of all these operations, whether or not each has the step.
    pub requests: u64,
    /// The mean time of the step in the baseline's requests of these operations, in nanoseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_mean_ns: Option<u64>,
}

impl Budget {
    /// Builds a budget from its components, whose time is part of `time_ns` nanoseconds.
    pub fn from_rows(mut rows: Vec<BudgetRow>, time_ns: u64) -> Budget {
        rows.retain(|row| row.time_ns > 0 || row.after_response_ns > 0);
        let time_ns = time_ns.max(sum(&rows, |row| row.time_ns));
        let excess_ns = sum(&rows, |row| row.excess_ns);
        let weight = |row: &BudgetRow| {
            row.time_ns as f64 / time_ns.max(1) as f64
                + row.excess_ns as f64 / excess_ns.max(1) as f64
        };
        rows.sort_by(|a, b| weight(b).total_cmp(&weight(a)).then_with(|| a.name.cmp(&b.name)));
        rows.truncate(MAX_ROWS);
        Budget { time_ns, excess_ns, rows, ..Budget::default() }
    }

    /// Sets the excess time to what the requests lost as a whole, in nanoseconds. Time that they saved
    /// in one component is no row, so the rows shrink in proportion.
    pub fn set_excess(&mut self, lost_ns: u64) {
        let mut weights: Vec<u64> = self.rows.iter().map(|row| row.excess_ns).collect();
        weights.push(self.excess_ns.saturating_sub(sum(&self.rows, |row| row.excess_ns)));

        for (row, excess_ns) in self.rows.iter_mut().zip(apportion(&weights, lost_ns)) {
            row.excess_ns = excess_ns;
        }
        self.excess_ns = lost_ns;
    }

    /// Returns the `count` most important rows and a row `other`, so that time and excess time each
    /// add up to their total. They are sorted by excess time if one has a finding, else by time.
    pub fn top(&self, count: usize) -> Vec<BudgetRow> {
        let mut rows: Vec<BudgetRow> = self.rows.iter().take(count).cloned().collect();
        let has_finding = rows.iter().any(|row| !row.findings.is_empty());
        rows.sort_by_key(|row| Reverse((if has_finding { row.excess_ns } else { 0 }, row.time_ns)));
        let other = BudgetRow {
            name: "other".to_owned(),
            time_ns: self.time_ns.saturating_sub(sum(&rows, |row| row.time_ns)),
            excess_ns: self.excess_ns.saturating_sub(sum(&rows, |row| row.excess_ns)),
            ..BudgetRow::default()
        };
        // Weights are rounded to whole nanoseconds per row.
        let is_rounding = self.rows.len() <= count && other.time_ns <= rows.len() as u64;
        rows.extend((!is_rounding).then_some(other));
        rows
    }

    /// Points each row at its findings. A finding on a whole service, such as a stall, belongs to
    /// the row of that service with the most excess time.
    pub(crate) fn link(&mut self, findings: &[Finding]) {
        for (index, finding) in findings.iter().enumerate() {
            let Component { service, operation, part, .. } = &finding.component;
            if finding.is_counted() {
                continue;
            }
            if self.population == Population::Requests && !finding.store().callers.is_empty() {
                let is_raft_wait = |row: &&mut BudgetRow| {
                    row.component.operation.starts_with("raft.")
                        && row.excess_ns > self.excess_ns / 20
                };
                self.rows.iter_mut().filter(is_raft_wait).for_each(|row| row.findings.push(index));
                continue;
            }

            let is_limit = finding.service().pattern == Some(Pattern::ConcurrencyLimit);
            let is_about = |row: &&mut BudgetRow| match row.wait_state {
                Some(state) => finding
                    .store()
                    .waits
                    .iter()
                    .any(|(waited, place)| *waited == state && *place == row.component.service),
                None if *part == ComponentPart::Request && operation.is_empty() => {
                    finding.cause.is_none() && row.component.service == *service
                }
                None if is_limit || *part == ComponentPart::Request => {
                    let own = &row.component;
                    (&own.service, &own.operation) == (service, operation)
                        && if is_limit {
                            own.part == ComponentPart::Queue
                        } else {
                            own.statement == finding.component.statement
                        }
                }
                None => row.component == finding.component,
            };
            let rows = self.rows.iter_mut().filter(is_about);
            match self.population {
                Population::Requests => {
                    rows.max_by_key(|row| row.excess_ns)
                        .into_iter()
                        .for_each(|row| row.findings.push(index));
                }
                _ => rows.for_each(|row| row.findings.push(index)),
            }
        }
    }

    pub(crate) fn redact(&mut self, redaction: Redaction) {
        let operations = self.operations.iter_mut().map(|row| &mut row.operation);
        for name in operations.chain(self.longest.as_mut().map(|longest| &mut longest.operation)) {
            *name = redaction.text(name).into_owned();
        }
        for row in &mut self.read_modes {
            row.name = redaction.text(&row.name).into_owned();
        }
        for row in &mut self.rows {
            for text in [&mut row.name, &mut row.component.operation]
                .into_iter()
                .chain(&mut row.component.statement)
                .chain(row.operations.as_mut().map(|operations| &mut operations.first))
            {
                *text = redaction.text(text).into_owned();
            }
        }
    }
}

fn sum(rows: &[BudgetRow], ns: fn(&BudgetRow) -> u64) -> u64 {
    rows.iter().map(ns).fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_row_with_the_excess_time_is_shown_and_the_columns_add_up() {
        let row = |name: &str, time_ns, excess_ns| BudgetRow {
            name: name.to_owned(),
            time_ns,
            excess_ns,
            ..BudgetRow::default()
        };
        let rows = vec![row("a", 500, 1), row("b", 300, 2), row("c", 100, 0), row("fsync", 50, 47)];
        let top = Budget::from_rows(rows, 1_000).top(2);
        let shown: Vec<_> =
            top.iter().map(|row| (&*row.name, row.time_ns, row.excess_ns)).collect();
        assert_eq!(shown, [("a", 500, 1), ("fsync", 50, 47), ("other", 450, 2)]);
    }
}
