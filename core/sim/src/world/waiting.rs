//! Pending requests and their responses.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Wake, Waker};

use raftlens_core::internal::{Attempt, record_error, record_write};
use raftlens_core::{Error, ReadMode, ReadResponse, ReadValue, RegionId, Tracer, WriteResponse};
use tokio::sync::oneshot;
use tokio::task::unconstrained;

use crate::clock::TrueTime;
use crate::disk::DiskSnapshot;
use crate::world::requests::OpId;

/// The source of a request's response.
#[derive(Debug)]
pub(crate) enum WaitingReceiver {
    /// A pending read, with its span, which stays open until the response arrives.
    Read(oneshot::Receiver<ReadResponse<DiskSnapshot>>, tracing::Span),
    /// A read served locally, with its span. Its caller has the response from this time on.
    Answered(Box<WaitingAnswer>, u64, tracing::Span),
    /// A pending write or admin command, with its span.
    Write(oneshot::Receiver<WriteResponse>, tracing::Span),
}

/// A response as delivered to a callback.
#[derive(Debug)]
pub(crate) struct WaitingAnswer {
    pub(crate) result: Result<Found, Error>,
    pub(crate) term: u64,
    pub(crate) mode: Option<ReadMode>,
}

#[derive(Debug)]
pub(crate) enum Found {
    Value(ReadValue<DiskSnapshot>),
    Written,
}

impl Default for WaitingAnswer {
    /// The response of a stopped store.
    fn default() -> Self {
        WaitingAnswer { result: Err(Error::Stopped(RegionId(0))), term: 0, mode: None }
    }
}

impl WaitingAnswer {
    pub(crate) fn from_read(response: ReadResponse<DiskSnapshot>) -> Self {
        let ReadResponse { result, term, mode, .. } = response;
        WaitingAnswer { result: result.map(Found::Value), term, mode }
    }

    fn from_write(response: WriteResponse) -> Self {
        WaitingAnswer { result: response.result.map(|_| Found::Written), term: 0, mode: None }
    }
}

/// A response that its caller has yet to handle.
pub(crate) enum Response {
    /// The response to a read, with the span of the read.
    Read(Box<ReadResponse<DiskSnapshot>>, tracing::Span),
    /// Any other, which is recorded already.
    Recorded(Box<WaitingAnswer>),
}

/// The requests that have a response: its true time in nanoseconds, and their sequence number.
type Due = Arc<Mutex<BTreeSet<(u64, u64)>>>;

/// Marks a request as due when its callback responds. A search of all pending requests after each event
/// would take quadratic time during a stall.
struct Notifier {
    sequence: u64,
    time: TrueTime,
    due: Due,
}

impl Wake for Notifier {
    fn wake(self: Arc<Self>) {
        lock(&self.due).insert((self.time.now_ns(), self.sequence));
    }
}

fn lock(due: &Due) -> MutexGuard<'_, BTreeSet<(u64, u64)>> {
    due.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The pending requests.
#[derive(Debug)]
pub(crate) struct Waiting {
    /// The requests by their sequence number, which is the order in which they were added.
    pending: BTreeMap<u64, (OpId, WaitingReceiver)>,
    added: u64,
    time: TrueTime,
    due: Due,
}

impl Waiting {
    pub(crate) fn new(time: TrueTime) -> Self {
        Waiting { pending: BTreeMap::new(), added: 0, time, due: Due::default() }
    }

    /// Adds a pending request.
    pub(crate) fn add(&mut self, op: OpId, mut receiver: WaitingReceiver) {
        self.added += 1;
        match &mut receiver {
            WaitingReceiver::Read(channel, _) => self.watch(channel),
            WaitingReceiver::Write(channel, _) => self.watch(channel),
            WaitingReceiver::Answered(_, at_ns, _) => {
                lock(&self.due).insert((*at_ns, self.added));
            }
        }
        self.pending.insert(self.added, (op, receiver));
    }

