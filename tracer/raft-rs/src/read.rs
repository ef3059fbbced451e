//! One ReadIndex attempt: its `raft.read_index` span, and the start of its request context.

use std::time::Instant;

use raftlens_record::internal::{Stopwatch, current_span};
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::local_stores::only_store;

/// One ReadIndex attempt that a request handler passes to the Raft loop.
#[derive(Debug)]
pub struct ReadAttempt {
    /// The enclosing span, which becomes the parent of an apply wait.
    pub(crate) read: Span,
    pub(crate) span: Span,
    /// The `raft.store_id` that `span` began with.
    pub(crate) store: Option<i64>,
    pub(crate) started: Instant,
}

impl ReadAttempt {
    /// Starts an attempt in the current span, which should be `raft.read` or one below it. Start
    /// another for each retry.
    ///
    /// `raft.read` ends at its last exit. If a callback responds, enter that span there again.
    pub fn start() -> ReadAttempt {
        let store = only_store();
        let span = info_span!(
            "raft.read_index",
            raft.store_id = store,
            raft.region_id = Empty,
            raft.role = Empty,
            wait.mailbox_ns = Empty,
            message.from_store = Empty,
            quorum.completed_by = Empty,
            quorum.voters = Empty,
            quorum.missing = Empty,
            "error.type" = Empty,
        );
        ReadAttempt { read: current_span(), span, store, started: Instant::now() }
    }

    /// Returns an attempt that records nothing on any node, for a store that traces only a sample of
    /// its reads.
    pub fn untraced() -> ReadAttempt {
        ReadAttempt { read: Span::none(), span: Span::none(), store: None, started: Instant::now() }
    }

    /// Like [`start`](Self::start), for a node [with a clock](crate::TracedNode::with_clock) that
    /// shows `now_ns`.
    pub fn start_at(now_ns: u64) -> ReadAttempt {
        ReadAttempt { started: Stopwatch::instant(now_ns), ..ReadAttempt::start() }
    }

    /// Marks the attempt as failed, with an `error.type` of the span convention.
    pub(crate) fn fail(&self, error_type: &'static str) {
        self.span.record("error.type", error_type);
    }
}

/// The length and leading bytes of a request context, which identify it after a leader rewrote it.
///
/// TiKV's context is a 16-byte UUID followed by key ranges, which the leader replaces by the locks
/// that it found.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ContextPrefix {
    bytes: [u8; 16],
    context_len: usize,
}

impl ContextPrefix {
    /// Minimum length of the id at the start of a context: a 64-bit serial number.
    const MIN_BYTES: usize = 8;

    pub(crate) fn new(context: &[u8]) -> ContextPrefix {
        let bytes = std::array::from_fn(|at| context.get(at).copied().unwrap_or(0));
        ContextPrefix { bytes, context_len: context.len() }
    }

    /// Whether `context` has the same id and another suffix. Contexts of equal length never match:
    /// they may be consecutive serial numbers.
    pub(crate) fn is_rewritten_as(&self, context: &[u8]) -> bool {
        let shared = self.bytes.len().min(self.context_len).min(context.len());
        self.context_len != context.len()
            && shared >= Self::MIN_BYTES
            && self.bytes[..shared] == context[..shared]
    }
}
