//! The leader lease: the period in which no other leader can be elected.
//!
//! This is the lease read of Ongaro's dissertation, "Consensus: Bridging Theory and Practice",
//! section 6.4.1, with the states of TiKV's `Lease`. A voter that hears from its leader grants no
//! vote for one election timeout. Once a quorum has acknowledged a message, the leader can
//! therefore serve reads without a round trip for slightly less than that timeout.
//!
//! The lease starts when the message is sent, not when it is acknowledged (rule L1), because a
//! voter's timeout starts as soon as the message arrives. Other threads see the lease through a
//! [`RemoteLease`], which the [`Lease`] renews and expires.

pub(crate) mod remote;
pub(crate) mod state;

use std::time::Duration;

use crate::clock::{Clock, Instant};
use crate::lease::remote::RemoteLease;
use crate::lease::state::{LeaseState, RenewedBy};
use crate::rules::{Rules, fail_point};
use crate::trace::spans::{case, enter_function, function_span, variable};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bound {
    Suspect(Instant),
    Valid(Instant),
}

/// A leader lease, owned by the peer.
///
/// # Examples
///
/// ```
/// use std::time::Duration;
///
/// use raftlens_core::{Instant, Lease, LeaseState, RenewedBy};
///
/// let at = |ms| Instant::default() + Duration::from_millis(ms);
/// let mut lease = Lease::new(Duration::from_millis(850));
///
/// // A quorum has acknowledged a message that was sent at 100 ms.
/// lease.renew(at(100), RenewedBy::Write);
/// assert_eq!(lease.state_at(at(900)), LeaseState::Valid);
/// assert_eq!(lease.state_at(at(950)), LeaseState::Expired);
///
/// // A leader transfer makes the lease unusable before it expires.
/// lease.suspect(at(200));
/// assert_eq!(lease.state_at(at(300)), LeaseState::Suspect);
/// ```
#[derive(Debug)]
pub struct Lease {
    /// The time at which the lease ends. It is `None` once expired. A renewal must exceed a suspect
    /// bound to clear it.
    bound: Option<Bound>,
    max_lease: Duration,
    /// The remote lease is refreshed only when the bound has moved by more than this. Despite its
    /// name, it does not bound clock drift (rule L3).
    max_drift: Duration,
    last_update: Instant,
    remote: Option<RemoteLease>,
    renewed_by: RenewedBy,
    rules: Rules,
}

impl Lease {
    /// Creates an expired lease. Each renewal lasts `max_lease`.
    pub fn new(max_lease: Duration) -> Self {
        Lease {
            bound: None,
            max_lease,
            max_drift: max_lease / 3,
            last_update: Instant::default(),
            remote: None,
            renewed_by: RenewedBy::Nothing,
            rules: Rules::ALL_ON,
        }
    }

    /// Replaces the enabled safety rules, for simulations.
    pub(crate) fn with_rules(self, rules: Rules) -> Self {
        Lease { rules, ..self }
    }

    /// The expiry time of a lease renewed by a message sent at `send_at` (rule L1).
    pub fn next_expired_time(&self, send_at: Instant) -> Instant {
        send_at + self.max_lease
    }

    /// Renews the lease from the send time of the acknowledged message.
    ///
    /// Only a message sent after the lease became suspect makes it valid again (rule L5).
    pub fn renew(&mut self, send_at: Instant, by: RenewedBy) {
        let _span = enter_function!("renew", "Lease", "Lease::renew");
        let next = self.next_expired_time(send_at);
        let extends = match self.bound {
            None => true,
            Some(Bound::Valid(bound)) => next >= bound,
            Some(Bound::Suspect(bound)) => self.ends_suspicion(next, bound),
        };
        if !extends {
            return;
        }
        self.bound = Some(Bound::Valid(next));
        self.renewed_by = by;
        // Always publish a renewal that a reader requested, however small: until then no other
        // reader can request one.
        if let Some(remote) = &self.remote
            && (next.saturating_since(self.last_update) > self.max_drift || remote.is_renewing())
        {
            self.last_update = next;
            remote.renew(next, by);
            variable!("RemoteLease", "Lease");
        }
    }

    /// Whether a renewal until `next` is from a message that was sent after the lease became suspect. The
    /// suspect bound lies one lease after that moment. An earlier message proves nothing, because a peer may
    /// have been told to campaign since (rule L5).
    fn ends_suspicion(&self, next: Instant, suspect_bound: Instant) -> bool {
        fail_point!(self.rules, L5b => return true);
        next > suspect_bound
    }

    /// Publishes the current bound to the remote lease, which may lag after small renewals.
    pub(crate) fn refresh_remote(&mut self) {
        if let (Some(remote), Some(Bound::Valid(bound))) = (&self.remote, self.bound) {
            self.last_update = bound;
            remote.renew(bound, self.renewed_by);
        }
    }

