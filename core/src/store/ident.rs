//! The store identity: written once to a new data directory and verified at every start.
//!
//! A store that runs on another store's data would cast votes that contradict that store's. So a
//! store refuses to start if it finds another identity, or if it was part of the cluster and finds
//! no data.

use std::fmt;
use std::path::{Path, PathBuf};

use prost::Message;

use crate::engine::{Engine, EngineError, Family, WriteBatch, keys};
use crate::ids::StoreId;

/// The version of the key and value layout that this code reads and writes.
pub(crate) const FORMAT_VERSION: u64 = 2;

/// The owner and format of a data directory.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct StoreIdent {
    /// The cluster ID.
    #[prost(uint64, tag = "1")]
    pub cluster_id: u64,
    /// The store ID.
    #[prost(uint64, tag = "2")]
    pub store_id: u64,
    /// The version of the key and value layout.
    #[prost(uint64, tag = "3")]
    pub format_version: u64,
}

impl StoreIdent {
    /// An identity with the current format version.
    pub fn new(cluster_id: u64, store_id: u64) -> Self {
        StoreIdent { cluster_id, store_id, format_version: FORMAT_VERSION }
    }
}

impl fmt::Display for StoreIdent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StoreIdent { cluster_id, store_id, format_version } = self;
        write!(f, "store {store_id} of cluster {cluster_id}, format {format_version}")
    }
}

/// Why a store cannot start on a data directory.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreIdentError {
    /// The directory has another format version.
    #[error(
        "the data directory {} has format {found}, this version reads format {expected}: open it with \
         the version that wrote it, or give the store an empty directory", path.display()
    )]
    OtherFormat {
        /// The data directory.
        path: PathBuf,
        /// Its format version.
        found: u64,
        /// The supported format version.
        expected: u64,
    },
    /// The directory belongs to another store or cluster.
    #[error(
        "the data directory {} belongs to {found}, but this is {expected}: give the store its own \
         directory, or start it with the ids of that one", path.display()
    )]
    OtherStore {
        /// The data directory.
        path: PathBuf,
        /// The stored identity.
        found: StoreIdent,
        /// The identity of the starting store.
        expected: StoreIdent,
    },
    /// The directory has data but no valid identity.
    #[error(
        "the data directory {} has data but no valid store identity ({detail}): it is damaged or not a \
         store's directory; give the store an empty one", path.display()
    )]
    Unknown {
        /// The data directory.
        path: PathBuf,
        /// The data that was found.
        detail: String,
    },
    /// The store was part of the cluster, but its directory is empty: it has lost votes and entries
    /// that other stores rely on.
    #[error(
        "store {store} had replicas in this cluster, and its data directory {} is empty: it cannot come back, \
         since it has forgotten what it voted and acknowledged; start a store with a new id in its place, \
         put replicas on that one, and remove those of store {store}", path.display()
    )]
    Emptied {
        /// The data directory.
        path: PathBuf,
        /// The store.
        store: StoreId,
    },
    /// The engine failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
}

/// Whether `engine`, opened in `path`, has the identity `expected`; false if it is empty.
///
/// # Errors
///
/// [`StoreIdentError`] if the data belongs to another store.
pub(crate) fn is_owned(
    engine: &impl Engine,
    expected: StoreIdent,
    path: &Path,
) -> Result<bool, StoreIdentError> {
    let path = || path.to_path_buf();
    let Some(bytes) = engine.get(Family::State, &keys::STORE_IDENT)? else {
        return check_empty(engine, path()).map(|()| false);
    };
    let found = StoreIdent::decode(bytes.as_slice()).map_err(|error| StoreIdentError::Unknown {
        path: path(),
        detail: format!("its identity cannot be read: {error}"),
    })?;
    // Check the format first: in another format the IDs may mean something else.
    if found.format_version != expected.format_version {
        let (found, expected) = (found.format_version, expected.format_version);
        return Err(StoreIdentError::OtherFormat { path: path(), found, expected });
    }
    if found != expected {
        return Err(StoreIdentError::OtherStore { path: path(), found, expected });
    }
    Ok(true)
}

fn check_empty(engine: &impl Engine, path: PathBuf) -> Result<(), StoreIdentError> {
    for family in Family::ALL {
        let mut first_key = None;
        engine.scan(family, &[], &[], &mut |key, _| {
            first_key = Some(key.escape_ascii().to_string());
            false
        })?;
        if let Some(key) = first_key {
            let detail = format!("its family {} has the key \"{key}\"", family.name());
            return Err(StoreIdentError::Unknown { path, detail });
        }
    }
    Ok(())
}

/// Adds the store identity to a directory's first batch.
pub(crate) fn put_ident(ident: StoreIdent, batch: &mut WriteBatch) {
    batch.put(Family::State, keys::STORE_IDENT, ident.encode_to_vec());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Durability, MemoryEngine};

    fn try_ensure(engine: &MemoryEngine, ident: StoreIdent) -> Result<(), StoreIdentError> {
        if !is_owned(engine, ident, Path::new("/data/s1"))? {
            let mut batch = WriteBatch::new();
            put_ident(ident, &mut batch);
            engine.write(&batch, Durability::Synced)?;
        }
        Ok(())
    }

    #[test]
    fn empty_directory_is_claimed_permanently() {
        let engine = MemoryEngine::new();
        try_ensure(&engine, StoreIdent::new(7, 1)).unwrap();
        engine.crash();
        try_ensure(&engine, StoreIdent::new(7, 1)).unwrap();
        for (cluster, store) in [(8, 1), (7, 2)] {
            let error = try_ensure(&engine, StoreIdent::new(cluster, store)).unwrap_err();
            assert!(matches!(error, StoreIdentError::OtherStore { .. }));
            let text = error.to_string();
            for part in ["/data/s1", "store 1 of cluster 7", "its own directory"] {
                assert!(text.contains(part), "{text}");
            }
        }
        let later = StoreIdent { format_version: FORMAT_VERSION + 1, ..StoreIdent::new(7, 1) };
        let error = try_ensure(&engine, later).unwrap_err();
        let StoreIdentError::OtherFormat { found, expected, .. } = error else { panic!("{error}") };
        assert_eq!((found, expected), (FORMAT_VERSION, FORMAT_VERSION + 1));
    }

    #[test]
    fn data_without_an_owner_is_refused() {
        let engine = MemoryEngine::new();
        let mut batch = WriteBatch::new();
        batch.put(Family::Data, "k", "v");
        engine.write(&batch, Durability::Synced).unwrap();
        let error = try_ensure(&engine, StoreIdent::new(7, 1)).unwrap_err();
        assert!(matches!(error, StoreIdentError::Unknown { .. }), "{error}");
        assert_eq!(engine.get(Family::State, &keys::STORE_IDENT).unwrap(), None);

        batch.put(Family::State, keys::STORE_IDENT, [0xff]);
        engine.write(&batch, Durability::Synced).unwrap();
        let error = try_ensure(&engine, StoreIdent::new(7, 1)).unwrap_err();
        assert!(error.to_string().contains("cannot be read"), "{error}");
    }
}
