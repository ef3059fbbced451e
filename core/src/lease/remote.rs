//! [`RemoteLease`]: the leader lease as an atomic expiry time, shared by all delegates of a term.
//!
//! Only the peer's thread renews or expires it; any number of readers inspect it. Expiring it is
//! final, and a lease that becomes valid again gets a new `RemoteLease` (rule L10). A later renewal
//! therefore never admits a reader that still holds the old lease with a stale epoch.

// `tests/loom` compiles this file with loom's atomics and explores every interleaving.
#[cfg(loom)]
use loom::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
};
#[cfg(not(loom))]
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
};

use crate::clock::Instant;
use crate::lease::state::{LeaseState, RenewedBy};

#[derive(Debug)]
struct Shared {
    /// Expiry time in nanoseconds. Zero means expired, since no clock reading is smaller.
    expires_at_ns: AtomicU64,
    /// Set while a requested renewal is in flight, so that only one reader requests it.
    renewing: AtomicBool,
    renewed_by: AtomicU8,
}

/// A reader's view of a leader lease.
#[derive(Clone, Debug)]
pub struct RemoteLease {
    shared: Arc<Shared>,
    term: u64,
}

impl RemoteLease {
    pub(crate) fn new(bound: Instant, term: u64, by: RenewedBy) -> Self {
        let shared = Shared {
            expires_at_ns: AtomicU64::new(bound.as_ns()),
            renewing: AtomicBool::new(false),
            renewed_by: AtomicU8::new(by as u8),
        };
        RemoteLease { shared: Arc::new(shared), term }
    }

    /// The state at `now`. If valid, a snapshot taken before `now` may be served locally.
    #[inline]
    pub fn inspect(&self, now: Instant) -> LeaseState {
        // Acquire pairs with the Release in `expire`: a reader that still sees a valid lease took
        // its snapshot before anything the peer did after expiring it.
        let expires_at_ns = self.shared.expires_at_ns.load(Ordering::Acquire);
        if now.as_ns() < expires_at_ns { LeaseState::Valid } else { LeaseState::Expired }
    }

    /// The term of the lease. A delegate of another term must not use it (rule L9).
    pub fn term(&self) -> u64 {
        self.term
    }

    /// Nanoseconds until expiry, negative afterwards; `None` if the peer expired it early.
    pub fn remaining_ns(&self, now: Instant) -> Option<i64> {
        match self.shared.expires_at_ns.load(Ordering::Acquire) {
            0 => None,
            ns => Some(Instant::from_ns(ns).signed_ns_since(now)),
        }
    }

    /// The source of the last renewal.
    pub fn renewed_by(&self) -> RenewedBy {
        match self.shared.renewed_by.load(Ordering::Relaxed) {
            by if by == RenewedBy::Election as u8 => RenewedBy::Election,
            by if by == RenewedBy::Write as u8 => RenewedBy::Write,
            by if by == RenewedBy::Read as u8 => RenewedBy::Read,
            _ => RenewedBy::Nothing,
        }
    }

    /// Returns true to exactly one reader when at most `advance_ns` remain. That reader must
    /// request a renewal.
    #[inline]
    pub fn claims_renewal(&self, now: Instant, advance_ns: u64) -> bool {
        let expires_at_ns = self.shared.expires_at_ns.load(Ordering::Acquire);
        expires_at_ns != 0
            && expires_at_ns.saturating_sub(now.as_ns()) <= advance_ns
            && !self.shared.renewing.swap(true, Ordering::AcqRel)
    }

    /// Whether a requested renewal is in flight.
    pub(crate) fn is_renewing(&self) -> bool {
        self.shared.renewing.load(Ordering::Acquire)
    }

    pub(crate) fn renew(&self, bound: Instant, by: RenewedBy) {
        self.shared.expires_at_ns.store(bound.as_ns(), Ordering::Release);
        self.shared.renewed_by.store(by as u8, Ordering::Relaxed);
        self.shared.renewing.store(false, Ordering::Release);
    }

    pub(crate) fn expire(&self) {
        self.shared.expires_at_ns.store(0, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_reader_claims_each_renewal() {
        let lease = RemoteLease::new(Instant::from_ns(1000), 1, RenewedBy::Election);
        let now = Instant::from_ns(800);
        assert!(!lease.claims_renewal(now, 100), "enough is left");
        assert!(lease.claims_renewal(now, 300));
        assert!(!lease.claims_renewal(now, 300), "already asked for");
        lease.renew(Instant::from_ns(1100), RenewedBy::Read);
        assert!(lease.claims_renewal(now, 300));
        assert_eq!(lease.renewed_by(), RenewedBy::Read);
    }

    #[test]
    fn expired_lease_is_invalid_at_any_time() {
        let lease = RemoteLease::new(Instant::from_ns(1000), 1, RenewedBy::Write);
        assert_eq!(lease.remaining_ns(Instant::from_ns(1)), Some(999));
        lease.expire();
        assert_eq!(lease.inspect(Instant::from_ns(0)), LeaseState::Expired);
        assert_eq!(lease.remaining_ns(Instant::from_ns(1)), None);
        assert!(!lease.claims_renewal(Instant::from_ns(1), 5000), "nothing to renew");
    }
}
