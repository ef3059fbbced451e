//! Sends queued requests in order. Retryable failures are retried indefinitely with exponential
//! backoff; permanent rejections are counted.

use std::convert::Infallible;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Bytes;
use tokio::time::sleep;

use super::answer::ExportOutcome;
use super::causes::Explained;
use super::client::Client;
use super::counts::{CauseCounts, SignalCounters};
use super::halves::halves;
use super::queue::{Backlog, Position, Queue, QueueReader, Taken};
use crate::receiver::Signal;
use crate::receiver::onward::Encoding;

/// Maximum batch size in bytes, small enough for every backend.
const BATCH_BYTES: usize = 1 << 20;
/// Initial backoff; each further failure multiplies it by 1.5.
const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);
/// Retry interval for errors that need an operator.
const MISCONFIGURED_WAIT: Duration = Duration::from_secs(15);

/// Sends the requests of one signal.
pub(super) struct Sender {
    pub(super) signal: Signal,
    pub(super) queue: Arc<Queue>,
    pub(super) client: Client,
    pub(super) counts: Arc<SignalCounters>,
}

/// The sender's input: the queue itself, or the queue with causes attached.
pub(super) enum Source {
    Passthrough(QueueReader),
    WithCauses(Box<Explained>, Arc<CauseCounts>),
}

impl Source {
    async fn ready(&mut self) -> io::Result<()> {
        match self {
            Source::Passthrough(reader) => {
                reader.ready().await;
                Ok(())
            }
            Source::WithCauses(explained, _) => explained.ready().await,
        }
    }

    /// Keeps the analysis running while waiting for the backend, which an incident may also affect.
    async fn watch(&mut self) -> Infallible {
        if let Source::WithCauses(explained, _) = self {
            explained.watch().await;
        }
        std::future::pending().await
    }

    /// Takes the next request, if there is one of at most `most_bytes`.
    fn take(&mut self, most_bytes: usize) -> io::Result<Option<Taken>> {
        match self {
            Source::Passthrough(reader) => {
                let before = reader.place();
                let taken = reader.take()?;
                if taken.as_ref().is_some_and(|taken| taken.request.body.len() > most_bytes) {
                    reader.return_to(before);
                    return Ok(None);
                }
                Ok(taken)
            }
            Source::WithCauses(explained, counts) => {
                Ok(explained.take(most_bytes, |cause| counts.count(cause)))
            }
        }
    }
}

/// Requests sent as one export.
struct Batch {
    taken: Vec<Taken>,
    behind: Position,
    waiting: Backlog,
}

impl Batch {
    /// Takes as many available requests as fit. JSON cannot be concatenated and is sent alone.
    fn take(source: &mut Source) -> io::Result<Option<Batch>> {
        let Some(first) = source.take(usize::MAX)? else { return Ok(None) };
        let mut left = match first.request.encoding {
            Encoding::Protobuf => BATCH_BYTES.saturating_sub(first.request.body.len()),
            Encoding::Json => 0,
        };
        let mut batch = Batch { behind: first.behind, waiting: first.waiting, taken: vec![first] };
        while left > 0
            && let Some(next) = source.take(left)?
        {
            left = match next.request.encoding {
                Encoding::Protobuf => left - next.request.body.len().min(left),
                Encoding::Json => 0,
            };
            batch.behind = next.behind;
            batch.waiting.bytes += next.waiting.bytes;
            batch.waiting.spans += next.waiting.spans;
            batch.taken.push(next);
        }
        Ok(Some(batch))
    }

    /// Number of spans to send; sampled-out spans also leave the backlog.
    fn spans(&self) -> u64 {
        self.taken.iter().map(|taken| u64::from(taken.request.spans)).sum()
    }

    /// Merges the requests: concatenated protobuf messages decode as one.
    fn body(&self) -> Bytes {
        match &self.taken[..] {
            [one] => one.request.body.clone(),
            all => {
                let bodies: Vec<&[u8]> = all.iter().map(|taken| &*taken.request.body).collect();
                bodies.concat().into()
            }
        }
    }

    /// Whether the requests can be merged.
    fn is_of_one_kind(&self) -> bool {
        self.taken.iter().all(|taken| taken.request.encoding == Encoding::Protobuf)
            || self.taken.len() == 1
    }
}

