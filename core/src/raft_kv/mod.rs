//! [`RaftKv`], the entry point for reads and writes on one store (stage `async_snapshot`).

pub(crate) mod record;

use std::time::Duration;

use tokio::sync::oneshot;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::error::Error;
use crate::ids::{PeerId, RegionId};
use crate::local_reader::reject::{RejectCounters, RejectReason};
use crate::local_reader::router::{LocalReadRouter, ServerRaftStoreRouter};
use crate::local_reader::snapshot_cache::ThreadReadId;
use crate::local_reader::{LocalRead, LocalRejection};
use crate::raft_kv::record::{
    Cancellation, attempt_span, record_engine, record_error, record_outcome, record_reject,
    record_write, write_span,
};
use crate::request::admin::AdminCommand;
use crate::request::callback::{
    Callback, ReadMode, ReadResponse, ReadValue, ReadWaits, ReplyTo, ResponseSlot, WriteResponse,
};
use crate::request::region_snapshot::{KeyValue, RegionSnapshot, ScanRange};
use crate::request::{Body, Mutation, RaftCmdRequest, ReadCommand, RequestHeader};
use crate::trace::context::Tracer;
use crate::trace::spans::{data, enter_function, lean_stage_span};

/// Target region, peer and options of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SnapContext {
    /// Region, peer, epoch and read options.
    pub header: RequestHeader,
    /// The batch that the read belongs to. Reads of a batch share an engine snapshot.
    pub read_id: Option<ThreadReadId>,
    /// Timeout of the request; `None` uses [`Config::deadline`](crate::Config::deadline).
    pub deadline: Option<Duration>,
}

/// The result of a successful read, with its mode and wait times.
#[derive(Debug)]
pub struct Answer<T> {
    /// The value, snapshot, key-value pairs or index that was requested.
    pub value: T,
    /// Term of the peer that served the read.
    pub term: u64,
    /// The path that served the read.
    pub mode: ReadMode,
    /// Time spent in each wait state.
    pub waits: ReadWaits,
    /// Why the local reader did not serve the read; `None` if it did.
    pub reject: Option<RejectReason>,
}

/// The place of a request among the attempts of its caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// The caller does not retry.
    Only,
    /// Its span also covers any retries, so the caller records the final error.
    First,
    /// It is part of the request of the first attempt.
    Retry,
}

/// A failed attempt, with its span.
pub(crate) struct FailedAttempt {
    pub(crate) error: Error,
    pub(crate) span: tracing::Span,
}

impl FailedAttempt {
    /// Records the error of a first attempt that is not retried, and returns it.
    pub(crate) fn into_outcome(self) -> Error {
        // Entered again because a span ends at its last exit.
        let _entered = self.span.enter();
        record_error(&self.span, &self.error);
        self.error
    }
}

/// A read that has been submitted and may still be pending.
pub struct SubmittedRead {
    /// The `async_snapshot` span, open until the response is recorded.
    pub span: tracing::Span,
    /// Why the local reader did not serve the read; `None` if it did.
    pub(crate) reject: Option<RejectReason>,
    attempt: Attempt,
}

/// Entry point for reads and writes on one store.
///
/// Each clone has its own delegate and snapshot cache, so give every reading thread a clone.
///
/// # Examples
///
/// ```
/// # use raftlens_core::{Cluster, ClusterConfig};
/// use raftlens_core::{ReadFrom, ScanRange};
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let directory = tempfile::tempdir()?;
/// # let cluster = Cluster::start(ClusterConfig::new(directory.path(), Vec::new())).await?;
/// # cluster.wait_for_leaders(std::time::Duration::from_secs(30)).await?;
/// let client = cluster.client();
/// client.write(b"key", Some(b"old".to_vec())).await?;
///
/// // The leader's store and the request header for the key's region. Unlike `Client`,
/// // `RaftKv` does not retry.
/// let (kv, context) = client.context(b"key", ReadFrom::Leader)?;
/// let snapshot = kv.async_snapshot(context).await?.value;
///
/// client.write(b"key", Some(b"new".to_vec())).await?;
/// assert_eq!(snapshot.scan(&ScanRange::all())?, [(b"key".to_vec(), b"old".to_vec())]);
/// # drop((kv, snapshot));
/// # cluster.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct RaftKv<E: Engine> {
    router: ServerRaftStoreRouter<E>,
    tracer: Tracer,
}

