//! A node's log writer in simulated time, running the same `WriteGroup` as real stores.

use raftlens_core::Error;
use raftlens_core::Instant;
use raftlens_core::engine::Durability;
use raftlens_core::internal::{PendingWrite, ThreadMeter, WriteGroup, WriteTask};

use crate::world::World;
use crate::world::poll::random_span;
use crate::world::queue::Event;

/// The state of a log writer.
#[derive(Debug, Default)]
pub(crate) struct Writer {
    pub(crate) queue: Vec<WriteTask>,
    /// The group whose fsync is in progress, and since when on the node's clock.
    pub(crate) syncing: Option<(WriteGroup, Instant)>,
    /// The write that the Raft thread waits for.
    pub(crate) awaited: Option<PendingWrite>,
}

impl World {
    /// Lets an idle writer take its queued tasks. A write without an fsync takes no time.
    pub(crate) fn start_log_write(&mut self, node: u64) -> Result<(), Error> {
        let Some(running) = &mut self.node_mut(node).running else { return Ok(()) };
        if running.writer.syncing.is_some() || running.writer.queue.is_empty() {
            return Ok(());
        }

        let now = running.ctx.monotonic_raw_now();
        let group = WriteGroup::new(std::mem::take(&mut running.writer.queue), now);
        if group.durability() == Durability::Unsynced {
            group.write(&running.ctx.engine)?;
            group.finish(&running.router, now);
            return Ok(());
        }

        running.ctx.watchdog.begin_log_write(now);
        running.writer.syncing = Some((group, now));
        let at_ns = self.end_of_fsync_ns(node);
        self.queue
            .push(at_ns, Event::LogWritten { node, incarnation: self.node(node).incarnation });
        Ok(())
    }

    /// Returns the true time at which an fsync that begins now ends, in nanoseconds.
    pub(crate) fn end_of_fsync_ns(&mut self, node: u64) -> u64 {
        let usual_ns = random_span(&mut self.rng, &self.config.disk_ns);
        self.now_ns() + self.node(node).disk_extra_ns + usual_ns
    }

    /// Handles the end of the writer's fsync.
    pub(crate) fn log_written(&mut self, node: u64) {
        if let Err(error) = self.end_log_write(node).and_then(|()| self.start_log_write(node)) {
            return self.stop_store(node, &error);
        }

        let (now_ns, incarnation) = (self.now_ns(), self.node(node).incarnation);
        let Some(running) = &mut self.node_mut(node).running else { return };
        if running.writer.awaited.take_if(|write| write.times().is_some()).is_some() {
            self.queue.push(now_ns, Event::Persisted { node, incarnation });
        }
        self.wake(node);
    }

    fn end_log_write(&mut self, node: u64) -> Result<(), Error> {
        let Some(running) = &mut self.node_mut(node).running else { return Ok(()) };
        let Some((group, since)) = running.writer.syncing.take() else { return Ok(()) };
        group.write(&running.ctx.engine)?;

        let (mut meter, now) = (ThreadMeter::default(), running.ctx.monotonic_raw_now());
        meter.add_fsync(now.saturating_since(since));
        running.ctx.watchdog.end_log_write(meter.lap(now), now);
        group.finish(&running.router, now);

        self.note_synced(node);
        Ok(())
    }
}
