//! Sends queued requests in order, until each is accepted or permanently rejected.
//!
//! Requests are merged into batches. The batch size follows multiplicative increase and decrease:
//! it halves after a timeout, a size error or repeated failures, and grows after each success. A
//! trace request above the limit is split, so a slow backend cannot block the queue.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::body::Bytes;
use tokio::time::sleep;

use super::causes::Explained;
use super::client::Client;
use super::counts::{CauseCounts, SignalCounters};
use super::queue::{Backlog, Entry, Position, Queue, QueueReader};
use super::response::{ExportOutcome, Failure};
use super::split::split;
use crate::receiver::Signal;
use crate::receiver::sink::Encoding;

/// Maximum size of a merged batch, in bytes: a quarter of gRPC's default message limit.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// A merged batch is halved after this many consecutive transient failures. A proxy may reset the
/// connection instead of answering 413, and a batch may exceed the burst size of a rate limit.
const FAILURES_BEFORE_SHRINKING: u32 = 3;

/// Retry delays.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    /// The first delay, multiplied by 1.5 after each failure. Also the floor for a server's delay.
    pub(super) initial: Duration,
    pub(super) max: Duration,
    /// The ceiling for a server's delay.
    pub(super) max_requested: Duration,
}

impl Backoff {
    /// The ceiling is the OpenTelemetry Collector's default `max_elapsed_time`.
    pub(super) const DEFAULT: Backoff = Backoff {
        initial: Duration::from_millis(500),
        max: Duration::from_secs(15),
        max_requested: Duration::from_secs(300),
    };

    /// The delay after `failures` consecutive failures. Without a `requested` delay it has 50% to
    /// 100% jitter, so that clients do not retry in lockstep.
    fn delay(&self, failures: u32, requested: Option<Duration>) -> Duration {
        if let Some(requested) = requested {
            return requested.clamp(self.initial, self.max_requested);
        }
        let factor = 1.5_f64.powi(failures.clamp(1, 32) as i32 - 1);
        let jitter = (512 + RandomState::new().hash_one(0) % 512) as f64 / 1024.0;
        self.initial.mul_f64(factor).min(self.max).mul_f64(jitter)
    }
}

/// The sender's input: the queue itself, or the queue with causes attached.
pub(super) enum Source {
    Passthrough(QueueReader),
    WithCauses(Box<Explained>, Arc<CauseCounts>),
}

