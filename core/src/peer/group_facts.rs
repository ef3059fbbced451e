//! Records what a peer sees of its Raft group: elections, silent peers, slow lease renewals, and
//! followers that need a snapshot. Nothing here affects the protocol.

use std::collections::BTreeMap;

use raft::eraftpb::MessageType;
use raft::{INVALID_ID, ProgressState};

use crate::clock::Instant;
use crate::codec::message_type_name;
use crate::engine::Engine;
use crate::ids::{PeerId, StoreId};
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::election::is_transfer_vote;
use crate::region::{PeerMeta, PeerRole};
use crate::router::message::{Payload, PeerMsg};
use crate::trace::facts::{Fact, Ongoing};

/// The states of a Raft group that one peer is watching.
#[derive(Debug, Default)]
pub(crate) struct GroupFacts {
    leader: Option<KnownLeader>,
    election: Option<Ongoing>,
    /// The peers that messages are exchanged with, by peer ID.
    contacts: BTreeMap<u64, Contact>,
    renewal: Option<Ongoing>,
    /// The store that acknowledged a heartbeat last.
    last_voter: Option<StoreId>,
    /// The snapshots that this leader has offered, by peer ID.
    snapshots: BTreeMap<u64, Ongoing>,
}

#[derive(Clone, Copy, Debug)]
struct KnownLeader {
    peer: PeerMeta,
    term: u64,
}

/// The messages from one other peer.
#[derive(Debug, Default)]
struct Contact {
    /// Ticks since the last one. They queue up in order with the messages, so unlike the clock they do
    /// not count a stall of this store against the other.
    quiet_ticks: usize,
    /// Since when the next one has been expected.
    expected: Option<Expected>,
    silence: Option<Ongoing>,
}

#[derive(Clone, Copy, Debug)]
struct Expected {
    since: Instant,
    /// The role of this peer at that time.
    role: &'static str,
}

