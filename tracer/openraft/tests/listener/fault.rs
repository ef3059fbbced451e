//! The faults of one test node, in place of those of the examples.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use crate::harness::block_for;

#[derive(Clone, Copy, Default)]
pub(crate) struct Faults {
    /// How long each fsync blocks its thread.
    pub(crate) fsync: Duration,
    pub(crate) apply: Option<Duration>,
    /// The delay of each `AppendEntries` request to this node.
    pub(crate) link: Option<Duration>,
    /// Whether no message reaches or leaves this node.
    pub(crate) is_isolated: bool,
    /// How long after an append another thread runs the flush callback.
    #[cfg(feature = "openraft-0_10")]
    pub(crate) writer_thread: Option<Duration>,
}

#[derive(Clone, Default)]
pub(crate) struct Injector(Arc<Mutex<Faults>>);

impl Injector {
    pub(crate) fn faults(&self) -> MutexGuard<'_, Faults> {
        self.0.lock().unwrap()
    }

    /// Blocks in virtual time, so the caller need not sleep.
    pub(crate) fn fsync_delay(&self) -> Option<Duration> {
        block_for(self.faults().fsync);
        None
    }

    pub(crate) fn apply_delay(&self) -> Option<Duration> {
        self.faults().apply
    }

    /// Waits for a message to reach `receiver`, and returns whether it does.
    pub(crate) async fn deliver(&self, receiver: &Injector) -> bool {
        let link = receiver.faults().link;
        if let Some(delay) = link {
            tokio::time::sleep(delay).await;
        }
        !self.faults().is_isolated && !receiver.faults().is_isolated
    }
}