impl Source {
    /// Waits for input. Everything read before must have been committed.
    async fn ready(&mut self) -> io::Result<()> {
        match self {
            Source::Passthrough(reader) => {
                reader.commit_skipped()?;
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

    /// Reads available requests until they fill a batch.
    fn fill(&mut self, pending: &mut VecDeque<Part>) -> io::Result<()> {
        let mut bytes: usize = pending.iter().map(|part| part.body.len() + 1).sum();
        while bytes < MAX_BATCH_BYTES {
            let entry = match self {
                Source::Passthrough(reader) => reader.next_entry()?,
                Source::WithCauses(explained, counts) => {
                    explained.take(|cause| counts.count(cause))
                }
            };
            let Some(Entry { request, end, size }) = entry else { break };
            bytes += request.body.len() + 1;
            pending.push_back(Part {
                body: request.body,
                encoding: request.encoding,
                spans: request.spans.into(),
                checkpoint: Some((end, size)),
                is_isolated: false,
            });
        }
        Ok(())
    }
}

/// A queued request, or a piece of one that was split.
struct Part {
    body: Bytes,
    encoding: Encoding,
    spans: u64,
    /// The request's end position and size in the queue; only its last piece has them.
    checkpoint: Option<(Position, Backlog)>,
    /// Whether it is sent alone, because a batch that contained it was rejected.
    is_isolated: bool,
}

impl Part {
    /// Concatenated protobuf messages decode as one; JSON documents do not.
    fn is_mergeable(&self) -> bool {
        self.encoding == Encoding::Protobuf && !self.is_isolated
    }
}

/// Sends the requests of one signal.
pub(super) struct Sender {
    signal: Signal,
    queue: Arc<Queue>,
    client: Client,
    counts: Arc<SignalCounters>,
    backoff: Backoff,
    /// Requests read from the queue and not yet committed, in order.
    pending: VecDeque<Part>,
    /// Current batch size limit, in bytes.
    limit: usize,
    /// The failure that last lowered the limit.
    limited_by: Option<Failure>,
    /// Consecutive retryable failures.
    failures: u32,
}

impl Sender {
    pub(super) fn new(
        signal: Signal,
        queue: Arc<Queue>,
        client: Client,
        counts: Arc<SignalCounters>,
        backoff: Backoff,
    ) -> Sender {
        let (pending, limit) = (VecDeque::new(), usize::MAX);
        Sender {
            signal,
            queue,
            client,
            counts,
            backoff,
            pending,
            limit,
            limited_by: None,
            failures: 0,
        }
    }

    /// Runs the send loop until cancelled.
    pub(super) async fn run(mut self, mut source: Source) {
        loop {
            let ready = if self.pending.is_empty() { source.ready().await } else { Ok(()) };
            let filled = ready.and_then(|()| source.fill(&mut self.pending));
            if !self.pending.is_empty() {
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
        let (count, body) = self.next_batch();
        let Some(encoding) = self.pending.front().map(|part| part.encoding) else { return };
        if body.is_empty() {
            // Every span was sampled out.
            return self.commit(count);
        }
        let batch = || self.pending.iter().take(count);
        let spans = batch().map(|part| part.spans).sum();
        let requests = batch().filter(|part| part.checkpoint.is_some()).count() as u64;
        let start = Instant::now();
        let (kind, message) = match self.client.send(&body, encoding).await {
            ExportOutcome::Failed { kind, message } => (kind, message),
            ExportOutcome::Accepted { rejected, message } => {
                self.counts.accept(requests, spans, rejected, message);
                self.grow(start.elapsed());
                return self.commit(count);
            }
        };
        let requested = match kind {
            Failure::TooLarge if count > 1 || self.split_first() => {
                return self.shrink(body.len(), kind);
            }
            Failure::Rejected if count > 1 => {
                // One invalid request must not take the others with it.
                return self
                    .pending
                    .iter_mut()
                    .take(count)
                    .for_each(|part| part.is_isolated = true);
            }
            // Wrong credentials get fixed, but a trace-only backend never accepts other signals.
            Failure::Misconfigured if self.signal == Signal::Traces => None,
            Failure::TooLarge | Failure::Rejected | Failure::Misconfigured => {
                self.counts.reject(spans, message);
                return self.commit(count);
            }
            Failure::Unreachable => None,
            Failure::Timeout(requested) => {
                self.shrink(body.len(), kind);
                requested
            }
            Failure::Transient(requested) => {
                if count > 1 && (self.failures + 1).is_multiple_of(FAILURES_BEFORE_SHRINKING) {
                    self.shrink(body.len(), kind);
                }
                requested
            }
        };
        self.failures = self.failures.saturating_add(1);
        self.counts.retry(message);
        sleep(self.backoff.delay(self.failures, requested)).await;
    }

    /// Merges the leading parts that fit the limit, at least one. Returns their number and body.
    fn next_batch(&mut self) -> (usize, Bytes) {
        let may_split = matches!(self.limited_by, Some(Failure::Timeout(_) | Failure::TooLarge));
        while may_split
            && self.pending.front().is_some_and(|first| first.body.len() > self.limit)
            && self.split_first()
        {}
        let mut bytes = 0;
        let fits = |part: &&Part| {
            bytes += part.body.len();
            part.is_mergeable() && bytes <= self.limit.min(MAX_BATCH_BYTES)
        };
        let bodies: Vec<&[u8]> =
            self.pending.iter().take_while(fits).map(|part| &*part.body).collect();
        match bodies.len() {
            0 | 1 => (1, self.pending.front().map(|part| part.body.clone()).unwrap_or_default()),
            count => (count, bodies.concat().into()),
        }
    }

    /// Replaces the first part with its halves; false unless it has at least two spans.
    fn split_first(&mut self) -> bool {
        let Some(part) = self.pending.front_mut().filter(|part| part.spans > 1) else {
            return false;
        };
        let Some([(body, spans), second]) = split(&part.body) else { return false };
        (part.body, part.spans) = second;
        let first = Part { body, spans, checkpoint: None, ..*part };
        self.pending.push_front(first);
        true
    }

    fn shrink(&mut self, failed_bytes: usize, kind: Failure) {
        // Rounding up by an eighth lets the larger half of a split request through.
        (self.limit, self.limited_by) = (failed_bytes / 2 + failed_bytes / 8, Some(kind));
    }

    /// Raises the limit by half if the export was far from the timeout. Near a known limit it grows
    /// by 3%, so that about one export in fifteen probes beyond it.
    fn grow(&mut self, elapsed: Duration) {
        let is_near = self.limited_by == Some(Failure::TooLarge)
            || self.client.timeout().is_some_and(|timeout| elapsed > timeout / 2);
        self.limit = self.limit.saturating_add(self.limit / if is_near { 32 } else { 2 } + 1);
    }

    /// Removes the first `count` parts, and advances the queue's checkpoint past them.
    fn commit(&mut self, count: usize) {
        self.failures = 0;
        let checkpoints = self.pending.drain(..count).filter_map(|part| part.checkpoint);
        let last = checkpoints.reduce(|(_, sum), (end, size)| (end, sum + size));
        if let Some(Err(error)) = last.map(|(end, size)| self.queue.commit(end, size)) {
            self.counts.lock().last_refusal = Some(format!("cannot update the queue: {error}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_requested_delay_has_a_floor_and_a_ceiling() {
        let delay = |seconds| Backoff::DEFAULT.delay(1, Some(Duration::from_secs(seconds)));
        assert_eq!(delay(0), Duration::from_millis(500));
        assert_eq!(delay(60), Duration::from_secs(60));
        assert_eq!(delay(u64::MAX), Duration::from_secs(300));
        assert!(Backoff::DEFAULT.delay(u32::MAX, None) <= Backoff::DEFAULT.max);
    }
}
