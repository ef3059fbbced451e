//! The storage engine: three column families of ordered keys, atomic batches and snapshots.
//!
//! The rest of the crate depends only on the [`Engine`] trait. Stores run on [`StoreEngine`], which
//! is RocksDB unless the feature `rocksdb` is off. The simulator and most tests use
//! [`MemoryEngine`]. A read ends here, with a get or scan on [`Engine::snapshot`].
//!
//! # Examples
//!
//! ```
//! use raftlens_core::engine::{
//!     Durability, Engine, EngineSnapshot, Family, MemoryEngine, WriteBatch,
//! };
//!
//! let engine = MemoryEngine::new();
//! let before = engine.snapshot();
//!
//! let mut batch = WriteBatch::new();
//! batch.put(Family::Data, "key", "value");
//! engine.write(&batch, Durability::Synced)?;
//!
//! assert_eq!(engine.get(Family::Data, b"key")?, Some(b"value".to_vec()));
//! assert_eq!(before.get(Family::Data, b"key")?, None);
//! # Ok::<(), raftlens_core::engine::EngineError>(())
//! ```

mod batch;
mod error;
pub(crate) mod keys;
mod memory;
#[cfg(feature = "rocksdb")]
mod rocks;
mod usage;

#[cfg(feature = "rocksdb")]
#[cfg(test)]
mod tests;

pub(crate) use batch::check_key;
pub use batch::{WriteBatch, WriteOp};
pub use error::EngineError;
#[cfg(not(feature = "rocksdb"))]
pub use memory::folders::MemoryFolders as BlockCache;
pub use memory::{MemoryEngine, MemorySnapshot};
#[cfg(feature = "rocksdb")]
pub(crate) use rocks::write_times;
#[cfg(feature = "rocksdb")]
pub use rocks::{BlockCache, RocksEngine, RocksOptions, RocksSnapshot};
pub(crate) use usage::WriteTimes;
pub use usage::{EngineUsage, StatisticsLevel};

/// Returns the cumulative times of this thread's writes, which an engine in memory does not measure.
#[cfg(not(feature = "rocksdb"))]
pub(crate) fn write_times() -> WriteTimes {
    WriteTimes::default()
}

/// The engine that stores use in this build: RocksDB.
#[cfg(feature = "rocksdb")]
pub type StoreEngine = RocksEngine;
/// The engine that stores use in this build: in memory, because the feature `rocksdb` is off.
#[cfg(not(feature = "rocksdb"))]
pub type StoreEngine = MemoryEngine;

/// Whether store data outlives the process. True with the feature `rocksdb`.
pub const IS_ON_DISK: bool = cfg!(feature = "rocksdb");

/// Maximum key length, in bytes.
///
/// The limit lets an unbounded range in a [`WriteBatch`] end at a concrete key.
pub const MAX_KEY_BYTES: usize = 4096;

/// A column family. Families have separate key spaces, and a batch can span all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// Raft logs and hard states: written sequentially and rarely read.
    Raft,
    /// The store identity, region states and apply states.
    State,
    /// User data.
    Data,
}

impl Family {
    /// All families.
    pub const ALL: [Family; 3] = [Family::Raft, Family::State, Family::Data];

    /// The name of the family in RocksDB and in error messages.
    pub fn name(self) -> &'static str {
        match self {
            Family::Raft => "raft",
            Family::State => "state",
            Family::Data => "data",
        }
    }

    /// The position in [`Family::ALL`].
    pub(crate) fn index(self) -> usize {
        match self {
            Family::Raft => 0,
            Family::State => 1,
            Family::Data => 2,
        }
    }
}

/// Whether a write must survive a power loss before it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The write and all earlier ones are fsynced on return. Required before a vote or an entry is
    /// acknowledged.
    Synced,
    /// The write survives a process crash but not a power loss. Sufficient for data that the Raft
    /// log can restore.
    Unsynced,
}

/// Called with each key and value of a scan, in order. Returning `false` ends the scan.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> bool + 'a;

/// A consistent, immutable view of an engine.
pub trait EngineSnapshot: Send + Sync + 'static {
    /// The value of `key`, if any.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// Visits the keys in `[from, to)` in ascending order. An empty `to` is unbounded.
    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError>;

    /// Runs `read` on this thread and returns the statistics of its engine reads, which are empty
    /// if the engine keeps none.
    fn measure<R>(&self, _care: StatisticsLevel, read: impl FnOnce(&Self) -> R) -> (R, EngineUsage)
    where
        Self: Sized,
    {
        (read(self), EngineUsage::default())
    }
}

/// An ordered key-value store with atomic batches. Clones are handles to the same store.
pub trait Engine: Clone + Send + Sync + 'static {
    /// The type of [`Engine::snapshot`].
    type Snapshot: EngineSnapshot;

    /// Takes a snapshot that contains every completed write. It may outlive this handle.
    fn snapshot(&self) -> Self::Snapshot;

    /// The current value of `key`, if any.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// Visits the keys in `[from, to)` in ascending order. An empty `to` is unbounded. Concurrent
    /// writes are not visible.
    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError>;

    /// See [`EngineSnapshot::measure`].
    fn measure<R>(
        &self,
        _care: StatisticsLevel,
        read: impl FnOnce(&Self) -> R,
    ) -> (R, EngineUsage) {
        (read(self), EngineUsage::default())
    }

    /// Whether the disk has this many bytes free. Always true for an engine without a disk.
    fn has_room(&self, _bytes: u64) -> bool {
        true
    }

    /// Applies a batch atomically and in order.
    fn write(&self, batch: &WriteBatch, durability: Durability) -> Result<(), EngineError>;
}
