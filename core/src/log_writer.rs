//! The writes that Raft threads hand to the log writer, independent of the thread that runs it.
//!
//! The writer takes all queued tasks, and makes them durable with one write and one fsync (group commit). It
//! keeps their order, so a finished task proves that all earlier ones are finished too. `store::writer` drives
//! it on a thread, and `sim` in simulated time.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use crate::clock::Instant;
use crate::engine::{Durability, Engine, WriteBatch};
use crate::error::Error;
use crate::ids::RegionId;
use crate::router::Router;
use crate::router::message::PeerMsg;
use crate::trace::log_wait::LogWriteTimes;

/// The writes of one step of a poll round.
#[derive(Debug)]
pub struct WriteTask {
    pub(crate) batch: WriteBatch,
    pub(crate) durability: Durability,
    /// The regions that are woken when it is durable.
    pub(crate) regions: Vec<RegionId>,
    pub(crate) submitted_at: Instant,
    pub(crate) pending: PendingWrite,
}

/// The result of a [`WriteTask`], shared by the writer and those who wait for it.
#[derive(Clone, Debug, Default)]
pub struct PendingWrite(Arc<OnceLock<Result<LogWriteTimes, Error>>>);

impl PendingWrite {
    /// Returns its times; `None` unless it is finished, and has succeeded.
    pub fn times(&self) -> Option<LogWriteTimes> {
        self.0.get()?.as_ref().ok().copied()
    }

    /// Blocks until it is finished.
    pub(crate) fn wait(&self) -> Result<LogWriteTimes, Error> {
        self.0.wait().clone()
    }
}

/// The tasks that share one write.
#[derive(Debug)]
pub struct WriteGroup {
    batch: WriteBatch,
    /// Their batches are empty.
    tasks: Vec<WriteTask>,
    began_at: Instant,
}

impl WriteGroup {
    /// Joins the batches of the queued tasks, in their order.
    pub fn new(mut tasks: Vec<WriteTask>, now: Instant) -> WriteGroup {
        let mut batch = WriteBatch::new();
        for task in &mut tasks {
            batch.append(&mut task.batch);
        }
        WriteGroup { batch, tasks, began_at: now }
    }

    /// Returns whether the write needs an fsync.
    pub fn durability(&self) -> Durability {
        let must_sync = self.tasks.iter().any(|task| task.durability == Durability::Synced);
        if must_sync { Durability::Synced } else { Durability::Unsynced }
    }

    /// Writes the batch.
    ///
    /// # Errors
    /// The error of the engine, after which the store must stop.
    pub fn write<E: Engine>(&self, engine: &E) -> Result<(), Error> {
        if !self.batch.is_empty() {
            engine.write(&self.batch, self.durability())?;
        }
        Ok(())
    }

    /// Reports the write as done, and wakes the regions that wait for it.
    pub fn finish<S>(self, router: &Router<S>, now: Instant) {
        let mut regions = BTreeSet::new();
        for task in self.tasks {
            let (submitted_at, began_at) = (task.submitted_at, self.began_at);
            let _ = task.pending.0.set(Ok(LogWriteTimes { submitted_at, began_at, ended_at: now }));
            regions.extend(task.regions);
        }

        // A peer whose mailbox is full finds the result at its next tick.
        for region in regions {
            router.post(region, PeerMsg::Persisted);
        }
    }

    /// Reports the write as failed.
    pub(crate) fn fail(self, error: &Error) {
        for task in self.tasks {
            let _ = task.pending.0.set(Err(error.clone()));
        }
    }
}
