//! Finds which ack completed the quorum of a read or write, and which voters were still missing.

use std::collections::BTreeSet;

use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, Raft, Storage};
use tracing::Span;

use crate::attribute;

/// A leader, with the stores of its group.
pub(crate) struct Leader<'a, T: Storage> {
    pub(crate) raft: &'a Raft<T>,
    pub(crate) store_ids: Option<&'a (dyn Fn(u64) -> u64 + Send + Sync)>,
}

impl<T: Storage> Leader<'_, T> {
    pub(crate) fn store(&self, raft_id: u64) -> i64 {
        attribute(self.store_ids.map_or(raft_id, |store_of| store_of(raft_id)))
    }
}

/// A quorum at the moment of its completion, by store ID.
pub(crate) struct Quorum {
    completed_by: i64,
    /// All voters with the leader; in a joint configuration, those of both halves.
    voters: BTreeSet<i64>,
    /// The voters whose ack the leader had not stepped.
    missing: BTreeSet<i64>,
}

impl Quorum {
    /// Returns the quorum that the node `completed_by` has completed; `None` for a single voter.
    pub(crate) fn new<T: Storage>(
        leader: &Leader<'_, T>,
        completed_by: u64,
        has_acked: impl Fn(u64) -> bool,
    ) -> Option<Quorum> {
        let (mut voters, mut missing) = (BTreeSet::new(), BTreeSet::new());
        for voter in leader.raft.prs().conf().voters().ids().iter() {
            voters.insert(leader.store(voter));
            if !has_acked(voter) {
                missing.insert(leader.store(voter));
            }
        }

        let completed_by = leader.store(completed_by);
        (voters.len() > 1).then_some(Quorum { completed_by, voters, missing })
    }

    /// Like [`Quorum::new`], for the entry at `index`, which has just been committed.
    pub(crate) fn of_entry<T: Storage>(
        leader: &Leader<'_, T>,
        completed_by: u64,
        index: u64,
    ) -> Option<Quorum> {
        let has_entry = |voter| leader.raft.prs().get(voter).is_some_and(|it| it.matched >= index);
        Quorum::new(leader, completed_by, has_entry)
    }

    /// Records the `quorum.*` attributes.
    pub(crate) fn record(&self, span: &Span) {
        span.record("quorum.completed_by", self.completed_by);
        span.record("quorum.voters", comma_separated(&self.voters));
        if !self.missing.is_empty() {
            span.record("quorum.missing", comma_separated(&self.missing));
        }
    }
}

fn comma_separated(stores: &BTreeSet<i64>) -> String {
    Vec::from_iter(stores.iter().map(i64::to_string)).join(",")
}

/// A ReadIndex request in raft-rs.
pub(crate) struct ReadRound {
    pub(crate) context: Vec<u8>,
    /// Whether it is the request of another node.
    pub(crate) is_forwarded: bool,
    /// The nodes that have acknowledged it, or the later round that confirms it.
    pub(crate) acks: Vec<u64>,
}

/// Returns the round of a heartbeat ack, last, and all earlier ones, if the ack completes its quorum.
/// Call it before the step, in which raft-rs forgets their acks.
pub(crate) fn rounds_completed_by<T: Storage>(
    raft: &Raft<T>,
    ack: &Message,
) -> Option<Vec<ReadRound>> {
    // An ack from a lower term is ignored, and one from a higher term deposes the leader.
    if ack.get_msg_type() != MessageType::MsgHeartbeatResponse || ack.term != raft.term {
        return None;
    }
    let pending = &raft.read_only.pending_read_index;
    let mut acks = pending.get(&ack.context[..])?.acks.clone();

    // After a membership change, the earlier acks alone can be a quorum.
    let had_quorum = raft.prs().has_quorum(&acks);
    acks.insert(ack.from);
    if had_quorum || !raft.prs().has_quorum(&acks) {
        return None;
    }

    let mut rounds = Vec::new();
    for context in &raft.read_only.read_index_queue {
        let round = pending.get(context)?;
        rounds.push(ReadRound {
            context: context.clone(),
            is_forwarded: ![INVALID_ID, raft.id].contains(&round.req.from),
            acks: round.acks.union(&acks).copied().collect(),
        });
        if context[..] == ack.context[..] {
            break;
        }
    }
    Some(rounds)
}
