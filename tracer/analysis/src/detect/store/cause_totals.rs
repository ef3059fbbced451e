//! Aggregates the slow and failed reads or writes that have one cause.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_model::{ArcStr, TraceId, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::timeline::store::{LONG_NS, MIN_SLOW_NS};
use crate::detect::store::chains::Chains;
use crate::detect::store::tail::{Slowdown, TailTest};
use crate::detect::store::wait_totals::WaitSite;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::Place;
use crate::stats::bursts::Bursts;

/// Maximum number of distinct places and waits counted per cause.
const MAX_KINDS: usize = 256;
/// Maximum number of waits retained per cause and wait state (1 MiB).
const MAX_INTERVALS: usize = 1 << 16;
/// A wait belongs to a cause if it has this fraction of the time of the cause's main wait.
const MIN_WAIT_FRACTION: u64 = 5;

/// A cause, as one detector found it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CauseKey {
    pub(crate) cause: Cause,
    pub(crate) is_logged: bool,
}

impl CauseKey {
    pub(crate) fn traced(cause: Cause) -> CauseKey {
        CauseKey { cause, is_logged: false }
    }
}

/// The requests with one cause.
#[derive(Clone, Debug, Default)]
pub(crate) struct CauseTotals {
    pub(crate) count: u64,
    pub(crate) failed: u64,
    /// The number of further requests, which lost more time to another cause.
    pub(crate) shared: u64,
    /// The number that had no response yet when they were recorded.
    pub(super) unfinished: u64,
    /// Their time above the median of their kind, in nanoseconds.
    pub(crate) excess_ns: u64,
    /// The part of that time of those that failed.
    pub(super) failed_excess_ns: u64,
    /// The number of those that were refused without a long wait, by their error.
    refusals: BTreeMap<String, u64>,
    /// Their highest latency, in nanoseconds.
    pub(crate) max_ns: u64,
    /// The most that a request with another main cause lost to this one, in nanoseconds.
    max_shared_ns: u64,
    pub(crate) traces: Vec<TraceId>,
    pub(crate) tail: TailTest,
    pub(super) chains: Chains,
    /// The places of recorded faults, and whether each failed a request. A rejection loses no time.
    recorded: BTreeMap<Place, bool>,
    /// Facts about the component at fault on each store, from all of its spans.
    pub(crate) evidence: BTreeMap<i64, String>,
    /// The number of requests by the root operation of the application's request around them.
    pub(crate) callers: BTreeMap<ArcStr, u64>,
    /// The number of requests by each voter that kept their quorum waiting, besides their places at fault.
    pub(super) awaited: BTreeMap<i64, u64>,
    /// Those of them that showed no sign of life meanwhile.
    pub(super) absent: BTreeSet<i64>,
    /// The excess time by the region whose reads filled a pool, in nanoseconds.
    regions: BTreeMap<i64, u64>,
    /// The excess time by the confidence of the verdict, in nanoseconds.
    confidences: BTreeMap<Confidence, u64>,
    /// The dominant waits of the requests that only their latency made slow.
    pub(crate) intervals: BTreeMap<WaitState, Vec<Range<u64>>>,
    pub(crate) bursts: Bursts,
    pub(crate) places: BTreeMap<(Option<Place>, Option<Subject>), PlaceTotals>,
    /// The excess time for which each place is at fault, alone or with others, in nanoseconds.
    blamed: BTreeMap<Place, u64>,
    /// The time in the longest wait states of each request, in nanoseconds.
    waits: BTreeMap<(WaitState, WaitSite), u64>,
}

/// The requests of a cause that have the same places at fault, and the same subject.
#[derive(Clone, Debug)]
pub(crate) struct PlaceTotals {
    pub(crate) count: u64,
    pub(crate) failed: u64,
    pub(crate) excess_ns: u64,
    /// The request with the surest verdict and the longest dominant wait, and its explanation.
    pub(crate) example: TraceId,
    pub(crate) explanation: Explanation,
}

impl PlaceTotals {
    fn offer_example(&mut self, trace: TraceId, explanation: &Explanation) {
        // A request that met no other fault shows this one best.
        let rank =
            |it: &Explanation| (it.confidence, it.is_only_cause(), shows_chain(it), it.wait_ns);
        if (rank(explanation), trace) > (rank(&self.explanation), self.example) {
            self.example = trace;
            self.explanation.clone_from(explanation);
        }
    }
}

