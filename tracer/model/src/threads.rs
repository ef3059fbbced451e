//! A thread budget shared by parsing and analysis: idle threads go to whichever stage is behind.
//!
//! Work never waits for a thread. If none is idle or spawning fails, it runs on the calling thread.
//! Results keep the input order, so the thread count affects only the run time.

use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

/// Maximum thread count. There is not enough parallel work for more.
const MAX_THREADS: usize = 16;

/// A limit on concurrent threads, including the caller's. Clones share it. The default is one.
#[derive(Clone, Debug, Default)]
pub struct Threads {
    idle: Arc<AtomicIsize>,
    section_bytes: Option<usize>,
}

/// A permit for one additional thread, released on drop.
struct Permit(Threads);

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.idle.fetch_add(1, Relaxed);
    }
}

impl Threads {
    /// Creates a budget of `count` threads, capped at 16.
    pub fn new(count: NonZeroUsize) -> Self {
        let others = count.get().min(MAX_THREADS) - 1;
        Threads { idle: Arc::new(AtomicIsize::new(others as isize)), section_bytes: None }
    }

    /// Creates a budget of one thread per available CPU.
    pub fn available() -> Self {
        Threads::new(thread::available_parallelism().unwrap_or(NonZeroUsize::MIN))
    }

    /// Runs both closures, in parallel if a thread is idle.
    pub fn both<A, B: Send>(
        &self,
        one: impl FnOnce() -> A,
        other: impl Fn() -> B + Sync,
    ) -> (A, B) {
        thread::scope(|scope| {
            let other = &other;
            let worker = self.permit().and_then(|permit| {
                let work = move || {
                    let _permit = permit;
                    other()
                };
                thread::Builder::new().spawn_scoped(scope, work).ok()
            });
            (one(), worker.map_or_else(other, |thread| self.wait(|| thread.join())))
        })
    }

    fn for_each(&self, count: usize, work: &(dyn Fn(usize) + Sync)) {
        let next = AtomicUsize::new(0);
        let take = || Some(next.fetch_add(1, Relaxed)).filter(|at| *at < count);
        thread::scope(|scope| {
            let mut helpers = Vec::new();
            while let Some(at) = take() {
                // More threads may become idle during the loop.
                for permit in (at + 1..count).map_while(|_| self.permit()) {
                    let help = move || {
                        let _permit = permit;
                        std::iter::from_fn(take).for_each(work);
                    };
                    let Ok(helper) = thread::Builder::new().spawn_scoped(scope, help) else {
                        break;
                    };
                    helpers.push(helper);
                }
                work(at);
            }

            // The last item may have parallel work of its own.
            helpers.into_iter().for_each(|helper| self.wait(|| helper.join()));
        });
    }

    fn permit(&self) -> Option<Permit> {
        let taken = self.idle.fetch_update(Relaxed, Relaxed, |idle| (idle > 0).then(|| idle - 1));
        taken.ok().map(|_| Permit(self.clone()))
    }

