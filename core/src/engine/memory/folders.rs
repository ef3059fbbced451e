//! In-memory data directories: a store that reopens a path finds the data left there.
//!
//! Stores use them when the feature `rocksdb` is off. The data is lost when the process exits.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::oneshot;

use super::super::EngineError;
use super::{MemoryEngine, Versions};

/// The in-memory directories of a process, shared by its clones. Replaces the block cache in a
/// build without RocksDB.
#[derive(Clone, Default)]
pub struct MemoryFolders(Arc<Mutex<BTreeMap<PathBuf, Folder>>>);

/// The data of an engine, kept while it is closed.
struct Folder {
    versions: Arc<Mutex<Versions>>,
    opened: Weak<Opened>,
}

/// Held by every handle and snapshot of an engine; dropping the last one closes it.
#[derive(Default)]
pub(super) struct Opened(Mutex<Vec<oneshot::Sender<()>>>);

impl MemoryFolders {
    /// Creates an empty set of directories. The size is ignored: there is no block cache.
    pub fn new(_bytes: usize) -> Self {
        MemoryFolders::default()
    }

    /// The block cache usage, which is always 0.
    pub fn used_bytes(&self) -> usize {
        0
    }
}

impl fmt::Debug for MemoryFolders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folders = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        f.debug_set().entries(folders.keys()).finish()
    }
}

/// A handle that does not keep the engine open.
pub(crate) struct WeakMemoryEngine {
    versions: Weak<Mutex<Versions>>,
    opened: Weak<Opened>,
}

impl WeakMemoryEngine {
    /// The engine, if it is still open.
    pub(crate) fn upgrade(&self) -> Option<MemoryEngine> {
        Some(MemoryEngine { opened: self.opened.upgrade()?, versions: self.versions.upgrade()? })
    }
}

impl MemoryEngine {
    /// Opens the store data at `path`, creating it if needed.
    ///
    /// # Errors
    ///
    /// [`EngineError::InUse`] while another store has it open.
    pub(crate) fn open_store(path: &Path, folders: &MemoryFolders) -> Result<Self, EngineError> {
        let mut folders = folders.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = folders.get(path);
        if found.is_some_and(|folder| folder.opened.strong_count() > 0) {
            let detail = "another store of this process has it open, in memory".to_owned();
            return Err(EngineError::InUse { path: path.to_path_buf(), detail });
        }
        let versions = found.map(|folder| Arc::clone(&folder.versions)).unwrap_or_default();
        let engine = MemoryEngine { versions, opened: Arc::default() };
        let folder = Folder {
            versions: Arc::clone(&engine.versions),
            opened: Arc::downgrade(&engine.opened),
        };
        folders.insert(path.to_path_buf(), folder);
        Ok(engine)
    }

    /// Resolves, with a harmless error, when the last handle and snapshot are dropped and the
    /// directory can be reopened.
    pub(crate) fn when_closed(&self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.opened.0.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        receiver
    }

    /// A handle that does not keep the engine open.
    pub(crate) fn downgrade(&self) -> WeakMemoryEngine {
        WeakMemoryEngine {
            versions: Arc::downgrade(&self.versions),
            opened: Arc::downgrade(&self.opened),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Durability, Engine, EngineSnapshot, Family, WriteBatch};

    #[test]
    fn a_folder_keeps_its_data_and_has_one_store_at_a_time() {
        let folders = MemoryFolders::new(0);
        let open = |path: &str| MemoryEngine::open_store(Path::new(path), &folders);
        let engine = open("store-1").unwrap();
        let mut batch = WriteBatch::new();
        batch.put(Family::Data, b"key".to_vec(), b"value".to_vec());
        engine.write(&batch, Durability::Unsynced).unwrap();

        let snapshot = engine.snapshot();
        let (weak, mut closed) = (engine.downgrade(), engine.when_closed());
        assert!(weak.upgrade().is_some());
        drop(engine);
        // A snapshot keeps it open, as it does with RocksDB.
        assert!(matches!(open("store-1"), Err(EngineError::InUse { .. })));
        assert!(closed.try_recv().is_err_and(|error| error == oneshot::error::TryRecvError::Empty));
        assert_eq!(snapshot.get(Family::Data, b"key").unwrap().unwrap(), b"value");
        drop(snapshot);
        assert!(closed.try_recv().is_err_and(|error| error != oneshot::error::TryRecvError::Empty));
        assert!(weak.upgrade().is_none());

        let engine = open("store-1").unwrap();
        assert_eq!(engine.get(Family::Data, b"key").unwrap().unwrap(), b"value");
        assert_eq!(open("store-2").unwrap().get(Family::Data, b"key").unwrap(), None);
    }
}
