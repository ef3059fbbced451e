//! Aggregates reads: slow ones by cause, their correlated attributes, and the total time per wait
//! state. `judge.rs` decides which are slow.

mod group;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use raftlens_model::internal::view::recorded::Dropped;
use raftlens_model::sketch::Sketch;
use raftlens_model::{TraceId, WaitState};

use super::episodes::{Episodes, FaultKey};
use super::judge::Pending;
use super::missed_writes::Candidates;
use super::norms::{Norms, Series};
use super::placement::{self, Placement};
use super::read_modes::ReadModes;
use crate::attribution::SpanKey;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::{Facts, ReadKind};
use crate::attribution::raft::shared_rounds::SharedRounds;
use crate::attribution::timeline::history::History;
use crate::attribution::timeline::load::Load;
use crate::attribution::what_if::{WhatIf, WhatIfOutcome};
use crate::detect::extensions::LogState;
use crate::detect::raft::walk::outages::Outage;
use crate::detect::store::cause_totals::{CauseKey, CauseTotals};
use crate::detect::store::component_test::{StoreSpans, waits_stand_out};
use crate::detect::store::contrast::{Sums, contrast_sums};
use crate::detect::store::extend_range;
use crate::detect::store::process_totals::ProcessTotals;
use crate::detect::store::tail::{Runs, Slowdown};
use crate::detect::store::wait_totals::WaitTotals;
use crate::requests::explanation::{Explanation, OtherCause};
use crate::requests::request::Request;
use crate::results::budget::{Budget, Population};
use crate::results::cause::Cause;
use crate::results::gap::Gap;
use crate::results::tables::Difference;
pub(crate) use crate::results::tables::{GroupBy, StateTotal};
use crate::stats::regression_gate::{RegressionGateOutcomes, WorseThan};
pub(crate) use group::Group;

/// Maximum number of distinct sentences and locations counted per group.
const MAX_KINDS: usize = 256;
/// An input has no latency tail if it has at most 1/N as many nearly slow reads as slow ones. A Pareto
/// tail with index 1 has equally many, and a pause adds the few that arrive just before its end.
const NO_TAIL_DIVISOR: usize = 5;
/// Maximum number of trace ids retained per cause (4 MiB), unless all requests are kept.
const MAX_TRACES: usize = 1 << 18;
/// Maximum number of groups.
const MAX_GROUPS: usize = 1_000;

/// A read with its verdict.
#[derive(Clone, Debug)]
pub struct JudgedRead {
    /// The latency breakdown. Its `root` index is no longer valid.
    pub read: Attribution,
    /// The verdict.
    pub verdict: Explanation,
}

impl JudgedRead {
    /// Returns the advice, specific to the store for a read from a log.
    pub fn next_step(&self) -> &'static str {
        self.read.facts.next_step(self.verdict.cause.nearest())
    }
}

/// The latency threshold for one kind of read. The kind is what the caller requested, so a lease
/// read that fell back to ReadIndex is compared with other lease reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The kind.
    pub asked: ReadKind,
    /// The number of reads.
    pub reads: u64,
    /// The threshold for the first reads, in nanoseconds.
    pub first_ns: u64,
    /// The threshold for the last reads, in nanoseconds.
    pub last_ns: u64,
}

