//! Renews the leader lease after an election, a committed write or a confirmed read.

use crate::clock::Instant;
use crate::engine::Engine;
use crate::lease::state::RenewedBy;
use crate::local_reader::delegate::Progress;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::read::queue::PENDING_READS;
use crate::rules::fail_point;
use crate::trace::context::HandOver;
use crate::trace::spans::{continued_span, enter_function};

impl<E: Engine> Peer<E> {
    /// Renews the lease from the propose time of a confirmed ReadIndex request, not from when its
    /// last read joined (rules L1, B5). A read never renews a suspect lease (rule L5).
    pub(crate) fn renew_lease_by_read(&mut self, ctx: &PollContext<E>, propose_time: Instant) {
        self.end_renewal(ctx);
        let span = continued_span!(
            "renew_lease_by_read",
            "Peer",
            "Peer::renew_lease_by_read",
            ctx,
            self.lease_traces.renewal.take(),
            HandOver::ReadIndexRound,
            PENDING_READS
        );
        let _entered = span.enter();

        let is_suspect = self.needs_entry_to_renew();
        if self.is_leader() && !is_suspect {
            self.maybe_renew_leader_lease(ctx, propose_time, RenewedBy::Read);
        }
    }

    /// Whether the lease is suspect. A heartbeat does not stop the peer that was told to campaign; only a new
    /// entry does, since it leaves that peer's log behind (rule L5).
    fn needs_entry_to_renew(&self) -> bool {
        fail_point!(self.rules, L5a => return false);
        self.leader_lease.is_suspect()
    }

    /// Renews and publishes the lease, except during a split, merge or flashback.
    pub(crate) fn maybe_renew_leader_lease(
        &mut self,
        ctx: &PollContext<E>,
        send_at: Instant,
        by: RenewedBy,
    ) {
        let _span =
            enter_function!("maybe_renew_leader_lease", "Peer", "Peer::maybe_renew_leader_lease");
        if self.is_changing_range() {
            return;
        }
        // Count from the send time, never from the acknowledgement (rule L1).
        let send_at = fail_point!(self, L1, time_of_ack, ctx).unwrap_or(send_at);
        self.leader_lease.renew(send_at, by);
        self.hibernation.has_let_lease_expire = false;
        if let Some(remote) = self.leader_lease.maybe_new_remote_lease(self.term()) {
            self.publish(ctx, Progress::LeaderLease(remote));
        }
    }

    /// Whether a split, a merge or a flashback is in progress (rule L11). After a split, the new region waits only for
    /// the current lease (rule M10), and a merge target does not wait at all.
    fn is_changing_range(&self) -> bool {
        fail_point!(self.rules, L11 => return false);
        self.is_splitting() || self.is_merging() || self.region().is_in_flashback
    }

    /// Marks the lease suspect before sending a message that lets another peer campaign immediately
    /// (rule L6).
    pub(crate) fn suspect_lease(&mut self, ctx: &PollContext<E>) {
        let _span = enter_function!("suspect_lease", "Peer", "Peer::suspect_lease");
        self.leader_lease.suspect(ctx.monotonic_raw_now());
        self.publish(ctx, Progress::Suspect(true));
    }
}