impl<E: Engine> RaftKv<E> {
    #[doc(hidden)]
    pub fn new(router: ServerRaftStoreRouter<E>, tracer: Tracer) -> Self {
        RaftKv { router, tracer }
    }

    /// The store's router, for the simulator.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn router(&self) -> &ServerRaftStoreRouter<E> {
        &self.router
    }

    /// Takes a linearizable snapshot of a region.
    ///
    /// # Errors
    /// Any [`Error`]; see [`Error::is_retryable`].
    pub async fn async_snapshot(
        &self,
        ctx: SnapContext,
    ) -> Result<Answer<RegionSnapshot<E::Snapshot>>, Error> {
        let mut slot = ResponseSlot::Empty;
        let read = self.submit(&ctx, ReadCommand::Snap, None, Attempt::Only, &mut slot);
        if let ResponseSlot::Pending(receiver) = &mut slot {
            slot = ResponseSlot::Ready(self.wait(&ctx, &read, receiver).await);
        }
        into_answer(slot, read.reject, &ctx, |value| match value {
            ReadValue::Snapshot(snapshot) => Some(snapshot),
            _ => None,
        })
    }

    /// Takes a snapshot and reads `key` from it, as one attempt of a caller that may retry.
    ///
    /// The get runs on the caller's thread, so a slow one blocks no region. It is inside the read's span.
    pub(crate) async fn attempt_get(
        &self,
        ctx: SnapContext,
        key: &[u8],
        attempt: Attempt,
    ) -> Result<Answer<Option<Vec<u8>>>, FailedAttempt> {
        let mut slot = ResponseSlot::Empty;
        let read = self.submit(&ctx, ReadCommand::Snap, Some(key), attempt, &mut slot);
        if let ResponseSlot::Pending(receiver) = &mut slot {
            let mut response = self.receive(&ctx, &read, receiver).await;

            // Entered again because a span ends at its last exit.
            let _entered = read.span.enter();
            self.get_from_snapshot(&read.span, &mut response, key);
            record_outcome(&self.tracer, &read.span, &response, "caller", attempt);
            slot = ResponseSlot::Ready(response);
        }

        let answer = into_answer(slot, read.reject, &ctx, |value| match value {
            ReadValue::Value(value) => Some(value),
            _ => None,
        });
        answer.map_err(|error| FailedAttempt { error, span: read.span })
    }

    /// Replaces the snapshot in a response by its value of `key`.
    #[inline]
    fn get_from_snapshot(
        &self,
        span: &tracing::Span,
        response: &mut ReadResponse<E::Snapshot>,
        key: &[u8],
    ) {
        let Ok(ReadValue::Snapshot(snapshot)) = &response.result else { return };
        if span.is_disabled() {
            response.result = snapshot.get(key).map(ReadValue::Value);
            return;
        }

        let (found, took, usage) = snapshot.get_measured(key, self.router.clock().as_ref());
        (response.waits.engine, response.waits.usage) = (took, usage);
        response.result = found.map(ReadValue::Value);
    }

    /// Reads one key, with the guarantees of [`RaftKv::async_snapshot`].
    ///
    /// # Errors
    /// Those of [`RaftKv::async_snapshot`], and [`Error::KeyNotInRegion`].
    pub async fn get(
        &self,
        ctx: SnapContext,
        key: Vec<u8>,
    ) -> Result<Answer<Option<Vec<u8>>>, Error> {
        let mut slot = ResponseSlot::Empty;
        let read = self.submit(&ctx, ReadCommand::Get { key }, None, Attempt::Only, &mut slot);
        if let ResponseSlot::Pending(receiver) = &mut slot {
            slot = ResponseSlot::Ready(self.wait(&ctx, &read, receiver).await);
        }
        into_answer(slot, read.reject, &ctx, |value| match value {
            ReadValue::Value(value) => Some(value),
            _ => None,
        })
    }

    /// Scans a key range in a snapshot from [`RaftKv::async_snapshot`].
    ///
    /// The scan runs on the caller's thread, so a long one blocks no region. Its time counts
    /// towards the read.
    ///
    /// # Errors
    /// Those of [`RaftKv::async_snapshot`], and [`Error::KeyNotInRegion`] if the range starts or
    /// ends outside the region.
    pub async fn scan(
        &self,
        ctx: SnapContext,
        range: ScanRange,
    ) -> Result<Answer<Vec<KeyValue>>, Error> {
        let mut slot = ResponseSlot::Empty;
        let read = self.submit(&ctx, ReadCommand::Snap, None, Attempt::Only, &mut slot);
        if let ResponseSlot::Pending(receiver) = &mut slot {
            slot = ResponseSlot::Ready(self.wait(&ctx, &read, receiver).await);
        }
        if let ResponseSlot::Ready(response) = slot {
            slot = ResponseSlot::Ready(self.scan_response(&read.span, response, &range));
        }
        into_answer(slot, read.reject, &ctx, |value| match value {
            ReadValue::Pairs(pairs) => Some(pairs),
            _ => None,
        })
    }

    /// Returns only the read index, which a remote reader must apply before it reads (mode 13).
    ///
    /// The index may lie beyond a split, so that reader must then check that the region still has
    /// its keys.
    ///
    /// # Errors
    /// Those of [`RaftKv::async_snapshot`].
    pub async fn read_index(&self, mut ctx: SnapContext) -> Result<Answer<u64>, Error> {
        // The local reader has no index that another node could rely on.
        ctx.header.read_quorum |= !ctx.header.replica_read;
        let mut slot = ResponseSlot::Empty;
        let read = self.submit(&ctx, ReadCommand::ReadIndex, None, Attempt::Only, &mut slot);
        if let ResponseSlot::Pending(receiver) = &mut slot {
            slot = ResponseSlot::Ready(self.wait(&ctx, &read, receiver).await);
        }
        into_answer(slot, read.reject, &ctx, |value| match value {
            ReadValue::Index(index) => Some(index),
            _ => None,
        })
    }

    /// First half of a read: submits it and leaves the response, or its channel, in `slot`. If that is a
    /// snapshot, and `key` is given, the response has the value of that key instead.
    // Inlined, so that the branches on `key` and `attempt` fold away.
    #[inline(always)]
    #[doc(hidden)]
    pub fn submit(
        &self,
        ctx: &SnapContext,
        read: ReadCommand,
        key: Option<&[u8]>,
        attempt: Attempt,
        slot: &mut ResponseSlot<E::Snapshot>,
    ) -> SubmittedRead {
        let _scope = self.tracer.scope();
        let span = if attempt == Attempt::Retry {
            attempt_span(Some(self.router.store_id()), Some(ctx.header.region_id))
        } else {
            lean_stage_span!(
                "async_snapshot",
                "RaftKV",
                "RaftKv::async_snapshot",
                of_store: "raft.store_id" = self.router.store_id().0 as i64,
                of_region: "raft.region_id" = ctx.header.region_id.0 as i64;
                later: "read.mode", "reject.reason", "wait.reader_snapshot_ns", "wait.mailbox_ns",
                "wait.quorum_ns", "wait.apply_ns", "wait.snapshot_ns", "wait.engine_ns", "engine.thread",
                "engine.block_reads", "engine.block_read_ns", "engine.tombstones", "engine.keys",
                "snapshot.applied_index", "lease.remaining_ns", "read.batch_age_ns", "read.index_only",
                "otel.status_code", "error.type", "error"
            )
        };
        if matches!(read, ReadCommand::ReadIndex) {
            span.record("read.index_only", true);
        }

        // The span is entered only once for a local read, which takes a few microseconds in total.
        let entered = span.enter();
        let callback = Self::box_new_cb(ctx.header.region_id);
        let rejection = self.exec_snapshot(ctx, read, callback, slot);
        if let Some(rejection) = rejection {
            record_reject(&span, rejection);
            poll_response(slot);
        }
        if let ResponseSlot::Ready(response) = slot {
            if let Some(key) = key {
                self.get_from_snapshot(&span, response, key);
            }
            let reader = if rejection.is_none() || key.is_some() { "caller" } else { "raft" };
            record_outcome(&self.tracer, &span, response, reader, attempt);
        }
        drop(entered);
        SubmittedRead { span, reject: rejection.map(|rejection| rejection.reason), attempt }
    }

    /// Asks for a snapshot within a span of the caller, which records the outcome itself.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn submit_within(
        &self,
        span: &tracing::Span,
        ctx: &SnapContext,
    ) -> ResponseSlot<E::Snapshot> {
        let _scope = self.tracer.scope();
        let _entered = span.enter();

        let mut slot = ResponseSlot::Empty;
        let callback = Self::box_new_cb(ctx.header.region_id);
        if let Some(rejection) = self.exec_snapshot(ctx, ReadCommand::Snap, callback, &mut slot) {
            record_reject(span, rejection);
            poll_response(&mut slot);
        }
        slot
    }

    /// Waits for the response to a redirected read, and records it. A local read does not create this future.
    async fn wait(
        &self,
        ctx: &SnapContext,
        read: &SubmittedRead,
        receiver: &mut oneshot::Receiver<ReadResponse<E::Snapshot>>,
    ) -> ReadResponse<E::Snapshot> {
        let response = self.receive(ctx, read, receiver).await;
        Self::record_response(&self.tracer, &read.span, &response, read.attempt);
        response
    }

    /// Waits for the response to a redirected read, until its deadline.
    async fn receive(
        &self,
        ctx: &SnapContext,
        read: &SubmittedRead,
        receiver: &mut oneshot::Receiver<ReadResponse<E::Snapshot>>,
    ) -> ReadResponse<E::Snapshot> {
        let (region, deadline) = (ctx.header.region_id, self.deadline(ctx));
        let cancellation = Cancellation::watch(&read.span);
        let response = match tokio::time::timeout(deadline, receiver).await {
            Err(_) => ReadResponse::error(deadline_exceeded(region, deadline), 0),
            Ok(Err(_)) => ReadResponse::error(Error::Stopped(region), 0),
            Ok(Ok(response)) => response,
        };
        cancellation.disarm();
        response
    }

    /// The timeout of a request.
    fn deadline(&self, ctx: &SnapContext) -> Duration {
        ctx.deadline.unwrap_or(self.router.config().deadline)
    }

    /// Second half of a redirected read: records its response.
    #[doc(hidden)]
    pub fn record_response(
        tracer: &Tracer,
        span: &tracing::Span,
        response: &ReadResponse<E::Snapshot>,
        attempt: Attempt,
    ) {
        // Entered again because a span ends at its last exit.
        span.in_scope(|| record_outcome(tracer, span, response, "raft", attempt));
    }

    /// Scans the snapshot in a response, on this thread and inside the read's span.
    #[doc(hidden)]
    pub fn scan_response(
        &self,
        span: &tracing::Span,
        response: ReadResponse<E::Snapshot>,
        range: &ScanRange,
    ) -> ReadResponse<E::Snapshot> {
        let ReadResponse { result, term, mode, mut waits, snapshot, trace } = response;
        let result = match result {
            Ok(ReadValue::Snapshot(snapshot)) => span.in_scope(|| {
                let clock = self.router.clock().as_ref();
                let (found, took, usage) = snapshot.scan_measured(range, clock);
                (waits.engine, waits.usage) = (took, usage);
                record_engine(span, &waits, "caller");
                if let Err(error) = &found {
                    record_error(span, error);
                }
                found.map(ReadValue::Pairs)
            }),
            other => other,
        };
        ReadResponse { result, term, mode, waits, snapshot, trace }
    }

    /// The response to a read that timed out.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn timeout_response(region: RegionId, deadline: Duration) -> ReadResponse<E::Snapshot> {
        ReadResponse::error(deadline_exceeded(region, deadline), 0)
    }

    /// Creates the read callback. TiKV boxes it, hence the name.
    fn box_new_cb(region: RegionId) -> Callback<E::Snapshot> {
        let _span = enter_function!("box_new_cb", "RaftKV", "RaftKv::box_new_cb");
        Callback::local_read(region, Self::store_callback)
    }

    /// Hands the response to the caller. It stays in the caller's slot, or wakes the waiting
    /// future.
    fn callback(reply_to: ReplyTo<E::Snapshot>, slot: &mut ResponseSlot<E::Snapshot>) {
        let _span = enter_function!("callback", "RaftKV", "RaftKv::callback");
        reply_to.take(slot);
    }

    /// Submits the read. The callback receives exactly one response.
    fn exec_snapshot(
        &self,
        ctx: &SnapContext,
        read: ReadCommand,
        callback: Callback<E::Snapshot>,
        slot: &mut ResponseSlot<E::Snapshot>,
    ) -> Option<LocalRejection> {
        let _span = enter_function!("exec_snapshot", "RaftKV", "RaftKv::exec_snapshot");
        let request = &RaftCmdRequest { header: ctx.header.clone(), body: Body::Read(read) };
        let (read_id, deadline) = (ctx.read_id.as_ref(), Some(self.deadline(ctx)));
        self.router.read(LocalRead { request, read_id, slot, callback, deadline })
    }

    /// The callback that `box_new_cb` created. It runs on the thread that produces the response.
    fn store_callback(reply_to: ReplyTo<E::Snapshot>, slot: &mut ResponseSlot<E::Snapshot>) {
        let _span = enter_function!("Callback::Read", "RaftKV", "Callback::Read");
        data!(from = "RaftKv::box_new_cb");
        if let ResponseSlot::Ready(response) = slot {
            Self::on_read_result(response);
        }
        Self::callback(reply_to, slot);
    }

    /// Binds a snapshot to its term. That is the term that served it (rule T8).
    fn on_read_result(response: &mut ReadResponse<E::Snapshot>) {
        let _span = enter_function!("on_read_result", "RaftKV", "RaftKv::on_read_result");
        let term = response.term;
        if let Some(ReadValue::Snapshot(snapshot)) = Self::check_raft_cmd_response(response) {
            snapshot.bind_term(term);
        }
    }

    /// The value in a response, or `None` for an error.
    fn check_raft_cmd_response(
        response: &mut ReadResponse<E::Snapshot>,
    ) -> Option<&mut ReadValue<E::Snapshot>> {
        let _span =
            enter_function!("check_raft_cmd_response", "RaftKV", "RaftKv::check_raft_cmd_response");
        response.result.as_mut().ok()
    }

    /// Writes keys of one region atomically. Returns the log index once the entry is applied.
    ///
    /// # Errors
    /// Any [`Error`]. If [`Error::is_undetermined`], the write may still have taken effect.
    pub async fn write(&self, ctx: SnapContext, mutations: Vec<Mutation>) -> Result<u64, Error> {
        let written = self.async_write(ctx, Body::Write(mutations), Attempt::Only).await;
        written.map_err(|failed| failed.error)
    }

    /// Proposes an admin command. Returns the log index once the entry is applied.
    ///
    /// # Errors
    /// Those of [`RaftKv::write`].
    pub async fn admin(&self, ctx: SnapContext, command: AdminCommand) -> Result<u64, Error> {
        let applied = self.async_write(ctx, Body::Admin(command), Attempt::Only).await;
        applied.map_err(|failed| failed.error)
    }

    /// Starts a leader transfer to `to`. Success does not mean that the transfer has completed.
    ///
    /// # Errors
    /// Those of [`RaftKv::write`].
    pub async fn transfer_leader(&self, ctx: SnapContext, to: PeerId) -> Result<(), Error> {
        let started = self.async_write(ctx, Body::TransferLeader(to), Attempt::Only).await;
        started.map(drop).map_err(|failed| failed.error)
    }

    /// Submits a write or admin command and waits for it, as one attempt of a caller that may retry.
    pub(crate) async fn async_write(
        &self,
        ctx: SnapContext,
        body: Body,
        attempt: Attempt,
    ) -> Result<u64, FailedAttempt> {
        let (region, deadline) = (ctx.header.region_id, self.deadline(&ctx));
        let request = RaftCmdRequest { header: ctx.header, body };
        let (span, receiver) = self.submit_write(request, deadline, attempt);

        let cancellation = Cancellation::watch(&span);
        let failed = |error| WriteResponse { result: Err(error), trace: None };
        let response = match tokio::time::timeout(deadline, receiver).await {
            Err(_) => failed(deadline_exceeded(region, deadline)),
            Ok(Err(_)) => failed(Error::Stopped(region)),
            Ok(Ok(response)) => response,
        };
        cancellation.disarm();

        record_write(&self.tracer, &span, &response, attempt);
        response.result.map_err(|error| FailedAttempt { error, span })
    }

    /// First half of a write or admin command: submits it, and returns its span and the channel of its
    /// response.
    #[doc(hidden)]
    pub fn submit_write(
        &self,
        request: RaftCmdRequest,
        deadline: Duration,
        attempt: Attempt,
    ) -> (tracing::Span, oneshot::Receiver<WriteResponse>) {
        let _scope = self.tracer.scope();
        let (store, region) = (Some(self.router.store_id()), Some(request.header.region_id));
        let span = match &request.body {
            _ if attempt == Attempt::Retry => attempt_span(store, region),
            Body::Write(mutations) => write_span(store, region, Some(mutations.len())),
            _ => write_span(store, region, None),
        };

        let (callback, receiver) = Callback::write(request.header.region_id);
        span.in_scope(|| self.router.send(request, callback, Some(self.now() + deadline)));
        (span, receiver)
    }

    /// Starts a batch of reads that share an engine snapshot. End it with [`RaftKv::end_batch`].
    pub fn begin_batch(&self) -> ThreadReadId {
        ThreadReadId::new(self.router.clock().as_ref())
    }

    /// Releases the snapshot of the last batch.
    pub fn end_batch(&self) {
        self.router.reader().release_snapshot_cache();
    }

    /// Counts of local read rejections, by reason.
    pub fn rejects(&self) -> &RejectCounters {
        self.router.rejects()
    }

    /// The current time on this store's clock.
    pub fn now(&self) -> Instant {
        self.router.clock().monotonic_raw_now()
    }
}