/// The aggregates over all reads.
#[derive(Debug, Default)]
pub struct ReadTotals {
    group_by: GroupBy,
    keep: usize,
    /// The events of the nodes' logs, if the reads are from logs.
    pub logs: LogState,
    /// The latencies and failures per kind.
    kinds: BTreeMap<ReadKind, RegressionGateOutcomes>,
    pub(crate) limits: BTreeMap<ReadKind, Limit>,
    pub(super) modes: ReadModes,
    slow: Sums,
    normal: Sums,
    count: usize,
    failed: usize,
    /// The number of normal reads that took more than half of their threshold.
    pub(super) nearly_slow: usize,
    /// The events that were judged in place of requests, and those of them that are errors. The
    /// released counts include them; budgets do not.
    pub(super) stand_ins: usize,
    pub(super) failed_stand_ins: usize,
    groups: BTreeMap<String, Group>,
    /// The number of reads beyond the group limit.
    ungrouped: usize,
    states: Vec<Sketch>,
    pub(crate) shared_rounds: SharedRounds,
    durations: Sketch,
    outcomes: Vec<WhatIfOutcome>,
    time_range_ns: Option<(u64, u64)>,
    pub(crate) are_writes: bool,
    waits: WaitTotals,
    pub(super) norms: Norms,
    /// The kinds whose limit is that of a baseline or of the time before the period, or that have no
    /// median outside faults.
    pub(super) other_limits: BTreeSet<ReadKind>,
    pub(super) placement: Placement,
    /// What the input lacks of the stores.
    pub(crate) gaps: Vec<Gap>,
    /// The rate of all reads and writes.
    pub(crate) load: Load,
    /// What the recorders of the input had no room for.
    pub(crate) dropped: Dropped,
    /// The reads that may have missed a write.
    pub(crate) missed_writes: Candidates,
    /// The times in which a store served nothing.
    pub(super) outages: Vec<Outage>,
    /// The history of the stores, with their writes too.
    pub(crate) history: History,
    pub(crate) store_spans: StoreSpans,
    pub(crate) causes: BTreeMap<CauseKey, CauseTotals>,
    /// The traced ones among those, by their fault and their time too.
    pub(super) episodes: BTreeMap<FaultKey, Episodes>,
    pub(crate) baseline: Option<BaselineTotals>,
    /// The number of reads that are from logs.
    pub logged: usize,
    /// Whether some were left out of the medians, because they met a recorded fault.
    pub(crate) has_recorded_faults: bool,
    /// Whether some were tail-sampled.
    pub(crate) is_tail_sampled: bool,
    /// What the processes counted beside that sample.
    pub(crate) process_totals: ProcessTotals,
    /// Whether to retain `requests`.
    pub(crate) keeps_requests: bool,
    pub requests: Vec<Request>,
    /// The second records of requests, each with the record that stands for the request.
    pub joined: Vec<[SpanKey; 2]>,
}

/// The aggregates of a baseline that reads are compared with.
#[derive(Clone, Debug, Default)]
pub(crate) struct BaselineTotals {
    pub(crate) kinds: BTreeMap<ReadKind, RegressionGateOutcomes>,
    /// The threshold of each kind, in nanoseconds.
    pub(crate) limits_ns: BTreeMap<ReadKind, u64>,
    /// The durations of each wait state, in the order of [`WaitState::ALL`].
    states: Vec<Sketch>,
    waits: WaitTotals,
    store_spans: StoreSpans,
    pub(super) norms: Norms,
    pub(super) has_far_leader: bool,
    /// By cause: its excess time per read in nanoseconds, and whether it is a finding.
    pub(crate) causes: BTreeMap<CauseKey, (f64, bool)>,
}

impl ReadTotals {
    pub(crate) fn new(group_by: GroupBy, keep: usize, what_if: &[WhatIf]) -> Self {
        ReadTotals {
            group_by,
            keep: keep.max(1),
            states: vec![Sketch::default(); WaitState::ALL.len()],
            outcomes: what_if
                .iter()
                .filter(|it| it.cause().is_none())
                .map(WhatIfOutcome::new)
                .collect(),
            ..ReadTotals::default()
        }
    }

