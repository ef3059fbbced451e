//! The recorded quorum of a read or write. Verdicts and pictures say only of this one that an ack completed it.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::quorum::RecordedQuorum;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::stages::sender;
use crate::prepare::roles::{Role, RoleMessageKind};

/// The moment at which a round reached its quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The time of the span that has it, in nanoseconds since the Unix epoch.
    pub(crate) at_ns: u64,
    /// The store whose ack completed it.
    pub completed_by: i64,
    /// The voters, which some stores do not record.
    members: Option<RecordedQuorum>,
}

impl Quorum {
    /// Reads the span at index `at`, which may record a quorum in one of three ways.
    pub(crate) fn new<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        at: usize,
        role: Role,
    ) -> Option<Quorum> {
        let span = assembly.traces().view(at)?;
        let at_ns = if role.is_attempt() { span.end_ns() } else { span.start_ns() };

        if let Some(members) = span.quorum() {
            return Some(Quorum {
                at_ns,
                completed_by: members.completed_by,
                members: Some(members),
            });
        }
        if role.is_attempt() {
            return Some(Quorum {
                at_ns,
                completed_by: span.number(Key::MessageFrom)?,
                members: None,
            });
        }

        // A ReadIndex response that an ack's step sent. In `raftlens-core`, that is the last ack of a batch.
        if *span.name() != *"raft.step"
            || RoleMessageKind::from_span(span)? != RoleMessageKind::ReadIndexResponse
        {
            return None;
        }
        let ack = assembly.traces().view(sender(assembly, at)?)?;
        let is_ack = RoleMessageKind::from_span(ack)? == RoleMessageKind::HeartbeatResponse;
        let voter = ack.number(Key::MessageFrom).filter(|_| is_ack)?;
        Some(Quorum { at_ns: ack.start_ns(), completed_by: voter, members: None })
    }

    /// Whether it has the voters, and so comes from the attributes `quorum.*`.
    pub(crate) fn has_members(&self) -> bool {
        self.members.is_some()
    }

    /// Iterates over the voters whose ack had not arrived.
    pub fn missing(&self) -> impl Iterator<Item = i64> {
        self.members.iter().flat_map(RecordedQuorum::missing)
    }

    /// Whether a store is known to have had no vote.
    pub fn is_learner(&self, store: i64) -> bool {
        let Some(members) = &self.members else { return false };
        members.voters().next().is_some() && members.voters().all(|voter| voter != store)
    }
}
