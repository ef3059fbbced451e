//! The RocksDB engine: one database with a column family for each [`Family`].
//!
//! The Raft log and the data share one database so that a single write-ahead log orders all writes.
//! If a write survives a crash, so do all earlier ones; `PeerStorage` relies on that.
//!
//! A lease read costs one [`Engine::snapshot`] and one get: the RocksDB calls plus one allocation
//! that ties the snapshot to its database.

mod options;
mod usage;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use rocksdb::{ColumnFamily, DB, ReadOptions, WriteOptions};
use tokio::sync::oneshot;

use super::{
    Durability, Engine, EngineError, EngineSnapshot, EngineUsage, Family, MAX_KEY_BYTES,
    StatisticsLevel, Visit, WriteBatch, WriteOp,
};
pub use options::{BlockCache, RocksOptions};
pub(crate) use usage::write_times;

/// A handle to an open RocksDB, which closes when the last handle and snapshot are dropped.
#[derive(Clone)]
pub struct RocksEngine {
    opened: Arc<OpenedDatabase>,
}

/// The open database, and its path for error messages.
struct OpenedDatabase {
    db: DB,
    path: PathBuf,
    is_in_memory: bool,
    /// Declared after `db`, so that these are dropped after it has closed.
    on_close: Mutex<Vec<oneshot::Sender<()>>>,
}

/// A handle that does not keep the database open.
pub(crate) struct WeakRocksEngine(Weak<OpenedDatabase>);

impl WeakRocksEngine {
    /// The database, if it is still open.
    pub(crate) fn upgrade(&self) -> Option<RocksEngine> {
        self.0.upgrade().map(|opened| RocksEngine { opened })
    }
}

/// The key range of a scan. An empty `to` is unbounded.
struct Range<'a> {
    family: Family,
    from: &'a [u8],
    to: &'a [u8],
}

type Scanned = Result<(), EngineError>;

impl RocksEngine {
    /// Opens the database in the directory `path`, creating it if needed.
    ///
    /// # Errors
    ///
    /// [`EngineError::InUse`] while another engine has it open, or an I/O or corruption error.
    pub fn open(path: impl AsRef<Path>, options: &RocksOptions) -> Result<Self, EngineError> {
        let path = path.as_ref();
        if !options.is_in_memory() {
            std::fs::create_dir_all(path).map_err(|error| EngineError::Io {
                path: path.to_path_buf(),
                place: "creating the directory".to_owned(),
                detail: error.to_string(),
            })?;
        }
        // The binding creates the directory on the real disk even for an in-memory `Env`, so pass
        // one that already exists.
        let existing = std::env::temp_dir();
        let folder = if options.is_in_memory() { existing.as_path() } else { path };
        let families = options.families();
        let db = DB::open_cf_descriptors(&options.database(), folder, families)
            .map_err(|error| convert_error(path, "opening it".to_owned(), error))?;
        let on_close = Mutex::default();
        let (path, is_in_memory) = (path.to_path_buf(), options.is_in_memory());
        Ok(RocksEngine { opened: Arc::new(OpenedDatabase { db, path, is_in_memory, on_close }) })
    }

    /// Opens a store's data. The stores of one process share `cache`.
    pub(crate) fn open_store(path: &Path, cache: &BlockCache) -> Result<Self, EngineError> {
        RocksEngine::open(path, &RocksOptions::sharing(cache.clone()))
    }

    /// Resolves, with a harmless error, when the last handle and snapshot are dropped and the
    /// directory can be reopened.
    pub(crate) fn when_closed(&self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.opened.on_close.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        receiver
    }

    /// A handle that does not keep the database open.
    pub(crate) fn downgrade(&self) -> WeakRocksEngine {
        WeakRocksEngine(Arc::downgrade(&self.opened))
    }

    /// The data directory.
    pub fn path(&self) -> &Path {
        &self.opened.path
    }
}

impl OpenedDatabase {
    /// The column family handle. User data is in the default family and needs none, which saves a
    /// name lookup on the hot path.
    fn column(&self, family: Family) -> Option<&ColumnFamily> {
        match family {
            Family::Data => None,
            Family::Raft | Family::State => self.db.cf_handle(family.name()),
        }
    }

    fn get(
        &self,
        family: Family,
        key: &[u8],
        options: &ReadOptions,
    ) -> Result<Option<Vec<u8>>, EngineError> {
        let found = match self.column(family) {
            None => self.db.get_pinned_opt(key, options),
            Some(column) => self.db.get_pinned_cf_opt(column, key, options),
        };
        // One copy, from the block that RocksDB has pinned.
        found
            .map(|value| value.map(|pinned| pinned.to_vec()))
            .map_err(|error| convert_error(&self.path, place("reading", family, key), error))
    }

    fn scan(&self, range: Range<'_>, mut options: ReadOptions, visit: &mut Visit<'_>) -> Scanned {
        let Range { family, from, to } = range;
        if !to.is_empty() {
            // RocksDB treats an upper bound below the start as an error; here it is an empty range.
            if to <= from {
                return Ok(());
            }
            options.set_iterate_upper_bound(to);
        }
        let mut cursor = match self.column(family) {
            None => self.db.raw_iterator_opt(options),
            Some(column) => self.db.raw_iterator_cf_opt(column, options),
        };
        cursor.seek(from);
        while let Some((key, value)) = cursor.item() {
            if !visit(key, value) {
                return Ok(());
            }
            cursor.next();
        }
        // Only the status distinguishes a failed iterator from an exhausted one.
        cursor
            .status()
            .map_err(|error| convert_error(&self.path, place("scanning from", family, from), error))
    }

