//! The thread that writes the Raft log, if `store_io_pool_size` is not 0.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};

use tokio::sync::mpsc;

use crate::clock::ClockHandle;
use crate::engine::{Durability, Engine};
use crate::error::Error;
use crate::log_writer::{WriteGroup, WriteTask};
use crate::router::Router;
use crate::router::mailbox::Scheduled;
use crate::store::disk_delay::DiskDelay;
use crate::store::poller::broken;
use crate::trace::thread_meter::ThreadMeter;
use crate::trace::watchdog::Watchdog;

/// The log writer of a store.
pub(crate) struct Writer<E: Engine> {
    pub(crate) engine: E,
    pub(crate) clock: ClockHandle,
    pub(crate) router: Router<E::Snapshot>,
    pub(crate) tasks: mpsc::UnboundedReceiver<WriteTask>,
    pub(crate) disk_delay: DiskDelay,
    pub(crate) watchdog: Watchdog,
    pub(crate) wake: mpsc::UnboundedSender<Scheduled>,
    pub(crate) failure: Arc<OnceLock<Error>>,
}

impl<E: Engine> Writer<E> {
    /// Writes until the pollers have exited, or a write fails.
    pub(crate) fn run(mut self) {
        let mut meter = ThreadMeter::of_this_thread();
        while let Some(group) = self.next_group() {
            let written = catch_unwind(AssertUnwindSafe(|| self.write(&group, &mut meter)));
            match written.unwrap_or_else(|panic| Err(broken("writer", panic.as_ref()))) {
                Ok(()) => group.finish(&self.router, self.clock.0.monotonic_raw_now()),
                Err(error) => return self.stop_store(group, &error),
            }
        }
    }

    /// Waits for a task, and takes all that are queued.
    fn next_group(&mut self) -> Option<WriteGroup> {
        let mut tasks = Vec::new();
        let count = self.tasks.blocking_recv_many(&mut tasks, usize::MAX);
        (count > 0).then(|| WriteGroup::new(tasks, self.clock.0.monotonic_raw_now()))
    }

    fn write(&self, group: &WriteGroup, meter: &mut ThreadMeter) -> Result<(), Error> {
        let clock = || self.clock.0.monotonic_raw_now();
        self.watchdog.begin_log_write(meter.lap_now(clock).0);

        group.write(&self.engine)?;
        if group.durability() == Durability::Synced {
            meter.add_fsync(self.disk_delay.wait());
        }

        let (now, lap) = meter.lap_now(clock);
        self.watchdog.end_log_write(lap, now);
        Ok(())
    }

    /// Stops the store. No later task is written, since the log would have a gap.
    fn stop_store(mut self, failed: WriteGroup, error: &Error) {
        tracing::error!(%error, "a write of the log failed, stopping the store");
        self.watchdog.stop(Some(error));
        let _ = self.failure.set(error.clone());
        self.router.close();
        let _ = self.wake.send(Scheduled::Stop);

        // A poller may wait for any of them.
        failed.fail(error);
        while let Some(group) = self.next_group() {
            group.fail(error);
        }
    }
}