    /// Marks the lease suspect, because a message sent at `send_at` lets another peer campaign
    /// immediately (rule L6). Also expires the remote lease (rule L7).
    pub fn suspect(&mut self, send_at: Instant) {
        self.stop_local_readers();
        self.bound = Some(Bound::Suspect(self.next_expired_time(send_at)));
    }

    /// Local readers see only the remote lease, which cannot be suspect, so it must expire (rule L7).
    fn stop_local_readers(&mut self) {
        fail_point!(self.rules, L7 => return);
        self.expire_remote_lease();
    }

    /// The state of the lease at the clock's current time.
    pub fn inspect(&self, clock: &dyn Clock) -> LeaseState {
        let span = function_span!(
            "inspect",
            "Lease",
            "Lease::inspect",
            lease.state = tracing::field::Empty
        );
        let _entered = span.enter();
        variable!("Lease::bound", "Lease");
        let now = {
            let _span = enter_function!("monotonic_raw_now", "Lease", "monotonic_raw_now");
            clock.monotonic_raw_now()
        };
        let state = self.state_at(now);
        span.record("lease.state", state.title());
        state
    }

    /// The state of the lease at `now`.
    pub fn state_at(&self, now: Instant) -> LeaseState {
        match self.bound {
            Some(Bound::Suspect(_)) => LeaseState::Suspect,
            Some(Bound::Valid(bound)) if now < bound => LeaseState::Valid,
            Some(Bound::Valid(_)) | None => LeaseState::Expired,
        }
    }

    /// Nanoseconds until the bound, negative once it has passed; `None` if there is no bound.
    pub fn remaining_ns(&self, now: Instant) -> Option<i64> {
        match self.bound {
            Some(Bound::Suspect(bound) | Bound::Valid(bound)) => Some(bound.signed_ns_since(now)),
            None => None,
        }
    }

    /// The source of the last renewal.
    pub fn renewed_by(&self) -> RenewedBy {
        self.renewed_by
    }

    /// Expires the lease and its remote copy: on step-down (rule L8), or once it has timed out.
    pub fn expire(&mut self) {
        let _span = enter_function!("expire", "Lease", "Lease::expire");
        self.expire_remote_lease();
        self.bound = None;
    }

    /// Whether the lease is suspect.
    pub fn is_suspect(&self) -> bool {
        matches!(self.bound, Some(Bound::Suspect(_)))
    }

    /// Whether the lease is expired, or valid for at most `advance` (rule L17, liveness only).
    pub fn needs_renewal(&self, now: Instant, advance: Duration) -> bool {
        match self.bound {
            Some(Bound::Valid(bound)) => bound.saturating_since(now) <= advance,
            Some(Bound::Suspect(_)) => false,
            None => true,
        }
    }

    /// Creates a remote lease if the lease is valid and none exists for `term`. An expired remote
    /// lease is never revived (rule L10).
    pub fn maybe_new_remote_lease(&mut self, term: u64) -> Option<RemoteLease> {
        if let Some(remote) = &self.remote {
            if remote.term() == term {
                return None;
            }
            self.expire_remote_lease();
        }
        let Some(Bound::Valid(bound)) = self.bound else { return None };
        let remote = RemoteLease::new(bound, term, self.renewed_by);
        self.last_update = bound;
        self.remote = Some(remote.clone());
        Some(remote)
    }

    /// Expires only the remote lease; the next renewal creates a new one (rules L7, L10, M4).
    pub fn expire_remote_lease(&mut self) {
        let _span = enter_function!("expire_remote_lease", "Lease", "Lease::expire_remote_lease");
        if let Some(remote) = &self.remote {
            remote.expire();
        }
        self.forget_remote_lease();
    }

    /// A reader with an old delegate still holds the expired remote lease. A renewal must not revive it for
    /// that reader, so the next one gets a new remote lease (rule L10).
    fn forget_remote_lease(&mut self) {
        fail_point!(self.rules, L10 => return);
        self.remote = None;
    }
}

