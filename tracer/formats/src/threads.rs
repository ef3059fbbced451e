//! The rayon thread pool that parsing and analysis share.
//!
//! Results keep the input order, so the thread count affects only the run time. Work is passed to rayon as a
//! trait object, so that its iterators are compiled once.

use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use raftlens_model::internal::mutex::lock;
use rayon::iter::{ParallelBridge as _, ParallelIterator as _};
use rayon::{ThreadPool, ThreadPoolBuilder};

/// Maximum thread count. There is not enough parallel work for more.
const MAX_THREADS: usize = 16;

/// The threads for parallel work. Clones share them. By default, all work runs on the calling thread.
#[derive(Clone, Debug, Default)]
pub struct Threads {
    pool: Option<Arc<ThreadPool>>,
    /// The number of threads that do [`Background`] work.
    busy: Arc<AtomicUsize>,
    section_bytes: Option<usize>,
}

impl Threads {
    /// Starts `count` threads, capped at 16. If they cannot start, work runs on the calling thread.
    pub fn new(count: NonZeroUsize) -> Self {
        if count == NonZeroUsize::MIN {
            return Threads::default();
        }

        let pool = ThreadPoolBuilder::new().num_threads(count.get().min(MAX_THREADS)).build();
        Threads { pool: pool.ok().map(Arc::new), ..Threads::default() }
    }

    /// Starts one thread per available CPU.
    pub fn available() -> Self {
        Threads::new(thread::available_parallelism().unwrap_or(NonZeroUsize::MIN))
    }

    /// Calls `work` with each number below `count`. The calls start in that order.
    fn for_each(&self, count: usize, work: &(dyn Fn(usize) + Sync)) {
        match &self.pool {
            Some(pool) if count > 1 => pool.install(|| (0..count).par_bridge().for_each(work)),
            _ => (0..count).for_each(work),
        }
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

    /// Whether there is more than one thread.
    pub fn is_parallel(&self) -> bool {
        self.pool.is_some()
    }

    /// Whether two threads are free for [`map`](Self::map).
    pub fn has_idle(&self) -> bool {
        self.items_at_once(1) > 1
    }

    /// Returns a batch size for [`map`](Self::map): `each` items per free thread. With only one it is 1, so that
    /// the caller does the work, and the result is still in the CPU cache when it is used.
    pub fn items_at_once(&self, each: usize) -> usize {
        let all = self.pool.as_ref().map_or(1, |pool| pool.current_num_threads());
        match all.saturating_sub(self.busy.load(Relaxed)) {
            0 | 1 => 1,
            free => free * each,
        }
    }

    /// Runs both closures, in parallel if there are threads. Either may wait for the other, so `other` gets a
    /// thread outside the pool. Without threads, `one` runs first.
    pub fn both<A, B: Send>(
        &self,
        one: impl FnOnce() -> A,
        other: impl Fn() -> B + Sync,
    ) -> (A, B) {
        thread::scope(|scope| {
            let spawn = || thread::Builder::new().spawn_scoped(scope, &other).ok();
            let Some(worker) = self.is_parallel().then(spawn).flatten() else {
                return (one(), other());
            };
            (one(), worker.join().unwrap_or_else(|panic| resume_unwind(panic)))
        })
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

    /// Runs each job once, in parallel. Jobs start in order, and must not wait for each other.
    pub fn side_by_side(&self, jobs: &mut [&mut (dyn FnMut() + Send)]) {
        let jobs: Vec<_> = jobs.iter_mut().map(Mutex::new).collect();
        self.for_each(jobs.len(), &|at| lock(&jobs[at])());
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

/// A value that the pool may update until it is accessed.
pub struct Background<T> {
    value: Arc<Mutex<T>>,
    /// Gets the outcome of the work that is pending. The mutex only makes it `Sync`.
    running: Option<Mutex<Receiver<thread::Result<()>>>>,
}

impl<T: Send + 'static> Background<T> {
    pub fn new(value: T) -> Self {
        Background { value: Arc::new(Mutex::new(value)), running: None }
    }

    /// Waits for pending work and returns the value. A thread of the pool must not call it.
    pub fn get(&mut self) -> MutexGuard<'_, T> {
        if let Some(running) = self.running.take()
            && let Ok(Err(panic)) = lock(&running).recv()
        {
            resume_unwind(panic);
        }
        lock(&self.value)
    }

    /// Runs `work` on the value and `input`, after all earlier work has finished.
    pub fn start<I: Send + 'static>(
        &mut self,
        threads: &Threads,
        mut input: I,
        work: fn(&mut T, &mut I),
    ) {
        let Some(pool) = &threads.pool else { return work(&mut self.get(), &mut input) };

        drop(self.get());
        let (value, (done, running)) = (Arc::clone(&self.value), channel());
        self.running = Some(Mutex::new(running));

        let busy = Arc::clone(&threads.busy);
        busy.fetch_add(1, Relaxed);
        pool.spawn(move || {
            let run = AssertUnwindSafe(move || work(&mut lock(&value), &mut input));
            let outcome = catch_unwind(run);
            busy.fetch_sub(1, Relaxed);
            let _ = done.send(outcome);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    fn threads(count: usize) -> Threads {
        Threads::new(NonZeroUsize::new(count).unwrap())
    }

    #[test]
    fn map_uses_all_threads_and_preserves_order() {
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
    fn background_work_runs_in_order() {
        for count in [1, 4] {
            let (threads, mut list) = (threads(count), Background::new(Vec::new()));
            (0..50).for_each(|item| list.start(&threads, item, |list, item| list.push(*item)));
            assert_eq!(*list.get(), Vec::from_iter(0..50));
        }
    }

    #[test]
    fn both_uses_a_second_thread_if_there_is_one() {
        for count in [1, 2] {
            let id = || thread::current().id();
            let (one, other) = threads(count).both(id, id);
            assert_eq!(one == other, count == 1);
        }
    }
}
