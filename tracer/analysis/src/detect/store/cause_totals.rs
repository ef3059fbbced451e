//! Aggregates the slow and failed reads or writes that have one cause.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_model::sorting::Order as _;
use raftlens_model::{TraceId, WaitState};

use crate::detect::store::read_totals::JudgedRead;
use crate::detect::store::tail::{Slowdown, TailTest};
use crate::detect::store::wait_totals::Place;
use crate::results::cause::Cause;

/// Maximum number of distinct verdicts and waits counted per cause.
const MAX_KINDS: usize = 256;
/// Maximum number of trace ids retained per cause (4 MiB), unless all requests are kept.
const MAX_TRACES: usize = 1 << 18;
/// Maximum number of waits retained per cause and wait state (1 MiB).
const MAX_INTERVALS: usize = 1 << 16;
/// A wait belongs to a cause if it has this fraction of the time of the cause's main wait.
const MIN_WAIT_FRACTION: u64 = 5;

/// A cause with its label, which tells a cancellation from other refused requests.
pub(crate) type CauseKey = (Cause, &'static str);

/// The requests with one cause.
#[derive(Clone, Debug, Default)]
pub(crate) struct CauseTotals {
    pub(crate) count: u64,
    pub(crate) failed: u64,
    /// Their time above the median of their kind, in nanoseconds.
    pub(crate) excess_ns: u64,
    /// Their highest latency, in nanoseconds.
    pub(crate) max_ns: u64,
    pub(crate) traces: Vec<TraceId>,
    pub(crate) tail: TailTest,
    /// Facts about the component at fault, from all of its spans.
    pub(crate) evidence: Vec<String>,
    /// The dominant waits of the requests that only their latency made slow.
    pub(crate) intervals: BTreeMap<WaitState, Vec<Range<u64>>>,
    verdicts: BTreeMap<String, VerdictTotals>,
    /// The time in the longest wait states of each request, in nanoseconds.
    waits: BTreeMap<(WaitState, Place), u64>,
}

/// The requests with one verdict sentence.
#[derive(Clone, Debug, Default)]
pub(crate) struct VerdictTotals {
    pub(crate) count: u64,
    excess_ns: u64,
    /// The request with the longest dominant wait: that wait in nanoseconds, its trace, its evidence
    /// and its advice.
    wait_ns: u64,
    pub(crate) example: TraceId,
    pub(crate) evidence: Vec<String>,
    pub(crate) help: &'static str,
}

impl CauseTotals {
    /// Adds a request that took `excess_ns` nanoseconds longer than the median.
    pub(crate) fn add(&mut self, judged: &JudgedRead, excess_ns: u64, keeps_all: bool) {
        let JudgedRead { read, verdict } = judged;
        self.count += 1;
        self.failed += u64::from(read.facts.error.is_some());
        self.excess_ns = self.excess_ns.saturating_add(excess_ns);
        self.max_ns = self.max_ns.max(read.duration_ns);
        if keeps_all || self.traces.len() < MAX_TRACES {
            self.traces.push(read.trace_id);
        }
        // A slow link delays a request and its response alike.
        for (state, ns) in read.by_state().filter(|(_, ns)| *ns > verdict.state_ns / 2) {
            if self.waits.len() < MAX_KINDS {
                let total = self.waits.entry((state, Place::new(read, state))).or_default();
                *total = total.saturating_add(ns);
            }
        }
        if self.verdicts.len() < MAX_KINDS && !self.verdicts.contains_key(&verdict.sentence) {
            self.verdicts.insert(verdict.sentence.clone(), VerdictTotals::default());
        }
        let Some(totals) = self.verdicts.get_mut(&verdict.sentence) else { return };
        totals.count += 1;
        totals.excess_ns = totals.excess_ns.saturating_add(excess_ns);
        if totals.count == 1 || (verdict.state_ns, read.trace_id) > (totals.wait_ns, totals.example)
        {
            (totals.wait_ns, totals.example) = (verdict.state_ns, read.trace_id);
            totals.evidence.clone_from(&verdict.evidence);
            totals.help = judged.next_step();
        }
    }

    /// Adds a request to the tests of whether the cause stands out.
    pub(crate) fn test(&mut self, judged: &JudgedRead, slowdown: Slowdown) {
        let JudgedRead { read, verdict } = judged;
        match slowdown {
            Slowdown::Tail => {}
            Slowdown::Certain => self.tail.decide(),
            Slowdown::Automatic(threshold_ns) => {
                self.tail.add(verdict.cause, read.duration_ns, Some(threshold_ns));
                let Some(state) = verdict.state else { return };
                let intervals = self.intervals.entry(state).or_default();
                intervals.extend(
                    read.longest_interval(state).filter(|_| intervals.len() < MAX_INTERVALS),
                );
            }
        }
    }

    /// Adds the requests of another population. The examples of the first are kept.
    pub(crate) fn merge(&mut self, other: &CauseTotals) {
        self.count += other.count;
        self.failed += other.failed;
        self.excess_ns = self.excess_ns.saturating_add(other.excess_ns);
        self.max_ns = self.max_ns.max(other.max_ns);
        self.traces.extend(&other.traces);
        if self.evidence.is_empty() {
            self.evidence.clone_from(&other.evidence);
        }
        for (wait, ns) in &other.waits {
            let total = self.waits.entry(wait.clone()).or_default();
            *total = total.saturating_add(*ns);
        }
        for (sentence, more) in &other.verdicts {
            let add = |totals: &mut VerdictTotals| {
                totals.count += more.count;
                totals.excess_ns = totals.excess_ns.saturating_add(more.excess_ns);
            };
            self.verdicts.entry(sentence.clone()).and_modify(add).or_insert_with(|| more.clone());
        }
    }

    /// Whether the cause is more than the ordinary latency tail.
    pub(crate) fn stands_out(&self) -> bool {
        self.tail.stands_out()
    }

    /// Returns the verdict sentences by descending excess time.
    pub(crate) fn verdicts(&self) -> Vec<(&str, &VerdictTotals)> {
        let mut all: Vec<_> =
            self.verdicts.iter().map(|(text, totals)| (&**text, totals)).collect();
        all.order_by_key(|(_, totals)| Reverse((totals.excess_ns, totals.count)));
        all
    }

    /// Returns the wait states and places in which the cause costs time, the longest first.
    pub(crate) fn main_waits(&self) -> Vec<(WaitState, String)> {
        let mut all: Vec<_> = self.waits.iter().collect();
        all.order_by_key(|(_, ns)| Reverse(**ns));
        let least_ns = all.first().map_or(0, |(_, ns)| **ns / MIN_WAIT_FRACTION);
        all.retain(|(_, ns)| **ns >= least_ns);
        all.into_iter().map(|((state, place), _)| (*state, place.to_string())).collect()
    }
}
