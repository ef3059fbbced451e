//! The engine time of the reads that a store's Raft threads served, during which those did nothing else.

use raftlens_model::view::{Key, SpanView};

use super::keep_latest;
use crate::account::raft::engine::EngineUse;
use crate::stats::periods::{Period, length};

/// Shorter engine calls are not kept, in nanoseconds: about one block read from an SSD.
const MIN_CALL_NS: u64 = 100_000;
/// Maximum number of calls that are added up for one period, which bounds the time per request.
const MAX_COMPARED: usize = 4_096;

/// What the engine did for a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EngineCall {
    Snapshot,
    /// A get that missed the block cache.
    BlockReads,
}

/// One call, with times in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct TimedCall {
    /// The end of its read.
    end_ns: u64,
    duration_ns: u64,
    call: EngineCall,
}

/// The slow engine calls on the Raft threads of one store, by their end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EngineWork(Vec<TimedCall>);

impl EngineWork {
    /// Adds the root span of a read.
    pub(super) fn add<'a>(&mut self, read: impl SpanView<'a>) {
        // Without a mailbox wait, its caller's thread served it.
        if !read.has(Key::Mailbox) {
            return;
        }

        let (call, duration_ns) = match EngineUse::from_span(read) {
            Some(used) if used.on_raft_thread && used.block_reads > 0 => {
                (EngineCall::BlockReads, used.took_ns)
            }
            _ => (EngineCall::Snapshot, read.nanoseconds(Key::Snapshot).unwrap_or(0)),
        };
        if duration_ns >= MIN_CALL_NS {
            self.0.push(TimedCall { end_ns: read.end_ns(), duration_ns, call });
        }
    }

    /// Sorts the calls, and keeps the latest.
    pub(super) fn settle(&mut self, limit: usize) {
        keep_latest(&mut self.0, limit);
    }

    /// Returns the kind of call that took more than half of a period.
    pub(super) fn filling(&self, period: &Period) -> Option<EngineCall> {
        let first = self.0.partition_point(|call| call.end_ns <= period.start);
        let later = self.0[first..].iter().take(MAX_COMPARED);
        let within =
            later.take_while(|call| call.end_ns.saturating_sub(call.duration_ns / 2) <= period.end);

        [EngineCall::BlockReads, EngineCall::Snapshot].into_iter().find(|kind| {
            let durations = within.clone().filter(|it| it.call == *kind).map(|it| it.duration_ns);
            durations.fold(0, u64::saturating_add) > length(period) / 2
        })
    }
}