    /// Counts a read before it is judged.
    pub(crate) fn add(&mut self, read: &Attribution) {
        extend_range(&mut self.time_range_ns, read.start_ns);
        self.count += 1;
        self.logged += usize::from(read.facts.logged.is_some());
        self.failed += usize::from(read.facts.error.is_some());
        self.durations.add(read.duration_ns);

        let kind = self.kinds.entry(read.facts.asked).or_default();
        kind.durations.add(read.duration_ns);
        kind.failed += u64::from(read.facts.error.is_some());
        self.shared_rounds.add(&read.last_attempt().facts);
        for ((_, ns), times) in read.by_state().zip(&mut self.states).filter(|((_, ns), _)| *ns > 0)
        {
            times.add(ns);
        }
    }

    /// Adds a read to the what-if results.
    pub(super) fn add_outcomes(&mut self, read: &Attribution) {
        for outcome in &mut self.outcomes {
            let ns = outcome.what_if.wait_state().map_or(0, |state| read.in_state_ns(state));
            outcome.add(read.duration_ns, outcome.what_if.change_ns(ns), ns > 0);
        }
    }

    /// Adds a read to the baseline that slow ones are compared with.
    pub(crate) fn add_normal(&mut self, read: &Attribution) {
        self.normal.add(read);
        self.waits.add(read, false);
    }

    /// Adds a slow or failed read to its cause. It took `excess_ns` nanoseconds longer than is normal.
    pub(super) fn add_slow(
        &mut self,
        pending: &Pending,
        explanation: &Explanation,
        excess_ns: u64,
        slowdown: Slowdown,
    ) {
        let read = &pending.read;
        self.slow.add(read);
        self.waits.add(read, true);

        // Its main cause keeps at least as much as any other.
        let mut rest_ns = excess_ns;
        for OtherCause { explanation: other, lost_ns } in &explanation.others {
            let lost_ns = (*lost_ns).min(rest_ns / 2);
            rest_ns -= lost_ns;

            self.causes
                .entry(CauseKey::traced(other.cause))
                .or_default()
                .add_shared(read, other, lost_ns);
            self.episode(read, other).add_shared(read, other, lost_ns);
        }

        let key = CauseKey { cause: explanation.cause, is_logged: read.facts.logged.is_some() };
        let cause = self.causes.entry(key).or_default();
        let is_listed = self.keeps_requests || cause.traces.len() < MAX_TRACES;
        cause.add(read, explanation, rest_ns, is_listed);
        cause.test(read, explanation, slowdown);
        if key.is_logged {
            return;
        }

        let episode = self.episode(read, explanation);
        episode.add(read, explanation, rest_ns, is_listed);
        episode.test(read, explanation, slowdown);
        episode.intervals.clear();
        if let Some(caller) = &pending.caller {
            episode.add_caller(caller, 1);
        }
    }

    /// Returns the totals of the fault and the time that a verdict on a traced read belongs to.
    fn episode(&mut self, read: &Attribution, explanation: &Explanation) -> &mut CauseTotals {
        let mut key = FaultKey {
            cause: explanation.cause,
            main_place: explanation.at_fault.first().cloned(),
            mechanism: explanation.mechanism(),
        };
        if self.episodes.len() >= MAX_KINDS && !self.episodes.contains_key(&key) {
            (key.main_place, key.mechanism) = (None, None);
        }
        self.episodes.entry(key).or_default().totals_for(explanation.period_in(read))
    }

    /// Adds a slow or failed read to its group, or an event that stands in for one.
    pub fn add_to_group(&mut self, read: &Attribution, explanation: &Explanation) {
        let (number, keep) = (self.judged(), self.keep);
        if let Some(group) = self.group(&read.facts, explanation.label) {
            group.count_kinds(read, explanation);
            group.add(number, read, explanation, keep);
        }
    }

    /// Moves the groups of SQL statements here from `writes`. The released groups of reads have all
    /// statements, whatever their verb.
    pub(crate) fn take_statement_groups(&mut self, writes: &mut ReadTotals) {
        for (name, group) in mem::take(&mut writes.groups) {
            if group.has_statements {
                self.groups.entry(name).or_default().merge(group, self.keep);
            } else {
                writes.groups.insert(name, group);
            }
        }
    }

