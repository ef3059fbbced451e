//! A log whose flush callback can run later and outside the core, as with a writer thread.

use std::io::Result;

use openraft_0_10::LogState;
use openraft_0_10::alias::{EntryOf, LogIdOf, VoteOf};
use openraft_0_10::storage::{IOFlushed, RaftLogStorage};

use super::node::Types;
use super::storage::Log;
use crate::fault::Injector;

pub(super) struct DeferredLog(pub(super) Log, pub(super) Injector);

impl RaftLogStorage<Types> for DeferredLog {
    type LogReader = Log;

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
        I::IntoIter: Send,
    {
        let Some(delay) = self.1.faults().writer_thread else {
            return self.0.append(entries, flushed).await;
        };

        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            flushed.io_completed(Ok(()));
        });
        self.0.append(entries, IOFlushed::noop()).await
    }

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        self.0.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> Log {
        self.0.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.0.save_vote(vote).await
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        self.0.truncate_after(last).await
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> Result<()> {
        self.0.purge(last).await
    }
}