impl<E: Engine> Peer<E> {
    /// Returns the `raft.reason` of the election, should this message make the peer lose its leader.
    pub(super) fn election_reason(&self, message: &PeerMsg<E::Snapshot>) -> &'static str {
        let message = match message {
            PeerMsg::RaftMessage(message) => message,
            PeerMsg::ApplyRes(_) => return "membership",
            _ if self.is_leader() => return "lost_quorum",
            _ => return "timeout",
        };
        match &message.payload {
            Payload::Raft(raft) if raft.get_msg_type() == MessageType::MsgTimeoutNow => "transfer",
            Payload::Raft(raft) if is_transfer_vote(raft) => "transfer",
            _ => "higher_term",
        }
    }

    /// Records a change of leader or term. Call it after each mailbox message.
    pub(super) fn watch_leader(&mut self, ctx: &PollContext<E>, reason: &'static str) {
        let (leader_id, term) = (self.raft_group.raft.leader_id, self.term());
        match self.facts.leader {
            Some(known) if (known.peer.id, known.term) == (leader_id, term) => return,
            Some(_) => self.begin_election(ctx, reason),
            None if self.facts.election.is_none() => self.begin_election(ctx, "start"),
            None => {}
        }

        if leader_id != INVALID_ID
            && let Some(peer) = self.known_peer(leader_id)
        {
            self.end_election(ctx, KnownLeader { peer, term });
        }
    }

    fn known_peer(&self, id: u64) -> Option<PeerMeta> {
        self.region().peer(PeerId(id)).or_else(|| self.senders.get(&id)).copied()
    }

    fn begin_election(&mut self, ctx: &PollContext<E>, reason: &'static str) {
        let (now, region) = (ctx.monotonic_raw_now(), self.region_id());
        let facts = &mut self.facts;
        let lost = facts.leader.take().map(|known| known.peer);

        // By the span convention, an election counts from the last contact with the lost leader.
        let last_contact = lost.and_then(|lost| facts.contacts.get(&lost.id)?.expected);
        let since = match last_contact {
            Some(contact) if reason == "timeout" => contact.since,
            _ => now,
        };
        let fact = Fact::Election { region, lost: lost.map(|lost| lost.store()), reason };
        facts.election.insert(Ongoing::new(ctx.store_id, fact, since)).record(now);

        // A renewal in flight is lost, however young it is.
        if let Some(mut renewal) = facts.renewal.take() {
            renewal.record(now);
        }
        facts.snapshots.clear();
    }

    fn end_election(&mut self, ctx: &PollContext<E>, leader: KnownLeader) {
        if let Some(mut election) = self.facts.election.take() {
            let span = election.record(ctx.monotonic_raw_now());
            span.record("raft.leader_id", leader.peer.store_id as i64);
            span.record("raft.term", leader.term as i64);
            span.record("raft.role", self.role_name());
        }

        // Other messages are due under the new leader.
        self.facts.leader = Some(leader);
        self.facts.contacts.clear();
        if !self.is_leader() {
            self.expect_message(ctx, leader.peer.id);
        }
    }

    fn expect_message(&mut self, ctx: &PollContext<E>, from: u64) {
        let expected = Expected { since: ctx.now, role: self.role_name() };
        self.facts.contacts.entry(from).or_default().expected.get_or_insert(expected);
    }

    /// Notes an outgoing message that calls for a response.
    pub(super) fn watch_sent(&mut self, ctx: &PollContext<E>, to: PeerMeta, kind: MessageType) {
        match kind {
            // One Ready can hold the last heartbeats of a leader and its step-down.
            MessageType::MsgHeartbeat | MessageType::MsgAppend | MessageType::MsgRequestPreVote
                if self.is_leader() || self.facts.leader.is_none() =>
            {
                self.expect_message(ctx, to.id);
            }
            MessageType::MsgSnapshot => {
                let fact = Fact::Snapshot { region: self.region_id(), follower: to.store() };
                let snapshot = Ongoing::new(ctx.store_id, fact, ctx.now);
                let snapshot = self.facts.snapshots.entry(to.id).or_insert(snapshot);
                snapshot.record(ctx.monotonic_raw_now());
            }
            _ => {}
        }
    }

    /// Ends the silence of a peer, if this is the message that was due.
    pub(super) fn watch_received(
        &mut self,
        ctx: &PollContext<E>,
        from: PeerMeta,
        kind: MessageType,
    ) {
        match kind {
            MessageType::MsgHeartbeatResponse => self.facts.last_voter = Some(from.store()),
            MessageType::MsgHeartbeat
            | MessageType::MsgAppend
            | MessageType::MsgAppendResponse
            | MessageType::MsgRequestPreVoteResponse => {}
            // These neither answer this peer nor reset its election timer.
            _ => return,
        }

        if let Some(contact) = self.facts.contacts.get_mut(&from.id)
            && let Some(silence) = std::mem::take(contact).silence
        {
            silence.span().record("message.type", message_type_name(kind));
        }
        if self.facts.leader.is_some_and(|leader| leader.peer.id == from.id) {
            self.expect_message(ctx, from.id);
        }
    }

    /// Notes that a lease renewal was proposed in `span`, unless the peer has rejected it.
    pub(super) fn watch_renewal(&mut self, ctx: &PollContext<E>, span: &tracing::Span) {
        if self.pending_reads.has_unresolved() {
            self.lease_traces.renewal = ctx.tracer.context_of(span);
            let fact = Fact::LeaseRenewal { region: self.region_id() };
            self.facts.renewal = Some(Ongoing::new(ctx.store_id, fact, ctx.now));
        }
    }

    /// Ends a lease renewal. It was slow if it took longer than its head start on the lease's end.
    pub(super) fn end_renewal(&mut self, ctx: &PollContext<E>) {
        let Some(mut renewal) = self.facts.renewal.take() else { return };
        let advance = ctx.config.renew_advance();
        if let Some(span) = renewal.record_from(advance, ctx.monotonic_raw_now()) {
            span.record("message.from_store", self.facts.last_voter.map(|store| store.0 as i64));
        }
    }

    /// Records the states that are overdue, or that go on.
    pub(super) fn watch_tick(&mut self, ctx: &PollContext<E>) {
        // No message is due in a hibernating region.
        if self.hibernation.is_asleep() {
            return self.facts.contacts.clear();
        }
        if let Some(leader) = self.facts.leader
            && !self.is_leader()
        {
            self.expect_message(ctx, leader.peer.id);
        }

        let now = ctx.monotonic_raw_now();
        self.watch_silences(ctx, now);

        let (facts, followers) = (&mut self.facts, self.raft_group.raft.prs());
        facts.snapshots.retain(|id, _| {
            followers.get(*id).is_some_and(|follower| follower.state == ProgressState::Snapshot)
        });
        for state in facts.snapshots.values_mut().chain(&mut facts.election) {
            state.record(now);
        }
        if let Some(renewal) = &mut facts.renewal {
            renewal.record_from(ctx.config.renew_advance(), now);
        }
    }

    fn watch_silences(&mut self, ctx: &PollContext<E>, now: Instant) {
        // The ticks of a follower are out of phase with the heartbeats, by up to one.
        let interval_ticks = ctx.config.heartbeat_ticks + usize::from(!self.is_leader());
        let region = self.raft_group.store().region();
        self.facts.contacts.retain(|id, contact| {
            // A peer that was removed owes no message.
            let Some(peer) = region.peer(PeerId(*id)) else { return false };

            contact.quiet_ticks += 1;
            if let Some(Expected { since, role }) = contact.expected
                && contact.quiet_ticks > interval_ticks
            {
                let voters =
                    region.peers.iter().filter(|it| it.role() != PeerRole::Learner).count();
                let (region, from) = (region.region_id(), peer.store());
                let is_voter = peer.role() != PeerRole::Learner;
                let fact = Fact::Silence { region, from, is_voter, role, voters };

                // The membership can change during a silence. Its next span has the new one.
                let silence =
                    contact.silence.get_or_insert(Ongoing::new(ctx.store_id, fact, since));
                silence.fact = fact;
                silence.record_from(ctx.config.base_tick, now);
            }
            true
        });
    }
}
