//! Responses, and the callback that delivers exactly one response per request.
//!
//! A callback that is dropped without being invoked responds with an error (rule N2), so a lost
//! read fails instead of hanging.

use std::fmt;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::clock::Instant;
use crate::engine::EngineUsage;
use crate::error::Error;
use crate::ids::RegionId;
use crate::request::RaftCmdRequest;
use crate::request::region_snapshot::{KeyValue, RegionSnapshot};
use crate::trace::context::TraceContext;
use crate::trace::spans::enter_function;

/// The path that served a read. The mode numbers are those of core/READ_PATH.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ReadMode {
    /// Mode 1: lease read on the caller's thread.
    LeaseLocal,
    /// Mode 2: like mode 1, reusing the snapshot of an earlier read in the batch.
    LeaseShared,
    /// Mode 3: lease read on the Raft thread.
    ReadLocal,
    /// Mode 4: ReadIndex on the leader.
    ReadIndex,
    /// Mode 5: like mode 4, joining the heartbeat round of an earlier read.
    ReadIndexBatched,
    /// Mode 6: ReadIndex forced by `read_quorum`.
    ReadQuorum,
    /// Mode 7: replica read; the leader confirmed the index with a quorum.
    ReplicaQuorum,
    /// Mode 8: replica read; the leader returned the index under its lease.
    ReplicaLease,
}

impl ReadMode {
    /// The value of the attribute `read.mode`.
    pub fn as_str(self) -> &'static str {
        match self {
            ReadMode::LeaseLocal => "lease_local",
            ReadMode::LeaseShared => "lease_shared",
            ReadMode::ReadLocal => "read_local",
            ReadMode::ReadIndex => "read_index",
            ReadMode::ReadIndexBatched => "read_index_batched",
            ReadMode::ReadQuorum => "read_quorum",
            ReadMode::ReplicaQuorum => "replica_quorum",
            ReadMode::ReplicaLease => "replica_lease",
        }
    }
}

/// The result of a read command.
#[derive(Debug)]
pub enum ReadValue<S> {
    /// For [`ReadCommand::Get`](crate::ReadCommand::Get).
    Value(Option<Vec<u8>>),
    /// For [`ReadCommand::Snap`](crate::ReadCommand::Snap).
    Snapshot(RegionSnapshot<S>),
    /// For a scan.
    Pairs(Vec<KeyValue>),
    /// For [`ReadCommand::ReadIndex`](crate::ReadCommand::ReadIndex).
    Index(u64),
    /// For [`ReadCommand::Renew`](crate::ReadCommand::Renew).
    Nothing,
}

/// The response to a read.
#[derive(Debug)]
pub struct ReadResponse<S> {
    /// The value or the error.
    pub result: Result<ReadValue<S>, Error>,
    /// The term of the responding peer; zero if unknown. `on_read_result` binds it (rule T8).
    pub term: u64,
    /// The path that served the read; `None` for an error.
    pub mode: Option<ReadMode>,
    /// Time spent in each wait state.
    pub waits: ReadWaits,
    /// The state that it was served from; `None` for an error.
    pub snapshot: Option<SnapshotFacts>,
    /// The span that produced the response.
    pub trace: Option<TraceContext>,
}

/// What a read records of its snapshot. With the index of each write, that shows a read that missed one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotFacts {
    /// The applied index of its region.
    pub applied_index: u64,
    /// The time left on the lease when the local reader took it, in nanoseconds.
    pub lease_remaining_ns: Option<i64>,
    /// For a snapshot that a batch shares, the time since that batch arrived.
    pub batch_age: Option<Duration>,
}

impl<S> ReadResponse<S> {
    /// Creates an error response.
    pub fn error(error: Error, term: u64) -> Self {
        let (mode, waits, trace) = (None, ReadWaits::default(), None);
        ReadResponse { result: Err(error), term, mode, waits, snapshot: None, trace }
    }
}

/// The response to a write.
#[derive(Debug)]
pub struct WriteResponse {
    /// The log index at which the write was applied, or the error.
    pub result: Result<u64, Error>,
    /// The span that produced the response.
    pub trace: Option<TraceContext>,
}

/// The caller's slot for a read response. It is large and lives on the caller's stack, because
/// boxing it would cost an allocation per read.
#[allow(clippy::large_enum_variant)]
#[derive(Debug)]
pub enum ResponseSlot<S> {
    /// No response yet, or it was moved out.
    Empty,
    /// The response is available.
    Ready(ReadResponse<S>),
    /// The response will arrive on this channel. It is created on redirect, so a local read needs
    /// none.
    Pending(oneshot::Receiver<ReadResponse<S>>),
}

