//! Sends queued requests in order, until each is accepted or permanently rejected.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use hyper::body::Bytes;
use raftlens_net::internal::otlp::{
    Backoff, Batch, Encoding, ExportOutcome, Failure, MAX_BATCH_BYTES, NextStep, Outbox, Part,
};
use tokio::time::sleep;

use super::causes::Explained;
use super::client::Client;
use super::counts::{CauseCounts, SignalCounters};
use super::queue::{Backlog, Entry, Position, Queue, QueueReader};

/// The end position of a request in the queue, and its size there.
type Checkpoint = (Position, Backlog);

/// The sender's input: the queue itself, or the queue with causes attached.
pub(super) enum SenderSource {
    Passthrough(QueueReader),
    WithCauses(Box<Explained>, Arc<CauseCounts>),
}

impl SenderSource {
    /// Waits for input. Everything read before must have been committed.
    async fn ready(&mut self) -> io::Result<()> {
        match self {
            SenderSource::Passthrough(reader) => {
                reader.commit_skipped()?;
                reader.ready().await;
                Ok(())
            }
            SenderSource::WithCauses(explained, _) => explained.ready().await,
        }
    }

    /// Keeps the analysis running while waiting for the backend, which an incident may also affect.
    async fn watch(&mut self) -> Infallible {
        if let SenderSource::WithCauses(explained, _) = self {
            explained.watch().await;
        }
        std::future::pending().await
    }

    /// Reads available requests until they fill a batch.
    fn fill(&mut self, outbox: &mut Outbox<Checkpoint>) -> io::Result<()> {
        let mut bytes = outbox.pending_bytes();
        while bytes < MAX_BATCH_BYTES {
            let entry = match self {
                SenderSource::Passthrough(reader) => reader.next_entry()?,
                SenderSource::WithCauses(explained, counts) => {
                    explained.take(|cause| counts.count(cause))
                }
            };
            let Some(Entry { request, end, size }) = entry else { break };
            bytes += request.body.len() + 1;
            outbox.push(Part::new(
                request.body,
                request.encoding,
                request.spans.into(),
                (end, size),
            ));
        }
        Ok(())
    }
}

/// Whether a backend has an endpoint for a signal.
#[derive(Clone, Copy)]
enum Support {
    Assumed,
    /// It has just refused the signal, and then accepted traces.
    Doubtful,
    /// It has then refused the signal again, which would only fill the queue.
    TracesOnly,
}

/// Sends the requests of one signal.
pub(super) struct Sender {
    queue: Arc<Queue>,
    client: Client,
    /// For logs and metrics that go to the backend of the traces, a client of that endpoint.
    trace_client: Option<Client>,
    support: Support,
    counts: Arc<SignalCounters>,
    backoff: Backoff,
    /// Requests read from the queue and not yet committed, in order.
    outbox: Outbox<Checkpoint>,
}

impl Sender {
    pub(super) fn new(
        queue: Arc<Queue>,
        client: Client,
        trace_client: Option<Client>,
        counts: Arc<SignalCounters>,
        backoff: Backoff,
    ) -> Sender {
        // A request keeps its bytes unless the backend refuses its size.
        let outbox = Outbox::new(backoff, client.timeout(), usize::MAX);
        Sender { queue, client, trace_client, support: Support::Assumed, counts, backoff, outbox }
    }

    /// Runs the send loop until cancelled.
    pub(super) async fn run(mut self, mut source: SenderSource) {
        loop {
            let ready = if self.outbox.is_empty() { source.ready().await } else { Ok(()) };
            let filled = ready.and_then(|()| source.fill(&mut self.outbox));
            if !self.outbox.is_empty() {
                tokio::select! {
                    () = self.send_batch() => {}
                    never = source.watch() => match never {},
                }
            } else if let Err(error) = filled {
                self.counts.retry(format!("cannot read the queue: {error}"));
                sleep(self.backoff.max).await;
            }
        }
    }

    /// Makes one export attempt, and waits out the backoff if it is to be retried.
    async fn send_batch(&mut self) {
        let Some(batch) = self.outbox.next_batch() else { return };
        if batch.body.is_empty() {
            // Every span was sampled out.
            return self.commit(&batch);
        }

        let start = Instant::now();
        let (kind, message) = match self.client.send(&batch.body, batch.encoding).await {
            ExportOutcome::Failed { kind, message } => (kind, message),
            ExportOutcome::Accepted { rejected, message } => {
                self.counts.accept(batch.requests, batch.spans, rejected, message);
                self.support = Support::Assumed;
                self.outbox.grow(start.elapsed());
                return self.commit(&batch);
            }
        };

        let step = match (kind, self.support) {
            (Failure::WrongEndpoint, Support::TracesOnly | Support::Doubtful) => {
                self.support = Support::TracesOnly;
                NextStep::GiveUp
            }
            // The backend may have come back just before the probe, so the request gets one more attempt.
            (Failure::WrongEndpoint, Support::Assumed) if self.accepts_traces().await => {
                self.support = Support::Doubtful;
                return;
            }
            _ => {
                self.support = Support::Assumed;
                self.outbox.fail(&batch, kind)
            }
        };
        match step {
            NextStep::SendLess => {}
            NextStep::Retry(delay) => {
                self.counts.retry(with_advice(kind, message));
                sleep(delay).await;
            }
            NextStep::GiveUp => {
                self.counts.reject(batch.spans, message);
                self.commit(&batch);
            }
        }
    }

    /// Whether the same backend accepts an empty export of traces. A proxy without a backend does not.
    async fn accepts_traces(&self) -> bool {
        let Some(client) = &self.trace_client else { return false };
        let outcome = client.send(&Bytes::new(), Encoding::Protobuf).await;
        matches!(outcome, ExportOutcome::Accepted { .. })
    }

    /// Removes a batch, and advances the queue's checkpoint past it.
    fn commit(&mut self, batch: &Batch) {
        let checkpoints = self.outbox.remove(batch).into_iter();
        let last = checkpoints.reduce(|(_, sum), (end, size)| (end, sum + size));
        if let Some(Err(error)) = last.map(|(end, size)| self.queue.commit(end, size)) {
            self.counts.lock().last_refusal = Some(format!("cannot update the queue: {error}"));
        }
    }
}

/// Adds what to check if another kind of server responded.
fn with_advice(kind: Failure, message: String) -> String {
    if kind != Failure::NotOtlp {
        return message;
    }
    format!(
        "{message}; check that the endpoint is the backend's OTLP port, not its UI or a login page"
    )
}
