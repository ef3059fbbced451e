//! The disk of a simulated node: an engine with power loss, limited space and injected read
//! latency.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftlens_core::engine::{
    Durability, Engine, EngineError, EngineSnapshot, EngineUsage, Family, MemoryEngine,
    MemorySnapshot, StatisticsLevel, Visit, WriteBatch,
};

use crate::clock::TrueTime;

#[cfg(feature = "rocksdb")]
use raftlens_core::engine::{RocksEngine, RocksOptions, RocksSnapshot};

/// The storage engine of simulated nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskKind {
    /// The in-memory engine. A crash loses unsynced writes.
    #[default]
    Memory,
    /// RocksDB with in-memory files. A crash is only a process crash: RocksDB's in-memory `Env`
    /// also keeps unsynced writes.
    #[cfg(feature = "rocksdb")]
    Rocks,
}

/// The free space of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Room {
    /// Plenty.
    #[default]
    Enough,
    /// Below any reserve, but writes still succeed.
    Low,
    /// Full: writes fail.
    None,
}

/// The injected cost of the current thread's engine reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ReadCost {
    /// Time per snapshot, in nanoseconds.
    pub(super) snapshot_ns: u64,
    /// Block reads per get or scan.
    pub(super) blocks: u64,
    /// Time per block, in nanoseconds.
    pub(super) block_ns: u64,
    /// Tombstones skipped per scan.
    pub(super) tombstones: u64,
    /// Time per tombstone, in nanoseconds.
    pub(super) tombstone_ns: u64,
}

/// The current read cost, and the statistics accumulated so far.
#[derive(Debug, Default)]
struct CostState {
    now: ReadCost,
    used: EngineUsage,
}

/// The disk of one node, shared by its clones.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    engine: AnyEngine,
    room: Arc<Mutex<Room>>,
    reader: Reader,
}

/// Charges read costs. Shared by a disk and its snapshots.
#[derive(Clone, Debug)]
struct Reader {
    time: TrueTime,
    cost_state: Arc<Mutex<CostState>>,
}

impl Reader {
    fn cost_state(&self) -> std::sync::MutexGuard<'_, CostState> {
        self.cost_state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the result of `read`, and the statistics of the engine reads in it.
    fn measure<R>(&self, level: StatisticsLevel, read: impl FnOnce() -> R) -> (R, EngineUsage) {
        let before = self.cost_state().used;
        let found = read();
        let mut used = self.cost_state().used.since(before);
        used.block_read = used.block_read.filter(|_| level == StatisticsLevel::Times);
        (found, used)
    }

    /// Charges a read of user data for its blocks and, in a scan, its tombstones.
    fn reads(&self, family: Family, is_scan: bool) {
        if family != Family::Data {
            return;
        }
        let mut cost_state = self.cost_state();
        let ReadCost { blocks, block_ns, tombstones, tombstone_ns, .. } = cost_state.now;
        let tombstones = if is_scan { tombstones } else { 0 };
        let fetching_ns = blocks.saturating_mul(block_ns);
        self.time.block(fetching_ns.saturating_add(tombstones.saturating_mul(tombstone_ns)));
        cost_state.used.block_reads += blocks;
        cost_state.used.tombstones += tombstones;
        let fetching = cost_state.used.block_read.unwrap_or_default();
        cost_state.used.block_read = Some(fetching + Duration::from_nanos(fetching_ns));
    }
}

#[derive(Clone, Debug)]
enum AnyEngine {
    Memory(MemoryEngine),
    #[cfg(feature = "rocksdb")]
    Rocks(RocksEngine),
}

impl Disk {
    pub(super) fn new(kind: DiskKind, time: TrueTime) -> Result<Self, EngineError> {
        let engine = match kind {
            DiskKind::Memory => AnyEngine::Memory(MemoryEngine::new()),
            #[cfg(feature = "rocksdb")]
            DiskKind::Rocks => {
                AnyEngine::Rocks(RocksEngine::open("simulated", &RocksOptions::in_memory()?)?)
            }
        };
        Ok(Disk {
            engine,
            room: Arc::default(),
            reader: Reader { time, cost_state: Arc::default() },
        })
    }