    /// Marks the causes that persist in `runs` as findings.
    pub(crate) fn add_runs(&mut self, runs: Runs) {
        for cause in runs.persistent_causes() {
            self.causes.entry(CauseKey::traced(cause)).or_default().tail.decide();
        }
    }

    /// Whether the input may have an ordinary latency tail.
    pub(super) fn has_tail(&self) -> bool {
        // A sample of slow reads lacks those below its threshold, whether or not there is a tail.
        self.is_tail_sampled || self.nearly_slow * NO_TAIL_DIVISOR > self.slow.count()
    }

    /// Tests the component of each cause, and marks the groups that are only the ordinary latency
    /// tail. Call it once all reads are added.
    pub(crate) fn finish(&mut self) {
        let mut causes = mem::take(&mut self.causes);

        let has_tail = self.has_tail();
        for (CauseKey { cause, .. }, totals) in &mut causes {
            // A few stray verdicts beside a larger cause are no finding, unless a store recorded their fault.
            let is_main = totals.count * 2 >= self.slow.count() as u64;
            if !has_tail && (is_main || !totals.chains.is_empty()) {
                totals.tail.rule_out_tail();
            }
            if cause.counted_as() == Cause::DiskSync {
                let before = self.baseline.as_ref().map(|baseline| &baseline.store_spans);
                totals.evidence = self.store_spans.slow_fsyncs(before);
                let blamed = totals.blamed_stores();
                totals.evidence.retain(|store, _| blamed.contains(store));
            }
            let is_slow = |(state, waits): (WaitState, _)| {
                let all = self.states.get(state as usize);
                all.is_some_and(|all| {
                    waits_stand_out(
                        waits,
                        all,
                        (self.normal_wait_ns(state), self.store_spans.noise_ns(cause.counted_as())),
                    )
                })
            };
            let intervals = mem::take(&mut totals.intervals);
            let is_tested = !intervals.is_empty();
            if is_tested && !totals.evidence.is_empty() || intervals.into_iter().any(is_slow) {
                totals.tail.decide();
            }
        }
        self.causes = causes;

        if self.group_by == GroupBy::Cause {
            for (key, totals) in &self.causes {
                if let Some(group) = self.groups.get_mut(key.cause.as_str()) {
                    group.is_tail = !totals.stands_out();
                }
            }
        }

        // The median of a log or of a flight recorder's dump is that of the slow requests.
        for request in &mut self.requests {
            if !self.is_tail_sampled
                && !request.is_logged()
                && let Some(waits) = request.waits()
            {
                // Neither is the median of a kind that is mostly rejected any normal latency.
                let kind = self.kinds.get(&waits.facts.asked);
                let kind = kind.filter(|kind| kind.failed * 2 < kind.durations.count());
                let durations = kind.map(|kind| &kind.durations);
                request.p50_ns =
                    durations.filter(|all| all.count() > 1).and_then(|all| all.quantile_ns(0.5));
            }
        }
    }

    /// Returns the normal time in a wait state, in nanoseconds: its median, or zero if most reads
    /// never enter it. The baseline's counts if it is lower.
    fn normal_wait_ns(&self, state: WaitState) -> u64 {
        let before = self.baseline.iter().map(|baseline| (&baseline.states, &baseline.waits));
        let normal = before.chain([(&self.states, &self.waits)]).map(|(states, waits)| {
            let times = states.get(state as usize).filter(|_| waits.is_usual(state));
            times.and_then(|times| times.quantile_ns(0.5)).unwrap_or(0)
        });
        normal.min().unwrap_or(0)
    }

