//! Latency histograms of all requests in a time range, per operation and per time bucket.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;

use super::ClickHouseError;
use super::durations::{Durations, STEP};
use super::question::{SqlQuery, rows};
use super::source::Source;
use super::spans::number;
use super::table::START;
use raftlens_model::sorting::Order as _;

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

/// Statistics of all requests in a time range.
#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    /// Sorted by descending request count.
    pub(crate) operations: Vec<Operation>,
    /// Latency histogram of the requests that start in each time bucket.
    pub(crate) slots: Vec<Durations>,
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
    requests: i64,
    #[serde(deserialize_with = "number")]
    failed: i64,
}

impl Survey {
    /// Width of a time bucket, in nanoseconds.
    pub(crate) fn slot_ns(period_ns: &Range<u64>) -> u64 {
        ((period_ns.end - period_ns.start) / SLOTS).max(1)
    }

    pub(crate) fn take(source: &Source<'_>) -> Result<Survey, ClickHouseError> {
        let period_ns = source.period_ns.clone();
        let slot_ns = Survey::slot_ns(&period_ns);
        let sql = format!(
            "SELECT grouping(slot), ServiceName, SpanName, slot, step, count() AS requests, countIf({FAILED})\n\
             FROM (SELECT ServiceName, SpanName, StatusCode, {STEP} AS step, \
             toUInt16(intDiv({START} - {}, {slot_ns})) AS slot\n\
             FROM {} WHERE {})\n\
             GROUP BY GROUPING SETS ((ServiceName, SpanName, step), (slot, step))\n\
             ORDER BY requests DESC LIMIT {ROWS_MAX}",
            period_ns.start,
            source.table.name,
            source.requests()
        );
        let example = "[1, \"SERVICE\", \"OPERATION\", 0, 200, 1000000, 0]\n\
                       [1, \"SERVICE\", \"OPERATION\", 0, 230, 10000, 0]\n\
                       [0, \"\", \"\", 100, 200, 1010000, 0]";
        let question =
            SqlQuery::new("how many requests there are, and how long they took", sql, example);
        let mut survey = Survey { period_ns, ..Survey::default() };
        survey.slots.resize(SLOTS as usize + 1, Durations::default());
        let mut operations: BTreeMap<(String, String), Operation> = BTreeMap::new();
        for row in rows::<Row>(source.database, &question)? {
            let requests = u64::try_from(row.requests).unwrap_or(0);
            if row.is_of_operation == 0 {
                let slot = usize::try_from(row.slot).unwrap_or(0).min(SLOTS as usize);
                survey.slots[slot].add(row.step, requests);
                continue;
            }
            let of_it = operations.entry((row.service, row.name)).or_default();
            of_it.durations.add(row.step, requests);
            of_it.failed += u64::try_from(row.failed).unwrap_or(0);
        }
        let named = |((service, name), it): ((String, String), Operation)| Operation {
            service,
            name,
            ..it
        };
        survey.operations = operations.into_iter().map(named).collect();
        survey.operations.order_by_key(|operation| std::cmp::Reverse(operation.durations.count()));
        Ok(survey)
    }

    /// Total number of requests.
    pub(crate) fn requests(&self) -> u64 {
        self.slots.iter().map(Durations::count).sum()
    }

    /// Chooses `parts` time windows that hold `requests` requests in total, at evenly spaced
    /// quantiles of the traffic. Sampling whole windows keeps concurrent requests together.
    pub(crate) fn windows(&self, requests: u64, parts: u64) -> Vec<Range<u64>> {
        let all = self.requests();
        if all <= requests {
            return vec![self.period_ns.clone()];
        }
        let half = requests.div_ceil(parts) as f64 / 2.0;
        let mut windows: Vec<Range<u64>> = Vec::new();
        for part in 0..parts {
            let middle = all as f64 * (part as f64 + 0.5) / parts as f64;
            let from = self.time_ns(middle - half);
            let until = self.time_ns(middle + half).max(from.saturating_add(1));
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
        for (slot, durations) in (0..).zip(&self.slots) {
            let count = durations.count() as f64;
            if requests < count {
                let within_ns = (requests / count * slot_ns as f64) as u64;
                return self.period_ns.start + slot * slot_ns + within_ns;
            }
            requests -= count;
        }
        self.period_ns.end
    }
}

/// Condition for a failed span; older exporters wrote the second value.
pub(crate) const FAILED: &str = "StatusCode IN ('Error', 'STATUS_CODE_ERROR')";

#[cfg(test)]
mod tests {
    use super::*;

    fn survey(counts: &[u64]) -> Survey {
        let mut slots = vec![Durations::default(); SLOTS as usize + 1];
        slots.iter_mut().zip(counts).for_each(|(slot, count)| slot.add(160, *count));
        Survey { slots, period_ns: 1_000..1_000 + SLOTS * 100, ..Survey::default() }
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
