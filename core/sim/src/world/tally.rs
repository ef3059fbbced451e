//! Counts sent messages by type, for scripts that check how a read was confirmed.
//!
//! Counting starts with [`World::start_tally`]; random search does not use it.

use std::collections::{BTreeMap, VecDeque};

use raft::eraftpb::MessageType;
use raftlens_core::{MessageKind, Payload, RaftMessage, RegionId};

use crate::world::World;
use crate::world::network::MessagePattern;

/// Messages sent since [`World::start_tally`], including lost and held ones.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    sent: BTreeMap<(&'static str, u64, u64), u64>,
    /// The heartbeat rounds that each node has started.
    rounds: BTreeMap<u64, usize>,
    /// The latest read IDs of each node and region, because later heartbeats repeat an ID.
    recent_ids: BTreeMap<(u64, RegionId), VecDeque<Vec<u8>>>,
}

/// The number of read IDs that are remembered. A heartbeat repeats the newest ID, or that of a request
/// which the network has duplicated, so a few would do.
const RECENT_IDS_MAX: usize = 64;

impl Tally {
    pub(crate) fn note(&mut self, message: &RaftMessage) {
        let (from, to) = (message.from.store_id, message.to.store_id);
        *self.sent.entry((message.kind().as_str(), from, to)).or_default() += 1;
        if let Payload::Raft(raft) = &message.payload
            && message.kind() == MessageKind::Raft(MessageType::MsgHeartbeat)
            && !raft.context.is_empty()
        {
            self.note_round(from, message.region_id, &raft.context);
        }
    }

    fn note_round(&mut self, node: u64, region: RegionId, read_id: &[u8]) {
        let recent = self.recent_ids.entry((node, region)).or_default();
        if recent.iter().any(|known| known == read_id) {
            return;
        }

        recent.push_front(read_id.to_vec());
        recent.truncate(RECENT_IDS_MAX);
        *self.rounds.entry(node).or_default() += 1;
    }

    /// The number of matching messages sent from one node to another.
    pub fn sent(&self, pattern: MessagePattern, from: u64, to: u64) -> u64 {
        let meant = |(kind, at, other): &(&str, u64, u64)| {
            pattern.name().is_none_or(|name| name == *kind) && *at == from && *other == to
        };
        self.sent.iter().filter(|(key, _)| meant(key)).map(|(_, count)| count).sum()
    }

    /// The number of ReadIndex heartbeat rounds that a node has started.
    pub fn read_rounds(&self, node: u64) -> usize {
        self.rounds.get(&node).copied().unwrap_or(0)
    }
}

impl World {
    /// Resets and starts the message counters.
    pub fn start_tally(&mut self) {
        self.network.tally = Some(Tally::default());
    }

    /// The counts since [`World::start_tally`].
    pub fn tally(&self) -> Option<&Tally> {
        self.network.tally.as_ref()
    }
}
