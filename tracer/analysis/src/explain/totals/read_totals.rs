//! Many reads as one: which were slow and why, what sets them apart, where all their time went. Which are slow
//! is judged by `stream/judge_reads.rs`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use crate::explain::logged::Logs;
use crate::explain::read::attribution::Attribution;
use crate::explain::read::facts::{Asked, Facts};
use crate::explain::read::verdict::Verdict;
use crate::explain::totals::contrast::{Difference, Sums, contrast_sums};
use crate::explain::totals::histogram::Sketch;
use crate::explain::totals::what_if::{Outcome, WhatIf};
use crate::explain::totals::{Went, WorseThan};
use raftlens_model::sorting::Order as _;
use raftlens_model::{TraceId, WaitState};

/// More sentences and places of one group than this are not counted.
const MAX_KINDS: usize = 256;
/// More groups than this are not told one by one.
const MAX_GROUPS: usize = 1_000;
/// Of each group, the ids of so many of its slowest reads are kept.
const MAX_IDS: usize = 2_000;

/// What slow reads are grouped by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupBy {
    /// Why they were slow.
    #[default]
    Cause,
    /// The region that was read.
    Region,
    /// The store that was asked.
    Store,
    /// How they were served.
    Mode,
}

/// A read with its verdict.
#[derive(Clone, Debug)]
pub struct Told {
    /// Where its time went. Its `root` is of no use any more.
    pub read: Attribution,
    /// Why.
    pub verdict: Verdict,
}

impl Told {
    /// What to do next, in the terms of the store whose log told the read, if one did.
    pub fn next_step(&self) -> &'static str {
        self.read.facts.next_step(self.verdict.cause)
    }
}

/// Slow or failed reads that have something in common.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// How many they are.
    pub count: usize,
    /// How long they took together, in nanoseconds.
    pub total_ns: u64,
    /// The slowest, the slowest first.
    pub slowest: Vec<Told>,
    /// How many have each verdict, by its sentence.
    sentences: BTreeMap<String, usize>,
    /// How many asked each region on each store.
    places: BTreeMap<String, usize>,
    ids: BinaryHeap<Reverse<(u64, Reverse<usize>, TraceId)>>,
}

/// From when on a read of one kind is slow. What was asked for counts, not the way in which it was
/// served: a read that should have needed no quorum is slow for having needed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The kind.
    pub asked: Asked,
    /// Reads of it.
    pub reads: u64,
    /// The limit for the first reads, in nanoseconds.
    pub first_ns: u64,
    /// The limit for the last ones, in nanoseconds.
    pub last_ns: u64,
}

/// Where the time of all reads went: one state.
#[derive(Clone, Debug)]
pub struct StateTotal {
    /// The state.
    pub state: WaitState,
    /// The times of the reads that were in it.
    pub times: Sketch,
}

/// What is known of all reads.
#[derive(Debug, Default)]
pub struct ReadTotals {
    group_by: GroupBy,
    keep: usize,
    /// What the logs of the nodes say, if the reads are from logs.
    pub(crate) logs: Logs,
    /// How the reads of each kind went.
    kinds: BTreeMap<Asked, Went>,
    pub(crate) limits: BTreeMap<Asked, Limit>,
    slow: Sums,
    normal: Sums,
    count: usize,
    failed: usize,
    groups: BTreeMap<String, Group>,
    /// Reads of groups that are not told.
    ungrouped: usize,
    states: Vec<Sketch>,
    durations: Sketch,
    outcomes: Vec<Outcome>,
}

impl ReadTotals {
    pub(crate) fn new(group_by: GroupBy, keep: usize, what_if: &[WhatIf]) -> Self {
        ReadTotals {
            group_by,
            keep: keep.max(1),
            states: vec![Sketch::default(); WaitState::ALL.len()],
            outcomes: what_if.iter().map(Outcome::new).collect(),
            ..ReadTotals::default()
        }
    }

    /// Counts a read of which nobody knows yet whether it is slow.
    pub(crate) fn add(&mut self, read: &Attribution) {
        self.count += 1;
        self.failed += usize::from(read.facts.error.is_some());
        self.durations.add(read.duration_ns);
        let kind = self.kinds.entry(read.facts.asked).or_default();
        kind.durations.add(read.duration_ns);
        kind.failed += u64::from(read.facts.error.is_some());
        for ((_, ns), times) in read.by_state().zip(&mut self.states).filter(|((_, ns), _)| *ns > 0)
        {
            times.add(ns);
        }
        for outcome in &mut self.outcomes {
            let mut states = WaitState::ALL.iter();
            let state = states.find(|it| outcome.what_if.is_of(it.as_str()));
            let ns = state.map_or(0, |state| read.in_state_ns(*state));
            outcome.add(read.duration_ns, outcome.what_if.change_ns(ns), ns > 0);
        }
    }

    /// Counts an ordinary read among those with which slow ones are compared.
    pub(crate) fn add_ordinary(&mut self, read: &Attribution) {
        self.normal.add(read);
    }

    /// Counts a slow or failed read among its like; `number` says when it came.
    pub(crate) fn add_slow(&mut self, number: usize, told: Told) {
        self.slow.add(&told.read);
        self.group(number, told);
    }

    /// Whether a slow read would be told as one of the slowest of its group.
    pub(crate) fn is_among_slowest(&self, read: &Attribution, verdict: &Verdict) -> bool {
        let group = match self.group_by {
            GroupBy::Cause => self.groups.get(verdict.cause.as_str()),
            GroupBy::Region | GroupBy::Store | GroupBy::Mode => None,
        };
        group.is_none_or(|group| {
            let last = group.slowest.last().map_or(0, |it| it.read.duration_ns);
            group.slowest.len() < self.keep || last < read.duration_ns
        })
    }

