//! Region hibernation, as in TiKV: an idle region stops ticking and sending heartbeats until a
//! request or message wakes it.
//!
//! After an idle period the leader proposes hibernation. Each follower acknowledges and hibernates,
//! and the leader hibernates once all have. Reads stay safe: a lease expires by the clock, not by
//! ticks, and a voter that does not tick only withholds its vote longer (rule L13). Two rules cover
//! waking up:
//!
//! - Hb1: nothing may be in flight when a region hibernates, because nothing would retry it.
//! - Hb2: missed ticks are replayed on waking, or a leader that died in the meantime would be
//!   detected late. The replay leaves a live leader one heartbeat interval before the follower
//!   campaigns, and is skipped if the leader's own message woke the follower.
//!
//! A hibernating leader does not run check-quorum and so does not step down. It hibernates only if
//! all peers were recently active. The first check after waking therefore passes, and the next is a
//! full election timeout later.

use std::collections::BTreeSet;

use raft::ProgressState;
use raft::eraftpb::MessageType;

use crate::config::Config;
use crate::engine::Engine;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::region::PeerMeta;
use crate::router::message::{Payload, RaftMessage, SleepPoint};

/// The hibernation state of a peer.
#[derive(Debug, Default)]
pub struct Hibernation {
    is_asleep: bool,
    /// Ticks since the region was last used.
    idle_ticks: usize,
    /// Ticks missed while hibernating, to be replayed into raft-rs (rule Hb2).
    missing_ticks: usize,
    /// Ticks since it began to hibernate.
    asleep_ticks: usize,
    /// Whether the lease ran out during the last hibernation, and has not been renewed since.
    pub(super) has_let_lease_expire: bool,
    /// The leader's pending hibernation request.
    request: Option<HibernateRequest>,
}

#[derive(Debug)]
struct HibernateRequest {
    at: SleepPoint,
    agreed: BTreeSet<u64>,
}

/// The event that wakes a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WokenBy {
    /// A client request or a local message.
    Request,
    /// A message from the leader, which resets the election timer.
    Leader,
    /// A message from another peer.
    Replica,
}

impl Hibernation {
    pub fn is_asleep(&self) -> bool {
        self.is_asleep
    }
}

impl<E: Engine> Peer<E> {
    /// Whether to withhold this tick from raft-rs: the peer is hibernating, or has just proposed
    /// it.
    pub(crate) fn hibernate_on_tick(&mut self, ctx: &mut PollContext<E>) -> bool {
        let Some(after_ticks) = ctx.config.hibernate_after_ticks else { return false };
        if self.hibernation.is_asleep {
            self.hibernation.asleep_ticks = self.hibernation.asleep_ticks.saturating_add(1);
            self.count_missing_tick(&ctx.config);
            return true;
        }
        self.hibernation.idle_ticks = self.hibernation.idle_ticks.saturating_add(1);
        if self.hibernation.idle_ticks < after_ticks || !self.may_hibernate() {
            return false;
        }
        // This replaces the tick, whose heartbeats would wake the followers that have just agreed.
        self.propose_hibernation(ctx);
        true
    }

    /// Whether this peer can do without most ticks. After an election timeout, its promise not to vote has run out
    /// and it has counted all that it replays (rule Hb2). The former peers of a merged region are still probed
    /// (rule F1).
    pub(super) fn can_skip_ticks(&self, config: &Config) -> bool {
        self.hibernation.asleep_ticks >= config.election_ticks && self.merging.taken.is_empty()
    }

    /// Counts a missed tick, leaving time after the next one for a woken leader's heartbeat (rule
    /// Hb2).
    fn count_missing_tick(&mut self, config: &Config) {
        let elapsed = self.raft_group.raft.election_elapsed + self.hibernation.missing_ticks;
        let is_follower = !self.is_leader();
        if is_follower && elapsed + 1 + config.heartbeat_ticks < config.election_ticks {
            self.hibernation.missing_ticks += 1;
        }
    }

    /// Whether this peer is the leader and has nothing in flight (rule Hb1).
    fn may_hibernate(&self) -> bool {
        let (raft, last) = (&self.raft_group.raft, self.storage().last_index());
        let is_idle = self.pending_reads.is_empty()
            && self.lagging_reads.is_empty()
            && self.proposals.is_empty()
            && self.forwarded_reads.is_empty()
            && raft.lead_transferee.is_none()
            && self.log_writes.is_idle();
        let is_fully_applied = raft.raft_log.last_index() == last
            && self.storage().commit_index() == last
            && self.storage().applied_index() == last
            && raft.commit_to_current_term();
        // Learners count too: a hibernating leader sends them nothing.
        let mut others = raft.prs().iter().filter(|(id, _)| **id != self.meta.id);
        self.is_leader()
            && is_idle
            && is_fully_applied
            && others.all(|(_, progress)| {
                progress.matched == last
                    && progress.recent_active
                    && progress.state == ProgressState::Replicate
            })
            && !self.is_prepared_to_merge()
            && !self.region().is_joint()
    }

    fn propose_hibernation(&mut self, ctx: &mut PollContext<E>) {
        let at = SleepPoint { term: self.term(), index: self.storage().last_index() };
        self.hibernation.idle_ticks = 0;
        self.hibernation.request = Some(HibernateRequest { at, agreed: BTreeSet::new() });
        for to in self.others() {
            let message = self.extra_message(ctx, to, Payload::Hibernate(at));
            ctx.effects.messages.push(message);
        }
        self.hibernate_if_all_agree();
    }

