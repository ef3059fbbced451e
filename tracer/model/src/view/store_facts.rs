//! The spans in which a Raft store records its own state; `docs/spans.md` has the convention.

use crate::{Span, Value};

/// The attribute that marks such a span: how long the state had lasted when the span started.
pub const ELAPSED: &str = "raft.elapsed_ns";
/// The attribute that is true on a `raft.persist` during which the Raft threads went on.
const ASYNC_IO: &str = "raft.async_io";
/// The attribute that a span has if it has any of the [`ThreadTimes`].
pub const THREAD_CPU: &str = "thread.cpu_ns";

/// The state or event that a span records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FactKind {
    /// `raft.persist`: a slow fsync.
    Persist,
    /// `raft.persist` with `raft.async_io`: a slow fsync on a thread of its own.
    AsyncPersist,
    /// `raft.poll`: one region occupies a Raft thread.
    Poll,
    /// `raft.stall`: the Raft threads do not run.
    Stall,
    /// `raft.apply`: committed entries are not applied yet.
    Apply,
    /// `raft.start`: the store starts.
    Start,
    /// `raft.election`: a peer knows no leader.
    Election,
    /// `raft.silence`: a message from another store is overdue.
    Silence,
    /// `raft.lease_renewal`: the round that renews a lease is slow or lost.
    LeaseRenewal,
    /// `raft.snapshot`: a follower needs a snapshot.
    Snapshot,
    /// `raft.stop`: the store stops.
    Stop,
    /// `raft.pause`: a thread that only sleeps wakes late.
    Pause,
    /// `raft.runtime_blocked`: the async runtime of the store and its callers runs no task.
    RuntimeBlocked,
}

/// The value of `raft.reason`: why a peer has no leader, or why a store starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum FactReason {
    /// A follower's election timeout expired.
    Timeout,
    /// The leader handed over.
    Transfer,
    /// The leader stepped down, because no majority responded.
    LostQuorum,
    /// A message had a higher term.
    HigherTerm,
    /// The peer has just been created.
    Start,
    /// The store had run before.
    Restart,
    /// Any other reason, or none.
    #[default]
    Other,
}

/// What such a span says besides its [`Key`](super::Key) attributes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreFact {
    /// The state or event.
    pub kind: FactKind,
    /// How long it had lasted at the start of the span, in nanoseconds.
    pub elapsed_ns: u64,
    /// Why it began.
    pub reason: FactReason,
    /// The store of the leader that ended an election.
    pub leader: Option<i64>,
    /// The number of voters in the Raft group.
    pub voters: Option<u64>,
    /// Whether a silent peer is a learner, and so has no vote.
    pub is_learner: bool,
    /// How its thread spent the state; `None` until that has ended, or if the store does not measure it.
    pub times: Option<ThreadTimes>,
}

/// The times of one thread during a state, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadTimes {
    /// The time on a CPU.
    pub cpu_ns: u64,
    /// The time in which it waited for a CPU; `None` if its system does not count that.
    pub run_queue_ns: Option<u64>,
    /// The time in writes of the engine.
    pub write_ns: u64,
    /// The part of that in the write-ahead log, with its fsync.
    pub wal_ns: u64,
    /// The part of that in a write stall.
    pub write_delay_ns: u64,
}

impl ThreadTimes {
    /// Reads the times of a span.
    pub fn of(span: &Span) -> Option<ThreadTimes> {
        let time = |key| u64::try_from(integer(span, key)?).ok();
        Some(ThreadTimes {
            cpu_ns: time(THREAD_CPU)?,
            run_queue_ns: time("thread.run_queue_ns"),
            write_ns: time("engine.write_ns").unwrap_or(0),
            wal_ns: time("engine.wal_ns").unwrap_or(0),
            write_delay_ns: time("engine.write_delay_ns").unwrap_or(0),
        })
    }

    /// Returns the larger of each time, for two threads that were in one state together.
    #[must_use]
    pub fn max(self, other: ThreadTimes) -> ThreadTimes {
        ThreadTimes {
            cpu_ns: self.cpu_ns.max(other.cpu_ns),
            run_queue_ns: self.run_queue_ns.max(other.run_queue_ns),
            write_ns: self.write_ns.max(other.write_ns),
            wal_ns: self.wal_ns.max(other.wal_ns),
            write_delay_ns: self.write_delay_ns.max(other.write_delay_ns),
        }
    }
}

impl StoreFact {
    /// Reads a span; `None` if it is no such span.
    pub fn of(span: &Span) -> Option<StoreFact> {
        let kind = match span.name.strip_prefix("raft.")? {
            "persist" if span.attribute(ASYNC_IO) == Some(&Value::Bool(true)) => {
                FactKind::AsyncPersist
            }
            "persist" => FactKind::Persist,
            "poll" => FactKind::Poll,
            "stall" => FactKind::Stall,
            "apply" => FactKind::Apply,
            "start" => FactKind::Start,
            "election" => FactKind::Election,
            "silence" => FactKind::Silence,
            "lease_renewal" => FactKind::LeaseRenewal,
            "snapshot" => FactKind::Snapshot,
            "stop" => FactKind::Stop,
            "pause" => FactKind::Pause,
            "runtime_blocked" => FactKind::RuntimeBlocked,
            _ => return None,
        };
        let elapsed_ns = u64::try_from(integer(span, ELAPSED)?).ok()?;

        let reason = match span.text("raft.reason") {
            Some("timeout") => FactReason::Timeout,
            Some("transfer") => FactReason::Transfer,
            Some("lost_quorum") => FactReason::LostQuorum,
            Some("higher_term") => FactReason::HigherTerm,
            Some("start") => FactReason::Start,
            Some("restart") => FactReason::Restart,
            _ => FactReason::Other,
        };
        let voters = integer(span, "raft.voters").and_then(|count| u64::try_from(count).ok());
        Some(StoreFact {
            kind,
            elapsed_ns,
            reason,
            leader: integer(span, "raft.leader_id"),
            voters,
            is_learner: span.text("raft.peer_role") == Some("learner"),
            times: ThreadTimes::of(span),
        })
    }
}

fn integer(span: &Span, key: &str) -> Option<i64> {
    span.attribute(key).and_then(super::integer)
}