/// Emits the `case` event that the charts draw for a lease state.
pub(crate) fn trace_lease_state(state: LeaseState) {
    case!(state.title(), "Peer");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::ManualClock;

    const LEASE: Duration = Duration::from_nanos(900);

    fn at(ns: u64) -> Instant {
        Instant::from_ns(ns)
    }

    #[test]
    fn lease_starts_at_send_time() {
        let mut lease = Lease::new(LEASE);
        assert_eq!(lease.state_at(at(0)), LeaseState::Expired);
        lease.renew(at(100), RenewedBy::Write);
        assert_eq!(lease.state_at(at(999)), LeaseState::Valid);
        assert_eq!(lease.state_at(at(1000)), LeaseState::Expired);
        assert_eq!(lease.remaining_ns(at(400)), Some(600));
        // An older renewal does not shorten it.
        lease.renew(at(50), RenewedBy::Read);
        assert_eq!(lease.state_at(at(999)), LeaseState::Valid);
        assert_eq!(lease.renewed_by(), RenewedBy::Write);
    }

    #[test]
    fn suspect_lease_is_renewed_only_by_later_message() {
        let mut lease = Lease::new(LEASE);
        lease.renew(at(100), RenewedBy::Election);
        lease.suspect(at(200));
        for sent_ns in [0, 150, 200] {
            lease.renew(at(sent_ns), RenewedBy::Write);
            assert_eq!(lease.state_at(at(250)), LeaseState::Suspect, "sent at {sent_ns}");
        }
        lease.renew(at(201), RenewedBy::Write);
        assert_eq!(lease.state_at(at(250)), LeaseState::Valid);
    }

    #[test]
    fn expired_remote_lease_is_never_revived() {
        let mut lease = Lease::new(LEASE);
        lease.renew(at(0), RenewedBy::Election);
        let first = lease.maybe_new_remote_lease(3).unwrap();
        assert!(lease.maybe_new_remote_lease(3).is_none(), "one per term");
        assert_eq!(first.inspect(at(10)), LeaseState::Valid);

        lease.suspect(at(20));
        assert_eq!(first.inspect(at(20)), LeaseState::Expired);
        assert!(lease.maybe_new_remote_lease(3).is_none(), "none while suspect");

        lease.renew(at(30), RenewedBy::Write);
        let second = lease.maybe_new_remote_lease(3).unwrap();
        assert_eq!(second.inspect(at(40)), LeaseState::Valid);
        assert_eq!(first.inspect(at(40)), LeaseState::Expired, "never revived");

        lease.expire();
        assert_eq!(second.inspect(at(40)), LeaseState::Expired);
        assert_eq!(lease.state_at(at(40)), LeaseState::Expired);
    }

    #[test]
    fn a_new_term_gets_a_new_remote_lease() {
        let mut lease = Lease::new(LEASE);
        lease.renew(at(0), RenewedBy::Election);
        let old = lease.maybe_new_remote_lease(3).unwrap();
        let new = lease.maybe_new_remote_lease(4).unwrap();
        assert_eq!(
            (old.inspect(at(1)), new.inspect(at(1))),
            (LeaseState::Expired, LeaseState::Valid)
        );
        assert_eq!((old.term(), new.term()), (3, 4));
    }

    #[test]
    fn the_remote_lease_is_refreshed_when_the_bound_has_moved_far_enough() {
        let mut lease = Lease::new(LEASE);
        lease.renew(at(0), RenewedBy::Election);
        let remote = lease.maybe_new_remote_lease(1).unwrap();
        lease.renew(at(100), RenewedBy::Write);
        assert_eq!(remote.inspect(at(950)), LeaseState::Expired, "moved by less than a third");
        lease.renew(at(400), RenewedBy::Write);
        assert_eq!(remote.inspect(at(950)), LeaseState::Valid);
    }

    #[test]
    fn requested_renewal_is_published() {
        let mut lease = Lease::new(LEASE);
        lease.renew(at(0), RenewedBy::Election);
        let remote = lease.maybe_new_remote_lease(1).unwrap();
        lease.renew(at(100), RenewedBy::Write);
        assert!(remote.claims_renewal(at(850), 225));
        // The peer's own bound is far enough away: it proposes nothing and publishes the bound.
        assert!(!lease.needs_renewal(at(750), Duration::from_nanos(225)));
        lease.refresh_remote();
        assert_eq!(remote.inspect(at(950)), LeaseState::Valid);
        assert!(remote.claims_renewal(at(950), 225), "the next one may ask again");
        // A requested renewal is published even if it moves the bound by less than a third.
        lease.renew(at(150), RenewedBy::Read);
        assert_eq!(remote.inspect(at(1040)), LeaseState::Valid);
        lease.suspect(at(200));
        lease.refresh_remote();
        assert_eq!(remote.inspect(at(210)), LeaseState::Expired, "never revived");
    }

    #[test]
    fn inspect_uses_injected_clock() {
        let clock = ManualClock::new(at(0));
        let mut lease = Lease::new(LEASE);
        lease.renew(at(0), RenewedBy::Election);
        assert_eq!(lease.inspect(&clock), LeaseState::Valid);
        clock.advance(LEASE);
        assert_eq!(lease.inspect(&clock), LeaseState::Expired);
        assert!(lease.needs_renewal(at(800), Duration::from_nanos(100)));
        assert!(!lease.needs_renewal(at(700), Duration::from_nanos(100)));
    }
}
