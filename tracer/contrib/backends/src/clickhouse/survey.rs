//! Latency histograms of all requests in a time range, per operation and per time bucket.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;

use super::ClickHouseError;
use super::durations::{Durations, STEP};
use super::source::Source;
use super::spans::number;
use super::statement::{SqlQuery, rows};
use super::table::START;
use super::weights::Rounding;

/// Number of time buckets.
pub(crate) const SLOTS: u64 = 512;
/// Maximum number of result rows; the rarest groups are omitted.
pub(crate) const ROWS_MAX: u32 = 200_000;

/// Statistics of one root operation.
#[derive(Clone, Debug, Default)]
pub(crate) struct Operation {
    pub(crate) service: String,
    pub(crate) name: String,
    pub(crate) durations: Durations,
    pub(crate) failed: u64,
}

/// Statistics of all requests in a time range, weighted by their sampling probability.
#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    /// Sorted by descending request count.
    pub(crate) operations: Vec<Operation>,
    /// Latency histogram of the requests that start in each time bucket.
    pub(crate) slots: Vec<Durations>,
    /// Requests stored per time bucket; fewer than in `slots` if they were sampled.
    stored: Vec<u64>,
    pub(crate) period_ns: Range<u64>,
}

#[derive(Deserialize)]
struct Row {
    #[serde(deserialize_with = "number")]
    is_of_operation: i64,
    service: String,
    name: String,
    #[serde(deserialize_with = "number")]
    slot: i64,
    step: i16,
    #[serde(deserialize_with = "number")]
    stored: i64,
    requests: f64,
    failed: f64,
}

impl Survey {
    /// Width of a time bucket, in nanoseconds.
    pub(crate) fn slot_ns(period_ns: &Range<u64>) -> u64 {
        ((period_ns.end - period_ns.start) / SLOTS).max(1)
    }

    /// Counts the requests of a source with one query.
    pub(crate) fn take(source: &Source<'_>) -> Result<Survey, ClickHouseError> {
        let rows: Vec<Row> = rows(source.database, &histogram_query(source))?;
        if rows.len() >= ROWS_MAX as usize {
            source.caveat("there are too many span names; the rarest are not counted".to_owned());
        }

        let (of_slots, of_operations) = rows.into_iter().partition(|row| row.is_of_operation == 0);
        let mut survey = Survey {
            operations: operations(of_operations),
            slots: vec![Durations::default(); SLOTS as usize + 1],
            stored: vec![0; SLOTS as usize + 1],
            period_ns: source.period_ns.clone(),
        };
        survey.fill_slots(of_slots);
        Ok(survey)
    }

    fn fill_slots(&mut self, rows: Vec<Row>) {
        let mut requests = Rounding::default();
        for row in rows {
            // The last bucket has what the division of the period leaves over.
            let slot = usize::try_from(row.slot).unwrap_or(0).min(SLOTS as usize);
            self.slots[slot].add(row.step, requests.round(row.requests));
            self.stored[slot] += u64::try_from(row.stored).unwrap_or(0);
        }
    }

    /// Total number of requests.
    pub(crate) fn requests(&self) -> u64 {
        self.slots.iter().map(Durations::count).sum()
    }

    /// Number of requests in the table.
    pub(crate) fn stored(&self) -> u64 {
        self.stored.iter().sum()
    }

    /// Chooses `parts` time windows that hold `requests` stored requests in total, at evenly spaced
    /// quantiles of the traffic. Sampling whole windows keeps concurrent requests together.
    pub(crate) fn windows(&self, requests: u64, parts: u64) -> Vec<Range<u64>> {
        let all = self.stored();
        if all <= requests {
            return vec![self.period_ns.clone()];
        }

        let half = requests.div_ceil(parts) as f64 / 2.0;
        let mut windows: Vec<Range<u64>> = Vec::new();
        for part in 0..parts {
            let middle = all as f64 * (part as f64 + 0.5) / parts as f64;
            let from = self.time_ns(middle - half);
            let until = self.time_ns(middle + half).max(from.saturating_add(1));

            // Windows that touch become one.
            match windows.last_mut() {
                Some(last) if last.end >= from => last.end = last.end.max(until),
                _ => windows.push(from..until),
            }
        }
        windows
    }

