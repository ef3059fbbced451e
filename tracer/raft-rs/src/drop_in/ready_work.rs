//! Finds the fsyncs and applies of a replica, from how its host handles each `Ready`.
//!
//! On the Raft loop, a host works on the part of a `Ready` that it took last, until it takes another or
//! calls the node. On another thread, work lasts from its hand-over until the host reports it. That thread
//! does one thing at a time, so the wait in its queue is left out.
//!
//! Some hosts keep the committed entries of an asynchronous `Ready` until it is persisted. That time belongs
//! to the fsync, unless the host has ever applied an entry sooner.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use super::facts::{Fact, Work, WorkKind};
use super::turns::Turns;
use super::unreported::Unreported;
use super::{LONG_NS, Period, length, shrink};

/// Work on the Raft loop from this length is more than a hand-over, in nanoseconds: the least that the
/// analysis calls slow.
const MIN_WORK_NS: u64 = 1_000_000;
/// Reports that follow one another within this time are of one batch, in nanoseconds: the least that the
/// analysis takes for an fsync.
const SAME_BATCH_NS: u64 = 50_000;
/// Maximum length of each queue here. A host that lags further has its later work counted as one.
const MAX_QUEUED: usize = 1_024;

/// A part of a `Ready` that is not empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// The entries or the hard state to persist.
    Log,
    /// The committed entries, up to this index.
    Committed(u64),
    Messages,
}

/// The log indices in a `Ready`.
#[derive(Clone, Debug, Default)]
pub struct Indices {
    /// Those of the entries to persist.
    pub appended: Option<RangeInclusive<u64>>,
    /// Those of the entries to apply.
    pub committed: Option<RangeInclusive<u64>>,
}

/// Committed entries that the host has taken.
struct Batch {
    last_index: u64,
    /// The time that the Raft loop spent on them.
    on_loop: Period,
    /// The turn of the loop in which it took them.
    turn: u64,
}

/// A `Ready` that has gone to another thread.
#[derive(Clone, Copy)]
struct HandOver {
    number: u64,
    at_ns: u64,
    /// Whether Raft requires an fsync for it.
    must_sync: bool,
}

/// Who says that entries are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AppliedBy {
    /// A call that acknowledges all that was taken.
    Advance,
    /// `advance_apply_to`. It follows the previous call of the loop after this many nanoseconds.
    AdvanceTo { idle_ns: u64 },
    /// The thread that applies them.
    Applier,
}

/// The work on the Readies of one replica.
#[derive(Default)]
pub(super) struct ReadyWork {
    /// Counts the calls that are no part of handling a `Ready`.
    turn: u64,
    pub(super) turns: Turns,
    /// Whether the host holds a `Ready` that has anything to persist or apply.
    has_ready: bool,
    /// The part that it works on, and since when in nanoseconds.
    current: Option<(Part, u64)>,

    /// The longest time that it has spent on the log of that `Ready`.
    on_log: Option<Period>,
    /// The asynchronous Readies that have yet to be reported.
    unsynced: VecDeque<HandOver>,
    /// The time of the last report of an fsync, in nanoseconds.
    synced_ns: u64,
    /// The indices in the host's `Ready`.
    indices: Indices,
    /// The entries that asynchronous Readies append. raft-rs hands out a committed entry only after that.
    appended: Unreported,
    /// The committed entries of asynchronous Readies.
    committed: Unreported,
    /// Whether the host has applied an entry before it reported the `Ready` that committed it.
    applies_early: bool,

    unapplied: VecDeque<Batch>,
    applied_index: u64,
    /// When that index was applied, in nanoseconds.
    applied_ns: u64,
    /// Who last reported an apply that ran on another thread.
    reporter: Option<AppliedBy>,
}

impl ReadyWork {
    /// Whether the Raft loop is at work on a `Ready`.
    pub(super) fn is_busy(&self) -> bool {
        self.has_ready || self.current.is_some()
    }

    /// Notes a call that is no part of handling a `Ready`.
    pub(super) fn next_turn(&mut self, now_ns: u64) {
        self.turn += 1;
        self.leave_part(now_ns);
    }

    /// Notes that the host has got a `Ready`.
    pub(super) fn begin_ready(&mut self, indices: Indices) {
        (self.has_ready, self.on_log, self.indices) = (true, None, indices);
    }