    /// Converts a batch to RocksDB's type.
    fn encode(&self, batch: &WriteBatch) -> rocksdb::WriteBatch {
        let mut encoded = rocksdb::WriteBatch::default();
        for op in batch {
            match op {
                WriteOp::Put { family, key, value } => match self.column(*family) {
                    None => encoded.put(key, value),
                    Some(column) => encoded.put_cf(column, key, value),
                },
                WriteOp::Delete { family, key } => match self.column(*family) {
                    None => encoded.delete(key),
                    Some(column) => encoded.delete_cf(column, key),
                },
                WriteOp::DeleteRange { family, from, to } => {
                    let behind_all = [u8::MAX; MAX_KEY_BYTES + 1];
                    let to = if to.is_empty() { behind_all.as_slice() } else { to.as_slice() };
                    match self.column(*family) {
                        // RocksDB would reject the whole batch because of an inverted range.
                        _ if to <= from.as_slice() => {}
                        None => encoded.delete_range(from.as_slice(), to),
                        Some(column) => encoded.delete_range_cf(column, from.as_slice(), to),
                    }
                }
            }
        }
        encoded
    }
}

impl Engine for RocksEngine {
    type Snapshot = RocksSnapshot;

    fn snapshot(&self) -> RocksSnapshot {
        RocksSnapshot(Held::new(self.opened.clone(), |opened| {
            let snapshot = opened.db.snapshot();
            let mut options = ReadOptions::default();
            options.set_snapshot(&snapshot);
            View { snapshot, options }
        }))
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.opened.get(family, key, &ReadOptions::default())
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: &mut Visit<'_>) -> Scanned {
        self.opened.scan(Range { family, from, to }, ReadOptions::default(), visit)
    }

    fn measure<R>(
        &self,
        level: StatisticsLevel,
        read: impl FnOnce(&Self) -> R,
    ) -> (R, EngineUsage) {
        usage::measure(level, || read(self))
    }

    fn has_room(&self, bytes: u64) -> bool {
        if self.opened.is_in_memory {
            return true;
        }
        // If `statvfs` fails, the next write reports the problem.
        rustix::fs::statvfs(&self.opened.path)
            .map_or(true, |disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= bytes)
    }

    fn write(&self, batch: &WriteBatch, durability: Durability) -> Result<(), EngineError> {
        batch.check_keys()?;
        let mut options = WriteOptions::default();
        options.set_sync(durability == Durability::Synced);
        let opened = &self.opened;
        let written = usage::time_write(|| opened.db.write_opt(opened.encode(batch), &options));
        written.map_err(|error| {
            convert_error(&opened.path, format!("writing {} operations", batch.len()), error)
        })
    }
}

impl std::fmt::Debug for RocksEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RocksEngine({})", self.opened.path.display())
    }
}

/// A snapshot of a [`RocksEngine`]. It keeps the database open.
pub struct RocksSnapshot(Held);

/// The parts that borrow the database: the snapshot, and cached read options that refer to it.
struct View<'a> {
    snapshot: rocksdb::Snapshot<'a>,
    options: ReadOptions,
}

self_cell::self_cell!(
    struct Held {
        owner: Arc<OpenedDatabase>,

        #[covariant]
        dependent: View,
    }
);

impl EngineSnapshot for RocksSnapshot {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.0.borrow_owner().get(family, key, &self.0.borrow_dependent().options)
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: &mut Visit<'_>) -> Scanned {
        // Iterator bounds are stored in the read options, so the shared ones cannot be used.
        let mut options = ReadOptions::default();
        options.set_snapshot(&self.0.borrow_dependent().snapshot);
        self.0.borrow_owner().scan(Range { family, from, to }, options, visit)
    }

    fn measure<R>(
        &self,
        level: StatisticsLevel,
        read: impl FnOnce(&Self) -> R,
    ) -> (R, EngineUsage) {
        usage::measure(level, || read(self))
    }
}

impl std::fmt::Debug for RocksSnapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RocksSnapshot({})", self.0.borrow_owner().path.display())
    }
}

/// Describes an operation for an error message.
fn place(operation: &str, family: Family, key: &[u8]) -> String {
    format!("{operation} key \"{}\" of the family {}", key.escape_ascii(), family.name())
}

/// Converts a RocksDB error.
fn convert_error(path: &Path, place: String, error: rocksdb::Error) -> EngineError {
    classify(path, place, error.into_string())
}

/// Classifies a RocksDB error by its text, the only information available. The part before the
/// first colon is the status code; the rest distinguishes cases within it.
fn classify(path: &Path, place: String, detail: String) -> EngineError {
    let path = path.to_path_buf();
    let class = detail.split(':').next().unwrap_or_default();
    let has = |part: &str| detail.contains(part);
    // Locked by another process, by this one, or by this one in memory.
    if has("While lock file") || has("lock hold by current") || has("lock is already held") {
        EngineError::InUse { path, detail }
    } else if has("No space left on device") {
        EngineError::DiskFull { path, detail }
    } else if matches!(class, "Not implemented" | "Invalid argument") || has("unknown checksum") {
        EngineError::OtherVersion { path, detail }
    } else if class == "Corruption" {
        EngineError::Corrupted { path, place, detail }
    } else {
        EngineError::Io { path, place, detail }
    }
}

#[cfg(test)]
mod tests;
