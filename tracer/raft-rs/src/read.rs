//! The `raft.read_index` span of one ReadIndex attempt.

use std::time::Instant;

use tracing::field::Empty;
use tracing::{Span, info_span};

/// One ReadIndex attempt that a request handler passes to the Raft loop.
#[derive(Debug)]
pub struct ReadAttempt {
    /// The enclosing span, which becomes the parent of an apply wait.
    pub(crate) read: Span,
    pub(crate) span: Span,
    pub(crate) started: Instant,
}

impl ReadAttempt {
    /// Starts an attempt in the current span, which should be `raft.read` or one below it. Start
    /// another for each retry.
    pub fn start() -> ReadAttempt {
        let span = info_span!(
            "raft.read_index",
            raft.store_id = Empty,
            raft.region_id = Empty,
            raft.role = Empty,
            wait.mailbox_ns = Empty,
            message.from_store = Empty,
            "error.type" = Empty,
        );
        ReadAttempt { read: Span::current(), span, started: Instant::now() }
    }

    /// Returns an attempt that records nothing on any node, for a store that traces only a sample of
    /// its reads.
    pub fn untraced() -> ReadAttempt {
        ReadAttempt { read: Span::none(), span: Span::none(), started: Instant::now() }
    }

    /// Marks the attempt as failed, with an `error.type` of the span convention.
    pub(crate) fn fail(&self, error_type: &'static str) {
        self.span.record("error.type", error_type);
    }
}
