//! Dispatches a store's requests: reads to the local reader, everything else to the Raft threads.

use std::fmt;
use std::sync::Arc;

use crate::clock::{Clock, Instant};
use crate::config::Config;
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::StoreId;
use crate::local_reader::reject::RejectCounters;
use crate::local_reader::{LocalRead, LocalReader, LocalRejection, ReadContext};
use crate::request::RaftCmdRequest;
use crate::request::callback::{Callback, RaftCommand};
use crate::router::RaftRouter;
use crate::router::mailbox::TrySendError;
use crate::trace::spans::enter_function;

/// Serves reads locally or redirects them.
pub(crate) trait LocalReadRouter<E: Engine> {
    /// Serves or redirects a read. Returns the reason if it was not served on this thread.
    fn read(&self, read: LocalRead<'_, E::Snapshot>) -> Option<LocalRejection>;
}

/// The request router of one store. Each reading thread has a clone.
pub struct ServerRaftStoreRouter<E: Engine> {
    local_reader: LocalReader<E>,
    router: RaftRouter<E::Snapshot>,
    context: ReadContext,
}

impl<E: Engine> Clone for ServerRaftStoreRouter<E> {
    fn clone(&self) -> Self {
        ServerRaftStoreRouter {
            local_reader: self.local_reader.clone(),
            router: self.router.clone(),
            context: self.context.clone(),
        }
    }
}

impl<E: Engine> LocalReadRouter<E> for ServerRaftStoreRouter<E> {
    fn read(&self, read: LocalRead<'_, E::Snapshot>) -> Option<LocalRejection> {
        let _span = enter_function!("read", "LocalReader", "LocalReadRouter::read");
        self.local_reader.read(read)
    }
}

impl<E: Engine> ServerRaftStoreRouter<E> {
    pub fn new(
        local_reader: LocalReader<E>,
        router: RaftRouter<E::Snapshot>,
        context: ReadContext,
    ) -> Self {
        ServerRaftStoreRouter { local_reader, router, context }
    }

    /// The store that serves the requests. A misrouted request names another in its header.
    pub(crate) fn store_id(&self) -> StoreId {
        self.local_reader.store_id
    }

    /// Sends a write to its region, or fails it if the mailbox is full or missing.
    pub(crate) fn send(
        &self,
        request: RaftCmdRequest,
        callback: Callback<E::Snapshot>,
        deadline: Option<Instant>,
    ) {
        let region = request.header.region_id;
        let sent_at = self.clock().monotonic_raw_now();
        let command = RaftCommand { request, callback, sent_at, trace: None, deadline };
        match self.router.send(command) {
            Ok(()) => {}
            Err(TrySendError::Full(command)) => {
                let error = Error::ServerIsBusy { region, reason: "the mailbox is full" };
                command.callback.fail(error, 0);
            }
            Err(TrySendError::Disconnected(command)) => {
                command.callback.fail(Error::RegionNotFound(region), 0);
            }
        }
    }

    pub(crate) fn clock(&self) -> &Arc<dyn Clock> {
        &self.context.clock
    }

    pub(crate) fn config(&self) -> &Config {
        &self.context.config
    }

    pub(crate) fn rejects(&self) -> &RejectCounters {
        &self.context.rejects
    }

    pub fn reader(&self) -> &LocalReader<E> {
        &self.local_reader
    }
}

impl<E: Engine> fmt::Debug for ServerRaftStoreRouter<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.local_reader, f)
    }
}
