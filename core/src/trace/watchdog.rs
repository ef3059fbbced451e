//! Records slow fsyncs, poll rounds and applies of a store, and stalls of its Raft threads.
//!
//! The threads say when their work begins and ends. The store's ticker looks at what is still in
//! progress, so that a thread which never returns is recorded too.
//!
//! A stall lasts while a message waits in a mailbox and no Raft thread works.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::clock::Instant;
use crate::ids::StoreId;
use crate::trace::facts::{Fact, Ongoing};

/// Work is recorded from this duration on: etcd's limit for the p99 of an fsync. Shorter work shows only
/// in the `wait.*` attributes of the requests that it delays.
const SLOW: Duration = Duration::from_millis(10);

/// The watchdog of one store, shared by its threads.
#[derive(Clone, Debug)]
pub(crate) struct Watchdog {
    store: StoreId,
    tick: Duration,
    threads: Arc<Mutex<Threads>>,
}

#[derive(Debug, Default)]
struct Threads {
    /// The work in progress on the Raft threads.
    work: Vec<Ongoing>,
    /// The stall that begins unless a Raft thread runs first.
    stall: Option<Ongoing>,
    /// When a Raft thread was last seen running.
    last_ran: Instant,
    /// When each unfinished apply task was scheduled, the oldest first.
    apply_tasks: VecDeque<Instant>,
    /// The period in which the oldest of them has been overdue.
    apply: Option<Ongoing>,
}

impl Threads {
    /// Dates the stall back to when work began to wait, but not into the time that a thread ran.
    fn note_waiting(&mut self, since: Instant) {
        if let Some(stall) = &mut self.stall {
            stall.since = stall.since.min(since.max(self.last_ran));
        }
    }
}

impl Watchdog {
    /// Records the start of a store that ticks at this interval.
    pub(crate) fn start(store: StoreId, tick: Duration, is_new: bool) -> Watchdog {
        drop(Fact::Start { is_new }.span(store, Duration::ZERO));
        Watchdog { store, tick, threads: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Threads> {
        // The state is only diagnostic, and valid after any statement.
        self.threads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a Raft thread runs, which ends any stall. Its messages wait since `waiting_since`.
    pub(crate) fn on_running(&self, waiting_since: Option<Instant>, now: Instant) {
        let mut threads = self.lock();
        threads.note_waiting(waiting_since.unwrap_or(now));
        self.end_stall(&mut threads, now);
    }

    /// Notes that a Raft thread begins an fsync, or the poll of a region.
    pub(crate) fn begin(&self, work: Fact, now: Instant) {
        let mut threads = self.lock();
        threads.work.push(Ongoing::new(self.store, work, now));
        self.end_stall(&mut threads, now);
    }

    /// Notes the end of the work that began at `since`.
    pub(crate) fn end(&self, work: Fact, since: Instant, now: Instant) {
        let mut threads = self.lock();
        let position = threads.work.iter().position(|it| (it.fact, it.since) == (work, since));
        if let Some(position) = position {
            threads.work.swap_remove(position).record_from(SLOW, now);
        }
        self.end_stall(&mut threads, now);
    }

    fn end_stall(&self, threads: &mut Threads, now: Instant) {
        if let Some(mut stall) = threads.stall.take() {
            stall.record_from(SLOW, now);
        }
        threads.last_ran = now;

        // A pause of the whole process stops the ticker too, so one missed tick begins a stall.
        if threads.work.is_empty() {
            threads.stall = Some(Ongoing::new(self.store, Fact::Stall, now + self.tick * 2));
        }
    }

    /// Notes that the apply workers got a task.
    pub(crate) fn on_apply_scheduled(&self, now: Instant) {
        self.lock().apply_tasks.push_back(now);
    }

    /// Notes that they finished one. With several workers, it counts as the oldest.
    pub(crate) fn on_applied(&self, now: Instant) {
        let mut threads = self.lock();
        self.check_apply(&mut threads, now);
        threads.apply_tasks.pop_front();
        self.check_apply(&mut threads, now);
    }

    /// Keeps one span open for a whole backlog, instead of one for each of its tasks.
    fn check_apply(&self, threads: &mut Threads, now: Instant) {
        match threads.apply_tasks.front().copied() {
            Some(since) if now.saturating_since(since) >= SLOW => {
                let backlog = Ongoing::new(self.store, Fact::Apply, since);
                threads.apply.get_or_insert(backlog).record(now);
            }
            _ => threads.apply = None,
        }
    }

    /// Records what is overdue. The ticker calls it just before it ticks the store's regions, whose
    /// messages wait since `waiting_since`.
    pub(crate) fn on_tick(&self, has_regions: bool, waiting_since: Option<Instant>, now: Instant) {
        let mut threads = self.lock();
        for work in &mut threads.work {
            work.record_from(SLOW, now);
        }
        self.check_apply(&mut threads, now);

        // This tick is work for the Raft threads, if there is a region to get it.
        if !has_regions {
            threads.stall = None;
        }
        threads.note_waiting(waiting_since.unwrap_or(now));
        if let Some(stall) = &mut threads.stall {
            stall.record_from(SLOW, now);
        }
    }

    /// Ends all spans when the store has stopped.
    pub(crate) fn stop(&self) {
        *self.lock() = Threads::default();
    }
}