    /// What the logs of the nodes say, if the reads are from logs.
    pub fn logs(&self) -> &Logs {
        &self.logs
    }

    fn group(&mut self, number: usize, told: Told) {
        let facts = &told.read.facts;
        let numbered = |name: &str, value: Option<i64>| {
            value.map_or_else(|| format!("no {name}"), |it| format!("{name} {it}"))
        };
        let name = match self.group_by {
            GroupBy::Cause => told.verdict.cause.as_str().to_owned(),
            GroupBy::Region => numbered("region", facts.region),
            GroupBy::Store => numbered("store", facts.store),
            GroupBy::Mode => facts.mode.as_deref().unwrap_or("failed").to_owned(),
        };
        if self.groups.len() >= MAX_GROUPS && !self.groups.contains_key(&name) {
            self.ungrouped += 1;
            return;
        }
        let group = self.groups.entry(name).or_default();
        group.count_kinds(&told);
        group.add(number, told, self.keep);
    }

    /// How many reads there were.
    pub fn count(&self) -> usize {
        self.count
    }

    /// How many of them failed.
    pub fn failed(&self) -> usize {
        self.failed
    }

    /// How many were slow or failed.
    pub fn judged(&self) -> usize {
        self.slow.count()
    }

    /// How long they took.
    pub fn durations(&self) -> &Sketch {
        &self.durations
    }

    /// Slow and failed reads in groups, those that took longest together first.
    pub fn groups(&self) -> Vec<(&str, &Group)> {
        let mut groups: Vec<_> = self.groups.iter().map(|(name, it)| (&**name, it)).collect();
        groups.order_by_key(|(_, group)| Reverse(group.total_ns));
        groups
    }

    /// Slow and failed reads that are in none of the groups, since there are too many groups.
    pub fn ungrouped(&self) -> usize {
        self.ungrouped
    }

    /// What sets slow and failed reads apart from the others.
    pub fn differences(&self) -> Vec<Difference> {
        contrast_sums(&self.slow, &self.normal)
    }

    /// What counted as slow, by kind.
    pub fn limits(&self) -> impl Iterator<Item = &Limit> {
        self.limits.values()
    }

    /// Where the time of all reads went, what took most first.
    pub fn states(&self) -> Vec<StateTotal> {
        let all = WaitState::ALL.iter().zip(&self.states);
        let total = |(state, times): (&WaitState, &Sketch)| StateTotal {
            state: *state,
            times: times.clone(),
        };
        let mut states: Vec<_> = all.map(total).filter(|it| it.times.count() > 0).collect();
        states.order_by_key(|it| Reverse(it.times.sum_ns()));
        states
    }

    /// What would have been, in the order in which it was asked.
    pub fn outcomes(&self) -> &[Outcome] {
        &self.outcomes
    }

    /// Compares the reads of each kind with those of ordinary time.
    pub(crate) fn compare(&self, before: &ReadTotals, tolerance: f64, into: &mut WorseThan) {
        for (asked, now) in &self.kinds {
            if let Some(before) = before.kinds.get(asked) {
                into.compare(&format!("{} reads", asked.as_str()), [before, now], tolerance);
            }
        }
    }
}

impl Group {
    /// The sentences of the verdicts, the most frequent first, with how many reads have them.
    pub fn sentences(&self) -> Vec<(&str, usize)> {
        by_count(&self.sentences)
    }

    /// Where the reads were asked, such as "region 4 on store 2", the most frequent first.
    pub fn places(&self) -> Vec<(&str, usize)> {
        by_count(&self.places)
    }

    fn count_kinds(&mut self, told: &Told) {
        let Facts { region, store, .. } = &told.read.facts;
        let word = |name: &str, value: &Option<i64>| value.map(|value| format!("{name} {value}"));
        let words = word("region", region).into_iter().chain(word("store", store));
        let node = told.read.facts.logged.as_ref().map(|logged| logged.node.name.to_string());
        let place = node.unwrap_or_else(|| words.collect::<Vec<_>>().join(" on "));
        for (counts, key) in
            [(&mut self.sentences, &told.verdict.sentence), (&mut self.places, &place)]
        {
            if let Some(count) = counts.get_mut(key) {
                *count += 1;
            } else if counts.len() < MAX_KINDS && !key.is_empty() {
                counts.insert(key.clone(), 1);
            }
        }
    }

    fn add(&mut self, number: usize, told: Told, keep: usize) {
        let ns = told.read.duration_ns;
        self.count += 1;
        self.total_ns = self.total_ns.saturating_add(ns);
        self.ids.push(Reverse((ns, Reverse(number), told.read.trace_id)));
        if self.ids.len() > MAX_IDS {
            self.ids.pop();
        }
        let at = self.slowest.partition_point(|it| it.read.duration_ns >= ns);
        if at < keep {
            self.slowest.insert(at, told);
            self.slowest.truncate(keep);
        }
    }

    /// The traces of its slowest reads, the slowest first: no more than `most`, and no more than a few
    /// thousand.
    pub fn slowest_traces(&self, most: usize) -> Vec<TraceId> {
        let mut ids: Vec<_> = self.ids.iter().map(|Reverse(it)| *it).collect();
        ids.order_by(|a, b| b.cmp(a));
        ids.into_iter().take(most).map(|(_, _, trace)| trace).collect()
    }
}

/// What there is most of first.
fn by_count(counts: &BTreeMap<String, usize>) -> Vec<(&str, usize)> {
    let mut all: Vec<_> = counts.iter().map(|(what, count)| (&**what, *count)).collect();
    all.order_by_key(|(_, count)| Reverse(*count));
    all
}
