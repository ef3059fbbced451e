//! One attempt of a call on its store: it takes a snapshot, and then reads the engine.
//!
//! Both steps need a thread of the read pool. As in TiKV, an attempt holds none while it waits for the
//! Raft thread, so it may have to queue twice.

use std::sync::Arc;

use raftlens_core::engine::Engine as _;
use raftlens_core::internal::{ResponseSlot, check_region_epoch};
use raftlens_core::{
    Clock as _, Error, PeerId, RaftKv, ReadMode, ReadResponse, ReadValue, ReadWaits, RegionId,
    RegionSnapshot, ScanRange, SnapContext, SnapshotFacts, TraceContext,
};

use super::CallEvent;
use super::client::Call;
use super::read_pool::{QueueWait, ReadPoolWork};
use crate::clock::whole_ns;
use crate::disk::{Disk, DiskSnapshot};
use crate::world::World;
use crate::world::node::PollStage;
use crate::world::requests::OpId;
use crate::world::waiting::{Response, WaitingReceiver};

/// The time for each key of `keys=`, in nanoseconds. It is round, so that a script can state a duration.
const KEY_NS: u64 = 1_000;

/// From this attempt on, a follower's refusal leaves no spans. A read repeats that up to 300 times while no
/// store leads, which would exceed the memory of the analysis.
const FIRST_UNRECORDED_ATTEMPT: usize = 4;

/// Where a call is.
#[derive(Debug)]
pub(super) enum Phase {
    /// Between two attempts.
    AtClient,
    /// The same, and the client has yet to ask PD for the region.
    AsksPd,
    /// In the queue of a read pool; for the second time if it has the response of the Raft thread.
    Queued(QueueWait, Option<Box<ReadResponse<DiskSnapshot>>>),
    /// With the Raft thread.
    AwaitsSnapshot,
    /// On a thread, which has this result when its task ends.
    Working(Result<Served, Error>),
}

/// The result of a successful attempt.
#[derive(Debug)]
pub(super) struct Served {
    /// The newest value that the store had.
    pub(super) value: Option<Vec<u8>>,
    /// The mode of the store. [`ReadMode`] has none for a stale read, which has that of a local one.
    pub(super) mode: ReadMode,
    pub(super) is_stale: bool,
    pub(super) term: u64,
    pub(super) waits: ReadWaits,
    /// `None` for a stale read, which may miss any write.
    pub(super) snapshot: Option<SnapshotFacts>,
    /// The span that responded on the Raft thread.
    pub(super) trace: Option<TraceContext>,
}

/// The outcome of a task.
#[expect(clippy::large_enum_variant, reason = "it is matched at once, and never stored")]
enum AttemptProgress {
    Done(Result<Served, Error>),
    Routed(WaitingReceiver),
}

impl World {
    /// Hands an attempt to its store.
    pub(super) fn arrive(&mut self, op: OpId) {
        let is_late = |call: &Call| call.attempt >= FIRST_UNRECORDED_ATTEMPT;
        if self.calls.open.get(&op).is_some_and(is_late)
            && let Some(error) = self.refusal_of_follower(op)
        {
            return self.end_attempt(op, Err(error));
        }

        let request = &self.requests[op.0 as usize - 1];
        let (node, region) = (request.node, RegionId(request.region));
        let Some(call) = self.calls.open.get_mut(&op) else { return };
        call.spans.start_attempt(request, call.attempt);

        let attempt = call.attempt;
        if !self.is_running(node) {
            return self.end_attempt(op, Err(Error::Stopped(region)));
        }
        self.enqueue(op, None);

        if self.calls.open.get(&op).is_some_and(|call| call.attempt == attempt) {
            let timeout_ns = whole_ns(self.config.core.deadline);
            self.schedule_call(timeout_ns, CallEvent::TimeOut { op, attempt });
        }
    }

    /// Returns the error with which an idle follower would at once refuse a read for the leader.
    fn refusal_of_follower(&self, op: OpId) -> Option<Error> {
        let request = self.request(op);
        let (node, region) = (self.node(request.node), RegionId(request.region));
        let running = node.running.as_ref()?;
        let peer = &running.fsms.get(&region)?.peer;

        let is_idle = node.paused_raft + node.paused_reader == 0
            && matches!(running.stage, PollStage::Idle | PollStage::Planned)
            && running.read_pool.is_idle();
        if !is_idle || peer.is_leader() || peer.hibernation.is_asleep() || self.is_replica_read(op)
        {
            return None;
        }

        let leader = peer.region().peer(PeerId(peer.raft_group.raft.leader_id)).copied();
        Some(Error::NotLeader { region, leader })
    }

