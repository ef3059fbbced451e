//! Records slow fsyncs, poll rounds and applies of a store, and stalls of its Raft threads.
//!
//! The threads say when their work begins and ends, and pass the lap of their meter, which says why it
//! was long. The store's ticker looks at what is still in progress, so that a thread which never returns
//! is recorded too.
//!
//! A stall lasts while no Raft thread works, although a message waits in a mailbox or a round is
//! unfinished.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::clock::Instant;
use crate::config::Config;
use crate::error::Error;
use crate::ids::StoreId;
use crate::trace::facts::{Fact, Ongoing, SLOW, record_stop};
use crate::trace::settings;
use crate::trace::thread_meter::ThreadTimes;

/// The watchdog of one store, shared by its threads.
#[derive(Clone, Debug)]
pub struct Watchdog {
    store: StoreId,
    /// A recording may begin after the start, so the stop has them too.
    settings: Arc<str>,
    threads: Arc<Mutex<Threads>>,
}

#[derive(Debug, Default)]
struct Threads {
    /// The work in progress on the Raft threads.
    work: Vec<Ongoing>,
    /// The write in progress on the log writer.
    log_write: Option<Ongoing>,
    /// The number of Raft threads that are in a round.
    rounds: usize,
    stall: Option<Ongoing>,
    /// When a Raft thread was last seen running.
    last_ran: Instant,
    /// When each unfinished apply task was scheduled, the oldest first.
    apply_tasks: VecDeque<Instant>,
    /// The period in which the oldest of them has been overdue.
    apply: Option<Ongoing>,
    /// The times of the apply threads in that period so far.
    apply_times: Option<ThreadTimes>,
    /// When the last task ended, and the longest one in that period so far.
    last_applied: Option<Instant>,
    longest_task: Duration,
    has_stopped: bool,
}