impl CauseTotals {
    /// Adds a request that took `excess_ns` nanoseconds longer than the median, and its trace if
    /// that `is_listed`.
    pub(crate) fn add(
        &mut self,
        read: &Attribution,
        explanation: &Explanation,
        excess_ns: u64,
        is_listed: bool,
    ) {
        self.count += 1;
        self.unfinished += u64::from(read.facts.waits_in.is_some());
        self.failed += u64::from(read.facts.error.is_some());
        if read.facts.error.is_some() {
            self.failed_excess_ns = self.failed_excess_ns.saturating_add(excess_ns);
        }
        self.max_ns = self.max_ns.max(read.duration_ns);
        if let Some(error) = read.facts.error_name().filter(|_| read.duration_ns < MIN_SLOW_NS) {
            self.add_refusals(error, 1);
        }
        if is_listed {
            self.traces.push(read.trace_id);
        }

        self.bursts.add(explanation.period_in(read));
        self.add_time(read, explanation, excess_ns);
    }

    /// Adds the `excess_ns` nanoseconds that a request with another main cause lost to this one.
    pub(super) fn add_shared(
        &mut self,
        read: &Attribution,
        explanation: &Explanation,
        excess_ns: u64,
    ) {
        self.shared += 1;
        self.max_shared_ns = self.max_shared_ns.max(excess_ns);
        self.bursts.add(explanation.wait_in(read));
        self.add_time(read, explanation, excess_ns);

        // Only a long wait is a cause of its own.
        self.tail.add(explanation.cause, excess_ns, Some(MIN_SLOW_NS));
    }

    fn add_time(&mut self, read: &Attribution, explanation: &Explanation, excess_ns: u64) {
        self.excess_ns = self.excess_ns.saturating_add(excess_ns);
        if let Some(region) = explanation.hot_region
            && (self.regions.len() < MAX_KINDS || self.regions.contains_key(&region))
        {
            add_to(&mut self.regions, region, excess_ns.max(1));
        }
        for voter in &explanation.awaited {
            if self.awaited.len() < MAX_KINDS || self.awaited.contains_key(voter) {
                *self.awaited.entry(*voter).or_default() += 1;
            }
        }
        self.absent.extend(explanation.absent.iter().filter(|it| self.awaited.contains_key(it)));

        // A slow link delays a request and its response alike.
        let waited = explanation.attempt_in(read);
        let is_own = |state| {
            explanation.others.iter().all(|it| it.explanation.wait_state != Some(state))
                || explanation.wait_state == Some(state)
        };
        for (state, ns) in
            waited.by_state().filter(|(state, ns)| *ns > explanation.wait_ns / 2 && is_own(*state))
        {
            if self.waits.len() < MAX_KINDS {
                let total = self.waits.entry((state, WaitSite::new(waited, state))).or_default();
                *total = total.saturating_add(ns);
            }
        }

        if let Some(chain) = &explanation.chain {
            self.chains.add(read, chain, explanation.at_fault.first(), excess_ns);
            for place in
                explanation.at_fault.iter().take(MAX_KINDS.saturating_sub(self.recorded.len()))
            {
                *self.recorded.entry(place.clone()).or_default() |= read.facts.error.is_some();
            }
        }

        add_to(&mut self.confidences, explanation.confidence, excess_ns);
        self.add_to_place(read, explanation, excess_ns);
    }

    fn add_refusals(&mut self, error: &str, requests: u64) {
        if self.refusals.len() < MAX_KINDS || self.refusals.contains_key(error) {
            add_to(&mut self.refusals, error.to_owned(), requests);
        }
    }

    pub(super) fn add_caller(&mut self, caller: &ArcStr, requests: u64) {
        if self.callers.len() < MAX_KINDS || self.callers.contains_key(caller) {
            add_to(&mut self.callers, caller.clone(), requests);
        }
    }

    fn add_to_place(&mut self, read: &Attribution, explanation: &Explanation, excess_ns: u64) {
        for place in &explanation.at_fault {
            if self.blamed.len() < MAX_KINDS || self.blamed.contains_key(place) {
                add_to(&mut self.blamed, place.clone(), excess_ns);
            }
        }

        let key = (explanation.at_fault.first().cloned(), explanation.subject.clone());
        if self.places.len() >= MAX_KINDS && !self.places.contains_key(&key) {
            return;
        }

        let totals = self.places.entry(key).or_insert_with(|| PlaceTotals {
            count: 0,
            failed: 0,
            excess_ns: 0,
            example: read.trace_id,
            explanation: explanation.clone(),
        });
        totals.count += 1;
        totals.failed += u64::from(read.facts.error.is_some());
        totals.excess_ns = totals.excess_ns.saturating_add(excess_ns);
        totals.offer_example(read.trace_id, explanation);
    }

