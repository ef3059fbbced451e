//! The client of an embedded cluster: routes a request by key and retries retryable errors.

// The client sleeps between retries. It is outside the deterministic state machine.
#![allow(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use tokio::time::Instant;
use tracing::Instrument as _;

use crate::cluster::retry_spans::{retry_span, unsent_read_span};
use crate::engine::StoreEngine;
use crate::error::Error;
use crate::ids::{PeerId, RegionId, StoreId};
use crate::pd::Pd;
use crate::raft_kv::record::{Cancellation, attempt_span, record_error, write_span};
use crate::raft_kv::{Answer, Attempt, FailedAttempt, RaftKv, SnapContext};
use crate::region::{PeerMeta, Region};
use crate::request::{Body, Mutation, RequestHeader};
use crate::trace::context::Tracer;

/// The [`RaftKv`] of each running store, shared with clients.
pub(crate) type StoreHandles = Arc<RwLock<BTreeMap<StoreId, RaftKv<StoreEngine>>>>;

/// The shortest delay between two attempts.
const MIN_BACKOFF: Duration = Duration::from_millis(5);
/// The longest one: the default tick.
const MAX_BACKOFF: Duration = Duration::from_millis(100);
/// In between, the delay is 1/N of the time since the first retry, which is the most that it adds to a
/// request. A request then makes about 75 attempts in the default deadline, and its trace has room for them.
const BACKOFF_DIVISOR: u32 = 8;

/// The peer and method that serve a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadFrom {
    /// The leader, using its lease if it is valid.
    #[default]
    Leader,
    /// The leader, always using ReadIndex.
    LeaderQuorum,
    /// The peer on this store, as a replica read.
    Replica(StoreId),
}

/// A client of an embedded [`Cluster`](crate::Cluster).
///
/// # Examples
///
/// ```
/// # use raftlens_core::{Cluster, ClusterConfig};
/// use raftlens_core::{ReadFrom, ReadMode};
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let directory = tempfile::tempdir()?;
/// # let cluster = Cluster::start(ClusterConfig::new(directory.path(), Vec::new())).await?;
/// # cluster.wait_for_leaders(std::time::Duration::from_secs(30)).await?;
/// let client = cluster.client();
/// client.write(b"key", Some(b"value".to_vec())).await?;
///
/// let answer = client.read(b"key", ReadFrom::LeaderQuorum).await?;
/// assert_eq!(answer.value, Some(b"value".to_vec()));
/// assert!(matches!(answer.mode, ReadMode::ReadQuorum | ReadMode::ReadIndexBatched));
/// # cluster.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Client {
    handles: StoreHandles,
    pd: Pd,
    deadline: Duration,
    /// `Client` is unwind-safe, and a tracer has no state that a panic could break.
    tracer: Arc<AssertUnwindSafe<Tracer>>,
}

impl Client {
    pub(crate) fn new(handles: StoreHandles, pd: Pd, deadline: Duration, tracer: Tracer) -> Self {
        Client { handles, pd, deadline, tracer: Arc::new(AssertUnwindSafe(tracer)) }
    }