impl Sender {
    /// Runs the send loop until cancelled.
    pub(super) async fn run(self, mut source: Source) {
        loop {
            let ready = source.ready().await;
            match ready.and_then(|()| Batch::take(&mut source)) {
                Ok(Some(batch)) => tokio::select! {
                    () = self.send(&batch) => {}
                    never = source.watch() => match never {},
                },
                Ok(None) => {}
                Err(error) => {
                    self.note_failure(format!("the queue on disk: {error}"));
                    sleep(MAX_BACKOFF).await;
                }
            }
        }
    }

    /// Sends a batch until each request is accepted or permanently rejected.
    async fn send(&self, batch: &Batch) {
        let (requests, spans) = (batch.taken.len() as u64, batch.spans());
        let is_empty = batch.taken.iter().all(|taken| taken.request.body.is_empty());
        let outcome = match batch.is_of_one_kind() {
            _ if is_empty => Ok(()),
            true => {
                let encoding =
                    batch.taken.first().map_or(Encoding::Protobuf, |taken| taken.request.encoding);
                self.deliver(&batch.body(), encoding, requests, spans).await
            }
            false => Err(String::new()),
        };
        match outcome {
            Err(_) if requests > 1 => {
                // Resend individually, so that one rejected request does not fail the others.
                for Taken { request, .. } in &batch.taken {
                    let spans = u64::from(request.spans);
                    let sent = self.deliver(&request.body, request.encoding, 1, spans);
                    self.settle(sent.await, spans);
                }
            }
            outcome => self.settle(outcome, spans),
        }
        if let Err(error) = self.queue.done(batch.behind, batch.waiting) {
            self.counts.now().last_refusal = Some(format!("the queue on disk: {error}"));
        }
    }

    fn settle(&self, outcome: Result<(), String>, spans: u64) {
        if let Err(why) = outcome {
            let mut counts = self.counts.now();
            counts.refused_requests += 1;
            counts.refused_spans += spans;
            counts.last_refusal = Some(why);
        }
    }

    fn note_failure(&self, why: String) {
        let mut counts = self.counts.now();
        counts.retries += 1;
        counts.stopped_by = Some(why);
    }

    /// Retries a body until it is accepted or permanently rejected.
    async fn deliver(
        &self,
        body: &Bytes,
        encoding: Encoding,
        requests: u64,
        spans: u64,
    ) -> Result<(), String> {
        let mut wait = INITIAL_BACKOFF;
        loop {
            let (why, pause) = match self.client.send(body, encoding).await {
                ExportOutcome::Accepted { rejected, message } => {
                    let mut counts = self.counts.now();
                    counts.requests += requests;
                    counts.spans += spans.saturating_sub(rejected);
                    counts.rejected_spans += rejected;
                    counts.stopped_by = None;
                    if !message.is_empty() {
                        counts.last_refusal = Some(message);
                    }
                    return Ok(());
                }
                ExportOutcome::Refused { why } => {
                    self.counts.now().stopped_by = None;
                    return Err(why);
                }
                ExportOutcome::TooLarge { why } => {
                    let parts = (self.signal == Signal::Traces).then(|| halves(body)).flatten();
                    let Some([first, second]) = parts else { return Err(why) };
                    for (part, spans) in [first, second] {
                        let outcome = Box::pin(self.deliver(&part, encoding, 0, spans)).await;
                        self.settle(outcome, spans);
                    }
                    self.counts.now().requests += requests;
                    return Ok(());
                }
                // A trace-only backend such as Jaeger never accepts other signals.
                ExportOutcome::Misconfigured { why } if self.signal != Signal::Traces => {
                    return Err(why);
                }
                ExportOutcome::Misconfigured { why } => (why, MISCONFIGURED_WAIT),
                ExportOutcome::Retry { after, why } => {
                    let pause = after.unwrap_or_else(|| with_jitter(wait));
                    wait = (wait * 3 / 2).min(MAX_BACKOFF);
                    (why, pause)
                }
            };
            self.note_failure(why);
            sleep(pause).await;
        }
    }
}

/// Applies jitter, 50% to 100% of `wait`, so that clients do not retry in lockstep.
fn with_jitter(wait: Duration) -> Duration {
    let part = RandomState::new().hash_one(0) % 512;
    wait / 2 + wait * part as u32 / 1024
}
