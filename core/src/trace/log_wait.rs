//! The times of an asynchronous write of the log, and the part of them that a request waited.

use std::time::Duration;

use crate::clock::Instant;

/// When a task was queued, when the writer took it, and when it was durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogWriteTimes {
    pub(crate) submitted_at: Instant,
    pub(crate) began_at: Instant,
    pub(crate) ended_at: Instant,
}

impl LogWriteTimes {
    /// Returns the part of this write that came after `since`.
    pub(crate) fn wait_since(self, since: Instant) -> LogWait {
        LogWait {
            writer: self.began_at.saturating_since(self.submitted_at.max(since)),
            fsync: self.ended_at.saturating_since(self.began_at.max(since)),
        }
    }
}

/// The wait of a request or a message for an asynchronous write of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogWait {
    /// The time in the queue of the writer.
    pub writer: Duration,
    /// The time of the write with its fsync.
    pub fsync: Duration,
}

impl LogWait {
    /// Returns the whole wait.
    pub(crate) fn total(self) -> Duration {
        self.writer + self.fsync
    }

    /// Records the wait on the span of its request.
    pub(crate) fn record(self, span: &tracing::Span) {
        if self.total().is_zero() {
            return;
        }
        span.record("wait.writer_ns", self.writer.as_nanos() as i64);
        span.record("wait.fsync_ns", self.fsync.as_nanos() as i64);
    }
}
