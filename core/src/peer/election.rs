//! Decides when a peer may vote and campaign, so that no leader is elected during a lease.
//!
//! A lease rests on a promise: a peer that hears from its leader grants no vote for one election
//! timeout (rules L2, L13). raft-rs keeps that promise only while it remembers the leader, and it
//! forgets the leader whenever it sees a higher term. So the peer counts the ticks of the promise
//! itself, and no message shortens that count (rule L18, gap H8).
//!
//! The votes of a leader transfer are exempt, because the leader has made its lease suspect (rule
//! L6). If the transfer is abandoned, the lease becomes valid again once a later entry is committed
//! (rule L5). The transferee campaigns only without that entry (rule L19), so it can no longer win,
//! however late its requests arrive and whether or not they are granted.

use raft::eraftpb::{Message, MessageType};
use raft::{CAMPAIGN_TRANSFER, INVALID_ID};

use crate::engine::Engine;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::rules::fail_point;
use crate::trace::spans::enter_function;

/// The waits of a peer on which a lease may rely, in ticks.
#[derive(Debug, Default)]
pub(crate) struct ElectionWaits {
    /// The rest of its promise to grant no vote (rule L13).
    pub(crate) vote_ticks: usize,
    /// The rest of the lease of the region that this one was split from, at most (rule M10).
    pub(crate) campaign_ticks: usize,
}

impl ElectionWaits {
    /// Counts a tick, also one that raft-rs does not get.
    pub(crate) fn tick(&mut self) {
        self.vote_ticks = self.vote_ticks.saturating_sub(1);
        self.campaign_ticks = self.campaign_ticks.saturating_sub(1);
    }
}

impl<E: Engine> Peer<E> {
    /// Renews the promise for a leader's message, before raft-rs acknowledges it.
    pub(crate) fn update_promise(&mut self, message: &Message) {
        let kind = message.get_msg_type();
        let is_from_leader = message.term >= self.term()
            && matches!(
                kind,
                MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot
            );
        if is_from_leader {
            self.promise_no_vote();
        }

        fail_point!(self, L18, end_promise_on_transfer, message);
    }

    /// Grants no vote for one election timeout. The leader's lease rests on this: while a quorum withholds its
    /// votes, no other leader can be elected (rule L13).
    fn promise_no_vote(&mut self) {
        fail_point!(self.rules, L13 => return);
        self.election_waits.vote_ticks = self.raft_group.raft.election_timeout();
    }

    /// The peer that this one replaces may have promised not to vote, and a promise is not persisted. So this
    /// one grants no vote for one election timeout (rule L15).
    pub(super) fn keep_forgotten_promise(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, L15 => return);
        self.election_waits.vote_ticks = ctx.config.election_ticks;
    }

    /// Does not campaign for one election timeout after a split. The parent's leader may not have applied the
    /// split, and then still serves these keys under its lease. That lease began before the split was committed
    /// (rules L11, M10).
    pub(super) fn await_lease_of_parent(&mut self, ctx: &PollContext<E>) {
        fail_point!(self.rules, M10 => return);
        self.election_waits.campaign_ticks = ctx.config.election_ticks;
    }

    /// Whether a lease may rely on this peer not voting, whatever raft-rs remembers (rules L13,
    /// L15).
    fn must_withhold_vote(&self, ctx: &PollContext<E>) -> bool {
        ctx.maybe_in_unsafe_vote_period() || self.election_waits.vote_ticks > 0
    }

    /// Whether a vote request or a `MsgTimeoutNow` must not reach raft-rs.
    pub(crate) fn ignores_election_message(&self, ctx: &PollContext<E>, message: &Message) -> bool {
        match message.get_msg_type() {
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                self.ignores_vote_request(ctx, message)
            }
            MessageType::MsgTimeoutNow => self.ignores_timeout_now(message),
            _ => false,
        }
    }

    fn ignores_vote_request(&self, ctx: &PollContext<E>, request: &Message) -> bool {
        if ctx.maybe_in_unsafe_vote_period() {
            return true;
        }
        if is_transfer_vote(request) {
            return false;
        }

        // raft-rs rejects a request for a term that already has a leader. The rejection tells a
        // lagging candidate the term and the commit index.
        let has_leader = self.raft_group.raft.leader_id != INVALID_ID;
        if has_leader && request.term <= self.term() {
            return false;
        }
        self.must_withhold_vote(ctx)
    }

    fn ignores_timeout_now(&self, message: &Message) -> bool {
        let _span = enter_function!("ignores_timeout_now", "Peer", "Peer::ignores_timeout_now");

        self.is_overtaken(message) || !self.is_log_ready_for_election()
    }

    /// Whether an entry has arrived since a `MsgTimeoutNow` was sent. A leader appends nothing during a
    /// transfer, so the transfer was abandoned, and that entry may have renewed the lease (rule L19).
    fn is_overtaken(&self, timeout_now: &Message) -> bool {
        fail_point!(self.rules, L19 => return false);
        self.raft_group.raft.raft_log.last_index() > timeout_now.index
    }

    /// Whether the log allows a campaign, and so a tick, which may start one.
    pub(crate) fn is_log_ready_for_election(&self) -> bool {
        // The log is incomplete while a snapshot is being installed.
        if !self.has_complete_data() {
            return false;
        }

        // A sole voter wins at once, and raft-rs panics if a new leader has entries that are not
        // persisted. Any other candidate persists them with its vote (rule L21).
        let raft = &self.raft_group.raft;
        let is_persisted = raft.raft_log.persisted >= raft.raft_log.last_index();
        self.is_leader() || is_persisted || raft.prs().conf().voters().ids().len() > 1
    }

    /// Campaigns before the election timeout, unless that could undercut a lease. The election
    /// timeout then starts the campaign later.
    pub(crate) fn campaign(&mut self, ctx: &PollContext<E>) {
        if self.may_campaign(ctx)
            && let Err(error) = self.raft_group.campaign()
        {
            tracing::debug!(target: "raft", %error, "campaign failed");
        }
    }

    /// Whether this peer may campaign before its election timeout.
    pub fn may_campaign(&self, ctx: &PollContext<E>) -> bool {
        let raft = &self.raft_group.raft;

        if !self.is_electable() || !self.is_initialized() || !self.is_log_ready_for_election() {
            return false;
        }

        // A campaign is a vote for oneself, and the promise forbids that too (rules L13, L15).
        if raft.leader_id != INVALID_ID || self.must_withhold_vote(ctx) {
            return false;
        }

        // The voters of a new region have promised nothing to the parent's leader (rule M10).
        self.election_waits.campaign_ticks == 0
    }

    /// Whether this peer is a voter. raft-rs would elect a learner, and let it confirm reads alone if there is
    /// one voter (rule L20).
    fn is_electable(&self) -> bool {
        fail_point!(self.rules, L20 => return true);
        self.raft_group.raft.promotable()
    }

    /// Whether this peer would now vote for a candidate with a complete log, outside a transfer.
    #[cfg(feature = "sim")]
    pub fn would_grant_vote(&self, ctx: &PollContext<E>) -> bool {
        // The condition under which `Raft::step` ignores a vote request.
        let raft = &self.raft_group.raft;
        let remembers_leader = raft.check_quorum
            && raft.leader_id != INVALID_ID
            && raft.election_elapsed < raft.election_timeout();
        !remembers_leader && !self.must_withhold_vote(ctx)
    }
}

/// Whether a message is the vote request of a transferee.
pub(super) fn is_transfer_vote(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgRequestVote
        && message.get_context() == CAMPAIGN_TRANSFER
}
