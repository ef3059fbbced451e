//! [`LocalReader`]: serves lease reads on the caller's thread and redirects all other reads to the
//! Raft thread.
//!
//! Safety depends on one order, which this file keeps: take the snapshot, read the clock, check the
//! lease (rule S1). A lease that is valid after the snapshot was valid when the snapshot was taken,
//! however long the thread was paused in between. Request validation is in `checks`, the caches are
//! in `cache`.

mod cache;
mod checks;
pub(crate) mod delegate;
mod mutations;
pub(crate) mod reject;
pub(crate) mod router;
pub(crate) mod snapshot_cache;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cache::Cache;

use crate::clock::{Clock, Instant};
use crate::config::Config;
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::StoreId;
use crate::local_reader::delegate::{ReadDelegate, StoreMeta};
use crate::local_reader::reject::{RejectCounters, RejectReason};
use crate::local_reader::snapshot_cache::ThreadReadId;
use crate::peer_storage::load_apply_state;
use crate::request::callback::{
    Callback, RaftCommand, ReadMode, ReadResponse, ResponseSlot, SnapshotFacts,
};
use crate::request::region_snapshot::MaybeShared;
use crate::request::{RaftCmdRequest, ReadCommand};
use crate::router::RaftRouter;
use crate::router::mailbox::TrySendError;
use crate::router::message::{CasualMessage, PeerMsg};
use crate::rules::{Rules, fail_point};
use crate::trace::spans::{enter_function, record, round_span, stage_spans_enabled};

/// State shared by all local readers of a store.
#[derive(Clone)]
pub struct ReadContext {
    pub clock: Arc<dyn Clock>,
    pub config: Arc<Config>,
    pub meta: StoreMeta,
    pub rejects: Arc<RejectCounters>,
    /// Enabled safety rules: all of them, except in a simulation.
    pub rules: Rules,
}

/// Serves reads on the caller's thread. Each thread should have its own clone.
pub struct LocalReader<E: Engine> {
    store_id: StoreId,
    engine: E,
    clock: Arc<dyn Clock>,
    config: Arc<Config>,
    meta: StoreMeta,
    router: RaftRouter<E::Snapshot>,
    rejects: Arc<RejectCounters>,
    rules: Rules,
    /// Remaining lease time below which a reader requests a renewal, precomputed.
    renew_advance_ns: u64,
    /// Contended only if several threads share one reader.
    cache: Mutex<Cache<E::Snapshot>>,
}

impl<E: Engine> Clone for LocalReader<E> {
    fn clone(&self) -> Self {
        LocalReader {
            store_id: self.store_id,
            engine: self.engine.clone(),
            clock: Arc::clone(&self.clock),
            config: Arc::clone(&self.config),
            meta: self.meta.clone(),
            router: self.router.clone(),
            rejects: Arc::clone(&self.rejects),
            rules: self.rules,
            renew_advance_ns: self.renew_advance_ns,
            cache: Mutex::new(Cache::new()),
        }
    }
}

/// A read as submitted by its caller.
pub struct LocalRead<'a, S> {
    pub request: &'a RaftCmdRequest,
    /// The batch that the read belongs to. Reads of a batch share a snapshot.
    pub read_id: Option<&'a ThreadReadId>,
    /// Receives the response.
    pub slot: &'a mut ResponseSlot<S>,
    pub callback: Callback<S>,
    /// Timeout, measured from now.
    pub deadline: Option<Duration>,
}

/// The result of validating a read.
pub struct Checked {
    found: Result<Arc<ReadDelegate>, LocalReadError>,
    /// The lease was checked before the snapshot. True only with rule S1 disabled.
    lease_was_valid: bool,
}

/// An engine snapshot and the time that the lease must cover.
struct SnapshotInLease<S> {
    snapshot: MaybeShared<S>,
    mode: ReadMode,
    taken_at: Instant,
    /// Time spent taking the snapshot; zero for a cached one.
    took: Duration,
}

/// Why the local reader did not serve a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalRejection {
    pub(crate) reason: RejectReason,
    /// Time lost on a snapshot that the lease did not cover.
    pub(crate) snapshot: Duration,
}

/// The ways in which a local read fails.
enum LocalReadError {
    /// The Raft thread may still serve the read.
    Redirect(RejectReason),
    /// Like `Redirect`, after spending this long on a snapshot that the lease did not cover.
    NotInLease(RejectReason, Duration),
    /// This store cannot serve the read.
    Refuse(RejectReason, Box<Error>),
}

impl LocalReadError {
    /// Boxes the error to keep the `Result` small on the hot path.
    #[cold]
    fn refuse(reason: RejectReason, error: Error) -> LocalReadError {
        LocalReadError::Refuse(reason, Box::new(error))
    }
}