    /// Whether the host works on `part`.
    pub(super) fn is_on(&self, part: Part) -> bool {
        self.current.is_some_and(|(current, _)| current == part)
    }

    /// Notes that the host takes a part, or looks at it.
    pub(super) fn take_part(&mut self, part: Part, now_ns: u64) {
        if self.is_on(part) {
            return;
        }
        self.leave_part(now_ns);
        self.current = Some((part, now_ns));

        let Part::Committed(last_index) = part else { return };
        let is_full = self.unapplied.len() >= MAX_QUEUED;
        match self.unapplied.back_mut() {
            Some(last) if is_full || last.last_index == last_index => last.last_index = last_index,
            _ => {
                let batch = Batch { last_index, on_loop: now_ns..now_ns, turn: self.turn };
                self.unapplied.push_back(batch);
            }
        }
    }

    /// Notes that the host is done with the part that it took last.
    pub(super) fn leave_part(&mut self, now_ns: u64) {
        let Some((part, since_ns)) = self.current.take() else { return };

        // A host may look at a part before it turns to it.
        let longest = match (part, self.unapplied.back_mut()) {
            (Part::Log, _) => self.on_log.get_or_insert(since_ns..now_ns),
            (Part::Committed(index), Some(batch)) if batch.last_index == index => {
                &mut batch.on_loop
            }
            _ => return,
        };
        if now_ns.saturating_sub(since_ns) >= length(longest) {
            *longest = since_ns..now_ns;
        }
    }

    /// Notes that the host has returned its `Ready`. `is_synced` says that it has made an fsync for it.
    pub(super) fn end_ready(&mut self, is_synced: bool, now_ns: u64, facts: &mut Vec<Fact>) {
        self.leave_part(now_ns);
        self.has_ready = false;

        // Many stores sync more than Raft requires.
        if let Some(period) = self.on_log.take().filter(|it| is_synced || length(it) >= MIN_WORK_NS)
        {
            facts.push(work(WorkKind::Persist, period));
        }
    }

    /// Notes that a `Ready` has gone to another thread.
    pub(super) fn hand_over(&mut self, number: u64, must_sync: bool, now_ns: u64) {
        let is_full = self.unsynced.len() >= MAX_QUEUED;
        match self.unsynced.back_mut() {
            Some(last) if is_full => last.number = number,
            _ => self.unsynced.push_back(HandOver { number, at_ns: now_ns, must_sync }),
        }

        let Indices { appended, committed } = std::mem::take(&mut self.indices);
        if let Some(indices) = appended {
            self.appended.add(number, indices, now_ns);
        }
        if let Some(indices) = committed {
            self.committed.add(number, indices, now_ns);
        }
    }

    /// Notes that the Readies up to `number` are persisted.
    pub(super) fn persisted(&mut self, number: u64, now_ns: u64, facts: &mut Vec<Fact>) {
        self.appended.report(number, now_ns);
        self.committed.report(number, now_ns);

        // Many hosts sync more than Raft requires. Others report such a `Ready` only with a later one.
        let count = self.unsynced.partition_point(|ready| ready.number <= number);
        let first = self.unsynced.drain(..count).find(|it| it.must_sync || it.number == number);
        shrink(&mut self.unsynced);
        let Some(HandOver { at_ns, must_sync, .. }) = first else { return };

        // The analysis takes a write without any fsync for a sign of sampling.
        let min_ns = match (must_sync, at_ns < self.synced_ns) {
            (false, _) => LONG_NS,
            (true, true) => SAME_BATCH_NS,
            (true, false) => 0,
        };
        let period = at_ns.max(self.synced_ns)..now_ns;
        self.synced_ns = now_ns;
        if length(&period) >= min_ns {
            facts.push(self.reported(WorkKind::Persist, period));
        }
    }

    /// Returns the nanoseconds of `wait` in which the entry at `index` waited for fsyncs on another thread.
    pub(super) fn unsynced_ns(&self, index: u64, wait: &Period) -> u64 {
        let kept_ns = if self.applies_early { 0 } else { self.committed.overlap_ns(index, wait) };
        (self.appended.overlap_ns(index, wait) + kept_ns).min(length(wait))
    }

    /// Returns when the applier can have got a batch, in nanoseconds; later than any time if it cannot yet.
    fn released_ns(&self, batch: &Batch) -> u64 {
        let kept = self.committed.period(batch.last_index).filter(|_| !self.applies_early);
        kept.map_or(batch.on_loop.start, |period| period.end)
    }

