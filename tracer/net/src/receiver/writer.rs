//! The writer thread. It encodes queued requests as lines, passes them to the forwarder, and
//! acknowledges each once it is in both the file and the forwarding queue. Concurrent requests are
//! written as one batch (group commit).

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{SystemTime, UNIX_EPOCH};

use hyper::body::Bytes;
use raftlens_formats::Format;
use raftlens_formats::internal::format::{self, Interner, Notice};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::Fault;
use tokio::sync::{oneshot, watch};

use super::budget::Reservation;
use super::counts::Counts;
use super::files::{Appended, Files};
use super::refusal::{Reason, Refusal};
use super::sink::{Encoding, ForwardSink, Request};
use super::{ReceiverError, Signal};

/// Maximum batch size in bytes; a single request may exceed it.
const BATCH_BYTES: usize = 1 << 20;

/// A received request body.
#[derive(Debug)]
pub(super) enum Payload {
    Protobuf(Bytes),
    Json(Bytes),
    /// A request for another signal, which is only forwarded.
    Other(Signal, Encoding, Bytes),
}

impl Payload {
    pub(super) fn new(signal: Signal, encoding: Encoding, body: Bytes) -> Payload {
        match (signal, encoding) {
            (Signal::Traces, Encoding::Protobuf) => Payload::Protobuf(body),
            (Signal::Traces, Encoding::Json) => Payload::Json(body),
            _ => Payload::Other(signal, encoding, body),
        }
    }
}

/// Result of an accepted request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Accepted {
    pub(super) rejected_spans: u64,
}

type Outcome = Result<Accepted, Refusal>;

/// A request queued for writing.
#[derive(Debug)]
struct Job {
    payload: Payload,
    /// Held until the request is written.
    _reservation: Reservation,
    reply: oneshot::Sender<Outcome>,
}

/// Channel to the writer thread.
#[derive(Clone, Debug)]
pub(super) struct Queue(Sender<Job>);

impl Queue {
    /// Queues a request and waits until it is written.
    pub(super) async fn write(&self, payload: Payload, reservation: Reservation) -> Outcome {
        let (reply, written) = oneshot::channel();
        let ended = || Refusal::new(Reason::NotWritten, "the recorder is shutting down");
        self.0.send(Job { payload, _reservation: reservation, reply }).map_err(|_| ended())?;
        written.await.map_err(|_| ended())?
    }
}

/// Handle to the writer thread and its statistics.
#[derive(Debug)]
pub(super) struct Writer {
    thread: JoinHandle<Result<(), ReceiverError>>,
    counts: Arc<Mutex<Counts>>,
    is_failing: Arc<AtomicBool>,
    /// Number of spans written; the channel closes when the thread exits.
    pub(super) spans: watch::Receiver<u64>,
}

impl Writer {
    /// Starts the thread, which writes to files, forwards, or both.
    pub(super) fn start(
        files: Option<Files>,
        sink: Option<Box<dyn ForwardSink>>,
    ) -> io::Result<(Queue, Writer)> {
        let (queue, jobs) = channel();
        let counts = Arc::new(Mutex::new(Counts::default()));
        let (progress, spans) = watch::channel(0);
        let is_failing = Arc::new(AtomicBool::new(false));
        let (shared_counts, shared_fails) = (Arc::clone(&counts), Arc::clone(&is_failing));
        let thread =
            thread::Builder::new().name("raftlens-record".to_owned()).spawn(move || {
                let (interner, lines) = (Interner::default(), Vec::new());
                Worker {
                    files,
                    sink,
                    counts: shared_counts,
                    is_failing: shared_fails,
                    interner,
                    lines,
                }
                .run(&jobs, &progress)
            })?;
        Ok((Queue(queue), Writer { thread, counts, is_failing, spans }))
    }

    /// Shared handles to the statistics, and to the flag that the last write failed.
    pub(super) fn watch(&self) -> (Arc<Mutex<Counts>>, Arc<AtomicBool>) {
        (Arc::clone(&self.counts), Arc::clone(&self.is_failing))
    }