impl<E: Engine> LocalReader<E> {
    pub fn new(
        store_id: StoreId,
        engine: E,
        shared: ReadContext,
        router: RaftRouter<E::Snapshot>,
    ) -> Self {
        let ReadContext { clock, config, meta, rejects, rules } = shared;
        let cache = Mutex::new(Cache::new());
        let advance_ns = config.renew_advance().as_nanos();
        let renew_advance_ns = u64::try_from(advance_ns).unwrap_or(u64::MAX);
        LocalReader {
            store_id,
            engine,
            clock,
            config,
            meta,
            router,
            rejects,
            rules,
            renew_advance_ns,
            cache,
        }
    }

    /// Serves or redirects a read. Returns the reason if it was not served on this thread.
    pub(crate) fn read(&self, read: LocalRead<'_, E::Snapshot>) -> Option<LocalRejection> {
        let _span = enter_function!("read", "LocalReader", "LocalReader::read");
        self.propose_raft_command(read)
    }

    fn propose_raft_command(&self, read: LocalRead<'_, E::Snapshot>) -> Option<LocalRejection> {
        let _span = enter_function!(
            "propose_raft_command",
            "LocalReader",
            "LocalReader::propose_raft_command"
        );
        let checked = self.check(read.request);
        self.answer(checked, read)
    }

    /// First half of a read: validates it against the current delegate.
    pub fn check(&self, request: &RaftCmdRequest) -> Checked {
        let found = self.pre_propose_raft_command(request);
        let lease_was_valid = fail_point!(self, S1, check_lease_early, &found).unwrap_or(false);
        Checked { found, lease_was_valid }
    }

    /// Second half of a read. The region may change arbitrarily between the two halves; the lease
    /// alone decides whether the validation still holds (rules S1, M4, L10).
    pub fn answer(
        &self,
        checked: Checked,
        mut read: LocalRead<'_, E::Snapshot>,
    ) -> Option<LocalRejection> {
        let Checked { found: validation, lease_was_valid } = checked;
        let delegate = match validation {
            Ok(delegate) => delegate,
            Err(rejection) => return self.reject_or_redirect(read, rejection),
        };
        match self.try_local_leader_read(&mut read, &delegate, lease_was_valid) {
            Ok(()) => {
                read.callback.invoke_read(read.slot);
                None
            }
            Err(rejection) => self.reject_or_redirect(read, rejection),
        }
    }

    #[cold]
    fn reject_or_redirect(
        &self,
        read: LocalRead<'_, E::Snapshot>,
        rejection: LocalReadError,
    ) -> Option<LocalRejection> {
        let (reason, snapshot) = match rejection {
            LocalReadError::Refuse(reason, error) => {
                self.rejects.count(reason);
                *read.slot = ResponseSlot::Ready(ReadResponse::error(*error, 0));
                read.callback.invoke_read(read.slot);
                return Some(LocalRejection { reason, snapshot: Duration::ZERO });
            }
            LocalReadError::Redirect(reason) => (reason, Duration::ZERO),
            LocalReadError::NotInLease(reason, snapshot) => (reason, snapshot),
        };
        self.rejects.count(reason);
        let reason = self.redirect(read).unwrap_or(reason);
        Some(LocalRejection { reason, snapshot })
    }

    /// Serves the read from a snapshot if the lease covers it, writing the response in place.
    fn try_local_leader_read(
        &self,
        read: &mut LocalRead<'_, E::Snapshot>,
        delegate: &ReadDelegate,
        lease_was_valid: bool,
    ) -> Result<(), LocalReadError> {
        let strict = self.config.awaits_commit_index(self.rules);
        // Rule X1. Checked before the snapshot, which then contains every write that any node has
        // returned so far.
        let must_wait_for_apply = strict && !delegate.progress.has_applied_all();
        if must_wait_for_apply {
            return Err(LocalReadError::Redirect(RejectReason::ApplyLag));
        }
        // Rule S1: snapshot, then clock, then lease. A lease that is valid after the snapshot was
        // valid when the snapshot was taken.
        let SnapshotInLease { snapshot, mode, taken_at, took } =
            self.take_snapshot(read.read_id, delegate);
        let lease_check = delegate.is_in_leader_lease(taken_at);
        let lease_check = if lease_was_valid { Ok(()) } else { lease_check };
        if let Err(reason) = lease_check {
            return Err(LocalReadError::NotInLease(reason, took));
        }

        let facts = stage_spans_enabled()
            .then(|| self.snapshot_facts(read.read_id, delegate, &snapshot, (mode, taken_at)));

        let reads_engine = matches!(read.request.read(), Some(ReadCommand::Get { .. }));
        let executes_at = reads_engine.then(|| self.clock.monotonic_raw_now());
        let mut response = delegate.execute(read.request, snapshot, mode);
        if let Some(at) = executes_at {
            response.waits.engine = self.clock.monotonic_raw_now().saturating_since(at);
        }
        response.waits.snapshot = took;
        response.snapshot = facts;
        *read.slot = ResponseSlot::Ready(response);
        self.maybe_renew_lease_advance(delegate, taken_at);
        Ok(())
    }

