//! Random holds: faults that keep back the messages of a link, a type or a region.
//!
//! A hold differs from added latency in three ways. It can outlast several election timeouts, other
//! messages overtake the held ones, and its links are released one by one.

use raft::eraftpb::MessageType;
use raftlens_core::MessageKind;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use crate::command::{Command, Edges};
use crate::world::network::MessagePattern;

/// The types that a hold selects, with their weights. Appends and heartbeats are always in flight,
/// and the others only during an election, a replica read or a snapshot.
const HELD_TYPES: [(MessageType, u32); 12] = [
    (MessageType::MsgAppend, 4),
    (MessageType::MsgAppendResponse, 4),
    (MessageType::MsgHeartbeat, 4),
    (MessageType::MsgHeartbeatResponse, 4),
    (MessageType::MsgReadIndex, 1),
    (MessageType::MsgReadIndexResp, 1),
    (MessageType::MsgRequestPreVote, 1),
    (MessageType::MsgRequestPreVoteResponse, 1),
    (MessageType::MsgRequestVote, 1),
    (MessageType::MsgRequestVoteResponse, 1),
    (MessageType::MsgTimeoutNow, 2),
    (MessageType::MsgSnapshot, 1),
];

/// The messages that a fault holds.
#[derive(Clone, Debug)]
pub(super) struct RandomHold {
    pattern: MessagePattern,
    /// The directed links, in the order of their release.
    links: Vec<(u64, u64)>,
}

impl RandomHold {
    /// Draws a hold on links between `node` and `others`. It may be limited to `region`.
    pub(super) fn draw(rng: &mut SmallRng, node: u64, others: &[u64], region: u64) -> Self {
        let mut pattern = MessagePattern::ANY;
        if rng.random()
            && let Ok((kind, _)) = HELD_TYPES.choose_weighted(rng, |(_, weight)| *weight)
        {
            pattern = MessagePattern::of_kind(MessageKind::Raft(*kind));
        }
        if rng.random_ratio(1, 3) {
            pattern = pattern.in_region(region);
        }

        // Usually all links of the node, since one link rarely decides a quorum.
        let count = if rng.random_ratio(1, 4) { 1 } else { others.len() };
        let (holds_incoming, holds_outgoing) =
            [(true, false), (false, true), (true, true)][rng.random_range(0..3)];
        let mut links = Vec::new();
        for other in others.sample(rng, count) {
            if holds_incoming {
                links.push((*other, node));
            }
            if holds_outgoing {
                links.push((node, *other));
            }
        }

        links.shuffle(rng);
        RandomHold { pattern, links }
    }

    /// The commands that start the hold, one per link.
    pub(super) fn commands(&self) -> Vec<Command> {
        let pattern = self.pattern;
        let edges = self.links.iter().map(|(from, to)| Edges::one(*from, *to));
        edges.map(|edges| Command::Hold { pattern, edges }).collect()
    }
}