    /// Returns what a later input needs to be compared with this one; `None` without reads.
    pub(crate) fn to_baseline(&self) -> Option<BaselineTotals> {
        let per_read = |(cause, totals): (&CauseKey, &CauseTotals)| {
            (*cause, (totals.excess_ns as f64 / self.count as f64, totals.stands_out()))
        };
        (self.count > 0).then(|| BaselineTotals {
            kinds: self.kinds.clone(),
            limits_ns: self.limits.iter().map(|(kind, limit)| (*kind, limit.last_ns)).collect(),
            states: self.states.clone(),
            waits: self.waits.clone(),
            store_spans: self.store_spans.clone(),
            norms: self.norms.clone(),
            has_far_leader: placement::finding(self).is_some(),
            causes: self.causes.iter().map(per_read).collect(),
        })
    }

    /// Returns the time budget, without its findings.
    pub(crate) fn budget(&self, population: Population) -> Budget {
        let rows = self.waits.rows(self.baseline.as_ref().map(|baseline| &baseline.waits));
        let counted = self.process_totals.sum().filter(|_| self.is_tail_sampled);
        let mut budget = Budget {
            population,
            requests: self.count as u64,
            slow: (self.slow.count() - self.failed) as u64,
            failed: self.failed as u64,
            period_ns: self.time_range_ns.map(|(from_ns, to_ns)| from_ns..to_ns),
            p50_ns: self.durations.quantile_ns(0.5),
            p99_ns: self.durations.quantile_ns(0.99),
            has_baseline: self.baseline.is_some(),
            is_tail_sampled: self.is_tail_sampled,
            total_requests: counted.map(|all| all.requests),
            total_failed: counted.map(|all| all.failed),
            read_modes: self.modes.rows(),
            // A sample of slow reads lacks most lease reads.
            lease_misses: self.modes.lease_misses().filter(|_| !self.is_tail_sampled),
            ..Budget::from_rows(rows, u64::try_from(self.durations.sum_ns()).unwrap_or(u64::MAX))
        };

        if self.baseline.is_none() {
            let lost_ns = self.causes.values().map(|totals| totals.excess_ns);
            budget.set_excess(lost_ns.fold(0, u64::saturating_add));
        }
        budget
    }

    /// Whether a slow read would be reported as one of the slowest of its group.
    pub(crate) fn is_among_slowest(&self, read: &Attribution, cause: Cause) -> bool {
        let group = match self.group_by {
            GroupBy::Cause => self.groups.get(cause.as_str()),
            GroupBy::Region | GroupBy::Store | GroupBy::Mode => None,
        };
        group.is_none_or(|group| {
            let last = group.slowest.last().map_or(0, |slowest| slowest.read.duration_ns);
            group.slowest.len() < self.keep || last < read.duration_ns
        })
    }

    /// Returns the group of a read, or counts the read as ungrouped.
    fn group(&mut self, facts: &Facts, label: &str) -> Option<&mut Group> {
        let numbered = |name: &str, value: Option<i64>| {
            value.map_or_else(|| format!("no {name}"), |id| format!("{name} {id}"))
        };
        let name = match self.group_by {
            GroupBy::Cause => label.to_owned(),
            GroupBy::Region => numbered("region", facts.region),
            GroupBy::Store => match &facts.logged {
                Some(logged) => logged.node.name.to_string(),
                None => numbered("store", facts.store),
            },
            GroupBy::Mode if facts.error.is_some() => {
                facts.mode.as_deref().unwrap_or("failed").to_owned()
            }
            GroupBy::Mode => facts.mode.as_deref().unwrap_or("no mode").to_owned(),
        };
        if self.groups.len() >= MAX_GROUPS && !self.groups.contains_key(&name) {
            self.ungrouped += 1;
            return None;
        }
        Some(self.groups.entry(name).or_default())
    }

    /// Returns the number of reads or, for logs without any, of the events that stand in for them.
    pub fn count(&self) -> usize {
        self.count + self.stand_ins
    }

    /// Returns the number of reads alone.
    pub fn request_count(&self) -> usize {
        self.count
    }

    /// Returns the number of slow or failed ones among those.
    pub(crate) fn slow_count(&self) -> usize {
        self.slow.count()
    }