    /// Returns what a traced read records of its snapshot.
    fn snapshot_facts(
        &self,
        read_id: Option<&ThreadReadId>,
        delegate: &ReadDelegate,
        snapshot: &E::Snapshot,
        (mode, taken_at): (ReadMode, Instant),
    ) -> SnapshotFacts {
        let lease = delegate.leader_lease.as_ref();
        let mut facts = SnapshotFacts {
            applied_index: delegate.progress.applied_index(),
            lease_remaining_ns: lease.and_then(|lease| lease.remaining_ns(taken_at)),
            batch_age: None,
        };

        // A shared snapshot is older than that index, and may have been taken for another region.
        if mode == ReadMode::LeaseShared {
            if let Ok(Some(state)) = load_apply_state(snapshot, delegate.region.region_id()) {
                facts.applied_index = state.applied_index;
            }
            let now = self.clock.monotonic_raw_now();
            facts.batch_age = read_id.map(|id| now.saturating_since(id.create_time));
        }
        facts
    }

    /// Takes an engine snapshot and then reads the clock, or reuses both from its batch.
    fn take_snapshot(
        &self,
        read_id: Option<&ThreadReadId>,
        delegate: &ReadDelegate,
    ) -> SnapshotInLease<E::Snapshot> {
        let _span = enter_function!("take_snapshot", "LocalReader", "LocalReader::take_snapshot");
        let before = self.clock.monotonic_raw_now();
        let kept = fail_point!(self, S2b, kept_read_id).flatten();
        let read_id = kept.as_ref().or(read_id);
        if let Some((snapshot, taken_at)) =
            read_id.and_then(|id| self.cached_snapshot(id, delegate))
        {
            let snapshot = MaybeShared::Shared(snapshot);
            let mode = ReadMode::LeaseShared;
            return SnapshotInLease { snapshot, mode, taken_at, took: Duration::ZERO };
        }
        let snapshot = self.engine.snapshot();
        let taken_at = self.clock.monotonic_raw_now();
        let snapshot = match read_id {
            None => MaybeShared::Own(snapshot),
            Some(id) => {
                let snapshot = Arc::new(snapshot);
                let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
                cache.snapshots.put(id.clone(), Arc::clone(&snapshot), taken_at);
                MaybeShared::Shared(snapshot)
            }
        };
        let took = taken_at.saturating_since(before);
        SnapshotInLease { snapshot, mode: ReadMode::LeaseLocal, taken_at, took }
    }

    /// Requests a renewal if the lease is about to expire. Only one reader does so (rule L17).
    fn maybe_renew_lease_advance(&self, delegate: &ReadDelegate, now: Instant) {
        let Some(lease) = &delegate.leader_lease else { return };
        if !lease.claims_renewal(now, self.renew_advance_ns) {
            return;
        }

        // The read does not wait for the renewal, so that has a trace of its own.
        let span = round_span!(
            "maybe_renew_lease_advance",
            "LocalReader",
            "LocalReader::maybe_renew_lease_advance",
            self.store_id
        );
        let trace = self.router.context_of(&span);
        let _entered = span.enter();
        let region = delegate.region.region_id();
        self.router.post(region, PeerMsg::Casual(CasualMessage::RenewLease { trace }));
    }

    /// Sends a read that was neither served nor refused to the Raft thread. If the mailbox is full
    /// or missing, fails the read and returns that reason.
    fn redirect(&self, read: LocalRead<'_, E::Snapshot>) -> Option<RejectReason> {
        let _span = enter_function!("redirect", "LocalReader", "LocalReader::redirect");
        let region = read.request.header.region_id;
        let sent_at = self.clock.monotonic_raw_now();
        let deadline = read.deadline.map(|deadline| sent_at + deadline);
        let (request, mut callback) = (read.request.clone(), read.callback);
        callback.switch_to_channel(read.slot);
        let command = RaftCommand { request, callback, sent_at, trace: None, deadline };
        record!("RaftCommand", "LocalReader");
        let (command, reason, error) = match self.router.send(command) {
            Ok(()) => return None,
            Err(TrySendError::Full(command)) => {
                let error = Error::ServerIsBusy { region, reason: "the mailbox is full" };
                (command, RejectReason::ChannelFull, error)
            }
            Err(TrySendError::Disconnected(command)) => {
                (command, RejectReason::NoRegion, Error::RegionNotFound(region))
            }
        };
        self.rejects.count(reason);
        command.callback.invoke_read(&mut ReadResponse::error(error, 0).into());
        Some(reason)
    }
}

impl<E: Engine> std::fmt::Debug for LocalReader<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LocalReader(store {})", self.store_id)
    }
}

#[cfg(test)]
mod tests;
