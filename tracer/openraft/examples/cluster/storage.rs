//! An in-memory log and a state machine without data or snapshots. The lines marked `raftlens` are
//! the tracing.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    AnyError, BasicNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder,
    Snapshot, SnapshotMeta, StorageError, StorageIOError, StoredMembership, Vote,
};

use super::fault::Injector;
use super::node::{Tracer, Types};

type Result<T> = std::result::Result<T, StorageError<u64>>;

#[derive(Clone)]
pub(crate) struct Log {
    state: Arc<Mutex<Entries>>,
    tracer: Tracer,
    faults: Injector,
}

#[derive(Default)]
struct Entries {
    by_index: BTreeMap<u64, Entry<Types>>,
    vote: Option<Vote<u64>>,
}

impl Log {
    pub(crate) fn new(tracer: Tracer, faults: Injector) -> Log {
        Log { state: Arc::default(), tracer, faults }
    }

    fn state(&self) -> MutexGuard<'_, Entries> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry<Types>>> {
        Ok(self.state().by_index.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let last_log_id = self.state().by_index.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<()> {
        self.state().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>> {
        Ok(self.state().vote)
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let _persisting = self.tracer.persist_span(); // raftlens
        self.state().by_index.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        self.faults.fsync_delay().into_iter().for_each(thread::sleep);
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Result<()> {
        self.state().by_index.split_off(&first.index);
        Ok(())
    }

    async fn purge(&mut self, _: LogId<u64>) -> Result<()> {
        Err(no_snapshots())
    }
}

#[derive(Clone)]
pub(crate) struct StateMachine {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
    tracer: Tracer,
    faults: Injector,
}

impl StateMachine {
    pub(crate) fn new(tracer: Tracer, faults: Injector) -> StateMachine {
        StateMachine { applied: None, membership: StoredMembership::default(), tracer, faults }
    }
}

fn no_snapshots() -> StorageError<u64> {
    StorageIOError::write_snapshot(None, AnyError::error("this store takes no snapshots")).into()
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>> {
        Err(no_snapshots())
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = StateMachine;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<String>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
        I::IntoIter: Send,
    {
        let _applying = self.tracer.apply_span(); // raftlens
        let mut responses = Vec::new();
        for entry in entries {
            if let Some(delay) = self.faults.apply_delay() {
                tokio::time::sleep(delay).await;
            }
            self.applied = Some(entry.log_id);
            if let EntryPayload::Membership(membership) = entry.payload {
                self.membership = StoredMembership::new(self.applied, membership);
            }
            responses.push(String::new());
        }
        Ok(responses)
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>> {
        Err(no_snapshots())
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta<u64, BasicNode>,
        _: Box<Cursor<Vec<u8>>>,
    ) -> Result<()> {
        Err(no_snapshots())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>> {
        Ok(None)
    }
}