    /// The start times of the first and the last read, in nanoseconds since the Unix epoch.
    pub fn time_range_ns(&self) -> Option<(u64, u64)> {
        self.time_range_ns
    }

    /// Returns the number of failed reads.
    pub fn failed(&self) -> usize {
        self.failed + self.failed_stand_ins
    }

    /// Returns the number of slow or failed reads.
    pub fn judged(&self) -> usize {
        self.slow.count() + self.stand_ins
    }

    /// Returns the latency distribution.
    pub fn durations(&self) -> &Sketch {
        &self.durations
    }

    /// Slow and failed reads in groups, by descending total latency.
    pub fn groups(&self) -> Vec<(&str, &Group)> {
        let mut groups: Vec<_> = self.groups.iter().map(|(name, group)| (&**name, group)).collect();
        groups.sort_by_key(|(_, group)| Reverse(group.total_ns));
        groups
    }

    /// Returns the [groups](Self::groups) that [stand out](Group::stands_out).
    pub fn findings(&self) -> Vec<(&str, &Group)> {
        self.groups().into_iter().filter(|(_, group)| group.stands_out()).collect()
    }

    /// Returns the retained traces of the findings whose cause is more than a wait state.
    pub(crate) fn traces_with_specific_cause(&self) -> BTreeSet<TraceId> {
        let specific = self
            .causes
            .iter()
            .filter(|(key, totals)| totals.stands_out() && !key.cause.is_coarse());
        specific.flat_map(|(_, totals)| totals.traces.iter().copied()).collect()
    }

    /// Returns the number of slow and failed reads beyond the group limit.
    pub fn ungrouped(&self) -> usize {
        self.ungrouped
    }

    /// Returns the attributes and wait states that correlate with slow and failed reads.
    pub fn differences(&self) -> Vec<Difference> {
        contrast_sums(&self.slow, &self.normal)
    }

    /// Iterates over the limits that are no multiple of the median of their kind, in nanoseconds.
    pub(crate) fn own_limits_ns(&self) -> impl Iterator<Item = (Series, u64)> {
        let other = self.limits.values().filter(|limit| self.other_limits.contains(&limit.asked));
        let other = other.map(|limit| ((limit.asked, None, None), limit.last_ns));
        self.norms.limits_ns().chain(other)
    }

    /// Returns the threshold of each kind.
    pub fn limits(&self) -> impl Iterator<Item = &Limit> {
        self.limits.values()
    }

    /// Returns the time per wait state, largest first.
    pub fn states(&self) -> Vec<StateTotal> {
        let all = WaitState::ALL.iter().zip(&self.states);
        let total = |(state, times): (&WaitState, &Sketch)| StateTotal {
            state: *state,
            times: times.clone(),
        };
        let mut states: Vec<_> = all.map(total).filter(|total| total.times.count() > 0).collect();
        states.sort_by_key(|total| Reverse(total.times.sum_ns()));
        states
    }

    /// Returns the what-if results, in the order requested.
    pub fn outcomes(&self) -> &[WhatIfOutcome] {
        &self.outcomes
    }

    /// Compares the reads of each kind with those of a baseline.
    pub(crate) fn compare(&self, before: &ReadTotals, tolerance: f64, into: &mut WorseThan) {
        self.compare_kinds(&before.kinds, tolerance, into);
    }

    /// As [`compare`](Self::compare), given the outcomes of the baseline.
    pub(crate) fn compare_kinds(
        &self,
        before: &BTreeMap<ReadKind, RegressionGateOutcomes>,
        tolerance: f64,
        into: &mut WorseThan,
    ) {
        for (asked, now) in &self.kinds {
            if let Some(before) = before.get(asked) {
                let name = match self.are_writes {
                    true => "writes".to_owned(),
                    false => format!("{} reads", asked.as_str()),
                };
                into.compare(&name, [before, now], tolerance);
            }
        }
    }
}
