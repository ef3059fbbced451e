//! The event queue, ordered by time and then by insertion.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use raftlens_core::RaftMessage;

use crate::fault::Fault;
use crate::world::calls::CallEvent;
use crate::world::requests::OpId;

/// A scheduled event.
#[derive(Debug)]
pub(crate) enum Event {
    /// A message arrives, unless its receiver has restarted since it was sent.
    Deliver { message: Box<RaftMessage>, incarnation: u32 },
    /// A Raft tick on a node.
    Tick { node: u64, incarnation: u32 },
    /// A node's Raft thread starts a round.
    Poll { node: u64, incarnation: u32 },
    /// A node's Raft thread finishes a slow region.
    ContinuePoll { node: u64, incarnation: u32 },
    /// A reader thread that was blocked sends its read to the Raft thread.
    Route { op: OpId },
    /// A blocked reader thread continues.
    ReadersResume,
    /// The synced write of a node's round completes.
    Persisted { node: u64, incarnation: u32 },
    /// The fsync of a node's log writer completes.
    LogWritten { node: u64, incarnation: u32 },
    /// A node's apply worker takes its next task.
    Apply { node: u64, incarnation: u32 },
    /// A client starts its next operation.
    Client { client: usize },
    /// A background load submits its next request.
    Load { index: usize },
    /// A step of a read with retries, a read pool or a timestamp.
    Call(CallEvent),
    /// The next read of a batch.
    BatchNext { op: OpId },
    /// The deadline of a read passes.
    TimeOut { op: OpId },
    /// A client stops waiting.
    GiveUp { op: OpId },
    /// The consumer of a read index polls its applied index.
    AwaitApplied { op: OpId },
    /// The random generators are reseeded.
    Turn {
        /// The new seed.
        seed: u64,
    },
    /// A fault of a script reaches the end of its duration.
    ScriptFaultEnds { number: u64 },
    /// The nemesis draws its next fault or burst.
    FaultsBegin,
    /// The nemesis injects a fault on a node.
    FaultHits { fault: Fault, node: u64 },
    /// The nemesis ends a fault.
    FaultEnds { number: usize },
}

struct ScheduledEvent {
    at_ns: u64,
    sequence: u64,
    event: Event,
}

impl PartialEq for ScheduledEvent {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for ScheduledEvent {}

impl PartialOrd for ScheduledEvent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ScheduledEvent {
    /// Reversed, so that the max-heap pops the earliest event.
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at_ns, other.sequence).cmp(&(self.at_ns, self.sequence))
    }
}

/// The scheduled events.
#[derive(Default)]
pub(crate) struct EventQueue {
    heap: BinaryHeap<ScheduledEvent>,
    sequence: u64,
}

impl EventQueue {
    pub(crate) fn push(&mut self, at_ns: u64, event: Event) {
        self.sequence += 1;
        self.heap.push(ScheduledEvent { at_ns, sequence: self.sequence, event });
    }

    /// The time of the next event.
    pub(crate) fn next_ns(&self) -> Option<u64> {
        self.heap.peek().map(|planned| planned.at_ns)
    }

    pub(crate) fn pop(&mut self) -> Option<(u64, Event)> {
        self.heap.pop().map(|planned| (planned.at_ns, planned.event))
    }
}

impl std::fmt::Debug for EventQueue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "EventQueue({} planned)", self.heap.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_insertion() {
        let mut queue = EventQueue::default();
        for (at_ns, client) in [(5, 0), (3, 1), (5, 2), (3, 3)] {
            queue.push(at_ns, Event::Client { client });
        }
        let mut order = Vec::new();
        while let Some((at_ns, Event::Client { client })) = queue.pop() {
            order.push((at_ns, client));
        }
        assert_eq!(order, [(3, 1), (3, 3), (5, 0), (5, 2)]);
    }
}
