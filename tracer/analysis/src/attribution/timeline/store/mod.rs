//! The timeline of one store: what occupied its Raft thread, and when.
//!
//! Activities overlap: a blocking fsync is also recorded as a stall, and requests queue up behind
//! both. Each nanosecond of a wait goes to the most specific activity that covers it. Routine fsyncs
//! and short stalls do not count, because a busy store has those during any wait.

mod intake;

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::ArcStr;
use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::sketch::Sketch;

use super::coverage::Seen;
use super::keep_latest;
use super::measured::Measured;
use crate::prepare::roles::Role;
use crate::stats::periods::{self, Period, intersection, length, widened};

/// The minimum latency of a slow read, in nanoseconds. No shorter activity, delay or wait is a fault.
pub(crate) const MIN_SLOW_NS: u64 = 1_000_000;
/// An activity this long is never routine, in nanoseconds: etcd's limit for the p99 of an fsync,
/// and a few scheduler time slices.
pub const LONG_NS: u64 = 10_000_000;
/// A stall or an outage this long matters without a slow request, in nanoseconds: one period of Linux's CPU
/// bandwidth control, as in the tail test.
pub(crate) const OUTAGE_NS: u64 = 100_000_000;
/// Maximum number of activities, and of handled messages, that are compared with one wait.
const MAX_COMPARED: usize = 512;
/// A thread that handled this many inputs during a stall was running.
const MIN_BUSY_INPUTS: usize = 3;
/// A blocking fsync records a stall too, and a sampler keeps both equally often. So this many stalls
/// without a slow fsync have another cause 15 times in 16.
const MIN_SAMPLED_STALLS: usize = 4;
/// Up to this many Raft groups of a store may each have a loop of their own, as in openraft.
const MAX_LOOPS: usize = 8;

/// The kind of an activity, the most specific first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ActivityKind {
    /// The store appended to its Raft log.
    Persist,
    /// The store applied entries.
    Apply,
    /// The span of this name blocked the store's worker thread.
    Blocked(ArcStr),
    /// The thread handled other requests and messages without a break.
    Busy,
    /// The thread did not run, for an unknown reason.
    Stall,
    /// Requests waited in its mailbox, so it was not idle.
    Backlog,
}

/// A period in which the Raft thread of a store was not idle. Sorts by end time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Activity {
    pub end_ns: u64,
    pub start_ns: u64,
    pub store: i64,
    pub kind: ActivityKind,
    /// Whether the store is known to have resumed Raft work right after the end.
    pub(super) has_resumed: bool,
    /// Whether no span says that it held up the Raft thread.
    pub(crate) is_inferred: bool,
}

impl Activity {
    pub(crate) fn new(store: i64, period: Period, kind: ActivityKind) -> Activity {
        let Period { start: start_ns, end: end_ns } = period;
        Activity { end_ns, start_ns, store, kind, has_resumed: true, is_inferred: false }
    }

    pub(crate) fn period(&self) -> Period {
        self.start_ns..self.end_ns
    }

    pub fn length_ns(&self) -> u64 {
        length(&self.period())
    }
}

/// The part of a wait that one activity accounts for.
pub(crate) struct Occupied {
    pub(crate) activity: Activity,
    pub(crate) ns: u64,
}

/// A request or message that the Raft thread took from its mailbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Handled {
    at_ns: u64,
    region: Option<i64>,
}

