//! A budget of threads that reading and explaining share: whichever is behind gets those that are idle.
//!
//! Work never waits for a thread. Where none is idle, or the system gives none, the caller does it, and
//! results are put in the order of the work: so nothing but the time depends on how many there are.

use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

/// More threads find no work.
const THREADS_MAX: usize = 16;

/// How many threads may work at a time, the caller's among them; clones share them. One by default.
#[derive(Clone, Debug, Default)]
pub struct Threads {
    idle: Arc<AtomicIsize>,
    section_bytes: Option<usize>,
}

/// The right of one more thread to work, until it is dropped.
struct Permit(Threads);

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.idle.fetch_add(1, Relaxed);
    }
}

impl Threads {
    /// So many threads, and 16 at most.
    pub fn new(count: NonZeroUsize) -> Self {
        let others = count.get().min(THREADS_MAX) - 1;
        Threads { idle: Arc::new(AtomicIsize::new(others as isize)), section_bytes: None }
    }

    /// Overrides the size of the input sections that are parsed in parallel, in bytes, so that tests
    /// cross many section boundaries with small inputs.
    #[doc(hidden)]
    #[must_use]
    pub fn with_section_bytes(self, bytes: usize) -> Self {
        Threads { section_bytes: Some(bytes.max(1)), ..self }
    }

    /// Returns the size of a section in bytes: `default`, unless it was overridden.
    #[doc(hidden)]
    pub fn section_bytes(&self, default: usize) -> usize {
        self.section_bytes.unwrap_or(default)
    }

    /// One for each processor.
    pub fn available() -> Self {
        Threads::new(thread::available_parallelism().unwrap_or(NonZeroUsize::MIN))
    }

    /// Does both, side by side if a thread is idle.
    pub fn both<A, B: Send>(
        &self,
        one: impl FnOnce() -> A,
        other: impl Fn() -> B + Sync,
    ) -> (A, B) {
        thread::scope(|scope| {
            let other = &other;
            let beside = self.permit().and_then(|permit| {
                let work = move || {
                    let _permit = permit;
                    other()
                };
                thread::Builder::new().spawn_scoped(scope, work).ok()
            });
            (one(), beside.map_or_else(other, |thread| self.wait(|| thread.join())))
        })
    }

    /// Whether work that is begun now would have help.
    #[doc(hidden)]
    pub fn has_idle(&self) -> bool {
        self.idle.load(Relaxed) > 0
    }

    /// How many items are worth a [`map`](Self::map) now: `each` for every thread, and a single one for
    /// a caller who is alone, since its result is then still in the cache when it is used.
    #[doc(hidden)]
    pub fn items_at_once(&self, each: usize) -> usize {
        match usize::try_from(self.idle.load(Relaxed)) {
            Ok(idle @ 1..) => (idle + 1) * each,
            _ => 1,
        }
    }

    /// What `work` makes of each item, in their order.
    #[doc(hidden)]
    pub fn map<'a, T: Sync, R: Send>(
        &self,
        items: &'a [T],
        work: impl Fn(&'a T) -> R + Sync,
    ) -> Vec<R> {
        let results: Vec<Mutex<Option<R>>> = items.iter().map(|_| Mutex::new(None)).collect();
        self.for_each(items.len(), &|at| *lock(&results[at]) = Some(work(&items[at])));
        results.iter().filter_map(|it| lock(it).take()).collect()
    }

    /// Each item with what `work` makes of it, of which at most `each` for every thread are made ahead.
    #[doc(hidden)]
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

    /// Does each job once, side by side as far as threads are idle; the first ones are begun first.
    #[doc(hidden)]
    pub fn side_by_side(&self, jobs: &mut [&mut (dyn FnMut() + Send)]) {
        let jobs: Vec<_> = jobs.iter_mut().map(Mutex::new).collect();
        self.for_each(jobs.len(), &|at| lock(&jobs[at])());
    }

    fn for_each(&self, count: usize, work: &(dyn Fn(usize) + Sync)) {
        let next = AtomicUsize::new(0);
        let take = || Some(next.fetch_add(1, Relaxed)).filter(|at| *at < count);
        thread::scope(|scope| {
            while let Some(at) = take() {
                // Threads become idle while this goes on.
                for permit in (at + 1..count).map_while(|_| self.permit()) {
                    let help = move || {
                        let _permit = permit;
                        std::iter::from_fn(take).for_each(work);
                    };
                    if thread::Builder::new().spawn_scoped(scope, help).is_err() {
                        break;
                    }
                }
                work(at);
            }
        });
    }