    /// Adds a request to the tests of whether the cause stands out.
    pub(crate) fn test(
        &mut self,
        read: &Attribution,
        explanation: &Explanation,
        slowdown: Slowdown,
    ) {
        match slowdown {
            Slowdown::Tail => {}
            Slowdown::Certain => self.tail.decide(),
            // CPU scheduling cannot imitate the size of a message.
            _ if explanation.subject == Some(Subject::LargeMessages) => self.tail.decide(),
            _ if has_lost_message(read, explanation) => self.tail.decide(),
            Slowdown::Kept { threshold_ns } => {
                self.tail.add(explanation.cause, read.duration_ns, Some(threshold_ns));
            }
            Slowdown::Automatic { threshold_ns, distance_ns } => {
                let latency_ns = read.duration_ns.saturating_sub(distance_ns);
                self.tail.add(explanation.cause, latency_ns, Some(threshold_ns - distance_ns));
                let Some(state) = explanation.wait_state else { return };
                let intervals = self.intervals.entry(state).or_default();
                intervals.extend(
                    read.longest_interval(state).filter(|_| intervals.len() < MAX_INTERVALS),
                );
            }
        }
    }

    /// Adds other requests of the same kind, as if each had been added and tested here.
    pub(super) fn absorb(&mut self, other: &CauseTotals) {
        self.merge(other);
        self.tail.merge(&other.tail);
        for (key, more) in &other.places {
            if let Some(totals) = self.places.get_mut(key) {
                totals.offer_example(more.example, &more.explanation);
            }
        }
    }

    /// Adds other requests. The examples of the first are kept.
    pub(crate) fn merge(&mut self, other: &CauseTotals) {
        self.count += other.count;
        self.failed += other.failed;
        self.shared += other.shared;
        other.regions.iter().for_each(|(region, ns)| add_to(&mut self.regions, *region, *ns));
        self.unfinished += other.unfinished;
        self.excess_ns = self.excess_ns.saturating_add(other.excess_ns);
        self.failed_excess_ns = self.failed_excess_ns.saturating_add(other.failed_excess_ns);
        self.max_ns = self.max_ns.max(other.max_ns);
        self.max_shared_ns = self.max_shared_ns.max(other.max_shared_ns);
        for (voter, count) in &other.awaited {
            *self.awaited.entry(*voter).or_default() += count;
        }
        self.absent.extend(&other.absent);
        other.refusals.iter().for_each(|(error, requests)| self.add_refusals(error, *requests));
        self.chains.merge(&other.chains);
        self.traces.extend(&other.traces);
        for (place, has_failed) in &other.recorded {
            *self.recorded.entry(place.clone()).or_default() |= has_failed;
        }
        self.evidence.extend(other.evidence.clone());
        other.callers.iter().for_each(|(caller, requests)| self.add_caller(caller, *requests));
        other
            .confidences
            .iter()
            .for_each(|(confidence, ns)| add_to(&mut self.confidences, *confidence, *ns));
        other.blamed.iter().for_each(|(place, ns)| add_to(&mut self.blamed, place.clone(), *ns));

        for (wait, ns) in &other.waits {
            let total = self.waits.entry(wait.clone()).or_default();
            *total = total.saturating_add(*ns);
        }
        self.bursts.merge(&other.bursts);
        for (key, more) in &other.places {
            let add = |totals: &mut PlaceTotals| {
                totals.count += more.count;
                totals.failed += more.failed;
                totals.excess_ns = totals.excess_ns.saturating_add(more.excess_ns);
            };
            self.places.entry(key.clone()).and_modify(add).or_insert_with(|| more.clone());
        }
    }

    /// Returns the mean excess time of the slow requests or of the failed ones, whichever is more, in
    /// nanoseconds.
    pub(super) fn mean_excess_ns(&self) -> u64 {
        let slow_ns = self.excess_ns.saturating_sub(self.failed_excess_ns);
        (slow_ns / (self.count + self.shared - self.failed).max(1))
            .max(self.failed_excess_ns / self.failed.max(1))
    }

    /// Returns the region whose reads filled a pool for over half of the time.
    pub(super) fn hot_region(&self) -> Option<i64> {
        let all_ns = self.regions.values().fold(0, |sum: u64, ns| sum.saturating_add(*ns));
        let (region, ns) = self.regions.iter().max_by_key(|(_, ns)| **ns)?;
        (*ns > all_ns.max(self.excess_ns) / 2).then_some(*region)
    }

    /// Returns the longest time that it took of any request, in nanoseconds.
    pub(super) fn longest_ns(&self) -> u64 {
        self.max_ns.max(self.max_shared_ns)
    }

    /// Whether the cause is more than the ordinary latency tail.
    pub(crate) fn stands_out(&self) -> bool {
        self.tail.stands_out()
    }

