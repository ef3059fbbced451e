//! The true quorum of each leader read, for an oracle that checks what a store records.
//!
//! It counts the heartbeat acks that the network delivers, against the members of the leader's region. It
//! uses no span, and no state of raft-rs. Only a whole story keeps it.

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::MessageType;
use raftlens_core::internal::acknowledged_read;
use raftlens_core::{Instant, Payload, PeerRole, RaftMessage, Region, RegionId};

use crate::world::World;
use crate::world::observe::select;
use crate::world::requests::{AskRead, OpId, OpResult, RequestBody};

/// The quorum that confirmed a read, by node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadQuorum {
    /// The voter whose ack completed it.
    pub completed_by: u64,
    /// When that ack was delivered, in nanoseconds of true time.
    pub at_ns: u64,
    /// All voters with the leader, ascending.
    pub voters: Vec<u64>,
    /// The voters whose ack had not been delivered, ascending.
    pub missing: Vec<u64>,
}

/// The heartbeat rounds of all leaders, and the reads that wait for them.
#[derive(Debug, Default)]
pub(crate) struct ReadRounds {
    /// The rounds without a quorum, the oldest first, by node and region.
    open: BTreeMap<(u64, RegionId), Vec<OpenRound>>,
    /// The quorum of each round and the number of the event that completed it, by node and read ID.
    completed: BTreeMap<(u64, Vec<u8>), (ReadQuorum, u64)>,
    /// Each read that went to a mailbox, with the number of that event.
    routed: BTreeMap<OpId, (ReadQuorumCommand, u64)>,
    /// The read ID of the round that each command has started or joined.
    read_ids: BTreeMap<ReadQuorumCommand, Vec<u8>>,
}

#[derive(Debug)]
struct OpenRound {
    read_id: Vec<u8>,
    term: u64,
    /// The nodes that have acknowledged it, with the leader.
    acks: BTreeSet<u64>,
}

/// Identifies the command of a read, which does not carry its `OpId`. Equal ones count as one read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReadQuorumCommand {
    node: u64,
    region: RegionId,
    sent_at: Instant,
    read_quorum: bool,
}

impl ReadRounds {
    /// Opens a round with its first heartbeat.
    pub(super) fn sent(&mut self, message: &RaftMessage) {
        let Payload::Raft(raft) = &message.payload else { return };
        if raft.get_msg_type() != MessageType::MsgHeartbeat || raft.context.is_empty() {
            return;
        }

        let (leader, read_id) = (message.from.store_id, raft.context.to_vec());
        let open = self.open.entry((leader, message.region_id)).or_default();
        open.retain(|round| round.term == raft.term);

        // An ack can complete a round while it waits in the mailbox, behind a tick that repeats the heartbeat.
        let is_known = open.iter().any(|round| round.read_id == read_id)
            || self.completed.contains_key(&(leader, read_id.clone()));
        if !is_known {
            open.push(OpenRound { read_id, term: raft.term, acks: BTreeSet::from([leader]) });
        }
    }

    /// Counts an ack. A round with a quorum also confirms all earlier ones.
    fn delivered(&mut self, message: &RaftMessage, region: &Region, at_ns: u64, event: u64) {
        let Payload::Raft(raft) = &message.payload else { return };
        let (leader, from) = (message.to.store_id, message.from.store_id);
        let Some(open) = self.open.get_mut(&(leader, message.region_id)) else { return };
        let is_acked = |round: &OpenRound| {
            acknowledged_read(raft) == Some(&round.read_id[..]) && raft.term == round.term
        };
        let Some(position) = open.iter().position(is_acked) else { return };

        open[position].acks.insert(from);
        let acks = open[position].acks.clone();
        if !is_quorum(&acks, region) {
            return;
        }

        let voters = region.peers.iter().filter(|peer| peer.role() != PeerRole::Learner);
        let voters = BTreeSet::from_iter(voters.map(|peer| peer.store_id));
        for round in open.drain(..=position) {
            let missing = voters.difference(&(&acks | &round.acks)).copied().collect();
            let voters = voters.iter().copied().collect();
            let quorum = ReadQuorum { completed_by: from, at_ns, voters, missing };
            self.completed.insert((leader, round.read_id), (quorum, event));
        }
    }
}

/// Whether these nodes are a majority of the old voters, and of the new ones.
fn is_quorum(nodes: &BTreeSet<u64>, region: &Region) -> bool {
    [PeerRole::DemotingVoter, PeerRole::IncomingVoter].into_iter().all(|changing| {
        let half =
            region.peers.iter().filter(|it| [PeerRole::Voter, changing].contains(&it.role()));
        2 * half.clone().filter(|peer| nodes.contains(&peer.store_id)).count() > half.count()
    })
}

impl World {
    /// The quorum of each successful read that waited for one on a leader, within the story.
    ///
    /// The voters are those that the leader had applied when the ack was delivered. They differ from the
    /// store's only if the result of a membership change was waiting in the same mailbox.
    pub fn read_quorums(&self) -> BTreeMap<OpId, ReadQuorum> {
        let rounds = &self.story.read_rounds;
        let mut quorums = BTreeMap::new();
        for (op, (command, routed)) in &rounds.routed {
            let Some(read_id) = rounds.read_ids.get(command) else { continue };
            let Some((quorum, completed)) = rounds.completed.get(&(command.node, read_id.clone()))
            else {
                continue;
            };

            // A read can join a round whose last ack is ahead of it in the mailbox.
            if routed < completed && matches!(self.result(*op), OpResult::Value { .. }) {
                quorums.insert(*op, quorum.clone());
            }
        }
        quorums
    }

    /// Notes that a read has gone to its mailbox, at `sent_at` on the clock of its node.
    pub(super) fn note_routed(&mut self, op: OpId, sent_at: Instant) {
        if !self.story.keeps_all(self.now_ns()) {
            return;
        }

        let request = self.request(op);
        let read_quorum = matches!(request.what, RequestBody::Read(AskRead::Quorum));
        let command = ReadQuorumCommand {
            node: request.node,
            region: RegionId(request.region),
            sent_at,
            read_quorum,
        };
        self.story.read_rounds.routed.insert(op, (command, self.log.events()));
    }

    /// Notes the read ID of each read that a leader has queued in this poll round.
    pub(super) fn note_read_ids(&mut self, node: u64) {
        if !self.story.keeps_all(self.now_ns()) {
            return;
        }

        let Some(running) = &self.nodes[node as usize - 1].running else { return };
        let regions = running.regions_to_observe();
        for (&region, fsm) in
            select(&running.fsms, &regions).filter(|(_, fsm)| fsm.peer.is_leader())
        {
            let reads = fsm.peer.pending_reads.newest_first();
            for (id, read) in reads.take_while(|(_, read)| read.joined_at >= running.ctx.now) {
                let read_quorum = read.command.request.header.read_quorum;
                let command =
                    ReadQuorumCommand { node, region, sent_at: read.command.sent_at, read_quorum };
                self.story.read_rounds.read_ids.insert(command, id.as_bytes().to_vec());
            }
        }
    }

    /// Notes a message that has reached its node.
    pub(super) fn note_delivered(&mut self, message: &RaftMessage) {
        let now_ns = self.now_ns();
        if !self.story.keeps_all(now_ns) {
            return;
        }

        let Some(running) = &self.nodes[message.to.store_id as usize - 1].running else { return };
        let Some(fsm) = running.fsms.get(&message.region_id) else { return };
        self.story.read_rounds.delivered(message, fsm.peer.region(), now_ns, self.log.events());
    }
}