/// The activities of one store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Timeline {
    pub(crate) store: i64,
    pub(super) activities: Vec<Activity>,
    /// The spans `raft.apply`, whether or not they blocked the Raft thread.
    applies: Vec<Activity>,
    /// The spans `raft.apply_wait`, which show when applies without a span ran.
    apply_waits: Vec<Activity>,
    /// The periods in which the mailbox was not empty.
    backlogs: Vec<Period>,
    /// The waits of this round's requests until the Raft thread took them.
    request_waits: Vec<Period>,
    /// The periods in which requests waited while the thread took other queued ones, if its stalls are recorded.
    queues: Vec<Period>,
    pub(crate) measured: Measured,
    handled: Vec<Handled>,
    /// The times at which it took a request from its mailbox at once.
    prompt_ns: Vec<u64>,
    /// The attempts of this round that do not say when the Raft thread took them.
    untaken: Vec<Period>,
    /// The lowest and the highest ID of its Raft groups.
    regions: Option<(i64, i64)>,
    /// The lengths of all fsyncs.
    pub(crate) fsync_lengths: Sketch,
    /// The lengths of all applies.
    pub(crate) apply_lengths: Sketch,
    /// Whether it often handles messages during an fsync, which therefore runs on another thread.
    has_async_fsync: bool,
    /// The same for each of a few Raft groups; empty if there are many.
    async_groups: BTreeMap<i64, bool>,
    pub(super) seen: Seen,
}

impl Timeline {
    /// Returns the ID of its store.
    pub(crate) fn id(&self) -> i64 {
        self.store
    }

    pub(super) fn new(store: i64) -> Timeline {
        Timeline { store, ..Timeline::default() }
    }