/// Converts a response to the caller's result; `pick` extracts the requested value.
#[inline]
fn into_answer<S, T>(
    slot: ResponseSlot<S>,
    reject: Option<RejectReason>,
    ctx: &SnapContext,
    pick: impl FnOnce(ReadValue<S>) -> Option<T>,
) -> Result<Answer<T>, Error> {
    let region = ctx.header.region_id;
    let ResponseSlot::Ready(ReadResponse { result, term, mode, waits, .. }) = slot else {
        return Err(Error::Stopped(region));
    };
    // A response always matches its command. If a bug breaks that, fail instead of panicking.
    let reason = "the response does not match the command";
    let value = pick(result?).ok_or(Error::StaleCommand { region, reason })?;
    Ok(Answer { value, term, mode: mode.unwrap_or(ReadMode::ReadIndex), waits, reject })
}

/// Moves the response into the slot if a redirected read has already completed.
#[cold]
fn poll_response<S>(slot: &mut ResponseSlot<S>) {
    if let ResponseSlot::Pending(receiver) = slot
        && let Ok(response) = receiver.try_recv()
    {
        *slot = ResponseSlot::Ready(response);
    }
}

fn deadline_exceeded(region: RegionId, deadline: Duration) -> Error {
    let waited_ms = u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX);
    Error::DeadlineExceeded { region, waited_ms }
}
