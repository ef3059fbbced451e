//! The latency that a slow disk adds to each fsync of the Raft log.

// The delay is real time.
#![allow(clippy::disallowed_methods)]

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The added latency in nanoseconds, shared by a store and the threads that write its log.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskDelay(Arc<AtomicU64>);

impl DiskDelay {
    pub(crate) fn set(&self, delay: Duration) {
        self.0.store(u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Blocks the calling thread for the delay, as an fsync would. Returns the delay.
    pub(crate) fn wait(&self) -> Duration {
        let delay = Duration::from_nanos(self.0.load(Ordering::Relaxed));
        if !delay.is_zero() {
            std::thread::sleep(delay);
        }
        delay
    }
}
