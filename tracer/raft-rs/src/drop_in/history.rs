//! The bounded history of a process: all of its latest records, a selection of older ones, and totals.
//!
//! A record that leaves the latest ones stays if it is a slow or failed request, a lasting state of the
//! store, or in the sample. Each of those has a ring of its own, so that a flood of failed requests does
//! not evict the fault. The sample goes by the key of a round trip, so all nodes keep the same ones.

use std::collections::VecDeque;

use raftlens_record::internal::fork::ForkMutex;

use super::facts::{Fact, Place, RequestFact, RequestKind};
use super::ids::hash;
use super::{LONG_NS, length};

/// The capacity of each ring, in records, in the order of [`Ring`]. Together they take about 10 MB.
const CAPACITIES: [usize; 4] = [32_768, 8_192, 4_096, 8_192];
/// One in this many ordinary records is in the sample, which so reaches 16 times as far back as the latest.
const SAMPLE_INTERVAL: u64 = 64;
/// The number of records that a dump copies at once, which takes microseconds. The host may wait for that.
const COPIED_AT_ONCE: usize = 128;
/// The multiple of the median from which the analysis calls a request slow.
const MEDIAN_FACTOR: u64 = 3;
/// Each request moves the estimate of the median by 1/N, so that an incident of thousands barely does.
const MEDIAN_INERTIA: u64 = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ring {
    Latest,
    SlowRequests,
    States,
    Sample,
}

/// A fact in the history.
#[derive(Clone, Debug)]
pub(super) struct Record {
    /// Its position among all records.
    serial: u64,
    pub(super) place: Place,
    pub(super) fact: Fact,
    /// Whether it is there regardless of its latency.
    pub(super) is_baseline: bool,
}

/// Identifies a request in its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct RequestId {
    place: Place,
    kind: RequestKind,
    number: u64,
    /// A replica that is created again repeats its numbers.
    start_ns: u64,
}

impl Record {
    /// Returns the record of a fact that has not ended.
    pub(super) fn open(place: Place, fact: Fact) -> Record {
        Record { serial: u64::MAX, place, fact, is_baseline: false }
    }

    /// Whether it is not in the history, since it may still change.
    pub(super) fn is_open(&self) -> bool {
        self.serial == u64::MAX
    }

    /// Returns the identity of a request, which is the same before and after its end.
    pub(super) fn request_id(&self) -> Option<RequestId> {
        let Fact::Request(request) = &self.fact else { return None };
        Some(RequestId {
            place: self.place,
            kind: request.kind,
            number: request.number,
            start_ns: request.period.start,
        })
    }

    /// Decides whether it is in the sample, and returns the ring that keeps it once it is older.
    fn select(&mut self, totals: &[Totals; 2]) -> Option<Ring> {
        let lot = self.fact.key().map_or_else(|| hash([self.serial]), |key| key.0);
        self.is_baseline = lot.is_multiple_of(SAMPLE_INTERVAL);
        ring_of_notable(&self.fact, totals).or(self.is_baseline.then_some(Ring::Sample))
    }
}

/// The counts of all requests of one kind that have ended.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Totals {
    pub(super) requests: u64,
    pub(super) failed: u64,
    /// An estimate of their median latency, in nanoseconds.
    median_ns: u64,
}

impl Totals {
    /// Counts a request. The median is that of Ma et al., "Frugal Streaming for Estimating Quantiles" (2013),
    /// with relative steps.
    fn add(&mut self, request: &RequestFact) {
        self.requests += 1;
        if request.error.is_some() {
            self.failed += 1;
            return;
        }

        // The first requests move it quickly.
        let latency_ns = length(&request.period);
        let step_ns =
            self.median_ns / MEDIAN_INERTIA.min(1 + (self.requests - self.failed) / 8) + 1;
        self.median_ns = match self.median_ns {
            0 => latency_ns,
            median_ns => latency_ns
                .clamp(median_ns.saturating_sub(step_ns), median_ns.saturating_add(step_ns)),
        };
    }

    fn is_slow(&self, request: &RequestFact) -> bool {
        let excess_ns = LONG_NS.max(self.median_ns.saturating_mul(MEDIAN_FACTOR - 1));
        length(&request.period) > self.median_ns.saturating_add(excess_ns)
    }
}

