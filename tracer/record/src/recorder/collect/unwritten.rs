//! The bounded queues of the traces that wait for a rolling writer.

use std::collections::VecDeque;
use std::sync::Arc;

use raftlens_model::internal::view::store_facts::ELAPSED;
use raftlens_model::{Span, Status, Value};

use crate::recorder::collect::decode::is_open;
use crate::recorder::rules::kept::{KeptTrace, is_state};
use crate::recorder::rules::reasons::Reason;

/// The limit on each queue, in bytes of decoded spans. It also limits what is written in one second. The
/// recorder's store usually holds the same traces, so they take no further memory.
const MAX_QUEUE_BYTES: usize = 32 << 20;
/// The duration from which a trace is slow, in nanoseconds: the least threshold of the recorder's outlier rule.
const SLOW_NS: u64 = 10_000_000;
/// The duration from which a state of a store is more than scheduling noise, in nanoseconds: half of the
/// shortest election timeout by default.
const LASTING_NS: u64 = 500_000_000;

/// Traces, oldest first.
#[derive(Clone, Default)]
pub(crate) struct Queue {
    traces: VecDeque<Arc<KeptTrace>>,
    bytes: usize,
}

impl Queue {
    /// Adds a trace, and returns how many of the oldest it has displaced.
    fn push(&mut self, trace: Arc<KeptTrace>) -> u64 {
        self.bytes += trace.bytes();
        self.traces.push_back(trace);

        let mut displaced = 0;
        while self.bytes > MAX_QUEUE_BYTES && !self.traces.is_empty() {
            self.remove_oldest(1);
            displaced += 1;
        }
        displaced
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &KeptTrace> {
        self.traces.iter().map(|trace| &**trace)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.traces.is_empty()
    }

    /// Removes `count` traces, of which it must have as many.
    pub(super) fn remove_oldest(&mut self, count: usize) {
        for trace in self.traces.drain(..count) {
            self.bytes -= trace.bytes();
        }
    }
}

/// The traces that are not in a file yet. A flood of one kind displaces none of another.
#[derive(Clone, Default)]
pub(crate) struct Unwritten {
    /// The states of stores.
    pub(super) states: Queue,
    /// Slow and failed requests.
    pub(super) slow: Queue,
    pub(super) normal: Queue,
    /// The number of lost traces that no file counts yet.
    pub(super) dropped: u64,
}

impl Unwritten {
    pub(super) fn push(&mut self, trace: &Arc<KeptTrace>) {
        // The snapshot of an open trace would repeat the spans of the finished one.
        if trace.reasons.has(Reason::Open) && trace.spans.iter().any(is_open) {
            return;
        }
        let Some(root) = trace.spans.first() else { return };

        let has_failed =
            matches!(root.status, Status::Error(_)) || trace.reasons.has(Reason::Error);
        let queue = if is_state(root) {
            &mut self.states
        } else if has_failed || root.duration_ns() >= SLOW_NS {
            &mut self.slow
        } else {
            &mut self.normal
        };
        self.dropped += queue.push(Arc::clone(trace));
    }

    /// Adds the traces and losses of a later period.
    pub(super) fn append(&mut self, later: Unwritten) {
        self.dropped += later.dropped;

        let queues = [&mut self.states, &mut self.slow, &mut self.normal];
        for (queue, later) in queues.into_iter().zip([later.states, later.slow, later.normal]) {
            for trace in later.traces {
                self.dropped += queue.push(trace);
            }
        }
    }

    /// Whether it has nothing but short states of stores, which a busy host causes even without requests.
    pub(super) fn is_idle(&self) -> bool {
        self.normal.is_empty()
            && self.slow.is_empty()
            && self.states.iter().all(|trace| trace.spans.iter().all(is_short_state))
    }
}

fn is_short_state(span: &Span) -> bool {
    let Some(elapsed_ns) = span.attribute(ELAPSED).and_then(Value::as_int) else { return false };
    span.duration_ns().saturating_add_signed(elapsed_ns) < LASTING_NS
}
