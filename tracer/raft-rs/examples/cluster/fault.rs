//! The injected faults. Store 1 is the leader, and store 3 is in a distant zone, so that store 2
//! completes the quorum.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// The delay that a fault adds: far above the scheduling noise of a busy machine.
pub(crate) const DELAY: Duration = Duration::from_millis(600);
/// The interval at which a fault recurs.
const PERIOD: Duration = Duration::from_millis(1_800);
/// The one-way delay to store 3.
const DISTANT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    /// Messages from store 1 to store 2 are delayed.
    SlowLink,
    /// The fsync of store 2 is slow.
    SlowDisk,
    /// Store 1 is slow to apply an entry.
    SlowApply,
    /// A blocking call on the async runtime of store 1.
    BlockedLeader,
    /// The same on store 2.
    BlockedVoter,
    /// The messages of store 1 are dropped, so the others elect a new leader.
    Election,
}

pub(crate) const FAULTS: [(&str, Fault); 7] = [
    ("none", Fault::None),
    ("slow-link", Fault::SlowLink),
    ("slow-disk", Fault::SlowDisk),
    ("slow-apply", Fault::SlowApply),
    ("blocked-leader", Fault::BlockedLeader),
    ("blocked-voter", Fault::BlockedVoter),
    ("election", Fault::Election),
];

/// Injects a fault into one store. Clones share their state.
#[derive(Clone)]
pub(crate) struct Injector {
    fault: Fault,
    store: u64,
    /// When the fault first occurs; unset until the load starts.
    first: Arc<OnceLock<Instant>>,
    /// The number of times that a blocking fault has occurred.
    occurred: Arc<Mutex<u32>>,
}

impl Injector {
    pub(crate) fn new(fault: Fault, store: u64) -> Injector {
        Injector { fault, store, first: Arc::default(), occurred: Arc::default() }
    }

    /// Schedules the fault so that it affects a minority of the reads.
    pub(crate) fn arm(&self) {
        let normal = if self.fault == Fault::Election { DELAY * 4 } else { DELAY * 2 };
        self.first.get_or_init(|| Instant::now() + normal);
    }

    /// Returns an election timeout that only the fault `election` exceeds.
    pub(crate) fn election_timeout(&self) -> Duration {
        if self.fault == Fault::Election { DELAY * 3 / 2 } else { DELAY * 20 }
    }

    fn elapsed(&self) -> Option<Duration> {
        Instant::now().checked_duration_since(*self.first.get()?)
    }

    /// Returns the delay of a message to `peer`, or `None` if it is dropped.
    pub(crate) fn link_delay(&self, peer: u64) -> Option<Duration> {
        let phase = self.elapsed().map(|elapsed| elapsed.as_nanos() % PERIOD.as_nanos());
        match (self.fault, self.store, peer) {
            (Fault::Election, 1, _) if phase.is_some() => None,
            (Fault::Election, ..) => Some(Duration::ZERO),
            (_, 3, _) | (_, _, 3) => Some(DISTANT),
            (Fault::SlowLink, 1, 2) if phase.is_some_and(|phase| phase < DELAY.as_nanos()) => {
                Some(DELAY)
            }
            _ => Some(Duration::ZERO),
        }
    }

    /// Returns true once per period, if `fault` is injected on `store`.
    fn is_due(&self, fault: Fault, store: u64) -> bool {
        let mut occurred = self.occurred.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = (self.fault, self.store) == (fault, store)
            && self.elapsed().is_some_and(|elapsed| elapsed >= PERIOD * *occurred);
        *occurred += u32::from(is_due);
        is_due
    }

    /// Returns the extra time of the next fsync.
    pub(crate) fn fsync_delay(&self) -> Option<Duration> {
        self.is_due(Fault::SlowDisk, 2).then_some(DELAY)
    }

    /// Returns the extra time of applying the next entry.
    pub(crate) fn apply_delay(&self) -> Option<Duration> {
        self.is_due(Fault::SlowApply, 1).then_some(DELAY)
    }

    /// Runs background work that sometimes blocks the runtime.
    pub(crate) async fn housekeeping(self) {
        loop {
            tokio::time::sleep(PERIOD / 50).await;
            if self.is_due(Fault::BlockedLeader, 1) || self.is_due(Fault::BlockedVoter, 2) {
                expire_sessions();
            }
        }
    }
}

#[tracing::instrument]
fn expire_sessions() {
    std::thread::sleep(DELAY);
}
