//! Decides which of the pending requests are sent next, and what follows a failure.
//!
//! Requests are merged into batches. The batch size follows multiplicative increase and decrease:
//! it halves after a timeout, a size error or repeated failures, and grows after each success. A
//! trace request above the limit is split, so a slow backend cannot block the others.

use std::collections::VecDeque;
use std::time::Duration;

use raftlens_http::Bytes;

use super::backoff::Backoff;
use super::outcome::Failure;
use super::request::Encoding;
use super::split::split;

/// Maximum size of a merged batch, in bytes: a quarter of gRPC's default message limit, and nginx's
/// default limit for a body.
pub const MAX_BATCH_BYTES: usize = 1 << 20;
/// A merged batch is halved after this many consecutive transient failures. A proxy may reset the
/// connection instead of answering 413, and a batch may exceed the burst size of a rate limit.
const FAILURES_BEFORE_SHRINKING: u32 = 3;

/// A pending request, or a piece of one that was split.
pub struct Part<C> {
    body: Bytes,
    encoding: Encoding,
    spans: u64,
    /// The value that the owner gets back when the request is done; only its last piece has it.
    checkpoint: Option<C>,
    /// Whether it is sent alone, because a batch that contained it was rejected.
    is_isolated: bool,
}

impl<C> Part<C> {
    pub fn new(body: Bytes, encoding: Encoding, spans: u64, checkpoint: C) -> Part<C> {
        Part { body, encoding, spans, checkpoint: Some(checkpoint), is_isolated: false }
    }

    /// Concatenated protobuf messages decode as one; JSON documents do not.
    fn is_mergeable(&self) -> bool {
        self.encoding == Encoding::Protobuf && !self.is_isolated
    }
}

/// The leading parts of an outbox, as the body of one export.
pub struct Batch {
    pub body: Bytes,
    pub encoding: Encoding,
    pub spans: u64,
    /// The number of requests that end in it.
    pub requests: u64,
    parts: usize,
}

/// The step that follows a failed export.
pub enum NextStep {
    /// Send the next batch at once. It has a part of the failed one.
    SendLess,
    /// Send the next batch after this delay.
    Retry(Duration),
    /// The backend will never accept this batch.
    GiveUp,
}

/// The requests that a backend has neither accepted nor rejected, in order. `C` is their checkpoint.
pub struct Outbox<C> {
    pending: VecDeque<Part<C>>,
    backoff: Backoff,
    /// The export timeout; `None` if unlimited.
    timeout: Option<Duration>,
    /// The size in bytes above which a request is split without being tried.
    max_request_bytes: usize,
    /// Current batch size limit, in bytes.
    limit: usize,
    /// The failure that last lowered the limit.
    limited_by: Option<Failure>,
    /// Consecutive retryable failures.
    failures: u32,
}

impl<C> Outbox<C> {
    pub fn new(backoff: Backoff, timeout: Option<Duration>, max_request_bytes: usize) -> Outbox<C> {
        Outbox {
            pending: VecDeque::new(),
            backoff,
            timeout,
            max_request_bytes,
            limit: usize::MAX,
            limited_by: None,
            failures: 0,
        }
    }

    pub fn push(&mut self, part: Part<C>) {
        self.pending.push_back(part);
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Drops all pending requests.
    pub(crate) fn clear(&mut self) {
        self.pending.clear();
        self.failures = 0;
    }

    /// Returns the size of the pending requests, in bytes. An empty one counts as a byte.
    pub fn pending_bytes(&self) -> usize {
        self.pending.iter().map(|part| part.body.len() + 1).sum()
    }

    /// Returns the number of consecutive failures that were retried.
    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    /// Merges the leading parts that fit the limit, at least one. They stay until they are removed.
    pub fn next_batch(&mut self) -> Option<Batch> {
        let max_bytes = match self.limited_by {
            Some(Failure::Timeout(_) | Failure::TooLarge) => self.limit.min(self.max_request_bytes),
            _ => self.max_request_bytes,
        };
        while self.pending.front()?.body.len() > max_bytes && self.split_first() {}

        let mut bytes = 0;
        let fits = |part: &&Part<C>| {
            bytes += part.body.len();
            part.is_mergeable() && bytes <= self.limit.min(MAX_BATCH_BYTES)
        };
        let count = self.pending.iter().take_while(fits).count().max(1);

        let (first, parts) = (self.pending.front()?, || self.pending.iter().take(count));
        let body = match count {
            1 => first.body.clone(),
            _ => parts().map(|part| &*part.body).collect::<Vec<_>>().concat().into(),
        };
        Some(Batch {
            body,
            encoding: first.encoding,
            spans: parts().map(|part| part.spans).sum(),
            requests: parts().filter(|part| part.checkpoint.is_some()).count() as u64,
            parts: count,
        })
    }

    /// Removes a batch that is done, and returns the checkpoints of its requests.
    pub fn remove(&mut self, batch: &Batch) -> Vec<C> {
        self.failures = 0;
        self.pending.drain(..batch.parts).filter_map(|part| part.checkpoint).collect()
    }

    /// Raises the limit after a successful export, by half if that was far from the timeout. Near a
    /// known limit it grows by 3%, so that about one export in fifteen probes beyond it.
    pub fn grow(&mut self, elapsed: Duration) {
        let is_near = self.limited_by == Some(Failure::TooLarge)
            || self.timeout.is_some_and(|timeout| elapsed > timeout / 2);
        self.limit = self.limit.saturating_add(self.limit / if is_near { 32 } else { 2 } + 1);
    }

    /// Records a failed export. A wrong endpoint or wrong credentials are retried too, because an
    /// operator may fix them.
    pub fn fail(&mut self, batch: &Batch, kind: Failure) -> NextStep {
        let is_merged = batch.parts > 1;
        let requested = match kind {
            Failure::TooLarge if is_merged || self.split_first() => {
                self.shrink(batch, kind);
                return NextStep::SendLess;
            }
            Failure::Rejected if is_merged => {
                // One invalid request must not take the others with it.
                self.pending.iter_mut().take(batch.parts).for_each(|part| part.is_isolated = true);
                return NextStep::SendLess;
            }
            Failure::TooLarge | Failure::Rejected => return NextStep::GiveUp,
            Failure::Unreachable
            | Failure::NotOtlp
            | Failure::WrongEndpoint
            | Failure::Unauthorized => None,
            Failure::Timeout(requested) => {
                self.shrink(batch, kind);
                requested
            }
            Failure::Transient(requested) => {
                if is_merged && (self.failures + 1).is_multiple_of(FAILURES_BEFORE_SHRINKING) {
                    self.shrink(batch, kind);
                }
                requested
            }
        };

        self.failures = self.failures.saturating_add(1);
        NextStep::Retry(self.backoff.delay(self.failures, requested))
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

    fn shrink(&mut self, failed: &Batch, kind: Failure) {
        // Rounding up by an eighth lets the larger half of a split request through.
        let bytes = failed.body.len();
        (self.limit, self.limited_by) = (bytes / 2 + bytes / 8, Some(kind));
    }
}