/// The records of all replicas in a process.
#[derive(Default)]
pub(super) struct History {
    rings: [VecDeque<Record>; 4],
    next_serial: u64,
    /// In the order of [`RequestKind`].
    totals: [Totals; 2],
    /// Whether an incident has been added since the last look.
    has_incident: bool,
}

/// A copy of the history.
pub(super) struct Snapshot {
    pub(super) records: Vec<Record>,
    pub(super) reads: Totals,
    pub(super) writes: Totals,
    /// Whether any record is missing.
    pub(super) is_sample: bool,
    /// The position of the first record that was added after it.
    pub(super) end: u64,
}

impl History {
    /// Adds the facts of one replica.
    pub(super) fn extend(&mut self, place: Place, facts: impl Iterator<Item = Fact>) {
        for fact in facts {
            if let Fact::Request(request) = &fact {
                self.totals[request.kind as usize].add(request);
            }
            self.has_incident |= fact.is_incident();

            let record = Record { serial: self.next_serial, place, fact, is_baseline: true };
            self.next_serial += 1;
            if let Some(mut oldest) = self.push(Ring::Latest, record)
                && let Some(ring) = oldest.select(&self.totals)
            {
                self.push(ring, oldest);
            }
        }
    }

    /// Returns whether an incident has been added since the last call.
    pub(super) fn take_incident(&mut self) -> bool {
        std::mem::take(&mut self.has_incident)
    }

    /// Adds a record to a ring, and returns the one that it displaces.
    fn push(&mut self, ring: Ring, record: Record) -> Option<Record> {
        let records = &mut self.rings[ring as usize];
        let is_full = records.len() >= CAPACITIES[ring as usize];
        let oldest = if is_full { records.pop_front() } else { None };
        records.push_back(record);
        oldest
    }
}

/// Returns the ring of a fact that is kept for its own sake.
fn ring_of_notable(fact: &Fact, totals: &[Totals; 2]) -> Option<Ring> {
    match fact {
        Fact::Request(request) => {
            let is_slow = totals[request.kind as usize].is_slow(request);
            (is_slow || request.error.is_some()).then_some(Ring::SlowRequests)
        }
        Fact::Step(_) => None,
        Fact::Work(_) | Fact::Stall(_) | Fact::Pause { .. } => {
            (length(&fact.period()) >= LONG_NS).then_some(Ring::States)
        }
        Fact::Election { .. } | Fact::Silence { .. } | Fact::Start { .. } => Some(Ring::States),
    }
}

impl Snapshot {
    /// Keeps only the open records, and those that the history will keep once they are older.
    pub(super) fn thin(&mut self) {
        let totals = [self.reads, self.writes];
        self.records.retain_mut(|record| record.is_open() || record.select(&totals).is_some());
        self.is_sample = true;
    }
}

/// Copies the records of a history from position `start`, in their order, and releases its lock between small
/// pieces.
pub(super) fn snapshot(history: &ForkMutex<History>, start: u64) -> Snapshot {
    let (end, totals) = {
        let history = history.lock();
        (history.next_serial, history.totals)
    };

    // Records only move from the first ring to the others, so this order misses none that stays.
    let (mut records, mut piece) = (Vec::new(), Vec::with_capacity(COPIED_AT_ONCE));
    for ring in 0..CAPACITIES.len() {
        let mut next = start;
        loop {
            {
                let all = &history.lock().rings[ring];
                let rest = all.range(all.partition_point(|record| record.serial < next)..);
                piece.extend(rest.take(COPIED_AT_ONCE).filter(|it| it.serial < end).cloned());
            }
            let Some(last) = piece.last() else { break };
            next = last.serial + 1;
            records.append(&mut piece);
        }
    }
    records.sort_by_key(|record| record.serial);
    records.dedup_by_key(|record| record.serial);

    Snapshot {
        is_sample: (records.len() as u64) < end.saturating_sub(start),
        end,
        records,
        reads: totals[RequestKind::Read as usize],
        writes: totals[RequestKind::Write as usize],
    }
}
