//! Stage `inspect`: chooses between a lease read and ReadIndex.

use crate::clock::Instant;
use crate::engine::Engine;
use crate::lease::state::LeaseState;
use crate::lease::trace_lease_state;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::read::queue::ReadIndexRequest;
use crate::request::policy::{RequestInspector, RequestPolicy, trace_policy};
use crate::request::{Body, RaftCmdRequest, ReadCommand};
use crate::rules::{Rules, fail_point};
use crate::trace::spans::{enter_function, stage_span};

/// [`RequestInspector`] over a peer.
struct PeerInspector<'a, E: Engine> {
    peer: &'a mut Peer<E>,
    ctx: &'a PollContext<E>,
}

impl<E: Engine> RequestInspector for PeerInspector<'_, E> {
    fn has_applied_to_current_term(&mut self) -> bool {
        self.peer.has_applied_to_current_term()
    }

    fn inspect_lease(&mut self) -> LeaseState {
        self.peer.inspect_lease(self.ctx)
    }
}

impl<E: Engine> Peer<E> {
    /// Chooses the request policy.
    pub(crate) fn inspect(
        &mut self,
        ctx: &PollContext<E>,
        request: &RaftCmdRequest,
    ) -> RequestPolicy {
        // Only client reads get a span. A write's policy follows from its type, and an internal
        // lease renewal belongs to no trace.
        let span = match request.body {
            Body::Read(ReadCommand::Renew) => tracing::Span::none(),
            Body::Read(_) => stage_span!(
                "inspect",
                "Peer",
                "Peer::inspect",
                read.policy = tracing::field::Empty,
                lease.state = tracing::field::Empty,
                lease.remaining_ns = tracing::field::Empty,
                lease.renewed_by = tracing::field::Empty,
            ),
            Body::Write(_) | Body::Admin(_) | Body::TransferLeader(_) => tracing::Span::none(),
        };
        let _entered = span.enter();
        let (policy, why) = PeerInspector { peer: self, ctx }.policy_for(request);
        trace_policy(policy, why);
        span.record("read.policy", policy.title());
        if !span.is_disabled() && self.is_leader() {
            let now = ctx.monotonic_raw_now();
            span.record("lease.state", self.leader_lease.state_at(now).title());
            span.record("lease.renewed_by", self.leader_lease.renewed_by().as_str());
            if let Some(remaining_ns) = self.leader_lease.remaining_ns(now) {
                span.record("lease.remaining_ns", remaining_ns);
            }
        }
        policy
    }

    /// Whether an entry of the current term is applied. Until then the data may lack writes that
    /// the previous leader acknowledged (rule T1).
    pub fn has_applied_to_current_term(&self) -> bool {
        let _span = enter_function!(
            "has_applied_to_current_term",
            "Peer",
            "Peer::has_applied_to_current_term"
        );
        fail_point!(self.rules, T1 => return true);
        self.storage().applied_index_term() == self.term()
    }

    /// The state of the lease.
    pub(crate) fn inspect_lease(&mut self, ctx: &PollContext<E>) -> LeaseState {
        let _span = enter_function!("inspect_lease", "Peer", "Peer::inspect_lease");
        let state = if self.in_lease() {
            let state = self.leader_lease.inspect(ctx.clock.0.as_ref());
            if state == LeaseState::Expired {
                self.leader_lease.expire();
            }
            state
        } else {
            LeaseState::Suspect
        };
        trace_lease_state(state);
        state
    }

    /// Whether this peer leads, with `check_quorum` on. Otherwise voters may vote at any time, so the
    /// lease is suspect regardless of its expiry (rule L14).
    fn in_lease(&self) -> bool {
        let _span = enter_function!("in_lease", "raft-rs", "Raft::in_lease");
        fail_point!(self.rules, L14 => return true);
        self.raft_group.raft.in_lease()
    }
}

/// A read may join a request that is younger than one lease, unless the lease is suspect.
///
/// Joining relies on the lease argument: acknowledgements of `pending` prove that no other leader
/// exists until one election timeout after it was proposed.
pub(crate) fn can_amend_read<S>(
    pending: &ReadIndexRequest<S>,
    lease: LeaseState,
    lease_end_of: impl Fn(Instant) -> Instant,
    now: Instant,
    rules: Rules,
) -> bool {
    let _span = enter_function!("can_amend_read", "Peer/if is_leader", "can_amend_read");
    let is_suspect = may_be_deposed_early(lease, rules);
    let is_younger_than_lease =
        proves_leadership_now(lease_end_of(pending.propose_time), now, rules);
    is_younger_than_lease && !is_suspect
}

/// Whether the acknowledgements of a request will still prove the leadership for a read that arrives `now`.
/// After one lease, another leader may have taken a write (rule B1).
fn proves_leadership_now(lease_end: Instant, now: Instant, rules: Rules) -> bool {
    fail_point!(rules, B1 => return true);
    lease_end > now
}

/// Whether another peer may take writes before the election timeout, after a transfer or a merge. An `Expired`
/// lease allows joining, a `Suspect` one does not (rule B2).
fn may_be_deposed_early(lease: LeaseState, rules: Rules) -> bool {
    fail_point!(rules, B2 => return false);
    lease == LeaseState::Suspect
}