    /// Reads `key` from the leader.
    ///
    /// # Errors
    /// The last [`Error`], if retries do not succeed before the deadline.
    pub async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.read(key, ReadFrom::Leader).await?.value)
    }

    /// Reads `key` and reports the mode and wait times.
    ///
    /// # Errors
    /// Those of [`Client::get`].
    pub async fn read(&self, key: &[u8], from: ReadFrom) -> Result<Answer<Option<Vec<u8>>>, Error> {
        let started = Instant::now();
        let failed = match self.attempt(key, from, Attempt::First).await {
            Ok(answer) => return Ok(answer),
            Err(failed) => failed,
        };

        if !may_retry(from, &failed.error) {
            return Err(failed.into_outcome());
        }
        self.retry_until_deadline(key, started, failed, Box::pin(self.retry(key, from))).await
    }

    /// Runs the `retries` of a request that began at `started`, and records their outcome.
    ///
    /// The span of the first attempt stays open, so that it has the latency of the caller.
    async fn retry_until_deadline<T>(
        &self,
        key: &[u8],
        started: Instant,
        first: FailedAttempt,
        retries: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let remaining = self.deadline.saturating_sub(started.elapsed());
        if remaining.is_zero() {
            return Err(first.into_outcome());
        }

        let FailedAttempt { error, span } = first;
        let cancellation = Cancellation::watch(&span);
        let retries = retries.instrument(retry_span(&self.tracer, &span, &error));
        let result = tokio::time::timeout(remaining, retries).await;
        cancellation.disarm();

        // Entered again because a span ends at its last exit.
        let _entered = span.enter();
        let result = result.unwrap_or_else(|_| Err(self.deadline_exceeded(key)));
        result.inspect_err(|error| record_error(&span, error))
    }

    /// Repeats a read until it succeeds, or fails for good.
    async fn retry(&self, key: &[u8], from: ReadFrom) -> Result<Answer<Option<Vec<u8>>>, Error> {
        let started = Instant::now();
        loop {
            Client::back_off_since(started).await;
            match self.attempt(key, from, Attempt::Retry).await {
                Err(failed) if may_retry(from, &failed.error) => {}
                result => return result.map_err(|failed| failed.error),
            }
        }
    }

    pub(super) async fn back_off() {
        tokio::time::sleep(MIN_BACKOFF).await;
    }

    /// Waits before a further attempt of a request whose retries began at `started`.
    async fn back_off_since(started: Instant) {
        let delay = started.elapsed() / BACKOFF_DIVISOR;
        tokio::time::sleep(delay.clamp(MIN_BACKOFF, MAX_BACKOFF)).await;
    }

    /// Checks that a leader serves `key`. Until one is known, that is no request and leaves no span.
    pub(super) async fn probe(&self, key: &[u8]) -> Result<(), Error> {
        self.context(key, ReadFrom::Leader)?;
        self.read_once(key, ReadFrom::Leader).await.map(drop)
    }

    /// One attempt of [`Client::read`], without retries.
    ///
    /// # Errors
    /// Any [`Error`].
    pub async fn read_once(
        &self,
        key: &[u8],
        from: ReadFrom,
    ) -> Result<Answer<Option<Vec<u8>>>, Error> {
        self.attempt(key, from, Attempt::Only).await.map_err(|failed| failed.error)
    }

    async fn attempt(
        &self,
        key: &[u8],
        from: ReadFrom,
        attempt: Attempt,
    ) -> Result<Answer<Option<Vec<u8>>>, FailedAttempt> {
        let (kv, ctx) = self.context(key, from).map_err(|error| {
            let first_span = |store, region| unsent_read_span(store, region, from);
            self.fail_unsent(key, from, attempt, error, first_span)
        })?;

        let target = ctx.header.peer_id;
        let answer = kv.attempt_get(ctx, key, attempt).await;
        answer.inspect_err(|failed| self.learn(target, &failed.error))
    }

    /// Records an attempt that reached no store. `first_span` starts the span of its request.
    #[cold]
    fn fail_unsent(
        &self,
        key: &[u8],
        from: ReadFrom,
        attempt: Attempt,
        error: Error,
        first_span: impl FnOnce(Option<StoreId>, Option<RegionId>) -> tracing::Span,
    ) -> FailedAttempt {
        let route = self.pd.region_for(key);
        let region = route.as_ref().map(|(region, _)| region.region_id());
        let store = match from {
            ReadFrom::Replica(store) => Some(store),
            // PD may have learned of a new leader since the attempt, which is not at fault.
            _ => route.and_then(|(region, leader)| {
                leader
                    .map(|peer| peer.store())
                    .filter(|id| self.store_kv(region.region_id(), *id).is_err())
            }),
        };

        let _scope = self.tracer.scope();
        let span = match attempt {
            Attempt::Retry => attempt_span(store, region),
            Attempt::Only | Attempt::First => first_span(store, region),
        };
        if attempt != Attempt::First {
            record_error(&span, &error);
        }
        FailedAttempt { error, span }
    }

    /// Sets `key` to `value`.
    ///
    /// # Errors
    /// Those of [`Client::write`].
    pub async fn put(&self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.write(key, Some(value.to_vec())).await
    }

    /// Puts `key`, or deletes it if `value` is `None`. Returns once the leader has applied the
    /// write.
    ///
    /// A write with an undetermined result is not retried, since it could be applied twice.
    ///
    /// # Errors
    /// The last [`Error`]. If [`Error::is_undetermined`], the write may have taken effect.
    pub async fn write(&self, key: &[u8], value: Option<Vec<u8>>) -> Result<(), Error> {
        let (mutation, started) = (Mutation { key: key.to_vec(), value }, Instant::now());
        let Err(FailedWrite { failed, may_retry }) =
            self.write_once(&mutation, Attempt::First).await
        else {
            return Ok(());
        };

        if !may_retry {
            return Err(failed.into_outcome());
        }
        self.retry_until_deadline(key, started, failed, Box::pin(self.retry_write(&mutation))).await
    }

    /// Repeats a write until it succeeds, or fails for good.
    async fn retry_write(&self, mutation: &Mutation) -> Result<(), Error> {
        let started = Instant::now();
        loop {
            Client::back_off_since(started).await;
            match self.write_once(mutation, Attempt::Retry).await {
                Err(write) if write.may_retry => {}
                result => return result.map_err(|write| write.failed.error),
            }
        }
    }

    #[expect(clippy::result_large_err, reason = "its callers take the error apart at once")]
    async fn write_once(&self, mutation: &Mutation, attempt: Attempt) -> Result<(), FailedWrite> {
        let (key, from) = (&mutation.key, ReadFrom::Leader);
        let (kv, ctx) = self.context(key, from).map_err(|error| {
            let first_span = |store, region| write_span(store, region, Some(1));
            let failed = self.fail_unsent(key, from, attempt, error, first_span);
            FailedWrite { may_retry: failed.error.is_retryable(), failed }
        })?;

        let target = ctx.header.peer_id;
        let body = Body::Write(vec![mutation.clone()]);
        let Err(failed) = kv.async_write(ctx, body, attempt).await else { return Ok(()) };

        // Any error but an undetermined one means that the write was not applied.
        self.learn(target, &failed.error);
        let may_retry = failed.error.is_retryable() && !failed.error.is_undetermined();
        Err(FailedWrite { failed, may_retry })
    }

    /// Starts a leader transfer to the peer on store `to`. Success does not mean that it has
    /// completed.
    ///
    /// # Errors
    /// Any [`Error`].
    pub async fn transfer_leader(&self, region: RegionId, to: StoreId) -> Result<(), Error> {
        let (region, leader) = self.pd.region(region).ok_or(Error::RegionNotFound(region))?;
        let id = region.region_id();
        let to = *region.peer_on(to).ok_or(Error::RegionNotFound(id))?;
        let leader = leader.ok_or(Error::NotLeader { region: id, leader: None })?;
        let kv = self.store_kv(id, leader.store())?;
        kv.transfer_leader(context(&region, leader), to.peer_id()).await
    }

    /// The store handle and request context for a read of `key`.
    ///
    /// # Errors
    /// [`Error::NoRegionForKey`]; [`Error::NotLeader`] while no leader is known; [`Error::Stopped`]
    /// if the store is not running.
    pub fn context(
        &self,
        key: &[u8],
        from: ReadFrom,
    ) -> Result<(RaftKv<StoreEngine>, SnapContext), Error> {
        let (region, leader) =
            self.pd.region_for(key).ok_or_else(|| Error::NoRegionForKey { key: key.to_vec() })?;
        let id = region.region_id();
        let peer = match from {
            ReadFrom::Leader | ReadFrom::LeaderQuorum => {
                leader.ok_or(Error::NotLeader { region: id, leader: None })?
            }
            ReadFrom::Replica(store) => *region.peer_on(store).ok_or(Error::RegionNotFound(id))?,
        };
        let mut ctx = context(&region, peer);
        ctx.header.read_quorum = from == ReadFrom::LeaderQuorum;
        ctx.header.replica_read = matches!(from, ReadFrom::Replica(_));
        Ok((self.store_kv(id, peer.store())?, ctx))
    }

    fn store_kv(&self, region: RegionId, store: StoreId) -> Result<RaftKv<StoreEngine>, Error> {
        let handles = self.handles.read().unwrap_or_else(PoisonError::into_inner);
        handles.get(&store).cloned().ok_or(Error::Stopped(region))
    }

    /// Updates PD after a `NotLeader` error from the presumed leader. A hint from any other peer is
    /// ignored, because it may be older than PD's view.
    fn learn(&self, target: PeerId, error: &Error) {
        if let Error::NotLeader { region, leader } = error {
            let known = self.pd.region(*region).and_then(|(_, leader)| leader);
            if let Some(known) = known.filter(|known| known.peer_id() == target) {
                self.pd.suspect_leader(*region, known, *leader);
            }
        }
    }

    pub(super) fn deadline_exceeded(&self, key: &[u8]) -> Error {
        let region = self.pd.region_for(key).map_or(RegionId(0), |(region, _)| region.region_id());
        let waited_ms = u64::try_from(self.deadline.as_millis()).unwrap_or(u64::MAX);
        Error::DeadlineExceeded { region, waited_ms }
    }
}

/// A failed attempt of a write.
struct FailedWrite {
    failed: FailedAttempt,
    /// Whether it certainly had no effect, and another attempt may succeed.
    may_retry: bool,
}

/// Whether another attempt of a read may succeed.
fn may_retry(from: ReadFrom, error: &Error) -> bool {
    // A new leader will be elected, but an explicitly chosen store has no substitute.
    let is_gone = matches!((from, error), (ReadFrom::Replica(_), Error::Stopped(_)));
    !is_gone && error.is_retryable()
}

/// The request context for one peer of a region.
fn context(region: &Region, peer: PeerMeta) -> SnapContext {
    let header = RequestHeader {
        region_id: region.region_id(),
        peer_id: peer.peer_id(),
        store_id: peer.store(),
        epoch: region.epoch,
        ..RequestHeader::default()
    };
    SnapContext { header, ..SnapContext::default() }
}
