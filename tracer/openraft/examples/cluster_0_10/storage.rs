//! An in-memory log and a state machine without data or snapshots. The lines marked `raftlens` are
//! the tracing.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{Error, Result};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use futures_util::{Stream, TryStreamExt as _};
use openraft_0_10::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft_0_10::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft_0_10::{
    EntryPayload, LogIdOptionExt as _, LogState, RaftLogReader, RaftSnapshotBuilder,
    StoredMembership,
};

use super::fault::Injector;
use super::node::{Tracer, Types};

#[derive(Clone)]
pub(crate) struct Log {
    state: Arc<Mutex<Entries>>,
    tracer: Tracer,
    faults: Injector,
}

#[derive(Default)]
struct Entries {
    by_index: BTreeMap<u64, EntryOf<Types>>,
    vote: Option<VoteOf<Types>>,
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
    ) -> Result<Vec<EntryOf<Types>>> {
        Ok(self.state().by_index.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        Ok(self.state().vote)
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

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.state().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
    {
        let _persisting = self.tracer.persist_span(); // raftlens
        self.state().by_index.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        self.faults.fsync_delay().into_iter().for_each(thread::sleep);
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        self.state().by_index.split_off(&last.next_index());
        Ok(())
    }

    async fn purge(&mut self, _: LogIdOf<Types>) -> Result<()> {
        Err(no_snapshots())
    }
}

#[derive(Clone)]
pub(crate) struct StateMachine {
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    tracer: Tracer,
    faults: Injector,
}

impl StateMachine {
    pub(crate) fn new(tracer: Tracer, faults: Injector) -> StateMachine {
        StateMachine { applied: None, membership: StoredMembership::default(), tracer, faults }
    }
}

fn no_snapshots() -> Error {
    Error::other("this store takes no snapshots")
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, ()>> {
        Err(no_snapshots())
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = StateMachine;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let _applying = self.tracer.apply_span(); // raftlens
        while let Some((entry, responder)) = entries.try_next().await? {
            if let Some(delay) = self.faults.apply_delay() {
                tokio::time::sleep(delay).await;
            }
            self.applied = Some(entry.log_id);
            if let EntryPayload::Membership(membership) = entry.payload {
                self.membership = StoredMembership::new(self.applied, membership);
            }
            responder.into_iter().for_each(|responder| responder.send(String::new()));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, _: ()) -> Result<()> {
        Err(no_snapshots())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, ()>>> {
        Ok(None)
    }
}
