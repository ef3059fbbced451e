//! A stratified sample of requests that does not depend on their order.
//!
//! Bottom-k sampling (Cohen and Kaplan, 2007): each stratum keeps the rows with the smallest hashes
//! of their ids. A stratum is a root operation, an outcome, a half octave of duration and an octave
//! of size, so rare slow or failed requests are all kept. Whenever the sample exceeds its budget,
//! k is halved for all strata. Each row is then weighted by the requests of its stratum.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::stats::span_hash;
use raftlens_model::{SpanId, TraceId};

use super::row::Row;
use super::truncate::CALLS_MAX;

/// The sample's budget in calls, of about 130 bytes each.
const BUDGET: usize = 1 << 17;
/// The size of a row without calls, in calls.
const ROW_OVERHEAD: usize = 4;

/// The stratum of a request and its rank within it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket {
    stratum: StratumKey,
    hash: u64,
    weight: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct StratumKey {
    root: u32,
    half_octave: u32,
    /// An upper bound of the size of each row, in calls.
    size: usize,
    has_failed: bool,
}

impl Ticket {
    /// Classifies a request of `calls` spans that stands for `weight` requests.
    pub(crate) fn new(
        (trace_id, span_id): (TraceId, SpanId),
        (root, has_failed): (u32, bool),
        (duration_ns, calls): (u64, usize),
        weight: f64,
    ) -> Ticket {
        let half_octave = u128::from(duration_ns.max(1)).pow(2).ilog2();
        let size = (calls.min(CALLS_MAX) + ROW_OVERHEAD).next_power_of_two();
        let stratum = StratumKey { root, half_octave, size, has_failed };
        Ticket { stratum, hash: span_hash(trace_id, span_id), weight }
    }

    /// Makes sure that the request is sampled. If it would be anyway, the sample does not change.
    pub(crate) fn prefer(&mut self) {
        self.hash = 0;
    }
}

#[derive(Debug, Default)]
struct Stratum {
    /// By hash, and by arrival for equal hashes.
    rows: BTreeMap<(u64, u64), Box<Row>>,
    weight: f64,
}

/// The sampled requests of an input.
#[derive(Debug)]
pub(crate) struct Sample {
    strata: HashMap<StratumKey, Stratum, RandomState>,
    /// The budget of each stratum and of all, and the amount in use, in calls.
    quota: usize,
    budget: usize,
    used: usize,
    /// The number of requests that were offered.
    pub(crate) offered: u64,
}

impl Default for Sample {
    fn default() -> Self {
        Sample::with_budget(BUDGET)
    }
}

impl Sample {
    /// Creates a sample that keeps at most about `budget` calls.
    pub(crate) fn with_budget(budget: usize) -> Self {
        Sample { strata: HashMap::default(), quota: budget, budget, used: 0, offered: 0 }
    }

    /// Whether a request would be kept. The rows of the others need not be extracted.
    pub(crate) fn admits(&self, ticket: &Ticket) -> bool {
        self.strata.get(&ticket.stratum).is_none_or(|stratum| {
            stratum.rows.len() < self.quota.div_ceil(ticket.stratum.size)
                || stratum.rows.last_key_value().is_some_and(|((hash, _), _)| ticket.hash < *hash)
        })
    }

    /// Counts a request, with its row if it was [admitted](Self::admits).
    pub(crate) fn add(&mut self, ticket: &Ticket, row: Option<Box<Row>>) {
        self.offered += 1;
        let stratum = self.strata.entry(ticket.stratum).or_default();
        stratum.weight += ticket.weight;
        let Some(mut row) = row else { return };
        row.weight = ticket.weight;
        stratum.rows.insert((ticket.hash, self.offered), row);
        self.used += ticket.stratum.size;
        self.used -= stratum.evict(self.quota, ticket.stratum.size);
        while self.used > self.budget && self.quota > 1 {
            self.quota /= 2;
            for (key, stratum) in &mut self.strata {
                self.used -= stratum.evict(self.quota, key.size);
            }
        }
    }

    /// Returns the weighted rows in order of their start.
    pub(crate) fn into_rows(self) -> Vec<Row> {
        let mut rows = Vec::new();
        for stratum in self.strata.into_values() {
            let scale = stratum.weight / stratum.rows.values().map(|row| row.weight).sum::<f64>();
            let weighted = |row: Box<Row>| Row { weight: row.weight * scale, ..*row };
            rows.extend(stratum.rows.into_values().map(weighted));
        }
        rows.sort_by_cached_key(|row| (row.start_ns, row.trace_id, row.duration_ns));
        rows
    }
}

impl Stratum {
    /// Drops the rows beyond the quota and returns their size.
    fn evict(&mut self, quota: usize, size: usize) -> usize {
        let surplus = self.rows.len().saturating_sub(quota.div_ceil(size));
        (0..surplus).filter_map(|_| self.rows.pop_last()).count() * size
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(numbers: impl Iterator<Item = u64>) -> Vec<Row> {
        let mut sample = Sample::with_budget(2_048);
        for number in numbers {
            let duration_ns = if number % 5_000 == 1 { 1 << 30 } else { 1_000 + number % 3_000 };
            let trace_id = TraceId(number.into());
            let ticket = Ticket::new((trace_id, SpanId(1)), (0, false), (duration_ns, 3), 1.0);
            let row = Row {
                trace_id,
                root: 0,
                start_ns: number,
                duration_ns,
                late_ns: 0,
                delayed_ack_ns: 0,
                is_fragment: false,
                is_first: false,
                has_failed: false,
                is_random_sample: false,
                is_kept_as_slow: false,
                weight: 1.0,
                calls: Vec::new(),
                labels: Vec::new(),
                pauses: Vec::new(),
                processes: Vec::new(),
                ids: Vec::new(),
            };
            sample.add(&ticket, sample.admits(&ticket).then_some(Box::new(row)));
        }
        sample.into_rows()
    }

    #[test]
    fn the_sample_is_bounded_keeps_outliers_and_ignores_order() {
        let rows = sample(0..15_000);
        assert!(rows.len() <= 256, "{}", rows.len());
        assert_eq!(rows.iter().filter(|row| row.duration_ns == 1 << 30).count(), 3);
        assert_eq!(rows.iter().map(|row| row.weight).sum::<f64>().round(), 15_000.0);
        let keys =
            |rows: &[Row]| rows.iter().map(|row| (row.trace_id, row.weight)).collect::<Vec<_>>();
        assert_eq!(keys(&rows), keys(&sample((0..15_000).rev())));
    }
}
