//! Per-reason rate limits for kept traces, so that thousands of slow traces in an incident cannot
//! displace the one with the error.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use crate::recorder::rules::reasons::{Reason, Reasons};

/// A token bucket for each reason.
pub(crate) struct Quotas([Quota; Reason::ALL.len()]);

struct Quota {
    /// The available tokens, scaled by [`ONE`]. A negative value means none.
    tokens: AtomicI64,
    /// The refill rate in tokens per second; `None` is unlimited.
    per_second: Option<u32>,
    refused: AtomicU64,
    kept: AtomicU64,
}

/// One token. Tokens are counted in thousandths, so that short intervals also refill.
const ONE: i64 = 1000;

impl Quotas {
    /// Creates full buckets. A reason for which `per_second` returns `None` is unlimited.
    pub(crate) fn new(per_second: impl Fn(Reason) -> Option<u32>) -> Self {
        Quotas(Reason::ALL.map(|reason| {
            let per_second = per_second(reason);
            let tokens = AtomicI64::new(i64::from(per_second.unwrap_or(0)) * ONE);
            Quota { tokens, per_second, refused: AtomicU64::new(0), kept: AtomicU64::new(0) }
        }))
    }

    /// Takes a token for each of `reasons`, and returns those that had one.
    #[inline]
    pub(crate) fn admit(&self, reasons: Reasons) -> Reasons {
        if reasons.is_empty() { reasons } else { self.admit_some(reasons) }
    }

    #[cold]
    fn admit_some(&self, reasons: Reasons) -> Reasons {
        let mut admitted = Reasons::default();
        for reason in reasons.iter() {
            let quota = &self.0[reason as usize];
            if quota.take() {
                quota.kept.fetch_add(1, Ordering::Relaxed);
                admitted.add(reason);
            }
        }
        if admitted.is_empty() {
            for reason in reasons.iter() {
                self.0[reason as usize].refused.fetch_add(1, Ordering::Relaxed);
            }
        }
        admitted
    }

    /// Adds the tokens for the elapsed time. A bucket holds at most one second's worth.
    pub(crate) fn refill(&self, elapsed: Duration) {
        for quota in &self.0 {
            let Some(per_second) = quota.per_second.map(i64::from) else { continue };
            let capacity = per_second * ONE;
            let new = (elapsed.as_secs_f64() * capacity as f64) as i64;
            let add = |tokens: i64| Some((tokens.max(0) + new).min(capacity));
            // Cannot fail: the closure always returns `Some`.
            let _ = quota.tokens.try_update(Ordering::Relaxed, Ordering::Relaxed, add);
        }
    }

    /// Returns the numbers of traces kept and rejected for a reason.
    pub(crate) fn counts(&self, reason: Reason) -> (u64, u64) {
        let quota = &self.0[reason as usize];
        (quota.kept.load(Ordering::Relaxed), quota.refused.load(Ordering::Relaxed))
    }
}

impl Quota {
    fn take(&self) -> bool {
        if self.per_second.is_none() {
            return true;
        }
        if self.tokens.load(Ordering::Relaxed) < ONE {
            return false;
        }
        self.tokens.fetch_sub(ONE, Ordering::Relaxed) >= ONE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_reason_does_not_use_up_the_other() {
        let quotas = Quotas::new(|reason| (reason == Reason::Slow).then_some(2));
        let slow = Reasons::only(Reason::Slow);
        let mut both = slow;
        both.add(Reason::Error);
        assert_eq!((quotas.admit(slow), quotas.admit(slow)), (slow, slow));
        assert!(quotas.admit(slow).is_empty());
        assert_eq!(quotas.admit(both), Reasons::only(Reason::Error));
        assert_eq!((quotas.counts(Reason::Slow), quotas.counts(Reason::Error)), ((2, 1), (1, 0)));
        quotas.refill(Duration::from_millis(500));
        assert!(!quotas.admit(slow).is_empty() && quotas.admit(slow).is_empty());
        quotas.refill(Duration::from_secs(60));
        assert!((0..2).all(|_| !quotas.admit(slow).is_empty()) && quotas.admit(slow).is_empty());
    }
}