impl<S> From<ReadResponse<S>> for ResponseSlot<S> {
    fn from(response: ReadResponse<S>) -> Self {
        ResponseSlot::Ready(response)
    }
}

/// The destination of a read response.
pub(crate) enum ReplyTo<S> {
    /// The caller's [`ResponseSlot`], where the response is written in place.
    Slot,
    /// A waiting future.
    Channel(oneshot::Sender<ReadResponse<S>>),
}

impl<S> ReplyTo<S> {
    /// Delivers the response in `slot`. It is not an error if the caller has stopped waiting.
    pub(crate) fn take(self, slot: &mut ResponseSlot<S>) {
        if let ReplyTo::Channel(sender) = self
            && let ResponseSlot::Ready(response) = std::mem::replace(slot, ResponseSlot::Empty)
        {
            drop(sender.send(response));
        }
    }
}

/// Delivers a read response on the thread that produced it. This is a function pointer because a
/// closure would be boxed for every read. The response is large, so it is passed by reference.
pub(crate) type DeliverRead<S> = fn(ReplyTo<S>, &mut ResponseSlot<S>);

enum Receiver<S> {
    None,
    Read(ReplyTo<S>, DeliverRead<S>),
    Write(oneshot::Sender<WriteResponse>),
}

/// Receives the one response to a request.
pub struct Callback<S> {
    receiver: Receiver<S>,
    region: RegionId,
}

impl<S> Callback<S> {
    /// A callback that discards the response, for requests such as lease renewals.
    pub fn none() -> Self {
        Callback { receiver: Receiver::None, region: RegionId(0) }
    }

    /// Whether the response is discarded.
    pub(crate) fn is_none(&self) -> bool {
        matches!(self.receiver, Receiver::None)
    }

    /// A read callback that calls `deliver`. The response stays in the caller's slot unless the
    /// read is redirected.
    pub(crate) fn local_read(region: RegionId, deliver: DeliverRead<S>) -> Self {
        Callback { receiver: Receiver::Read(ReplyTo::Slot, deliver), region }
    }

    /// Creates a read callback and the channel that receives its response.
    pub fn read(region: RegionId) -> (Self, oneshot::Receiver<ReadResponse<S>>) {
        let (sender, receiver) = oneshot::channel();
        (
            Callback { receiver: Receiver::Read(ReplyTo::Channel(sender), ReplyTo::take), region },
            receiver,
        )
    }

    /// Creates a write callback and the channel that receives its response.
    pub fn write(region: RegionId) -> (Self, oneshot::Receiver<WriteResponse>) {
        let (sender, receiver) = oneshot::channel();
        (Callback { receiver: Receiver::Write(sender), region }, receiver)
    }

    /// Switches to a channel so that another thread can respond, and puts the receiver in `slot`.
    pub(crate) fn switch_to_channel(&mut self, slot: &mut ResponseSlot<S>) {
        if let Receiver::Read(reply_to @ ReplyTo::Slot, _) = &mut self.receiver {
            let (sender, receiver) = oneshot::channel();
            *reply_to = ReplyTo::Channel(sender);
            *slot = ResponseSlot::Pending(receiver);
        }
    }

    /// Delivers a response or an error. That is in `slot`, and the caller may have stopped waiting.
    pub(crate) fn invoke_read(mut self, slot: &mut ResponseSlot<S>) {
        let _span = enter_function!("invoke_read", "Callback", "Callback::invoke_read");
        match std::mem::replace(&mut self.receiver, Receiver::None) {
            Receiver::Read(reply_to, deliver) => deliver(reply_to, slot),
            Receiver::Write(sender) => {
                if let ResponseSlot::Ready(response) = std::mem::replace(slot, ResponseSlot::Empty)
                {
                    let result = response.result.map(|_| 0);
                    drop(sender.send(WriteResponse { result, trace: response.trace }));
                }
            }
            Receiver::None => {}
        }
    }

    /// Delivers a write response.
    pub fn invoke_write(mut self, response: WriteResponse) {
        match std::mem::replace(&mut self.receiver, Receiver::None) {
            Receiver::Write(sender) => drop(sender.send(response)),
            Receiver::Read(reply_to, deliver) => {
                let result = response.result.map(|_| ReadValue::Nothing);
                let response = ReadResponse {
                    result,
                    term: 0,
                    mode: None,
                    waits: ReadWaits::default(),
                    snapshot: None,
                    trace: response.trace,
                };
                deliver(reply_to, &mut ResponseSlot::Ready(response));
            }
            Receiver::None => {}
        }
    }

    /// Fails the request, whether it is a read or a write.
    pub fn fail(self, error: Error, term: u64) {
        match self.receiver {
            Receiver::Write(_) => {
                self.invoke_write(WriteResponse { result: Err(error), trace: None })
            }
            Receiver::Read(..) | Receiver::None => {
                self.invoke_read(&mut ReadResponse::error(error, term).into())
            }
        }
    }