    /// Joins a thread, and passes its panic on.
    fn wait<T>(&self, join: impl FnOnce() -> thread::Result<T>) -> T {
        self.while_blocked(join).unwrap_or_else(|panic| resume_unwind(panic))
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl Threads {
    /// Overrides the size of the input sections that are parsed in parallel, in bytes, so that tests
    /// cross many section boundaries with small inputs.
    #[must_use]
    pub fn with_section_bytes(self, bytes: usize) -> Self {
        Threads { section_bytes: Some(bytes.max(1)), ..self }
    }

    /// Returns the size of a section in bytes: `default`, unless it was overridden.
    pub fn section_bytes(&self, default: usize) -> usize {
        self.section_bytes.unwrap_or(default)
    }

    /// Whether a thread is idle.
    pub fn has_idle(&self) -> bool {
        self.idle.load(Relaxed) > 0
    }

    /// Returns a batch size for [`map`](Self::map): `each` items per available thread. If no thread
    /// is idle it is 1, so that the result is still in the CPU cache when it is used.
    pub fn items_at_once(&self, each: usize) -> usize {
        match usize::try_from(self.idle.load(Relaxed)) {
            Ok(idle @ 1..) => (idle + 1) * each,
            _ => 1,
        }
    }

    /// Maps `items` in parallel, preserving their order.
    pub fn map<'a, T: Sync, R: Send>(
        &self,
        items: &'a [T],
        work: impl Fn(&'a T) -> R + Sync,
    ) -> Vec<R> {
        let results: Vec<Mutex<Option<R>>> = items.iter().map(|_| Mutex::new(None)).collect();
        self.for_each(items.len(), &|at| *lock(&results[at]) = Some(work(&items[at])));
        results.iter().filter_map(|result| lock(result).take()).collect()
    }

    /// Like [`map`](Self::map), for work that changes its item.
    pub fn map_mut<T: Send, R: Send>(
        &self,
        items: &mut [T],
        work: impl Fn(&mut T) -> R + Sync,
    ) -> Vec<R> {
        let items: Vec<Mutex<&mut T>> = items.iter_mut().map(Mutex::new).collect();
        self.map(&items, |item| work(&mut lock(item)))
    }

    /// Maps `items` in parallel, and passes the results to `consume` in order until it returns false.
    ///
    /// This is flat combining (Hendler et al., 2010): a thread whose result is early leaves it, and
    /// the one whose turn it is consumes all that are ready. Sleeping until its turn would often
    /// cost a thread more than an item takes.
    pub fn map_into<'a, T: Sync, R: Send>(
        &self,
        items: &'a [T],
        work: impl Fn(&'a T) -> R + Sync,
        consume: impl FnMut(R) -> bool + Send,
    ) {
        let results = items.iter().map(|_| None).collect();
        let (shared, consume) =
            (Mutex::new(ReorderBuffer { results, turn: 0 }), Mutex::new(consume));

        self.for_each(items.len(), &|at| {
            let result = work(&items[at]);
            let mut ready = lock(&shared).insert(at, result);
            while ready.is_some_and(|result| lock(&consume)(result)) {
                ready = lock(&shared).advance();
            }
        });
    }

    /// Lazily yields each item with its result, computing at most `each` items per thread ahead.
    pub fn map_ahead<'a, T: Sync, R: Send>(
        &self,
        mut items: &'a [T],
        each: usize,
        work: impl Fn(&'a T) -> R + Sync,
    ) -> impl Iterator<Item = (&'a T, R)> {
        let next = move || {
            let now = items.split_off(..self.items_at_once(each).min(items.len()))?;
            (!now.is_empty()).then(|| now.iter().zip(self.map(now, &work)))
        };
        std::iter::from_fn(next).flatten()
    }

    /// Runs each job once, in parallel on idle threads. Jobs start in order.
    pub fn side_by_side(&self, jobs: &mut [&mut (dyn FnMut() + Send)]) {
        let jobs: Vec<_> = jobs.iter_mut().map(Mutex::new).collect();
        self.for_each(jobs.len(), &|at| lock(&jobs[at])());
    }

    /// Runs a call that blocks, and lends the caller's share of the budget meanwhile.
    pub fn while_blocked<T>(&self, block: impl FnOnce() -> T) -> T {
        self.idle.fetch_add(1, Relaxed);
        let result = block();
        self.idle.fetch_sub(1, Relaxed);
        result
    }
}

/// Results that wait for earlier ones.
struct ReorderBuffer<R> {
    results: Vec<Option<R>>,
    /// The index of the first result that has not been consumed completely.
    turn: usize,
}

impl<R> ReorderBuffer<R> {
    /// Keeps a result, or returns it if it is the next.
    fn insert(&mut self, at: usize, result: R) -> Option<R> {
        self.results[at] = Some(result);
        self.results[at].take_if(|_| at == self.turn)
    }

    /// Ends a turn, and returns the next result if it is ready.
    fn advance(&mut self) -> Option<R> {
        self.turn += 1;
        self.results.get_mut(self.turn)?.take()
    }
}

/// Locks a mutex, ignoring poisoning: the panic propagates when its thread is joined.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A value that a background thread may update until it is accessed.
pub struct Background<T> {
    value: Arc<Mutex<T>>,
    running: Option<(AssertUnwindSafe<JoinHandle<()>>, Threads)>,
}

impl<T: Send + 'static> Background<T> {
    pub fn new(value: T) -> Self {
        Background { value: Arc::new(Mutex::new(value)), running: None }
    }

    /// Whether a background thread is still running.
    pub fn is_busy(&self) -> bool {
        self.running.as_ref().is_some_and(|(thread, _)| !thread.is_finished())
    }

    /// Waits for pending work and returns the value.
    pub fn get(&mut self) -> MutexGuard<'_, T> {
        if let Some((AssertUnwindSafe(thread), threads)) = self.running.take() {
            threads.wait(|| thread.join());
        }
        lock(&self.value)
    }

