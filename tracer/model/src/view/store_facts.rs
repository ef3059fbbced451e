//! The spans in which a Raft store records its own state; `docs/spans.md` has the convention.

use crate::{Span, Value};

/// The attribute that marks such a span: how long the state had lasted when the span started.
pub const ELAPSED: &str = "raft.elapsed_ns";

/// The state or event that a span records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum FactKind {
    /// `raft.persist`: a slow fsync.
    Persist,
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
}

/// The value of `raft.reason`: why a peer has no leader, or why a store starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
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
#[doc(hidden)]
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
}

impl StoreFact {
    /// Reads a span; `None` if it is no such span.
    pub fn of(span: &Span) -> Option<StoreFact> {
        let kind = match span.name.strip_prefix("raft.")? {
            "persist" => FactKind::Persist,
            "poll" => FactKind::Poll,
            "stall" => FactKind::Stall,
            "apply" => FactKind::Apply,
            "start" => FactKind::Start,
            "election" => FactKind::Election,
            "silence" => FactKind::Silence,
            "lease_renewal" => FactKind::LeaseRenewal,
            "snapshot" => FactKind::Snapshot,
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
        })
    }
}

fn integer(span: &Span, key: &str) -> Option<i64> {
    match span.attribute(key)? {
        Value::Int(number) => Some(*number),
        _ => None,
    }
}