    pub(super) fn counts(&self) -> Counts {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Waits for the thread, which finalizes the last file and exits once all senders are dropped.
    pub(super) fn join(self) -> Result<Counts, ReceiverError> {
        let Writer { thread, counts, .. } = self;
        thread.join().map_err(|_| ReceiverError::WriterEnded)??;
        Ok(counts.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }
}

struct Worker {
    /// None if requests are only forwarded.
    files: Option<Files>,
    sink: Option<Box<dyn ForwardSink>>,
    counts: Arc<Mutex<Counts>>,
    /// Whether the last request could not be written.
    is_failing: Arc<AtomicBool>,
    interner: Interner,
    /// Lines that are not written yet.
    lines: Vec<u8>,
}

/// Requests whose lines are not written yet.
type PendingAcks = Vec<(oneshot::Sender<Outcome>, Accepted, u64)>;

impl Worker {
    fn run(
        mut self,
        jobs: &Receiver<Job>,
        progress: &watch::Sender<u64>,
    ) -> Result<(), ReceiverError> {
        loop {
            let next = match self.files.as_ref().and_then(Files::due_in) {
                Some(left) => jobs.recv_timeout(left),
                None => jobs.recv().map_err(|_| RecvTimeoutError::Disconnected),
            };
            match next {
                Ok(job) => {
                    let spans = self.write(job, jobs);
                    progress.send_modify(|total| *total += spans);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            let rotated = self.files.as_mut().map_or(Ok(()), Files::rotate_if_due);
            self.update_counts(rotated);
        }
        let finished = self.files.as_mut().map_or(Ok(()), Files::finish);
        self.update_counts(Ok(()));
        finished
    }

    /// Writes a request together with those queued behind it, and returns the number of spans.
    fn write(&mut self, first: Job, jobs: &Receiver<Job>) -> u64 {
        let mut pending_acks = PendingAcks::new();
        // Hold the reservations until the write, because the lines use memory too.
        let mut reservations = Vec::new();
        let mut next = Some(first);
        while let Some(Job { payload, _reservation: reservation, reply }) = next {
            match self.stage(payload) {
                Ok((accepted, spans)) => {
                    pending_acks.push((reply, accepted, spans));
                    reservations.push(reservation);
                }
                // The client may have disconnected.
                Err(refusal) => drop(reply.send(Err(refusal))),
            }
            let staged = self.sink.as_ref().map_or(0, |sink| sink.staged_bytes());
            let is_full = self.lines.len().max(staged) >= BATCH_BYTES;
            let ends_file =
                self.files.as_ref().is_some_and(|files| files.is_full_with(self.lines.len()));
            next = if is_full || ends_file { None } else { jobs.try_recv().ok() };
        }
        let outcome = self.commit();
        let bytes = self.lines.len() as u64;
        self.lines.clear();
        self.lines.shrink_to(2 * BATCH_BYTES);
        self.acknowledge(pending_acks, outcome, bytes)
    }

    /// Writes the lines, then commits the requests for forwarding. The order matters: a failed
    /// request is retried, and the backend must not receive it twice.
    fn commit(&mut self) -> Result<(), Refusal> {
        if let Some(sink) = &mut self.sink
            && !sink.has_capacity()
        {
            sink.clear();
            return Err(queue_full());
        }
        let written = match &mut self.files {
            Some(files) if !self.lines.is_empty() => files.append(&self.lines),
            _ => Ok(Appended::ToFile),
        };
        let not_written = |what: &str, error: io::Error| {
            Refusal::new(Reason::NotWritten, format!("{what} could not be written: {error}"))
        };
        match written {
            Ok(Appended::ToFile) => {}
            Ok(Appended::ToNewFile) => {
                let message = "the output file was moved or deleted; a new one was started";
                let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
                counts.last_fault = Some(message.to_owned());
            }
            Err(error) => {
                self.sink.iter_mut().for_each(|sink| sink.clear());
                return Err(not_written("the file", error));
            }
        }
        let queued = self.sink.as_mut().map_or(Ok(()), |sink| sink.commit());
        queued.map_err(|error| not_written("the queue", error))
    }

    fn acknowledge(
        &mut self,
        pending_acks: PendingAcks,
        outcome: Result<(), Refusal>,
        bytes: u64,
    ) -> u64 {
        self.is_failing.store(outcome.is_err(), Ordering::Relaxed);
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Err(Refusal { reason, message }) = outcome {
            counts.last_fault = Some(message.clone());
            for (reply, ..) in pending_acks {
                let _ = reply.send(Err(Refusal::new(reason, message.clone())));
            }
            return 0;
        }
        let spans = pending_acks.iter().map(|(.., spans)| spans).sum();
        counts.requests += pending_acks.len() as u64;
        counts.spans += spans;
        counts.rejected_spans +=
            pending_acks.iter().map(|(_, accepted, _)| accepted.rejected_spans).sum::<u64>();
        counts.bytes += bytes;
        drop(counts);
        for (reply, accepted, _) in pending_acks {
            let _ = reply.send(Ok(accepted));
        }
        spans
    }

    /// Stages a request for writing and forwarding. Returns the result and the number of spans.
    fn stage(&mut self, payload: Payload) -> Result<(Accepted, u64), Refusal> {
        match payload {
            Payload::Protobuf(body) => self.stage_protobuf(body),
            Payload::Json(body) => self.stage_json(&body),
            Payload::Other(signal, encoding, body) => {
                self.forward(signal, encoding, body, 0);
                Ok((Accepted { rejected_spans: 0 }, 0))
            }
        }
    }

    fn stage_protobuf(&mut self, body: Bytes) -> Result<(Accepted, u64), Refusal> {
        let malformed = |fault: Box<Fault>| {
            Refusal::new(Reason::Malformed, format!("invalid trace export request at {fault}"))
        };

        // Forwarding alone needs no full decoding.
        let (spans, rejected_spans) = if self.files.is_none() {
            (format::count_spans(&body).map_err(malformed)?, 0)
        } else {
            let received = format::read_request(&body, &mut self.interner).map_err(malformed)?;
            self.add_line(&received.traces)?;
            (received.traces.spans.len() as u64, received.rejected)
        };

        self.forward(Signal::Traces, Encoding::Protobuf, body, spans + rejected_spans);
        Ok((Accepted { rejected_spans }, spans))
    }

    fn stage_json(&mut self, bytes: &Bytes) -> Result<(Accepted, u64), Refusal> {
        // A file may hold an array of requests, but a request body is one object.
        if bytes.iter().find(|byte| !byte.is_ascii_whitespace()) == Some(&b'[') {
            let message = "expected a JSON object, found an array";
            return Err(Refusal::new(Reason::Malformed, message.to_owned()));
        }
        let (report, notices) = format::read_as_with_notices(&bytes[..], Format::OtlpJson);
        let rejected = notices.iter().map(|notice| match notice {
            Notice::WithoutId(count) => *count as u64,
            _ => 0,
        });
        let rejected_spans = rejected.sum();
        if let Some(error) = report.error {
            return Err(Refusal::new(Reason::Malformed, error.to_string()));
        }
        let spans = report.traces.spans.len() as u64;
        if self.files.is_some() {
            self.add_line(&report.traces)?;
        }
        if self.sink.is_some() && spans > 0 {
            // Transcode to protobuf: not every backend accepts JSON, and gRPC cannot carry it.
            let mut body = Vec::new();
            format::write(&report.traces, &mut body, Format::OtlpProtobuf)
                .map_err(|error| Refusal::new(Reason::Malformed, error.to_string()))?;
            self.forward(Signal::Traces, Encoding::Protobuf, body.into(), spans);
        }
        Ok((Accepted { rejected_spans }, spans))
    }

    /// Appends a request's line, unless it has no spans.
    fn add_line(&mut self, traces: &TraceSet) -> Result<(), Refusal> {
        let before = self.lines.len();
        if traces.spans.is_empty() {
            return Ok(());
        }
        format::write(traces, &mut self.lines, Format::OtlpJson).map_err(|error| {
            self.lines.truncate(before);
            Refusal::new(Reason::Malformed, error.to_string())
        })
    }

    fn forward(&mut self, signal: Signal, encoding: Encoding, body: Bytes, spans: u64) {
        let arrived = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let arrived_ms = u64::try_from(arrived.as_millis()).unwrap_or(u64::MAX);
        let spans = u32::try_from(spans).unwrap_or(u32::MAX);
        if let Some(sink) = &mut self.sink {
            sink.stage(signal, Request { arrived_ms, spans, encoding, body });
        }
    }

    /// Updates the statistics with the completed files and any error.
    fn update_counts(&mut self, outcome: io::Result<()>) {
        let Some(files) = &self.files else { return };
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.files.clone_from(&files.completed);
        if let Err(error) = outcome {
            counts.last_fault = Some(format!("the file could not be completed: {error}"));
        }
    }
}

fn queue_full() -> Refusal {
    let message = "the forwarding queue is full";
    Refusal::new(Reason::Overloaded, message)
}