    /// Runs `work` on the value and `input`, after all earlier work has finished.
    pub fn start<I: Send + 'static>(
        &mut self,
        threads: &Threads,
        input: I,
        work: fn(&mut T, &mut I),
    ) {
        drop(self.get());
        // Shared, because a failed spawn does not return its closure.
        let (value, input) = (Arc::clone(&self.value), Arc::new(Mutex::new(input)));
        let run = move || work(&mut lock(&value), &mut lock(&input));
        let worker = threads.permit().and_then(|permit| {
            let run = run.clone();
            let work = move || {
                let _permit = permit;
                run();
            };
            thread::Builder::new().spawn(work).ok()
        });
        match worker {
            Some(thread) => self.running = Some((AssertUnwindSafe(thread), threads.clone())),
            None => run(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;
    use std::sync::Barrier;

    use super::*;

    fn threads(count: usize) -> Threads {
        Threads::new(NonZeroUsize::new(count).unwrap())
    }

    #[test]
    fn map_uses_the_whole_budget_and_preserves_order() {
        for count in [1, 2, 5] {
            let (threads, barrier) = (threads(count), Barrier::new(count));
            let items: Vec<usize> = (0..count * 20).collect();
            let (working, peak) = (AtomicUsize::new(0), AtomicUsize::new(0));
            let results = threads.map(&items, |item| {
                peak.fetch_max(working.fetch_add(1, Relaxed) + 1, Relaxed);
                barrier.wait();
                working.fetch_sub(1, Relaxed);
                *item
            });
            assert_eq!((results, peak.into_inner()), (items, count));
            assert_eq!(threads.items_at_once(1), count, "all are idle again");
        }
    }

    #[test]
    fn map_into_consumes_in_order_and_stops() {
        let items: Vec<usize> = (0..200).collect();
        for count in [1, 2, 5] {
            let mut consumed = Vec::new();
            threads(count).map_into(&items, usize::clone, |item| {
                consumed.push(item);
                item < 150
            });
            assert_eq!(consumed, items[..=150]);
            let fails = || threads(count).map_into(&items, |at| assert_ne!(*at, 7), |()| true);
            assert!(catch_unwind(fails).is_err(), "it neither hangs nor hides the panic");
        }
    }

    #[test]
    fn map_into_works_on_while_an_earlier_item_is_slow() {
        let (items, barrier, mut consumed) = (Vec::from_iter(0..10), Barrier::new(2), Vec::new());
        let work = |item: &usize| {
            if matches!(item, 0 | 9) {
                barrier.wait();
            }
            *item
        };
        threads(2).map_into(&items, work, |item| {
            consumed.push(item);
            true
        });
        assert_eq!(consumed, items);
    }

    #[test]
    fn jobs_run_once_and_in_parallel() {
        let (barrier, mut one, mut other) = (Barrier::new(2), 0, 0);
        let job = |times: &mut u32| {
            barrier.wait();
            *times += 1;
        };
        threads(2).side_by_side(&mut [&mut || job(&mut one), &mut || job(&mut other)]);
        assert_eq!((one, other), (1, 1));
    }

    #[test]
    fn a_finished_job_leaves_its_thread_to_the_other() {
        let (threads, barrier) = (threads(2), Barrier::new(2));
        let mut long = || {
            barrier.wait();
            while !threads.has_idle() {
                thread::yield_now();
            }
            assert_eq!(threads.map(&[0, 1], |_| barrier.wait()).len(), 2);
        };
        threads.side_by_side(&mut [&mut || _ = barrier.wait(), &mut long]);
        assert_eq!(threads.items_at_once(1), 2, "all are idle again");
    }

    #[test]
    fn background_work_runs_in_order() {
        for count in [1, 4] {
            let (threads, mut list) = (threads(count), Background::new(Vec::new()));
            (0..50).for_each(|item| list.start(&threads, item, |list, item| list.push(*item)));
            assert_eq!(*list.get(), Vec::from_iter(0..50));
        }
    }

    #[test]
    fn both_uses_a_second_thread_if_one_is_idle() {
        for count in [1, 2] {
            let id = || thread::current().id();
            let (one, other) = threads(count).both(id, id);
            assert_eq!(one == other, count == 1);
        }
    }
}
