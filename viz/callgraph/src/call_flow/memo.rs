//! Keeps what follows from a source alone, so that only its first chart computes that.
//!
//! The editor draws a chart for each click. Nothing here may depend on a recipe, or on the order of the questions.

use std::collections::HashMap;
use std::fmt;
use std::hash::Hash;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::hand_offs::HandOffs;
use super::names::Definitions;
use super::picker::{Reachable, TreeRoots};
use super::relevance::FunctionIndex;

#[derive(Default)]
pub(super) struct Memo {
    pub(super) function_index: OnceLock<FunctionIndex>,
    pub(super) hand_offs: OnceLock<HandOffs>,
    /// By a typed name.
    pub(super) definitions: Cache<String, Definitions>,
    pub(super) reachable: Cache<TreeRoots, Arc<Reachable>>,
}

/// A copy of a source may be corrected, so it starts empty.
impl Clone for Memo {
    fn clone(&self) -> Memo {
        Memo::default()
    }
}

impl fmt::Debug for Memo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memo")
    }
}

pub(super) struct Cache<K, V>(Mutex<HashMap<K, V>>);

impl<K, V> Default for Cache<K, V> {
    fn default() -> Self {
        Cache(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Clone> Cache<K, V> {
    /// `compute` runs without the lock, so it may use this cache too.
    pub(super) fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        let values = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = values().get(&key) {
            return known.clone();
        }

        let value = compute();
        values().insert(key, value.clone());
        value
    }
}