    /// Returns the applied index.
    pub(super) fn applied_index(&self) -> u64 {
        self.applied_index
    }

    /// Notes that the entries up to `index` are applied. Calls `on_applied` with the time in nanoseconds
    /// whenever the applied index rises.
    pub(super) fn applied_to(
        &mut self,
        index: u64,
        by: AppliedBy,
        now_ns: u64,
        facts: &mut Vec<Fact>,
        mut on_applied: impl FnMut(&ReadyWork, u64),
    ) {
        // A host whose applier reports for itself acknowledges entries early.
        if by == AppliedBy::Applier {
            self.reporter = Some(by);
        }
        if index <= self.applied_index()
            || self.reporter == Some(AppliedBy::Applier) && by != AppliedBy::Applier
        {
            return;
        }

        let previous_ns = self.applied_ns;
        let mut elsewhere = None;
        while self.unapplied.front().is_some_and(|batch| batch.last_index <= index)
            && let Some(batch) = self.unapplied.pop_front()
        {
            self.applies_early |= self.released_ns(&batch) > now_ns;

            if self.ran_on_loop(&batch, by) {
                self.note_applied(batch.last_index, batch.on_loop.end, &mut on_applied);
                facts.push(work(WorkKind::Apply, batch.on_loop));
            } else {
                elsewhere.get_or_insert(self.released_ns(&batch).max(previous_ns)..now_ns);
            }
        }

        if let Some(period) = elsewhere {
            self.reporter = Some(by);
            facts.push(self.applied_elsewhere(period, by));
        }
        self.note_applied(index, now_ns, &mut on_applied);

        self.appended.forget(index);
        self.committed.forget(index);
        shrink(&mut self.unapplied);
    }

    /// Whether the Raft loop applied a batch itself.
    fn ran_on_loop(&self, batch: &Batch, by: AppliedBy) -> bool {
        // It only took them, and may have kept them until their `Ready` was persisted.
        if length(&batch.on_loop) < MIN_WORK_NS && self.released_ns(batch) > batch.on_loop.end {
            return false;
        }
        match by {
            AppliedBy::Advance => true,
            AppliedBy::AdvanceTo { idle_ns } => batch.turn == self.turn && idle_ns < MIN_WORK_NS,
            AppliedBy::Applier => false,
        }
    }

    fn note_applied(&mut self, index: u64, at_ns: u64, on_applied: impl FnOnce(&ReadyWork, u64)) {
        if index > self.applied_index {
            (self.applied_index, self.applied_ns) = (index, at_ns);
            on_applied(self, at_ns);
        }
    }

    /// Adds the work that has not ended.
    pub(super) fn add_open(&self, now_ns: u64, facts: &mut Vec<Fact>) {
        match self.current {
            Some((Part::Log, since_ns)) => facts.push(work(WorkKind::Persist, since_ns..now_ns)),
            Some((Part::Committed(_), since_ns)) => {
                facts.push(work(WorkKind::Apply, since_ns..now_ns));
            }
            _ => {}
        }

        if let Some(ready) = self.unsynced.iter().find(|ready| ready.must_sync) {
            facts.push(self.reported(WorkKind::Persist, self.synced_ns.max(ready.at_ns)..now_ns));
        }
        if let (Some(by), Some(batch)) = (self.reporter, self.unapplied.front()) {
            let period = self.released_ns(batch).max(self.applied_ns).min(now_ns)..now_ns;
            facts.push(self.applied_elsewhere(period, by));
        }
    }

    /// Returns the fact of an apply on another thread.
    fn applied_elsewhere(&self, period: Period, by: AppliedBy) -> Fact {
        if by == AppliedBy::Applier {
            return work(WorkKind::Apply, period);
        }
        self.reported(WorkKind::Apply, period)
    }

    /// Returns the fact of work that ends when the Raft loop takes its report.
    fn reported(&self, kind: WorkKind, period: Period) -> Fact {
        let unseen_ns = Some(self.turns.unseen_ns(period.end));
        Fact::Work(Work { kind, period, unseen_ns })
    }
}

/// Returns the fact of work whose end was seen.
fn work(kind: WorkKind, period: Period) -> Fact {
    Fact::Work(Work { kind, period, unseen_ns: None })
}
