//! Pending requests and their responses.

use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::error::Error;
use crate::ids::RegionId;
use crate::raft_kv::record::record_write;
use crate::raft_kv::{Attempt, RaftKv};
use crate::request::callback::{ReadMode, ReadResponse, ReadValue, WriteResponse};
use crate::sim::disk::{Disk, DiskSnapshot};
use crate::sim::world::requests::OpId;
use crate::trace::context::Tracer;

/// The source of a request's response.
#[derive(Debug)]
pub(in crate::sim) enum Receiver {
    /// A pending read, with its span, which stays open until the response arrives.
    Read(oneshot::Receiver<ReadResponse<DiskSnapshot>>, tracing::Span),
    /// A read served locally. Its caller has the response from this time on.
    Answered(Box<Answer>, u64),
    /// A pending write or admin command, with its span.
    Write(oneshot::Receiver<WriteResponse>, tracing::Span),
}

/// A response as delivered to a callback.
#[derive(Debug)]
pub(in crate::sim) struct Answer {
    pub(in crate::sim) result: Result<Found, Error>,
    pub(in crate::sim) term: u64,
    pub(in crate::sim) mode: Option<ReadMode>,
}

#[derive(Debug)]
pub(in crate::sim) enum Found {
    Value(ReadValue<DiskSnapshot>),
    Written,
}

impl Default for Answer {
    /// The response of a stopped store.
    fn default() -> Self {
        Answer { result: Err(Error::Stopped(RegionId(0))), term: 0, mode: None }
    }
}

impl Answer {
    pub(in crate::sim) fn from_read(response: ReadResponse<DiskSnapshot>) -> Self {
        let ReadResponse { result, term, mode, .. } = response;
        Answer { result: result.map(Found::Value), term, mode }
    }

    fn from_write(response: WriteResponse) -> Self {
        Answer { result: response.result.map(|_| Found::Written), term: 0, mode: None }
    }
}

/// The pending requests, oldest first.
#[derive(Debug, Default)]
pub(in crate::sim) struct Waiting(Vec<(OpId, Receiver)>);

impl Waiting {
    /// Adds a pending request.
    pub(in crate::sim) fn add(&mut self, op: OpId, receiver: Receiver) {
        self.0.push((op, receiver));
    }

    /// Removes a pending request and returns its receiver.
    pub(in crate::sim) fn take(&mut self, op: OpId) -> Option<Receiver> {
        let position = self.0.iter().position(|(waiting, _)| *waiting == op)?;
        Some(self.0.remove(position).1)
    }

    /// Takes the available responses.
    pub(in crate::sim) fn take_answered(
        &mut self,
        now_ns: u64,
        tracer: &Tracer,
    ) -> Vec<(OpId, Answer)> {
        let mut answered = Vec::new();
        self.0.retain_mut(|(op, receiver)| {
            let answer = match receiver {
                Receiver::Answered(_, from_ns) if *from_ns > now_ns => return true,
                Receiver::Answered(answer, _) => Ok(std::mem::take(&mut **answer)),
                Receiver::Read(receiver, span) => receiver.try_recv().map(|response| {
                    RaftKv::<Disk>::record_response(tracer, span, &response, Attempt::Only);
                    Answer::from_read(response)
                }),
                Receiver::Write(receiver, span) => receiver.try_recv().map(|response| {
                    record_write(tracer, span, &response);
                    Answer::from_write(response)
                }),
            };
            let answer = match answer {
                Ok(answer) => answer,
                Err(TryRecvError::Empty) => return true,
                // A dropped callback responds, so this one was leaked.
                Err(TryRecvError::Closed) => Answer::default(),
            };
            answered.push((*op, answer));
            false
        });
        answered
    }
}