    /// Returns the totals of each place, by descending excess time.
    pub(crate) fn places(&self) -> Vec<&PlaceTotals> {
        let mut all: Vec<_> = self.places.values().collect();
        all.sort_by_key(|totals| Reverse((totals.excess_ns, totals.count)));
        all
    }

    /// Returns the places that are at fault for much of the excess time, or for some of it with a
    /// component that is slow by itself; the worst first.
    pub(crate) fn at_fault(&self) -> Vec<Place> {
        let main = self.places().first().and_then(|main| main.explanation.at_fault.first());
        let least_ns = self.places().first().map_or(0, |main| main.excess_ns / MIN_WAIT_FRACTION);

        let mut blamed: Vec<_> = self.blamed.iter().collect();
        blamed.retain(|(place, ns)| {
            let is_slow = self.recorded.contains_key(place)
                || place.store_id().is_some_and(|store| self.evidence.contains_key(&store));
            self.recorded.get(place) == Some(&true)
                || **ns >= least_ns
                || is_slow && **ns >= least_ns / MIN_WAIT_FRACTION
        });
        blamed.sort_by_key(|(place, ns)| Reverse((Some(*place) == main, **ns)));
        blamed.into_iter().map(|(place, _)| place.clone()).collect()
    }

    /// Returns the stores that any request blames.
    pub(super) fn blamed_stores(&self) -> Vec<i64> {
        self.blamed.keys().filter_map(Place::store_id).collect()
    }

    /// Returns the highest confidence that holds for a quarter of the excess time.
    pub(crate) fn confidence(&self) -> Confidence {
        let mut sum_ns = 0_u64;
        for (confidence, ns) in self.confidences.iter().rev() {
            sum_ns = sum_ns.saturating_add(*ns);
            if sum_ns >= self.excess_ns / 4 {
                return *confidence;
            }
        }
        Confidence::Possible
    }

    /// Returns the name of the wait in which its requests spent the most time.
    pub(crate) fn longest_wait(&self) -> Option<String> {
        let ((state, site), _) = self.waits.iter().max_by_key(|(_, ns)| **ns)?;
        Some(site.describe(*state))
    }

    /// Whether its requests spent over half of their time in one wait.
    pub(crate) fn is_mostly_one_wait(&self) -> bool {
        let total_ns: u128 = self.waits.values().map(|ns| u128::from(*ns)).sum();
        self.waits.values().any(|ns| u128::from(*ns) > total_ns / 2)
    }

    /// Returns the most frequent error of the requests that were refused at once, if they are at least half of all.
    pub(super) fn exit(&self) -> Option<String> {
        let (error, _) = self.refusals.iter().max_by_key(|(_, requests)| **requests)?;
        (self.refusals.values().sum::<u64>() * 2 >= self.count + self.shared).then(|| error.clone())
    }

    /// Returns the wait that the cause made long. A request that was refused at once has only normal ones.
    pub(super) fn explained_wait(&self) -> Option<WaitState> {
        if self.refusals.values().sum::<u64>() == self.count + self.shared {
            return None;
        }
        self.main_waits().first().map(|(state, _)| *state)
    }

    /// Returns the wait states and places in which the cause costs time, the longest first.
    pub(crate) fn main_waits(&self) -> Vec<(WaitState, String)> {
        let mut all: Vec<_> = self.waits.iter().collect();
        all.sort_by_key(|(_, ns)| Reverse(**ns));
        let least_ns = all.first().map_or(0, |(_, ns)| **ns / MIN_WAIT_FRACTION);
        all.retain(|(_, ns)| **ns >= least_ns);
        all.into_iter().map(|((state, place), _)| (*state, place.to_string())).collect()
    }
}

/// Returns whether a request both waited and met the consequences of its fault, and so shows all of it.
fn shows_chain(explanation: &Explanation) -> bool {
    explanation.wait_ns >= LONG_NS
        && explanation.chain.as_ref().is_some_and(|chain| !chain.effects.is_empty())
}

fn add_to<K: Ord>(sums: &mut BTreeMap<K, u64>, key: K, value: u64) {
    let sum = sums.entry(key).or_default();
    *sum = sum.saturating_add(value);
}

/// Whether the leader has a span of a read's ReadIndex, and its response never came. CPU scheduling only delays one.
fn has_lost_message(read: &Attribution, explanation: &Explanation) -> bool {
    explanation.cause == Cause::ReadIndexLate
        && explanation.wait_state == Some(WaitState::NoAnswer)
        && !read.last_attempt().facts.read_index_requests_ns.is_empty()
        && read.duration_ns >= LONG_NS
}
