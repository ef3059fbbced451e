//! An in-memory engine with simulated crashes, for the simulator and for tests.
//!
//! It uses multi-version concurrency control (MVCC). Each version of a key carries the sequence
//! number of its write, and a snapshot is just a sequence number. Versions that no snapshot can see
//! are dropped on a later write or when a snapshot is released.
//!
//! [`MemoryEngine::crash`] rolls back to the sequence number of the last [`Durability::Synced`]
//! write. As in a write-ahead log, a synced write makes all earlier ones durable.

// With RocksDB enabled stores do not use this module, but it is still tested.
#[cfg_attr(feature = "rocksdb", allow(dead_code, unreachable_pub))]
pub(super) mod folders;
mod versions;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Durability, Engine, EngineError, EngineSnapshot, Family, Visit, WriteBatch};
use folders::Opened;
use versions::{CHUNK, Versions};

/// A handle to an in-memory engine, shared by its clones.
#[derive(Clone, Default)]
pub struct MemoryEngine {
    versions: Arc<Mutex<Versions>>,
    opened: Arc<Opened>,
}

impl MemoryEngine {
    /// Creates an empty engine.
    pub fn new() -> Self {
        MemoryEngine::default()
    }

    /// Simulates a power loss: all writes after the last synced one are lost.
    ///
    /// Earlier snapshots belong to the crashed process, and see only what survived.
    pub fn crash(&self) {
        self.crash_keeping(0);
    }

    /// Simulates a power loss that the oldest `survivors` unsynced writes survive. A write-ahead
    /// log never keeps a write without the earlier ones.
    pub fn crash_keeping(&self, survivors: usize) {
        self.lock().crash(survivors);
    }

    /// The number of writes that a crash could lose now.
    pub fn unsynced_writes(&self) -> usize {
        self.lock().unsynced_writes()
    }

    fn lock(&self) -> MutexGuard<'_, Versions> {
        // A visitor may panic during a scan, but the versions are consistent between operations.
        self.versions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Engine for MemoryEngine {
    type Snapshot = MemorySnapshot;

    fn snapshot(&self) -> MemorySnapshot {
        let number = self.lock().hold();
        MemorySnapshot { engine: self.clone(), number }
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let versions = self.lock();
        Ok(versions.get(family, key, versions.latest()).map(<[u8]>::to_vec))
    }

    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        // Scan a snapshot, so that the visitor may write to this engine.
        self.snapshot().scan(family, from, to, visit)
    }

    fn write(&self, batch: &WriteBatch, durability: Durability) -> Result<(), EngineError> {
        batch.check_keys()?;
        self.lock().write(batch, durability);
        Ok(())
    }
}

impl std::fmt::Debug for MemoryEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MemoryEngine({} writes)", self.lock().latest())
    }
}

/// A snapshot of a [`MemoryEngine`].
pub struct MemorySnapshot {
    engine: MemoryEngine,
    /// The sequence number of the last visible write.
    number: u64,
}

impl EngineSnapshot for MemorySnapshot {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        Ok(self.engine.lock().get(family, key, self.number).map(<[u8]>::to_vec))
    }

    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut from = from.to_vec();
        loop {
            let chunk = self.engine.lock().chunk(family, &from, to, self.number);
            for (key, value) in &chunk {
                if !visit(key, value) {
                    return Ok(());
                }
            }
            match chunk.last() {
                Some((last, _)) if chunk.len() == CHUNK => {
                    // The successor of a key is that key followed by a zero byte.
                    from.clone_from(last);
                    from.push(0);
                }
                _ => return Ok(()),
            }
        }
    }
}

impl Drop for MemorySnapshot {
    fn drop(&mut self) {
        self.engine.lock().release(self.number);
    }
}

impl std::fmt::Debug for MemorySnapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MemorySnapshot({} writes)", self.number)
    }
}

#[cfg(test)]
mod tests;