    /// Runs the task of an attempt on a thread. Returns what occupies the thread, and until when.
    pub(super) fn run_task(
        &mut self,
        op: OpId,
        response: Option<Box<ReadResponse<DiskSnapshot>>>,
    ) -> Option<(ReadPoolWork, u64)> {
        let node = self.request(op).node;
        let call = self.calls.open.get(&op)?;
        let span = call.spans.attempt().clone();
        let stale_ts = self.request(op).read_ts().filter(|_| call.attempt == 0);

        let checked = stale_ts.map(|read_ts| self.check_stale_read(op, read_ts, &span));
        let (progress, until_ns) = self.on_reader_thread(node, |world| match (response, checked) {
            (Some(response), _) => AttemptProgress::Done(world.read_engine(op, *response, false)),
            (None, Some(checked)) => {
                AttemptProgress::Done(checked.and_then(|()| world.read_without_raft(op)))
            }
            (None, None) => world.ask_for_snapshot(op, &span),
        });

        let task_ns = until_ns.map_or(0, |until_ns| until_ns - self.now_ns());
        let mut work = ReadPoolWork::Snapshots;
        let phase = match progress {
            AttemptProgress::Done(result) => {
                work = result
                    .as_ref()
                    .map_or(ReadPoolWork::Gets, |served| ReadPoolWork::of(&served.waits, task_ns));
                Phase::Working(result)
            }
            AttemptProgress::Routed(receiver) => {
                if let Some(at_ns) = until_ns {
                    self.delay_route(op, at_ns);
                }
                self.waiting.add(op, receiver);
                Phase::AwaitsSnapshot
            }
        };
        self.calls.open.get_mut(&op)?.phase = phase;
        self.wake(node);
        Some((work, until_ns?))
    }

    /// Responds to the client, if the task that has ended was the last of its attempt.
    pub(super) fn end_task(&mut self, node: u64, op: OpId) {
        if self.request(op).node != node {
            return;
        }

        let Some(call) = self.calls.open.get_mut(&op) else { return };
        match std::mem::replace(&mut call.phase, Phase::AtClient) {
            Phase::Working(result) => self.end_attempt(op, result),
            other => call.phase = other,
        }
    }

    /// Continues an attempt with the response of the Raft thread.
    pub(crate) fn receive_snapshot(&mut self, op: OpId, response: Response) {
        let request = self.request(op);
        let error = match response {
            Response::Read(response, _) if response.result.is_err() => response.result.err(),
            Response::Read(response, _) if self.is_running(request.node) => {
                return self.enqueue(op, Some(response));
            }
            Response::Read(..) => None,
            Response::Recorded(answer) => answer.result.err(),
        };
        let stopped = Error::Stopped(RegionId(request.region));
        self.end_attempt(op, Err(error.unwrap_or(stopped)));
    }

    /// Fails an attempt that is still waiting. One that has begun to read the engine may finish.
    pub(super) fn time_out_attempt(&mut self, op: OpId, attempt: usize) {
        let Some(call) = self.calls.open.get(&op).filter(|call| call.attempt == attempt) else {
            return;
        };
        match call.phase {
            Phase::Queued(..) => {}
            Phase::AwaitsSnapshot => drop(self.waiting.take(op)),
            Phase::AtClient | Phase::AsksPd | Phase::Working(_) => return,
        }

        let region = RegionId(self.request(op).region);
        let response = RaftKv::<Disk>::timeout_response(region, self.config.core.deadline);
        if let Err(error) = response.result {
            self.end_attempt(op, Err(error));
        }
    }

    /// Fails the attempts in the read pool of a store that has stopped. Its callbacks fail the others.
    pub(crate) fn fail_attempts_on(&mut self, node: u64) {
        let in_pool = self.calls.open.iter().filter(|(op, call)| {
            self.request(**op).node == node
                && matches!(call.phase, Phase::Queued(..) | Phase::Working(_))
        });
        for op in Vec::from_iter(in_pool.map(|(op, _)| *op)) {
            let region = RegionId(self.request(op).region);
            self.end_attempt(op, Err(Error::Stopped(region)));
        }
    }