impl Watchdog {
    /// Records the start of a store.
    pub fn start(store: StoreId, is_new: bool, config: &Config) -> Watchdog {
        let settings = Arc::<str>::from(settings::of(config));
        Fact::Start { is_new }.span(store, Duration::ZERO).record("raft.settings", &*settings);
        Watchdog { store, settings, threads: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Threads> {
        // The state is only diagnostic, and valid after any statement.
        self.threads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a Raft thread runs, which ends any stall. Its messages wait since `waiting_since`.
    pub(crate) fn on_running(
        &self,
        waiting_since: Option<Instant>,
        lap: Option<ThreadTimes>,
        now: Instant,
    ) {
        let mut threads = self.lock();
        self.note_waiting(&mut threads, waiting_since);
        self.end_stall(&mut threads, lap, now);
    }

    /// Notes that a Raft thread begins a round. Until that ends, any gap between its work is a stall.
    pub(crate) fn begin_round(&self) {
        self.lock().rounds += 1;
    }

    /// Notes the end of that round.
    pub(crate) fn end_round(&self, lap: Option<ThreadTimes>, now: Instant) {
        let mut threads = self.lock();
        threads.rounds = threads.rounds.saturating_sub(1);
        self.end_stall(&mut threads, lap, now);
    }

    /// Notes that a Raft thread begins an fsync, or the poll of a region.
    pub(crate) fn begin(&self, work: Fact, lap: Option<ThreadTimes>, now: Instant) {
        let mut threads = self.lock();
        threads.work.push(Ongoing::new(self.store, work, now));
        self.end_stall(&mut threads, lap, now);
    }

    /// Notes the end of the work that began at `since`.
    pub(crate) fn end(&self, work: Fact, since: Instant, lap: Option<ThreadTimes>, now: Instant) {
        let mut threads = self.lock();
        let position = threads.work.iter().position(|it| (it.fact, it.since) == (work, since));
        if let Some(position) = position {
            threads.work.swap_remove(position).end(lap, now);
        }
        self.end_stall(&mut threads, lap, now);
    }

    /// Dates a stall back to when a message began to wait, but not into the time that a thread ran.
    fn note_waiting(&self, threads: &mut Threads, waiting_since: Option<Instant>) {
        if let Some(since) = waiting_since
            && threads.work.is_empty()
        {
            let since = since.max(threads.last_ran);
            let stall = threads.stall.get_or_insert(Ongoing::new(self.store, Fact::Stall, since));
            stall.since = stall.since.min(since);
        }
    }

    fn end_stall(&self, threads: &mut Threads, lap: Option<ThreadTimes>, now: Instant) {
        if let Some(stall) = threads.stall.take() {
            stall.end(lap, now);
        }
        threads.last_ran = now;

        if threads.rounds > 0 && threads.work.is_empty() {
            threads.stall = Some(Ongoing::new(self.store, Fact::Stall, now));
        }
    }

    /// Notes that the log writer begins a write.
    pub fn begin_log_write(&self, now: Instant) {
        self.lock().log_write = Some(Ongoing::new(self.store, Fact::PersistAsync, now));
    }

    /// Notes the end of that write.
    pub fn end_log_write(&self, lap: Option<ThreadTimes>, now: Instant) {
        if let Some(write) = self.lock().log_write.take() {
            write.end(lap, now);
        }
    }

    /// Notes that the apply workers got a task.
    pub(crate) fn on_apply_scheduled(&self, now: Instant) {
        self.lock().apply_tasks.push_back(now);
    }

    /// Notes that a worker finished a task in this lap. With several workers, it counts as the oldest.
    pub fn on_applied(&self, lap: Option<ThreadTimes>, now: Instant) {
        let mut threads = self.lock();
        self.check_apply(&mut threads, now);
        if let Some(lap) = lap
            && threads.apply.is_some()
        {
            threads.apply_times = Some(threads.apply_times.map_or(lap, |times| times.plus(lap)));
        }

        let began = threads.apply_tasks.pop_front().max(threads.last_applied.replace(now));
        if let Some(began) = began.filter(|_| threads.apply.is_some()) {
            threads.longest_task = threads.longest_task.max(now.saturating_since(began));
        }
        self.check_apply(&mut threads, now);
    }

    /// Keeps one span open for a whole backlog, instead of one for each of its tasks.
    fn check_apply(&self, threads: &mut Threads, now: Instant) {
        match threads.apply_tasks.front().copied() {
            Some(since) if now.saturating_since(since) >= SLOW => {
                let backlog = Ongoing::new(self.store, Fact::Apply, since);
                threads.apply.get_or_insert(backlog).record(now);
            }
            _ => {
                if let Some(mut backlog) = threads.apply.take() {
                    let longest_ns = std::mem::take(&mut threads.longest_task).as_nanos() as i64;
                    backlog.record(now).record("apply.longest_task_ns", longest_ns);
                    backlog.end(threads.apply_times.take(), now);
                }
            }
        }
    }

    /// Records what is overdue. `waiting_since` returns when the oldest message reached its mailbox.
    pub fn on_tick(&self, waiting_since: impl FnOnce() -> Option<Instant>, now: Instant) {
        let mut threads = self.lock();

        // The threads of a stopped store have exited, which is no stall.
        if threads.has_stopped {
            return;
        }
        let Threads { work, log_write, .. } = &mut *threads;
        for work in work.iter_mut().chain(log_write) {
            work.record_from(SLOW, now);
        }
        self.check_apply(&mut threads, now);

        // It is asked under the lock, or a thread could take that message in between.
        self.note_waiting(&mut threads, waiting_since());
        if let Some(stall) = &mut threads.stall {
            stall.record_from(SLOW, now);
        }
    }

    /// Ends all spans, and records why the store stops. Only the first reason counts.
    pub fn stop(&self, error: Option<&Error>) {
        let stopped = Threads { has_stopped: true, ..Threads::default() };
        let had_stopped = std::mem::replace(&mut *self.lock(), stopped).has_stopped;
        if !had_stopped {
            record_stop(self.store, &self.settings, error);
        }
    }
}
