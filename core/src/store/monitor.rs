//! Records pauses of the process, and the times in which the tokio runtime of a store ran no task.
//!
//! Both probes sleep, and note how late they wake, as Gil Tene's jHiccup does. One is a plain thread,
//! which all stores of the process share. The other is a task on the runtime of each store. If only the
//! task is late, the workers of that runtime were blocked.

// The probes measure real time, whatever clock the leases use.
#![allow(clippy::disallowed_methods)]

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::clock::{Clock as _, Instant, MonotonicRawClock};
use crate::error::Error;
use crate::ids::StoreId;
use crate::trace::context::Tracer;
use crate::trace::facts::{Fact, Ongoing, SLOW};
use crate::trace::spans::stage_spans_enabled;
use crate::trace::thread_meter::ThreadMeter;

/// The time between two probes, by which a pause can be longer than its span says. A CPU quota stops a
/// process for a part of each 100 ms, so this is well below that.
const INTERVAL: Duration = Duration::from_millis(20);
/// The same while no subscriber takes spans: the default tick, at which a store wakes anyway.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);

/// The stores that the thread watches; `None` while there is no thread.
static WATCHED: Mutex<Option<Vec<Weak<Watched>>>> = Mutex::new(None);

/// One running store.
struct Watched {
    store: StoreId,
    tracer: Tracer,
    failure: Arc<OnceLock<Error>>,
    /// The state that begins when its task is due, and ends when that runs.
    overdue: Mutex<Option<Ongoing>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The state is only diagnostic, and valid after any statement.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Watches a store until it fails, or the returned task is aborted.
pub(super) fn watch(
    store: StoreId,
    tracer: Tracer,
    failure: Arc<OnceLock<Error>>,
) -> JoinHandle<()> {
    let watched = Arc::new(Watched { store, tracer, failure, overdue: Mutex::default() });

    let mut all = lock(&WATCHED);
    if all.is_none() {
        match std::thread::Builder::new().name("store-monitor".to_owned()).spawn(probe_process) {
            Ok(_) => *all = Some(Vec::new()),
            Err(error) => tracing::warn!(%error, "no monitor thread, so pauses are not recorded"),
        }
    }
    if let Some(stores) = all.as_mut() {
        stores.push(Arc::downgrade(&watched));
    }
    drop(all);

    tokio::spawn(probe_runtime(watched))
}

/// Returns the time until the next probe. All probes are due together, so that they wake the CPU once.
fn until_next_probe(now: Instant) -> Duration {
    let interval = if stage_spans_enabled() { INTERVAL } else { IDLE_INTERVAL };
    interval - Duration::from_nanos(now.as_ns() % interval.as_nanos() as u64)
}

async fn probe_runtime(watched: Arc<Watched>) {
    while watched.failure.get().is_none() {
        let now = MonotonicRawClock.monotonic_raw_now();
        let sleep = until_next_probe(now);
        let next = Ongoing::new(watched.store, Fact::RuntimeBlocked, now + sleep);

        if let Some(mut ended) = lock(&watched.overdue).replace(next) {
            let _scope = watched.tracer.scope();
            ended.record_from(SLOW, now);
        }
        tokio::time::sleep(sleep).await;
    }
}

fn probe_process() {
    let mut meter = ThreadMeter::of_this_thread();
    let mut now = MonotonicRawClock.monotonic_raw_now();
    loop {
        // The next probe counts from the last one, so that a pause during this loop is seen too.
        let sleep = until_next_probe(now);
        let due = now + sleep;
        std::thread::sleep(sleep);
        let (woke_at, times) = meter.lap_now(|| MonotonicRawClock.monotonic_raw_now());
        now = woke_at;

        let Some(stores) = running_stores() else { return };
        for watched in stores {
            let _scope = watched.tracer.scope();
            Ongoing::new(watched.store, Fact::Pause, due).end(times, now);

            // The task cannot record a state that never ends.
            if let Some(overdue) = lock(&watched.overdue).as_mut() {
                overdue.record_from(SLOW, now);
            }
        }
    }
}

/// Returns the stores to watch; `None` if the last one has gone, and the thread must end.
fn running_stores() -> Option<Vec<Arc<Watched>>> {
    let mut all = lock(&WATCHED);
    let stores = all.as_mut()?;
    stores.retain(|store| store.strong_count() > 0);
    if stores.is_empty() {
        *all = None;
        return None;
    }

    let running = stores.iter().filter_map(Weak::upgrade);
    Some(running.filter(|store| store.failure.get().is_none()).collect())
}