    /// Makes the last added request due as soon as its channel has a response, or is closed.
    fn watch<T>(&self, channel: &mut oneshot::Receiver<T>) {
        let (time, due) = (self.time.clone(), Arc::clone(&self.due));
        let waker = Waker::from(Arc::new(Notifier { sequence: self.added, time, due }));
        if !channel.is_empty() {
            return waker.wake();
        }

        // Within a tokio task, an exhausted budget would keep the waker from being registered.
        if pin!(unconstrained(channel)).poll(&mut Context::from_waker(&waker)).is_ready() {
            waker.wake();
        }
    }

    /// Removes a pending request and returns its receiver.
    pub(crate) fn take(&mut self, op: OpId) -> Option<WaitingReceiver> {
        let (&sequence, _) = self.pending.iter().find(|(_, (waiting, _))| *waiting == op)?;
        Some(self.pending.remove(&sequence)?.1)
    }

    /// The times after `now_ns` at which a response is due, in nanoseconds.
    pub(crate) fn due_after(&self, now_ns: u64) -> BTreeSet<u64> {
        lock(&self.due).range((now_ns + 1, 0)..).map(|(at_ns, _)| *at_ns).collect()
    }

    /// Replaces each response that is not due yet by the error that `error_of` returns, if any.
    pub(crate) fn fail_unsent(&mut self, error_of: impl Fn(OpId) -> Option<Error>) {
        let now_ns = self.time.now_ns();
        let mut due = lock(&self.due);
        let unsent = Vec::from_iter(due.range((now_ns + 1, 0)..).copied());

        for (at_ns, sequence) in unsent {
            let Some((op, receiver)) = self.pending.get_mut(&sequence) else { continue };
            let Some(error) = error_of(*op) else { continue };
            let (WaitingReceiver::Read(_, span)
            | WaitingReceiver::Write(_, span)
            | WaitingReceiver::Answered(.., span)) = &*receiver;
            span.in_scope(|| record_error(span, &error));

            let answer = WaitingAnswer { result: Err(error), ..WaitingAnswer::default() };
            *receiver = WaitingReceiver::immediate(answer, now_ns);
            due.remove(&(at_ns, sequence));
            due.insert((now_ns, sequence));
        }
    }

    /// Takes the responses that are due, the oldest request first.
    pub(crate) fn take_due(&mut self, tracer: &Tracer) -> Vec<(OpId, Response)> {
        let (now_ns, mut sequences) = (self.time.now_ns(), Vec::new());
        let mut due = lock(&self.due);
        while due.first().is_some_and(|(at_ns, _)| *at_ns <= now_ns) {
            sequences.extend(due.pop_first().map(|(_, sequence)| sequence));
        }
        drop(due);
        sequences.sort_unstable();

        // A request that timed out is no longer pending.
        let requests = sequences.iter().filter_map(|sequence| self.pending.remove(sequence));
        requests.map(|(op, receiver)| (op, receiver.into_response(tracer))).collect()
    }
}

impl WaitingReceiver {
    /// A response at `at_ns` that has no open span.
    pub(crate) fn immediate(answer: WaitingAnswer, at_ns: u64) -> WaitingReceiver {
        WaitingReceiver::Answered(Box::new(answer), at_ns, tracing::Span::none())
    }

    fn into_response(self, tracer: &Tracer) -> Response {
        let response = match self {
            WaitingReceiver::Answered(answer, ..) => Ok(Response::Recorded(answer)),
            WaitingReceiver::Read(mut channel, span) => {
                channel.try_recv().map(|response| Response::Read(Box::new(response), span))
            }
            WaitingReceiver::Write(mut channel, span) => channel.try_recv().map(|response| {
                record_write(tracer, &span, &response, Attempt::Only);
                Response::Recorded(Box::new(WaitingAnswer::from_write(response)))
            }),
        };

        // A dropped callback responds, so one without a response was leaked.
        response.unwrap_or_else(|_| Response::Recorded(Box::default()))
    }
}