    /// Sets the cost of subsequent reads.
    pub(super) fn set_read_cost(&self, read_cost: ReadCost) {
        self.reader.cost_state().now = read_cost;
    }

    /// The number of writes that a crash could lose now.
    pub(super) fn unsynced_writes(&self) -> usize {
        match &self.engine {
            AnyEngine::Memory(engine) => engine.unsynced_writes(),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(_) => 0,
        }
    }

    /// Simulates a power loss that the oldest `survivors` unsynced writes survive.
    pub(super) fn crash(&self, survivors: usize) {
        match &self.engine {
            AnyEngine::Memory(engine) => engine.crash_keeping(survivors),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(_) => {}
        }
    }

    pub(super) fn set_room(&self, room: Room) {
        *self.room.lock().unwrap_or_else(PoisonError::into_inner) = room;
    }

    fn room(&self) -> Room {
        *self.room.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A snapshot of a disk.
#[derive(Debug)]
pub(super) struct DiskSnapshot {
    snapshot: AnySnapshot,
    reader: Reader,
}

/// A snapshot of either engine.
#[derive(Debug)]
enum AnySnapshot {
    Memory(MemorySnapshot),
    #[cfg(feature = "rocksdb")]
    Rocks(RocksSnapshot),
}

impl EngineSnapshot for DiskSnapshot {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.reader.reads(family, false);
        match &self.snapshot {
            AnySnapshot::Memory(snapshot) => snapshot.get(family, key),
            #[cfg(feature = "rocksdb")]
            AnySnapshot::Rocks(snapshot) => snapshot.get(family, key),
        }
    }

    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.reader.reads(family, true);
        match &self.snapshot {
            AnySnapshot::Memory(snapshot) => snapshot.scan(family, from, to, visit),
            #[cfg(feature = "rocksdb")]
            AnySnapshot::Rocks(snapshot) => snapshot.scan(family, from, to, visit),
        }
    }

    fn measure<R>(
        &self,
        level: StatisticsLevel,
        read: impl FnOnce(&Self) -> R,
    ) -> (R, EngineUsage) {
        self.reader.measure(level, || read(self))
    }
}

impl Engine for Disk {
    type Snapshot = DiskSnapshot;

    fn snapshot(&self) -> DiskSnapshot {
        self.reader.time.block(self.reader.cost_state().now.snapshot_ns);
        let snapshot = match &self.engine {
            AnyEngine::Memory(engine) => AnySnapshot::Memory(engine.snapshot()),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(engine) => AnySnapshot::Rocks(engine.snapshot()),
        };
        DiskSnapshot { snapshot, reader: self.reader.clone() }
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.reader.reads(family, false);
        match &self.engine {
            AnyEngine::Memory(engine) => engine.get(family, key),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(engine) => engine.get(family, key),
        }
    }

    fn scan(
        &self,
        family: Family,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        match &self.engine {
            AnyEngine::Memory(engine) => engine.scan(family, from, to, visit),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(engine) => engine.scan(family, from, to, visit),
        }
    }

    fn measure<R>(
        &self,
        level: StatisticsLevel,
        read: impl FnOnce(&Self) -> R,
    ) -> (R, EngineUsage) {
        self.reader.measure(level, || read(self))
    }

    fn has_room(&self, _bytes: u64) -> bool {
        self.room() == Room::Enough
    }

    fn write(&self, batch: &WriteBatch, durability: Durability) -> Result<(), EngineError> {
        if self.room() == Room::None {
            let detail = "simulated: no space left on the device".to_owned();
            return Err(EngineError::DiskFull { path: "simulated".into(), detail });
        }
        match &self.engine {
            AnyEngine::Memory(engine) => engine.write(batch, durability),
            #[cfg(feature = "rocksdb")]
            AnyEngine::Rocks(engine) => engine.write(batch, durability),
        }
    }
}
