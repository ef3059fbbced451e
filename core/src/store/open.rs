//! Opens a store's data before it runs, and distinguishes a new cluster from lost data.
//!
//! Raft relies on a peer remembering its vote and its log. A store that has lost its data must not
//! act for its peers again. So the initial regions are bootstrapped once, before any store runs,
//! and a directory that is empty later is not treated as a new store.

use crate::engine::{Durability, Engine, StoreEngine, WriteBatch};
use crate::ids::StoreId;
use crate::peer_storage::{PeerStorage, RegionState, is_unused, load_regions};
use crate::store::ident::{StoreIdent, StoreIdentError, is_owned, put_ident};
use crate::store::{StoreConfig, StoreError};

/// A store whose engine is open but whose threads are not started.
pub(crate) struct OpenStore {
    pub(super) store: StoreConfig,
    pub(super) engine: StoreEngine,
    pub(super) regions: Vec<RegionState>,
    /// The store had no peer when opened, so no lease can rely on it.
    pub(super) is_new: bool,
    /// The directory has an identity: the store has started before.
    is_owned: bool,
}

impl OpenStore {
    /// Opens a store's directory and reports its regions to PD. Writes nothing.
    ///
    /// # Errors
    /// [`StoreError`] if the data is unreadable or belongs to another store.
    pub(crate) fn open(store: StoreConfig) -> Result<Self, StoreError> {
        store.config.validate()?;
        let engine = StoreEngine::open_store(&store.path, &store.block_cache)?;
        let is_owned = is_owned(&engine, ident(&store), &store.path)?;
        let regions = load_regions(&engine)?;
        regions.iter().for_each(|state| store.pd.learn(state));
        Ok(OpenStore { store, engine, is_new: regions.is_empty(), regions, is_owned })
    }

    pub(crate) fn id(&self) -> StoreId {
        self.store.store_id
    }

    pub(crate) fn has_no_regions(&self) -> bool {
        self.regions.is_empty()
    }

    /// Whether the store has only untouched peers of the initial regions. If that holds for all
    /// stores, the cluster has never run.
    pub(crate) fn has_never_run(&self) -> Result<bool, StoreError> {
        for state in &self.regions {
            if !self.store.regions.contains(&state.region) || !is_unused(&self.engine, state)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Creates this store's peers of the initial regions.
    ///
    /// # Errors
    /// [`StoreError`] if the write fails.
    pub(crate) fn bootstrap(&mut self) -> Result<(), StoreError> {
        let mut batch = WriteBatch::new();
        put_ident(ident(&self.store), &mut batch);
        for region in &self.store.regions {
            if region.peer_on(self.store.store_id).is_some() {
                PeerStorage::<StoreEngine>::bootstrap(&mut batch, region);
            }
        }
        self.engine.write(&batch, Durability::Synced)?;
        (self.is_owned, self.regions) = (true, load_regions(&self.engine)?);
        Ok(())
    }

    /// Writes the store identity to an empty directory.
    pub(super) fn claim(&self) -> Result<(), StoreError> {
        if !self.is_owned {
            let mut batch = WriteBatch::new();
            put_ident(ident(&self.store), &mut batch);
            self.engine.write(&batch, Durability::Synced)?;
        }
        Ok(())
    }

    /// Rejects a store that the cluster knows but that has lost its data.
    ///
    /// # Errors
    /// [`StoreIdentError::Emptied`].
    pub(crate) fn check_data(&self, is_known: bool) -> Result<(), StoreError> {
        if self.is_owned || !is_known {
            return Ok(());
        }
        let (path, store) = (self.store.path.clone(), self.store.store_id);
        Err(StoreIdentError::Emptied { path, store }.into())
    }
}

fn ident(store: &StoreConfig) -> StoreIdent {
    StoreIdent::new(store.cluster_id, store.store_id.0)
}
