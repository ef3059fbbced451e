//! The injected faults. Store 1 is the leader, and store 3 is in a distant zone, so that store 2
//! completes the quorum.
//!
//! A short fault needs an idle machine. All stores are then in one zone, and a fault of store 2 hits
//! store 3 too.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// The delay that a fault adds: far above the scheduling noise of a busy machine.
pub(crate) const DELAY: Duration = Duration::from_millis(600);
/// The interval at which a fault recurs.
const PERIOD: Duration = Duration::from_millis(1_800);
/// The same for a short fault.
const SHORT_PERIOD: Duration = Duration::from_millis(250);
/// The one-way delay to store 3.
const DISTANT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    /// Messages from store 1 to store 2 are delayed.
    SlowLink,
    /// The fsync of store 2 is slow.
    SlowDisk,
    /// The fsync of store 1 is slow.
    SlowLeaderDisk,
    /// Store 1 is slow to apply an entry.
    SlowApply,
    /// A blocking call on the async runtime of store 1.
    BlockedLeader,
    /// The same on store 2.
    BlockedVoter,
    /// The runtime of store 1 stalls outside any span.
    Stall,
    /// The messages of store 1 are dropped, so the others elect a new leader.
    Election,
}

pub(crate) const FAULTS: [(&str, Fault); 9] = [
    ("none", Fault::None),
    ("slow-link", Fault::SlowLink),
    ("slow-disk", Fault::SlowDisk),
    ("slow-leader-disk", Fault::SlowLeaderDisk),
    ("slow-apply", Fault::SlowApply),
    ("blocked-leader", Fault::BlockedLeader),
    ("blocked-voter", Fault::BlockedVoter),
    ("stall", Fault::Stall),
    ("election", Fault::Election),
];

/// Injects a fault into one store. Clones share their state.
#[derive(Clone)]
pub(crate) struct Injector {
    fault: Fault,
    store: u64,
    /// The delay of a short fault.
    short: Option<Duration>,
    /// When the fault first occurs; unset until the load starts.
    first: Arc<OnceLock<Instant>>,
    /// The number of times that a blocking fault has occurred.
    occurred: Arc<Mutex<u32>>,
}

impl Injector {
    pub(crate) fn new(fault: Fault, store: u64, short: Option<Duration>) -> Injector {
        Injector { fault, store, short, first: Arc::default(), occurred: Arc::default() }
    }

    fn delay(&self) -> Duration {
        self.short.unwrap_or(DELAY)
    }

    fn period(&self) -> Duration {
        self.short.map_or(PERIOD, |_| SHORT_PERIOD)
    }

    /// Whether a fault that is aimed at `target` hits `store`.
    fn hits(&self, target: u64, store: u64) -> bool {
        store == target || self.short.is_some() && (target, store) == (2, 3)
    }

    /// Schedules the fault so that it affects a minority of the reads.
    pub(crate) fn arm(&self) {
        let normal = if self.fault == Fault::Election { DELAY * 4 } else { self.period() * 2 / 3 };
        self.first.get_or_init(|| Instant::now() + normal);
    }

    /// Returns an election timeout that only the fault `election` exceeds.
    pub(crate) fn election_timeout(&self) -> Duration {
        if self.fault == Fault::Election { DELAY * 3 / 2 } else { DELAY * 20 }
    }

    /// Returns a stall threshold well below the fault. A low one costs CPU time in a debug build.
    pub(crate) fn stall_threshold(&self) -> Duration {
        self.short.map_or(DELAY / 12, |_| Duration::from_millis(5))
    }

    fn elapsed(&self) -> Option<Duration> {
        Instant::now().checked_duration_since(*self.first.get()?)
    }

    /// Returns the delay of a message to `peer`, or `None` if it is dropped.
    pub(crate) fn link_delay(&self, peer: u64) -> Option<Duration> {
        let phase = self.elapsed().map(|elapsed| elapsed.as_nanos() % self.period().as_nanos());
        let is_slow = phase.is_some_and(|phase| phase < self.delay().as_nanos());
        match (self.fault, self.store, peer) {
            (Fault::Election, 1, _) if phase.is_some() => None,
            (Fault::Election, ..) => Some(Duration::ZERO),
            (_, 3, _) | (_, _, 3) if self.short.is_none() => Some(DISTANT),
            (Fault::SlowLink, 1, _) if is_slow && self.hits(2, peer) => Some(self.delay()),
            _ => Some(Duration::ZERO),
        }
    }

    /// Returns true once per period, if `fault` is injected on `store`.
    fn is_due(&self, fault: Fault, store: u64) -> bool {
        let mut occurred = self.occurred.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = self.fault == fault
            && self.hits(store, self.store)
            && self.elapsed().is_some_and(|elapsed| elapsed >= self.period() * *occurred);
        *occurred += u32::from(is_due);
        is_due
    }

    /// Returns the extra time of the next fsync.
    pub(crate) fn fsync_delay(&self) -> Option<Duration> {
        let is_due = self.is_due(Fault::SlowDisk, 2) || self.is_due(Fault::SlowLeaderDisk, 1);
        is_due.then(|| self.delay())
    }

    /// Returns the extra time of applying the next entry.
    pub(crate) fn apply_delay(&self) -> Option<Duration> {
        self.is_due(Fault::SlowApply, 1).then(|| self.delay())
    }

    /// Runs background work that sometimes blocks the runtime.
    pub(crate) async fn housekeeping(self) {
        loop {
            tokio::time::sleep(self.period() / 50).await;
            if self.is_due(Fault::BlockedLeader, 1) || self.is_due(Fault::BlockedVoter, 2) {
                expire_sessions(self.delay());
            } else if self.is_due(Fault::Stall, 1) {
                std::thread::sleep(self.delay());
            }
        }
    }
}

#[tracing::instrument(skip_all)]
fn expire_sessions(delay: Duration) {
    std::thread::sleep(delay);
}