    fn ask_for_snapshot(&self, op: OpId, span: &tracing::Span) -> AttemptProgress {
        let request = self.request(op);
        let region = RegionId(request.region);
        let (Some(running), Some(header)) = (&self.node(request.node).running, request.header())
        else {
            return AttemptProgress::Done(Err(Error::RegionNotFound(region)));
        };

        let context = SnapContext { header, ..SnapContext::default() };
        let reader = &running.handles[request.reader.map_or(0, |client| client + 1)];
        match reader.submit_within(span, &context) {
            ResponseSlot::Ready(response) => {
                AttemptProgress::Done(self.read_engine(op, response, false))
            }
            ResponseSlot::Pending(receiver) => {
                AttemptProgress::Routed(WaitingReceiver::Read(receiver, tracing::Span::none()))
            }
            ResponseSlot::Empty => AttemptProgress::Done(Err(Error::Stopped(region))),
        }
    }

    /// Checks that the peer on a request's node has its key, and all writes before `read_ts`.
    fn check_stale_read(
        &mut self,
        op: OpId,
        read_ts: u64,
        span: &tracing::Span,
    ) -> Result<(), Error> {
        let request = self.request(op);
        let (node, id) = (request.node, RegionId(request.region));
        let (Some(region), Some(header)) = (self.region_on(node, id.0), request.header()) else {
            return Err(Error::RegionNotFound(id));
        };

        check_region_epoch(&header, &region)?;
        if region.is_in_flashback {
            return Err(Error::FlashbackInProgress(id));
        }
        self.check_safe_ts(node, id, read_ts, span)
    }

    /// Serves a stale read from whatever its peer has applied.
    fn read_without_raft(&self, op: OpId) -> Result<Served, Error> {
        let request = self.request(op);
        let region = self.region_on(request.node, request.region);
        let region = region.ok_or(Error::RegionNotFound(RegionId(request.region)))?;

        let node = self.node(request.node);
        let before = node.clock.monotonic_raw_now();
        let snapshot = RegionSnapshot::new(node.disk.snapshot(), Arc::new(region));
        let took = node.clock.monotonic_raw_now().saturating_since(before);

        let response = ReadResponse {
            result: Ok(ReadValue::Snapshot(snapshot)),
            term: self.replica(request.node, request.region).map_or(0, |peer| peer.term),
            mode: Some(ReadMode::LeaseLocal),
            waits: ReadWaits { snapshot: took, ..ReadWaits::default() },
            snapshot: None,
            trace: None,
        };
        self.read_engine(op, response, true)
    }

    /// Reads the key from the snapshot in a response, which blocks the thread for the injected costs.
    fn read_engine(
        &self,
        op: OpId,
        response: ReadResponse<DiskSnapshot>,
        is_stale: bool,
    ) -> Result<Served, Error> {
        let request = self.request(op);
        let ReadResponse { result, term, mode, mut waits, snapshot: facts, trace } = response;
        let ReadValue::Snapshot(snapshot) = result? else {
            return Err(Error::Stopped(RegionId(request.region)));
        };

        let clock = self.node(request.node).clock.as_ref();
        let before = clock.monotonic_raw_now();
        let keys = request.call.as_ref().map_or(0, |call| u64::from(call.options.keys));
        self.truth.block(keys * KEY_NS);

        let value = if request.what.is_scan() {
            let (pairs, _, usage) = snapshot.scan_measured(&ScanRange::all(), clock);
            waits.usage = usage;
            waits.usage.keys = usage.keys.max(Some(keys));
            pairs?.into_iter().find(|(key, _)| *key == request.key).map(|(_, value)| value)
        } else {
            let (value, _, usage) = snapshot.get_measured(&request.key, clock);
            waits.usage = usage;
            value?
        };
        waits.engine = clock.monotonic_raw_now().saturating_since(before);

        let mode = mode.unwrap_or(ReadMode::ReadIndex);
        Ok(Served { value, mode, is_stale, term, waits, snapshot: facts, trace })
    }
}
