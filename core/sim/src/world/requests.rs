//! Submits requests to simulated stores through `RaftKv`, and tracks their results.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use raftlens_core::internal::{
    Attempt, ResponseSlot, SubmittedRead, record_error, unsent_read_span,
};
use raftlens_core::{
    AdminCommand, Body, Clock as _, Error, Mutation, PeerChangeKind, PeerId, RaftCmdRequest,
    RaftKv, ReadCommand, ReadFrom, ReadMode, Region, RegionId, RequestHeader, SnapContext, StoreId,
    ThreadReadId,
};

use crate::clock::whole_ns;
use crate::disk::Disk;
use crate::history::{Op, OpKind};
use crate::world::World;
use crate::world::calls::CallRequest;
use crate::world::queue::Event;
use crate::world::waiting::{WaitingAnswer, WaitingReceiver};

/// The ID of a request, in submission order starting at 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub u64);

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "op{}", self.0)
    }
}

impl fmt::Debug for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The requested type of a read. The store chooses the [`ReadMode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AskRead {
    /// A leader read, using the lease if possible (modes 1 to 5).
    Leader,
    /// A scan of the whole region, otherwise like [`AskRead::Leader`]. The result is the value of
    /// the key.
    Scan,
    /// A leader read with `read_quorum` (mode 6).
    Quorum,
    /// A replica read on the node's peer (modes 7, 8, 12).
    Replica,
    /// An index-only read (mode 13). The value is then read on the node `consumer`, once it has
    /// applied that index.
    Index {
        /// The node that reads the value.
        consumer: u64,
    },
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpResult {
    /// No response yet.
    Pending,
    /// A successful read.
    Value {
        /// The value; `None` if the key is absent.
        value: Option<Vec<u8>>,
        /// The path that served the read.
        mode: ReadMode,
        /// The term of the serving peer.
        term: u64,
    },
    /// The write was applied.
    Written,
    /// The request failed.
    Failed(Error),
    /// The client stopped waiting.
    GivenUp,
}

/// The operation of a request.
#[derive(Clone, Debug)]
pub(crate) enum RequestBody {
    Write(Vec<u8>),
    Read(AskRead),
    Transfer(PeerId),
    Admin(Box<AdminCommand>),
}

impl RequestBody {
    pub(super) fn is_scan(&self) -> bool {
        matches!(self, RequestBody::Read(AskRead::Scan))
    }
}

/// A request and its state.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) node: u64,
    pub(crate) region: u64,
    pub(crate) key: Vec<u8>,
    pub(crate) what: RequestBody,
    /// The client; `None` for a script.
    pub(crate) client: Option<usize>,
    /// The reader thread that a script chose. A client uses its own.
    pub(crate) reader: Option<usize>,
    /// The read's batch, and whether it is the last read in it.
    pub(crate) batch: Option<(ThreadReadId, bool)>,
    /// Set for a read with retries, a read pool or a timestamp. `node` is then that of its last attempt.
    pub(crate) call: Option<Box<CallRequest>>,
    /// The index of the load whose client waits for the response.
    pub(crate) awaited_by: Option<usize>,
    /// The timeout; `None` for the store's default.
    pub(crate) deadline: Option<Duration>,
    /// The client's view of the region, from the time of the request or earlier.
    pub(crate) as_known: Option<Arc<Region>>,
    /// The version of that view, if the client chose a former one.
    pub(crate) old_version: Option<u64>,
    /// When it was created, in nanoseconds of true time.
    pub(crate) invoked_ns: u64,
    /// Whether it is in the recording.
    pub(crate) is_recorded: bool,
    /// Whether its node was running when it was submitted.
    pub(crate) was_reached: bool,
    /// The node's incarnation when it received the request.
    pub(crate) incarnation: u32,
    pub(crate) history: Option<usize>,
    /// The index that the consumer of an index-only read must apply.
    pub(crate) index: u64,
    pub(crate) result: OpResult,
}

impl Request {
    /// A script request outside any batch.
    pub(crate) fn new(node: u64, region: u64, key: &[u8], what: RequestBody) -> Self {
        Request {
            node,
            region,
            key: key.to_vec(),
            what,
            client: None,
            reader: None,
            batch: None,
            call: None,
            awaited_by: None,
            deadline: None,
            as_known: None,
            old_version: None,
            invoked_ns: 0,
            is_recorded: false,
            was_reached: true,
            incarnation: 0,
            history: None,
            index: 0,
            result: OpResult::Pending,
        }
    }

    /// The timestamp of a stale read, in nanoseconds of true time.
    pub(crate) fn read_ts(&self) -> Option<u64> {
        self.call.as_ref()?.record.read_ts
    }

    /// Whether it is a follower read, as asked for or because its leader is busy.
    pub(crate) fn is_replica_read(&self) -> bool {
        matches!(self.what, RequestBody::Read(AskRead::Replica))
            || self.call.as_ref().is_some_and(|call| call.avoids_leader)
    }

    /// Makes a call begin with the request's own node and view of the region.
    pub(crate) fn bypass_region_cache(&mut self) {
        if let Some(call) = &mut self.call {
            call.is_for_leader = false;
        }
    }

    /// Whether the store has yet to respond. It does so even if the client has given up.
    pub(crate) fn awaits_response(&self) -> bool {
        matches!(self.result, OpResult::Pending | OpResult::GivenUp)
    }

    /// Starts the span of a read that reaches no store, as `Client` does.
    fn unsent_span(&self) -> tracing::Span {
        let (store, region) = (Some(StoreId(self.node)), Some(RegionId(self.region)));
        let from = match self.what {
            RequestBody::Read(AskRead::Leader | AskRead::Scan) => ReadFrom::Leader,
            RequestBody::Read(AskRead::Quorum) => ReadFrom::LeaderQuorum,
            RequestBody::Read(_) => ReadFrom::Replica(StoreId(self.node)),
            _ => return tracing::Span::none(),
        };
        unsent_read_span(store, region, from)
    }

    /// The request header, addressed to the region's peer on the target node if there is one.
    pub(crate) fn header(&self) -> Option<RequestHeader> {
        let mut header = header(self.as_known.as_ref()?, self.node)?;
        if let RequestBody::Read(ask) = self.what {
            header.read_quorum = ask == AskRead::Quorum;
            header.replica_read = self.is_replica_read() || matches!(ask, AskRead::Index { .. });
        }
        Some(header)
    }
}

impl World {
    /// Registers a request that is submitted now, or later as part of a batch.
    pub(crate) fn new_request(&mut self, mut request: Request) -> OpId {
        let client = request.client.map_or(u64::MAX, |client| client as u64);
        request.invoked_ns = self.now_ns();
        if request.as_known.is_none() {
            // Fix range and epoch together, so that a delayed request keeps its original view.
            let known = self.known_region(request.region);
            request.as_known = known.cloned();
        }
        let kind = match &request.what {
            RequestBody::Write(value) => Some(OpKind::Write(value.clone())),
            RequestBody::Read(_) => Some(OpKind::Read(None)),
            RequestBody::Transfer(_) | RequestBody::Admin(_) => None,
        };
        if let Some(kind) = kind {
            let (key, invoked_ns) = (request.key.clone(), request.invoked_ns);
            request.history = Some(self.history.len());
            self.history.push(Some(Op { client, key, kind, invoked_ns, returned_ns: None }));
        }
        self.requests.push(request);
        OpId(self.requests.len() as u64)
    }

    /// Adds a read to a batch.
    pub(crate) fn set_batch(&mut self, op: OpId, id: ThreadReadId, is_last: bool) {
        self.request_mut(op).batch = Some((id, is_last));
    }

    pub(crate) fn request(&self, op: OpId) -> &Request {
        &self.requests[op.0 as usize - 1]
    }

    pub(crate) fn request_mut(&mut self, op: OpId) -> &mut Request {
        &mut self.requests[op.0 as usize - 1]
    }

    /// Submits a request to its node now.
    pub(crate) fn submit(&mut self, op: OpId) {
        let (node, is_read) = {
            let request = self.request(op);
            if !request.awaits_response() {
                return;
            }
            (request.node, matches!(request.what, RequestBody::Read(_)))
        };
        if !std::mem::replace(&mut self.request_mut(op).is_recorded, true) {
            self.record_request(op);
        }
        if self.request(op).call.is_some() {
            return self.start_call(op);
        }
        if is_read && self.node(node).paused_reader > 0 {
            return self.node_mut(node).waiting_reads.push(op);
        }
        if self.pauses_mid_read(op) {
            return;
        }
        self.await_one_answer(op);
        self.note_request(op);
        self.request_mut(op).was_reached = self.node(node).running.is_some();
        self.hand_over(op);
        if let Some(span) = self.request(op).deadline.filter(|_| is_read) {
            let at_ns = self.now_ns() + whole_ns(span);
            self.queue.push(at_ns, Event::TimeOut { op });
        }
        self.wake(node);
        self.take_answers();
    }

    /// Registers a request with the oracle that expects exactly one response.
    pub(crate) fn await_one_answer(&mut self, op: OpId) {
        self.oracles.one_answer.asked(op, self.now_ns() + self.answer_max_ns());
        let incarnation = self.node(self.request(op).node).incarnation;
        self.request_mut(op).incarnation = incarnation;
    }

    /// Tracks the response channel of a submitted request.
    pub(crate) fn wait_for(&mut self, op: OpId, receiver: WaitingReceiver) {
        self.waiting.add(op, receiver);
        self.wake(self.request(op).node);
        self.take_answers();
    }

    fn hand_over(&mut self, op: OpId) {
        if let RequestBody::Admin(admin) = &self.request(op).what
            && let AdminCommand::ChangePeers(change) = admin.as_ref()
        {
            let removed =
                change.changes.iter().filter(|change| change.kind() == PeerChangeKind::Remove);
            self.dismissed.extend(removed.map(|change| change.peer.id).collect::<Vec<_>>());
        }
        self.note_resized(op);
        let request = self.request(op);
        let (node, region) = (request.node, RegionId(request.region));
        // Each operation is one trace, rooted at its client.
        let span = tracing::info_span!(
            parent: None, "operation", owner = "client", code.function.name = "World::hand_over",
            sim.op = op.0, raft.store_id = node, raft.region_id = region.0
        )
        .entered();
        let ((receiver, sent_at), blocked_until) = self.on_reader_thread(node, |world| {
            let receiver = world.send(world.request(op));
            drop(span);
            (receiver, world.node(node).clock.monotonic_raw_now())
        });

        if matches!(receiver, WaitingReceiver::Read(..)) {
            self.note_routed(op, sent_at);
        }
        if let (WaitingReceiver::Read(..), Some(at_ns)) = (&receiver, blocked_until) {
            self.delay_route(op, at_ns);
        }
        self.waiting.add(op, receiver);
    }

    fn send(&self, request: &Request) -> WaitingReceiver {
        let running = &self.node(request.node).running;
        if let (Some(running), Some(command)) = (running, self.command(request)) {
            let thread = request.client.or(request.reader).map_or(0, |client| client + 1);
            return self.enter(&running.handles[thread], request, command);
        }

        // The node is down or has no peer of the region, so no store sees the request.
        let region = RegionId(request.region);
        let error = match running {
            Some(_) => Error::RegionNotFound(region),
            None => Error::Stopped(region),
        };
        record_error(&request.unsent_span(), &error);

        let answer =
            WaitingAnswer { result: Err(Error::RegionNotFound(region)), term: 0, mode: None };
        WaitingReceiver::immediate(answer, self.now_ns())
    }

    fn enter(
        &self,
        reader: &RaftKv<Disk>,
        request: &Request,
        command: RaftCmdRequest,
    ) -> WaitingReceiver {
        let deadline = request.deadline.unwrap_or(self.config.core.deadline);
        match &request.what {
            RequestBody::Read(_) => {
                let read_id = request.batch.as_ref().map(|(id, _)| id.clone());
                let RaftCmdRequest { header, body: Body::Read(read) } = command else {
                    return WaitingReceiver::immediate(WaitingAnswer::default(), 0);
                };
                let context = SnapContext { header, read_id, deadline: Some(deadline) };
                let mut place = ResponseSlot::Empty;
                let SubmittedRead { span, .. } =
                    reader.submit(&context, read, None, Attempt::Only, &mut place);
                if let Some((_, true)) = request.batch {
                    reader.end_batch();
                }
                match place {
                    ResponseSlot::Ready(response) => {
                        let answer = self.read_snapshot(request, response, &span);
                        WaitingReceiver::Answered(Box::new(answer), self.now_ns(), span)
                    }
                    ResponseSlot::Pending(receiver) => WaitingReceiver::Read(receiver, span),
                    // A dropped callback responds, so this one was leaked.
                    ResponseSlot::Empty => {
                        WaitingReceiver::immediate(WaitingAnswer::default(), self.now_ns())
                    }
                }
            }
            RequestBody::Write(_) | RequestBody::Transfer(_) | RequestBody::Admin(_) => {
                let (span, receiver) = reader.submit_write(command, deadline, Attempt::Only);
                WaitingReceiver::Write(receiver, span)
            }
        }
    }

    pub(crate) fn command(&self, request: &Request) -> Option<RaftCmdRequest> {
        let header = request.header()?;
        let body = match &request.what {
            RequestBody::Write(value) => {
                let mutation = Mutation { key: request.key.clone(), value: Some(value.clone()) };
                Body::Write(vec![mutation])
            }
            RequestBody::Transfer(to) => Body::TransferLeader(*to),
            RequestBody::Admin(admin) => Body::Admin(admin.as_ref().clone()),
            RequestBody::Read(ask) => Body::Read(match ask {
                AskRead::Index { .. } => ReadCommand::ReadIndex,
                // Exercise both gets and snapshots.
                _ if request.batch.is_some() => ReadCommand::Snap,
                AskRead::Scan => ReadCommand::Snap,
                // A get on the Raft thread takes no snapshot. `Client` asks for one, as TiKV does.
                _ if self.routed_read_cost(request.node).snapshot_ns > 0 => ReadCommand::Snap,
                AskRead::Leader | AskRead::Quorum | AskRead::Replica => {
                    ReadCommand::Get { key: request.key.clone() }
                }
            }),
        };
        Some(RaftCmdRequest { header, body })
    }
}

/// The header of a request to the peer of `region` on `node`.
pub(crate) fn header(region: &Region, node: u64) -> Option<RequestHeader> {
    let peer = region.peer_on(StoreId(node))?;
    Some(RequestHeader {
        region_id: region.region_id(),
        peer_id: peer.peer_id(),
        store_id: peer.store(),
        epoch: region.epoch,
        ..RequestHeader::default()
    })
}
