//! The stores whose nodes run in this process.
//!
//! An attempt starts in a request handler, which has no node at hand, and a blocked Raft loop may never
//! take it. If the process runs one store, the attempt can name that store from its start.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};

/// The number of nodes of each store, by store ID.
static NODES: Mutex<BTreeMap<i64, usize>> = Mutex::new(BTreeMap::new());

/// The only key of [`NODES`], or else [`NO_STORE`]. Requests read it without a lock.
static ONLY_STORE: AtomicI64 = AtomicI64::new(NO_STORE);

/// No store has a negative ID.
const NO_STORE: i64 = -1;

/// Returns the ID of the store of this process, unless it runs none or several.
pub(crate) fn only_store() -> Option<i64> {
    Some(ONLY_STORE.load(Ordering::Relaxed)).filter(|store| *store != NO_STORE)
}

/// Counts one node of a store until it is dropped.
pub(crate) struct Registration {
    store: i64,
}

impl Registration {
    pub(crate) fn new(store: i64) -> Registration {
        change_count(store, 1);
        Registration { store }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        change_count(self.store, -1);
    }
}

fn change_count(store: i64, by: isize) {
    // The counts are valid after any statement.
    let mut nodes = NODES.lock().unwrap_or_else(PoisonError::into_inner);
    let count = nodes.entry(store).or_default();
    *count = count.saturating_add_signed(by);
    if *count == 0 {
        nodes.remove(&store);
    }

    let only = nodes.keys().next().filter(|_| nodes.len() == 1);
    ONLY_STORE.store(only.copied().unwrap_or(NO_STORE), Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raft::storage::MemStorage;
    use raft::{Config, RawNode};
    use raftlens_record::model::Value;
    use raftlens_record::recorder::FlightRecorder;

    use crate::{ReadAttempt, TracedNode, WriteAttempt};

    /// Returns a node whose store is the last digit of its Raft ID. No other unit test may create one.
    fn node(id: u64) -> TracedNode<MemStorage> {
        let storage = MemStorage::new_with_conf_state((vec![id], vec![]));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = RawNode::new(&Config::new(id), storage, &logger).unwrap();
        TracedNode::new(node).with_store_ids(|id| id % 10)
    }

    /// Returns the stores of a read attempt and a write attempt that no Raft loop takes.
    fn stores_of_attempts() -> Vec<Option<i64>> {
        let recorder = FlightRecorder::builder().poll_every(None).build();
        recorder.keep_all_for(Duration::from_secs(600));
        tracing::subscriber::with_default(recorder.clone(), || {
            drop((ReadAttempt::start(), WriteAttempt::start()));
        });

        let spans = recorder.kept().spans;
        spans.iter().map(|span| span.attribute("raft.store_id").and_then(Value::as_int)).collect()
    }

    #[test]
    fn an_attempt_names_its_store_from_its_start_if_the_process_runs_one() {
        assert_eq!(stores_of_attempts(), [None; 2]);

        let _groups = [node(12), node(22)];
        assert_eq!(stores_of_attempts(), [Some(2); 2]);

        let other_store = node(13);
        assert_eq!(stores_of_attempts(), [None; 2]);

        drop(other_store);
        assert_eq!(stores_of_attempts(), [Some(2); 2]);
    }
}