    /// Fails a dropped command. Only a stopping store drops commands.
    #[cold]
    fn fail_dropped(&mut self) {
        let error = Error::Stopped(self.region);
        match std::mem::replace(&mut self.receiver, Receiver::None) {
            Receiver::None => {}
            Receiver::Read(reply_to, deliver) => {
                deliver(reply_to, &mut ReadResponse::error(error, 0).into())
            }
            Receiver::Write(sender) => {
                drop(sender.send(WriteResponse { result: Err(error), trace: None }));
            }
        }
    }
}

impl<S> Drop for Callback<S> {
    #[inline(always)]
    fn drop(&mut self) {
        if !self.is_none() {
            self.fail_dropped();
        }
    }
}

impl<S> fmt::Debug for Callback<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.receiver {
            Receiver::None => "Callback::None",
            Receiver::Read(..) => "Callback::Read",
            Receiver::Write(_) => "Callback::Write",
        })
    }
}

/// A request and its callback, as queued in a mailbox.
#[derive(Debug)]
pub struct RaftCommand<S> {
    /// The request.
    pub request: RaftCmdRequest,
    /// Receives the response.
    pub callback: Callback<S>,
    /// When the command was enqueued.
    pub sent_at: Instant,
    /// The `route` span, which the spans on the Raft thread follow from.
    pub trace: Option<TraceContext>,
    /// The time at which the caller stops waiting.
    pub deadline: Option<Instant>,
}

impl<S> RaftCommand<S> {
    /// Whether the deadline has passed.
    pub(crate) fn is_expired(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|deadline| now >= deadline)
    }

    /// Fails the command with `DeadlineExceeded` (rule N5).
    pub(crate) fn fail_expired(self, now: Instant, term: u64) {
        let waited = now.saturating_since(self.sent_at);
        let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        let region = self.request.get_region_id();
        self.callback.fail(Error::DeadlineExceeded { region, waited_ms }, term);
    }
}

/// Time that a read spent in each wait state, as measured by the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadWaits {
    /// Queueing time in the mailbox.
    pub mailbox: Duration,
    /// From proposing the ReadIndex request until a quorum or the leader confirmed it.
    pub quorum: Duration,
    /// From the confirmation until the peer had applied far enough.
    pub apply: Duration,
    /// Time to take the engine snapshot.
    pub snapshot: Duration,
    /// Time to read the value or scan the keys.
    pub engine: Duration,
    /// Engine statistics of that read.
    pub usage: EngineUsage,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_callback_responds_with_error() {
        let (callback, mut receiver) = Callback::<()>::read(RegionId(7));
        drop(callback);
        let response = receiver.try_recv().expect("an answer");
        assert_eq!(response.result.unwrap_err(), Error::Stopped(RegionId(7)));

        let (callback, mut receiver) = Callback::<()>::write(RegionId(7));
        drop(callback);
        assert_eq!(receiver.try_recv().unwrap().result, Err(Error::Stopped(RegionId(7))));
    }

    #[test]
    fn response_stays_in_slot_until_redirect() {
        let callback = || Callback::<()>::local_read(RegionId(7), ReplyTo::take);
        let mut slot =
            ResponseSlot::from(ReadResponse::error(Error::RegionNotFound(RegionId(1)), 0));
        callback().invoke_read(&mut slot);
        let ResponseSlot::Ready(response) = &slot else { panic!("no answer") };
        assert_eq!(response.result.as_ref().unwrap_err(), &Error::RegionNotFound(RegionId(1)));

        let (mut callback, mut slot) = (callback(), ResponseSlot::Empty);
        callback.switch_to_channel(&mut slot);
        let ResponseSlot::Pending(mut receiver) = slot else { panic!("no channel") };
        let mut slot = ResponseSlot::Empty;
        callback.switch_to_channel(&mut slot);
        assert!(matches!(slot, ResponseSlot::Empty), "it has its channel");
        assert!(receiver.try_recv().is_err(), "not answered yet");
        std::thread::scope(|scope| scope.spawn(|| drop(callback)).join().unwrap());
        assert_eq!(receiver.try_recv().unwrap().result.unwrap_err(), Error::Stopped(RegionId(7)));
    }

    #[test]
    fn response_without_receiver_is_dropped() {
        let (callback, receiver) = Callback::<()>::read(RegionId(1));
        drop(receiver);

        let mut slot = ReadResponse::error(Error::RegionNotFound(RegionId(1)), 0).into();
        callback.invoke_read(&mut slot);

        // A response that stayed in the slot would keep its snapshot alive.
        assert!(matches!(slot, ResponseSlot::Empty));
    }
}