    fn permit(&self) -> Option<Permit> {
        let taken = self.idle.fetch_update(Relaxed, Relaxed, |idle| (idle > 0).then(|| idle - 1));
        taken.ok().map(|_| Permit(self.clone()))
    }

    /// Waits for a thread, which may have a helper in the caller's place meanwhile.
    fn wait<T>(&self, join: impl FnOnce() -> thread::Result<T>) -> T {
        self.idle.fetch_add(1, Relaxed);
        let joined = join();
        self.idle.fetch_sub(1, Relaxed);
        joined.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

/// A panic reaches whoever waits for its thread, so a lock need not tell it again.
#[doc(hidden)]
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A value on which another thread may work until it is asked for.
#[doc(hidden)]
pub struct Background<T> {
    value: Arc<Mutex<T>>,
    running: Option<(AssertUnwindSafe<JoinHandle<()>>, Threads)>,
}

impl<T: Send + 'static> Background<T> {
    #[doc(hidden)]
    pub fn new(value: T) -> Self {
        Background { value: Arc::new(Mutex::new(value)), running: None }
    }

    /// Whether another thread works on it.
    #[doc(hidden)]
    pub fn is_busy(&self) -> bool {
        self.running.as_ref().is_some_and(|(thread, _)| !thread.is_finished())
    }

    /// The value, when all work on it is done.
    #[doc(hidden)]
    pub fn get(&mut self) -> MutexGuard<'_, T> {
        if let Some((AssertUnwindSafe(thread), threads)) = self.running.take() {
            threads.wait(|| thread.join());
        }
        lock(&self.value)
    }

    /// Works on the value with `input`, after all earlier work.
    #[doc(hidden)]
    pub fn start<I: Send + 'static>(
        &mut self,
        threads: &Threads,
        input: I,
        work: fn(&mut T, &mut I),
    ) {
        drop(self.get());
        // Shared, since a thread that cannot be had does not give back what it was given.
        let (value, input) = (Arc::clone(&self.value), Arc::new(Mutex::new(input)));
        let run = move || work(&mut lock(&value), &mut lock(&input));
        let beside = threads.permit().and_then(|permit| {
            let run = run.clone();
            let work = move || {
                let _permit = permit;
                run();
            };
            thread::Builder::new().spawn(work).ok()
        });
        match beside {
            Some(thread) => self.running = Some((AssertUnwindSafe(thread), threads.clone())),
            None => run(),
        }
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
    fn as_many_work_at_a_time_as_may_and_results_keep_their_order() {
        for count in [1, 2, 5] {
            let (threads, together) = (threads(count), Barrier::new(count));
            let items: Vec<usize> = (0..count * 20).collect();
            let (working, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
            let results = threads.map(&items, |item| {
                most.fetch_max(working.fetch_add(1, Relaxed) + 1, Relaxed);
                together.wait();
                working.fetch_sub(1, Relaxed);
                *item
            });
            assert_eq!((results, most.into_inner()), (items, count));
            assert_eq!(threads.items_at_once(1), count, "all are idle again");
        }
    }

    #[test]
    fn jobs_are_done_once_each_and_side_by_side() {
        let (together, mut one, mut other) = (Barrier::new(2), 0, 0);
        let job = |times: &mut u32| {
            together.wait();
            *times += 1;
        };
        threads(2).side_by_side(&mut [&mut || job(&mut one), &mut || job(&mut other)]);
        assert_eq!((one, other), (1, 1));
    }

    #[test]
    fn work_in_the_background_is_done_in_its_order() {
        for count in [1, 4] {
            let (threads, mut list) = (threads(count), Background::new(Vec::new()));
            (0..50).for_each(|it| list.start(&threads, it, |list, it| list.push(*it)));
            assert_eq!(*list.get(), Vec::from_iter(0..50));
        }
    }

    #[test]
    fn the_second_of_two_has_a_thread_of_its_own_if_there_is_one() {
        for count in [1, 2] {
            let id = || thread::current().id();
            let (one, other) = threads(count).both(id, id);
            assert_eq!(one == other, count == 1);
        }
    }
}
