//! The engine time of reads, during which a Raft thread or a caller's thread did nothing else.

use raftlens_model::internal::view::{Key, SpanView};

use super::keep_latest;
use crate::attribution::raft::engine::EngineUse;
use crate::stats::periods::{Period, length, overlap};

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
    /// A scan, which always runs on its caller's thread.
    Scan,
}

/// One call, with times in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct TimedCall {
    /// The end of its read.
    end_ns: u64,
    duration_ns: u64,
    call: EngineCall,
}

/// The slow engine calls of the reads on one store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EngineWork {
    pub(super) on_raft_threads: EngineWorkCalls,
    pub(super) on_callers: EngineWorkCalls,
}

impl EngineWork {
    /// Adds the root span of a read.
    pub(super) fn add<'a>(&mut self, read: impl SpanView<'a>) {
        let (used, end_ns) = (EngineUse::from_span(read), read.end_ns());
        match used {
            Some(used) if used.on_raft_thread && used.block_reads > 0 => {
                return self.on_raft_threads.add(EngineCall::BlockReads, end_ns, used.took_ns);
            }
            Some(used) if used.keys.is_some() => {
                self.on_callers.add(EngineCall::Scan, end_ns, used.took_ns);
            }
            Some(used) if used.block_reads > 0 => {
                self.on_callers.add(EngineCall::BlockReads, end_ns, used.took_ns);
            }
            _ => {}
        }

        // Without a mailbox wait, its caller's thread took the snapshot.
        if read.has(Key::Mailbox) {
            let snapshot_ns = read.nanoseconds(Key::Snapshot).unwrap_or(0);
            self.on_raft_threads.add(EngineCall::Snapshot, end_ns, snapshot_ns);
        }
    }

    /// Sorts the calls, and keeps the latest.
    pub(super) fn settle(&mut self, limit: usize) {
        keep_latest(&mut self.on_raft_threads.0, limit);
        keep_latest(&mut self.on_callers.0, limit);
    }
}

/// The calls on one kind of thread, by their end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EngineWorkCalls(Vec<TimedCall>);

impl EngineWorkCalls {
    fn add(&mut self, call: EngineCall, end_ns: u64, duration_ns: u64) {
        if duration_ns >= MIN_CALL_NS {
            self.0.push(TimedCall { end_ns, duration_ns, call });
        }
    }

    /// Iterates over the calls that end after the start of a period.
    fn after(&self, period: &Period) -> impl Iterator<Item = &TimedCall> + Clone {
        let first = self.0.partition_point(|call| call.end_ns <= period.start);
        self.0[first..].iter().take(MAX_COMPARED)
    }

    /// Returns the kind of call on a Raft thread that took more than half of a period. The reads of one
    /// round end together, so only the durations of their calls are known.
    pub(super) fn filling(&self, period: &Period) -> Option<EngineCall> {
        let within = self
            .after(period)
            .take_while(|call| call.end_ns.saturating_sub(call.duration_ns / 2) <= period.end);

        [EngineCall::BlockReads, EngineCall::Snapshot].into_iter().find(|kind| {
            let durations = within.clone().filter(|it| it.call == *kind).map(|it| it.duration_ns);
            durations.fold(0, u64::saturating_add) > length(period) / 2
        })
    }

    /// Returns the nanoseconds of a period in calls of one kind, which ended with their reads.
    pub(super) fn time_in(&self, kind: EngineCall, period: &Period) -> u64 {
        let calls = self.after(period).filter(|it| it.call == kind);
        let periods = calls.map(|it| it.end_ns.saturating_sub(it.duration_ns)..it.end_ns);
        periods.map(|call| overlap(&call, period)).fold(0, u64::saturating_add)
    }
}