    /// Time by which `requests` requests had started, interpolated linearly within a time bucket.
    fn time_ns(&self, mut requests: f64) -> u64 {
        let slot_ns = Survey::slot_ns(&self.period_ns);
        for (slot, count) in (0..).zip(&self.stored) {
            let count = *count as f64;
            if requests < count {
                let within_ns = (requests / count * slot_ns as f64) as u64;
                return self.period_ns.start + slot * slot_ns + within_ns;
            }
            requests -= count;
        }
        self.period_ns.end
    }
}

/// Returns the query for both histograms. With grouping sets, it reads the table once.
fn histogram_query(source: &Source<'_>) -> SqlQuery {
    let period_ns = &source.period_ns;
    let slot_ns = Survey::slot_ns(period_ns);

    let sql = format!(
        "SELECT grouping(slot), ServiceName, SpanName, slot, step, count(), sum(weight) AS requests, \
         sumIf(weight, {FAILED})\n\
         FROM (SELECT ServiceName, SpanName, StatusCode, {STEP} AS step, {} AS weight, \
         toUInt16(intDiv({START} - {}, {slot_ns})) AS slot\n\
         FROM {} WHERE {})\n\
         GROUP BY GROUPING SETS ((ServiceName, SpanName, step), (slot, step))\n\
         ORDER BY grouping(slot), requests DESC LIMIT {ROWS_MAX}",
        source.table.weight(),
        period_ns.start,
        source.table.name,
        source.requests()
    );

    let example = "[1, \"SERVICE\", \"OPERATION\", 0, 200, 1000000, 1000000, 0]\n\
                   [1, \"SERVICE\", \"OPERATION\", 0, 230, 10000, 10000, 0]\n\
                   [0, \"\", \"\", 100, 200, 1010000, 1010000, 0]";
    SqlQuery::new("latency histograms by operation and by time", sql, example)
}

/// Adds up the rows of each operation, and returns the most frequent operation first.
fn operations(rows: Vec<Row>) -> Vec<Operation> {
    let (mut requests, mut failed) = (Rounding::default(), Rounding::default());
    let mut by_name: BTreeMap<(String, String), Operation> = BTreeMap::new();
    for row in rows {
        let operation = by_name.entry((row.service, row.name)).or_default();
        operation.durations.add(row.step, requests.round(row.requests));
        operation.failed += failed.round(row.failed);
    }

    let mut operations = Vec::new();
    for ((service, name), operation) in by_name {
        operations.push(Operation { service, name, ..operation });
    }
    operations.sort_by_key(|operation| std::cmp::Reverse(operation.durations.count()));
    operations
}

/// Condition for a failed span; older exporters wrote the second value.
pub(crate) const FAILED: &str = "StatusCode IN ('Error', 'STATUS_CODE_ERROR')";

#[cfg(test)]
mod tests {
    use super::*;

    fn survey(counts: &[u64]) -> Survey {
        Survey {
            stored: counts.to_vec(),
            period_ns: 1_000..1_000 + SLOTS * 100,
            ..Survey::default()
        }
    }

    #[test]
    fn windows_follow_traffic() {
        let mut counts = [0; SLOTS as usize];
        (counts[10], counts[400]) = (1_000, 3_000);
        let windows = survey(&counts).windows(400, 4);
        let all_ns: u64 = windows.iter().map(|window| window.end - window.start).sum();
        assert_eq!(windows.len(), 4, "{windows:?}");
        assert!(windows[0].start >= 2_000 && windows[0].end <= 2_100, "{windows:?}");
        assert!(windows[1..].iter().all(|window| window.start >= 41_000 && window.end <= 41_100));
        // 100 of 1,000 in the first one, 300 of 3,000 in the others.
        assert_eq!(all_ns, 10 + 10);
    }

    #[test]
    fn windows_reach_over_the_pauses_between_bursts() {
        let counts = [10, 0, 0, 0].repeat(100);
        // The hundred requests in the middle are ten bursts.
        assert_eq!(survey(&counts).windows(100, 1).pop(), Some(19_000..23_000));
    }

    #[test]
    fn few_requests_are_taken_whole() {
        let survey = survey(&[7, 7]);
        assert_eq!(survey.windows(14, 4), std::slice::from_ref(&survey.period_ns));
    }
}