    /// Handles the leader's hibernation request. The peer ignores it if it is busy, lags behind the
    /// leader, or has hibernation disabled.
    pub(crate) fn on_hibernate(
        &mut self,
        ctx: &mut PollContext<E>,
        from: PeerMeta,
        at: SleepPoint,
    ) {
        let is_from_leader = !self.is_leader()
            && self.term() == at.term
            && self.raft_group.raft.leader_id == from.id;
        let is_caught_up =
            self.storage().last_index() == at.index && self.storage().commit_index() == at.index;
        let is_idle = self.pending_reads.is_empty()
            && self.lagging_reads.is_empty()
            && self.log_writes.is_idle();
        if ctx.config.hibernate_after_ticks.is_none()
            || !is_from_leader
            || !is_caught_up
            || !is_idle
        {
            return;
        }
        self.hibernation =
            Hibernation { is_asleep: true, missing_ticks: 0, ..Hibernation::default() };
        let message = self.extra_message(ctx, from, Payload::HibernateAgreed(at));
        ctx.effects.messages.push(message);
    }

    /// Handles a follower's acknowledgement of the hibernation request.
    pub(crate) fn on_hibernate_agreed(&mut self, from: PeerMeta, at: SleepPoint) {
        if let Some(request) = &mut self.hibernation.request
            && request.at == at
        {
            request.agreed.insert(from.id);
            self.hibernate_if_all_agree();
        }
    }

    fn hibernate_if_all_agree(&mut self) {
        let Some(HibernateRequest { at, agreed }) = &self.hibernation.request else { return };
        let all_agree = self.others().iter().all(|other| agreed.contains(&other.id));
        if all_agree && self.term() == at.term && self.may_hibernate() {
            self.hibernation = Hibernation { is_asleep: true, ..Hibernation::default() };
        }
    }

    /// Ends hibernation and resets the idle counter.
    pub(crate) fn wake(&mut self, ctx: &mut PollContext<E>, by: WokenBy) {
        let Hibernation { is_asleep, missing_ticks, has_let_lease_expire, .. } =
            std::mem::take(&mut self.hibernation);
        if !is_asleep {
            self.hibernation.has_let_lease_expire = has_let_lease_expire;
            return;
        }
        if self.is_leader() {
            // A leader that does not renew by tick loses an idle lease when it is awake too.
            let has_lease = self.leader_lease.remaining_ns(ctx.now).is_some_and(|ns| ns > 0);
            self.hibernation.has_let_lease_expire = !has_lease && ctx.config.renew_lease_by_tick;

            // Followers may have woken first, and their election timers are running.
            return self.raft_group.ping();
        }
        if by != WokenBy::Leader {
            for _ in 0..missing_ticks {
                self.raft_group.tick();
            }
        }
        if by == WokenBy::Request {
            // The client may be redirected to a leader that is hibernating or dead. Probe it now.
            match self.leader() {
                Some(leader) => self.send_wake_up(ctx, leader),
                None => self.bcast_wake_up_message(ctx),
            }
        }
    }

    /// Runs on every tick. A peer that restarts while its region hibernates receives nothing and
    /// does not know the commit index. A voter campaigns; a learner wakes the others so that the
    /// leader contacts it (rule P7).
    pub(crate) fn wake_leader_if_unknown(&mut self, ctx: &mut PollContext<E>) {
        let raft = &self.raft_group.raft;
        let needs_leader = raft.leader_id == raft::INVALID_ID
            && !raft.promotable()
            && !self.hibernation.is_asleep
            && self.silent_ticks.is_multiple_of(ctx.config.election_ticks);
        if needs_leader {
            self.bcast_wake_up_message(ctx);
        }
    }

    /// Wakes the peer for a message, except for the messages that occur while entering hibernation.
    pub(crate) fn wake_for(&mut self, ctx: &mut PollContext<E>, message: &RaftMessage) {
        let kind = match &message.payload {
            Payload::Hibernate(_)
            | Payload::HibernateAgreed(_)
            | Payload::Removed
            | Payload::StalePeer(_) => return,
            Payload::Raft(raft) => Some(raft.get_msg_type()),
            Payload::RegionWakeUp
            | Payload::ReadIndexDropped(_)
            | Payload::SnapshotAsk(_)
            | Payload::SnapshotPiece(_) => None,
        };
        let is_from_leader = message.from.id == self.raft_group.raft.leader_id;
        match kind {
            // A response to a lease renewal or to the last heartbeat does not count as activity.
            Some(MessageType::MsgHeartbeatResponse) if self.is_leader() => {}
            Some(MessageType::MsgHeartbeat | MessageType::MsgAppend | MessageType::MsgSnapshot)
                if is_from_leader =>
            {
                self.wake(ctx, WokenBy::Leader)
            }
            Some(_) | None => self.wake(ctx, WokenBy::Replica),
        }
    }

    /// The other peers of the region.
    pub(crate) fn others(&self) -> Vec<PeerMeta> {
        self.region().peers.iter().filter(|peer| peer.id != self.meta.id).copied().collect()
    }

    /// Builds a message with a payload that is not from raft-rs.
    pub(crate) fn extra_message(
        &self,
        ctx: &PollContext<E>,
        to: PeerMeta,
        payload: Payload,
    ) -> RaftMessage {
        RaftMessage {
            cluster: ctx.cluster,
            region_id: self.region_id(),
            region: None,
            from: self.meta,
            to,
            epoch: self.region().epoch,
            payload,
            from_lease: false,
            trace: None,
            received_at: None,
            kept: None,
        }
    }
}