    /// Adds a span of this store.
    pub(super) fn add<'a>(&mut self, span: impl SpanView<'a>, role: Role) {
        self.seen.add(span, role);
        self.measured.add(span, role);

        let (start_ns, period) = (span.start_ns(), span.start_ns()..span.end_ns());
        let queued_ns = span.nanoseconds(Key::Mailbox);
        let before = start_ns.saturating_sub(queued_ns.unwrap_or(0))..start_ns;
        let store = self.store;
        let activity = |period: Period, kind| {
            (length(&period) >= MIN_SLOW_NS).then(|| Activity::new(store, period, kind))
        };

        match role {
            Role::Persist => {
                self.fsync_lengths.add(length(&period));
                self.activities.extend(activity(period, ActivityKind::Persist));
            }
            Role::Apply => {
                self.apply_lengths.add(length(&period));
                self.applies.extend(activity(period, ActivityKind::Apply));
            }
            Role::ApplyWait => self.apply_waits.extend(activity(period, ActivityKind::Apply)),
            Role::Stall => self.activities.extend(activity(before, ActivityKind::Stall)),
            Role::Step if length(&before) >= MIN_SLOW_NS && !span.has(Key::Poller) => {
                self.backlogs.push(before)
            }
            Role::ReadIndex | Role::Commit => match queued_ns {
                Some(queued_ns) => self.add_request(
                    start_ns..start_ns.saturating_add(queued_ns),
                    span.number(Key::Region),
                ),
                None if !span.has(Key::Role) => self.untaken.push(period),
                None => {}
            },
            _ => {}
        }
    }

    fn add_request(&mut self, queued: Period, region: Option<i64>) {
        self.add_handled(queued.end, region);
        if length(&queued) < MIN_SLOW_NS {
            self.prompt_ns.push(queued.end);
            self.measured.idle_waits.add(0);
        } else {
            self.request_waits.push(queued);
        }
    }

    pub(super) fn add_handled(&mut self, at_ns: u64, region: Option<i64>) {
        self.handled.push(Handled { at_ns, region });
        if let Some(region) = region {
            let (lowest, highest) = self.regions.unwrap_or((region, region));
            self.regions = Some((lowest.min(region), highest.max(region)));
        }
    }

    /// Sorts the entries, and keeps at most `limit` of each kind.
    pub(super) fn settle(&mut self, limit: usize) {
        keep_latest(&mut self.handled, limit);
        self.infer_hangs();

        // An activity takes the memory of several timestamps.
        for activities in [&mut self.activities, &mut self.applies, &mut self.apply_waits] {
            keep_latest(activities, limit / 4);
        }
        keep_latest(&mut self.prompt_ns, limit);
        self.measured.settle(limit / 4);
        self.add_applies_on_loop(limit / 4);

        self.sort_request_waits();
        for periods in [&mut self.backlogs, &mut self.queues] {
            periods::merge(periods);
            periods.drain(..periods.len().saturating_sub(limit));
        }
        self.seen.settle(limit);

        self.has_async_fsync = self.works_during_fsyncs(None);
        let mut groups = BTreeSet::new();
        let are_few = self.handled.iter().filter_map(|input| input.region).all(|group| {
            groups.insert(group);
            groups.len() <= MAX_LOOPS
        });
        let groups = groups.into_iter().filter(|_| are_few);
        self.async_groups =
            groups.map(|group| (group, self.works_during_fsyncs(Some(group)))).collect();
    }

    /// Infers a stall where attempts waited for long, the thread took nothing, and no activity says why.
    /// A thread that never resumes records no stall.
    fn infer_hangs(&mut self) {
        let mut untaken = std::mem::take(&mut self.untaken);
        periods::merge(&mut untaken);

        // A read that shares the ReadIndex of another has no such time either, but that other one has.
        for period in untaken.into_iter().filter(|_| self.seen.has_timed_request) {
            let next = self.handled.partition_point(|input| input.at_ns < period.start);
            let is_taken = self.handled.get(next).is_some_and(|input| input.at_ns < period.end);
            if is_taken || length(&period) < OUTAGE_NS {
                continue;
            }

            let covers =
                |it: &Activity| periods::overlap(&it.period(), &period) > length(&period) / 2;
            if !self.activities.iter().any(covers) {
                let stall = Activity::new(self.store, period, ActivityKind::Stall);
                self.activities.push(Activity { is_inferred: true, ..stall });
            }
        }
    }

    /// Whether a Raft group, or else any, often handles inputs during a long fsync.
    fn works_during_fsyncs(&self, group: Option<i64>) -> bool {
        let long = || {
            self.activities
                .iter()
                .filter(|it| it.kind == ActivityKind::Persist && it.length_ns() >= LONG_NS)
        };
        let parallel = long().filter(|fsync| self.has_handled(&fsync.period(), group)).count();
        parallel >= MIN_BUSY_INPUTS && parallel * 3 >= long().count()
    }

    fn has_handled(&self, period: &Period, group: Option<i64>) -> bool {
        let mut inputs = self.handled_in(period).iter().take(MAX_COMPARED);
        inputs.any(|input| group.is_none() || input.region == group)
    }

    /// Whether an activity is an fsync during which the Raft thread went on.
    pub(crate) fn is_parallel(&self, activity: &Activity) -> bool {
        activity.kind == ActivityKind::Persist
            && (self.has_async_fsync || self.has_handled(&activity.period(), None))
    }

    /// Returns the last of the long fsyncs on another thread that covered most of the `transit` of a message,
    /// and ended before it arrived. A store may keep the messages of a `Ready` until that is persisted.
    pub(crate) fn fsync_before_arrival(
        &self,
        transit: &Period,
        group: Option<i64>,
    ) -> Option<&Activity> {
        let fsyncs = || {
            ending_in(&self.activities, transit)
                .filter(|it| it.kind == ActivityKind::Persist && it.length_ns() >= LONG_NS)
                .filter(|fsync| fsync.end_ns <= transit.end)
        };
        let mut uncovered = vec![transit.clone()];
        let covered_ns: u64 =
            fsyncs().map(|it| periods::subtract(&mut uncovered, &it.period())).sum();

        fsyncs().last().filter(|_| self.has_async_fsync(group) && covered_ns > length(transit) / 2)
    }

    /// Whether an apply would have a span. The drop-in `RawNode` leaves out only those that took no time.
    pub(crate) fn records_applies(&self) -> bool {
        self.apply_lengths.count() > 0 || self.measured.has_unseen_queue()
    }

    /// Whether its requests say when the Raft thread took them.
    pub(crate) fn times_requests(&self) -> bool {
        self.seen.has_timed_request
    }

    /// Whether the loop of a Raft group goes on during fsyncs. One group may wait for them while
    /// another does not.
    pub(crate) fn has_async_fsync(&self, group: Option<i64>) -> bool {
        group
            .and_then(|group| self.async_groups.get(&group).copied())
            .unwrap_or(self.has_async_fsync)
    }

    /// Divides the `open` parts of a `wait` for a Raft group among the store's activities, and leaves the rest.
    pub(crate) fn account(
        &self,
        wait: &Period,
        group: Option<i64>,
        open: &mut Vec<Period>,
    ) -> Vec<Occupied> {
        let blocking =
            ending_in(&self.activities, wait).filter(|activity| self.blocks(activity, wait, group));
        let mut candidates: Vec<Activity> =
            blocking.map(|activity| self.classified(activity.clone())).collect();

        for backlog in periods::touching(&self.backlogs, wait).iter().take(MAX_COMPARED) {
            let backlog =
                Activity::new(self.store, intersection(backlog, wait), ActivityKind::Backlog);
            if self.is_significant(&backlog, wait) {
                candidates.push(self.classified(backlog));
            }
        }
        for queue in periods::touching(&self.queues, wait).iter().take(MAX_COMPARED) {
            let queue = Activity::new(self.store, intersection(queue, wait), ActivityKind::Backlog);
            let queue = self.classified(queue);
            if queue.kind == ActivityKind::Busy && self.is_significant(&queue, wait) {
                candidates.push(queue);
            }
        }
        candidates.sort_by(|one, other| one.kind.cmp(&other.kind));

        let mut parts = Vec::new();
        for activity in candidates {
            if let ns @ 1.. = periods::subtract(open, &activity.period()) {
                parts.push(Occupied { activity, ns });
            }
        }
        parts
    }

    /// Returns the activity that blocked the Raft thread for most of `wait`, whether or not the wait outlasted
    /// it, and the nanoseconds that all activities cover. `is_excused` accepts those that do not count.
    pub(crate) fn blocker(
        &self,
        wait: &Period,
        is_excused: impl Fn(&Activity) -> bool,
    ) -> Option<(Activity, u64)> {
        let mut candidates: Vec<Activity> = ending_in(&self.activities, &(wait.start..u64::MAX))
            .filter(|it| it.start_ns < wait.end && it.length_ns() >= LONG_NS)
            .filter(|activity| activity.has_resumed && !is_excused(activity))
            .map(|activity| self.classified(activity.clone()))
            // A busy thread goes on handling messages.
            .filter(|activity| activity.kind != ActivityKind::Busy)
            .collect();
        candidates.sort_by_key(|activity| (activity.kind.clone(), activity.is_inferred));

        // A blocking fsync is a stall too, so each nanosecond goes to the most specific kind.
        let (mut open, mut by_kind) = (vec![wait.clone()], BTreeMap::new());
        for activity in &candidates {
            let ns = periods::subtract(&mut open, &activity.period());
            *by_kind.entry(&activity.kind).or_insert(0) += ns;
        }
        let (kind, _) = by_kind.iter().rev().max_by_key(|(_, ns)| **ns)?;
        let main = candidates.iter().filter(|activity| activity.kind == **kind);
        let main = main.max_by_key(|it| (!it.is_inferred, periods::overlap(&it.period(), wait)))?;
        Some((main.clone(), by_kind.values().sum()))
    }

    /// Returns the long stall at whose end a backlog began. What arrived during a pause is read all at once.
    pub(crate) fn stall_before(&self, backlog: &Period) -> Option<Period> {
        let is_just_before = |stall: &Period| {
            stall.start < backlog.start
                && backlog.start <= stall.end.saturating_add(length(stall) / 20)
        };
        let mut stalls =
            ending_in(&self.activities, &(backlog.start.saturating_sub(OUTAGE_NS)..backlog.end))
                .filter(|it| it.kind == ActivityKind::Stall && it.length_ns() >= OUTAGE_NS)
                .filter(|stall| self.classified((*stall).clone()).kind == ActivityKind::Stall);
        stalls.find(|stall| is_just_before(&stall.period())).map(Activity::period)
    }

    /// Iterates over the periods of the stalls that matter without a slow request.
    pub(crate) fn long_stalls(&self) -> impl Iterator<Item = Period> {
        let stalls = self.activities.iter().filter(|it| it.kind == ActivityKind::Stall);
        stalls.filter(|stall| stall.length_ns() >= OUTAGE_NS).map(Activity::period)
    }

    /// Returns the nanoseconds of `wait` in which the Raft thread was not idle.
    pub(crate) fn occupied_ns(&self, wait: &Period) -> u64 {
        self.account(wait, None, &mut vec![wait.clone()]).iter().map(|part| part.ns).sum()
    }

    /// Whether an activity can have held up `wait`.
    fn blocks(&self, activity: &Activity, wait: &Period, group: Option<i64>) -> bool {
        if !self.is_significant(activity, wait) {
            return false;
        }
        if wait.end.saturating_sub(activity.end_ns) <= activity.length_ns() / 10 {
            return true;
        }

        // An fsync on another thread delays only what waits for its end.
        let group = group.filter(|group| self.async_groups.get(group) == Some(&false));
        let is_parallel =
            activity.kind == ActivityKind::Persist && self.has_handled(&activity.period(), group);
        activity.has_resumed && !is_parallel
    }

    /// Whether an activity is more than the background of a busy store.
    fn is_significant(&self, activity: &Activity, wait: &Period) -> bool {
        let lengths = match activity.kind {
            _ if activity.length_ns() >= LONG_NS.min(length(wait) / 3) => return true,
            ActivityKind::Persist => &self.fsync_lengths,
            ActivityKind::Apply => &self.apply_lengths,
            _ => return false,
        };
        lengths.quantile_ns(0.5).is_some_and(|p50_ns| activity.length_ns() / 3 > p50_ns)
    }

    /// Tells a busy thread from a stalled one, by the inputs that it handled meanwhile.
    fn classified(&self, activity: Activity) -> Activity {
        // A stall is one turn of the Raft loop. A backlog spans many, and each may block.
        let max_gap_ns = match activity.kind {
            ActivityKind::Stall => activity.length_ns() / 2,
            ActivityKind::Backlog => LONG_NS.min(activity.length_ns() / 4),
            _ => return activity,
        };
        let handled = self.handled_in(&activity.period());
        if handled.len() < MIN_BUSY_INPUTS {
            return activity;
        }

        let (mut running_ns, mut last_ns) = (0, activity.start_ns);
        let inputs = handled.iter().step_by(handled.len().div_ceil(MAX_COMPARED));
        for at_ns in inputs.map(|input| input.at_ns).chain([activity.end_ns]) {
            if at_ns - last_ns <= max_gap_ns {
                running_ns += at_ns - last_ns;
            }
            last_ns = at_ns;
        }

        if running_ns > activity.length_ns() / 2 {
            return Activity { kind: ActivityKind::Busy, ..activity };
        }
        activity
    }

    /// Returns the inputs that were handled in a period, ignoring 5% at either end.
    fn handled_in(&self, period: &Period) -> &[Handled] {
        let Period { start, end } = inner(period);
        let later = &self.handled[self.handled.partition_point(|input| input.at_ns <= start)..];
        &later[..later.partition_point(|input| input.at_ns < end)]
    }

    /// Counts the requests and messages that were handled in a period.
    pub(crate) fn handled_count(&self, period: &Period) -> usize {
        self.handled_in(period).len()
    }

    /// Returns the one of several Raft groups that took most of a busy period. The time until the
    /// next input belongs to the group of the last.
    pub(crate) fn hot_region(&self, period: &Period) -> Option<i64> {
        self.regions.filter(|(lowest, highest)| lowest != highest)?;

        let mut times_ns: BTreeMap<Option<i64>, u64> = BTreeMap::new();
        let handled = self.handled_in(period);
        for pair in handled.windows(2).take(MAX_COMPARED) {
            *times_ns.entry(pair[0].region).or_default() += pair[1].at_ns - pair[0].at_ns;
        }

        let total_ns: u64 = times_ns.values().sum();
        times_ns.into_iter().find(|(_, ns)| *ns > total_ns / 3 * 2)?.0
    }

    /// Returns an activity within `reach_ns` of a `wait` that stands for those that a sampler dropped.
    pub(crate) fn sampled_blocker(&self, wait: &Period, reach_ns: u64) -> Option<Activity> {
        let min_ns = LONG_NS.min(length(wait) / 2).max(length(wait) / 16);
        let near = widened(wait, reach_ns);
        let middle = self.activities.partition_point(|activity| activity.end_ns < wait.start);
        let around =
            self.activities[middle.saturating_sub(MAX_COMPARED / 2)..].iter().take(MAX_COMPARED);
        let similar = around
            .filter(|activity| activity.length_ns() >= min_ns && near.contains(&activity.end_ns));
        let mut similar: Vec<&Activity> = similar.collect();
        similar.sort_by_key(|activity| (&activity.kind, activity.end_ns.abs_diff(wait.end)));

        // With few of its inputs in the sample, a busy thread sometimes looks stalled.
        let nearest = similar
            .iter()
            .take(MIN_SAMPLED_STALLS)
            .map(|activity| self.classified((*activity).clone()));
        let best = nearest.min_by(|one, other| one.kind.cmp(&other.kind))?;
        (best.kind != ActivityKind::Stall || similar.len() >= MIN_SAMPLED_STALLS).then_some(best)
    }

    /// Returns the most specific activity that covers the second half of `wait`, and goes on after it.
    pub(crate) fn outlasting(&self, wait: &Period) -> Option<&Activity> {
        let middle_ns = wait.start + length(wait) / 2;
        ending_in(&self.activities, &(wait.end..u64::MAX))
            .filter(|activity| activity.start_ns < middle_ns)
            .min_by_key(|activity| &activity.kind)
    }

    /// Returns the fsyncs that a write depended on from its proposal to its commit: the one in
    /// progress, its own, and significant later ones, which block the Raft loop.
    pub(crate) fn fsyncs(&self, wait: &Period) -> Vec<Period> {
        let (mut needed, mut is_persisted) = (Vec::new(), false);
        for fsync in
            ending_in(&self.activities, wait).filter(|found| found.kind == ActivityKind::Persist)
        {
            if !is_persisted || self.is_significant(fsync, wait) {
                needed.push(fsync.period());
            }
            is_persisted |= fsync.start_ns >= wait.start;
        }
        needed
    }

    /// Returns the applies during `wait`, and whether each is significant. A write is often answered
    /// from inside the apply of its batch, so that may end after it.
    pub(crate) fn applies(&self, wait: &Period) -> Vec<(Period, bool)> {
        let all = if self.records_applies() { &self.applies } else { &self.apply_waits };
        let applies = ending_in(all, &(wait.start..wait.end.saturating_add(length(wait))));

        applies
            .filter(|apply| apply.start_ns < wait.end)
            .map(|apply| (apply.period(), self.is_significant(apply, wait)))
            .collect()
    }
}

/// Returns a period without 5% at either end.
fn inner(period: &Period) -> Period {
    let margin_ns = length(period) / 20;
    period.start + margin_ns..period.end - margin_ns
}

/// Iterates over the activities that end during `wait`, or within 5% after it, which allows for
/// residual clock error. One that goes on for longer did not block the thread that ended the wait.
fn ending_in<'a>(
    activities: &'a [Activity],
    wait: &Period,
) -> impl Iterator<Item = &'a Activity> + use<'a> {
    let latest_ns = wait.end.saturating_add(length(wait) / 20);
    let later = &activities[activities.partition_point(|activity| activity.end_ns < wait.start)..];
    later.iter().take_while(move |activity| activity.end_ns <= latest_ns).take(MAX_COMPARED)
}
