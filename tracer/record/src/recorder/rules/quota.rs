//! Rate limits for kept traces, by reason, which the operations and errors of each reason share.
//!
//! Each reason has a token bucket, so that thousands of slow traces cannot displace the one with the error. A
//! flood takes each token as it arrives, so a class that has had few traces in this second may overdraw the
//! bucket. The flood then waits until that is repaid, and the average rate stays the quota.
//!
//! What counts as few is a dynamic threshold (Choudhury and Hahne, "Dynamic Queue Length Thresholds for
//! Shared-Memory Packet Switches", 1998): a fraction of the remaining credit. So some is left for a new class.

use std::cell::LazyCell;
use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use crate::recorder::rules::class::{LEVELS, TraceClass, hash};
use crate::recorder::rules::reasons::{Reason, Reasons};

/// One token. Tokens are counted in thousandths, so that short intervals also refill.
const ONE: i64 = 1000;
/// The number of counters. Beside the 600 that a flood of 200 distinct messages uses, a new class has at least
/// one of its three to itself in 99 of 100 seconds.
const SLOTS: usize = 4_096;

/// The credit of one level of a class.
struct Credit {
    /// The debt at which it ends, in multiples of the quota. Each level has one quota's worth.
    max_debt: i64,
    /// A class may overdraw while it has had less than one in this many of the remaining tokens.
    divisor: i64,
}

/// From coarse to fine. Equal errors get up to a third of a quota. The coarser levels matter only if a flood of
/// distinct messages or names has used up the finer credit, and give about ten examples of each hundred.
const CREDITS: [Credit; LEVELS] = [
    Credit { max_debt: 3, divisor: 10 },
    Credit { max_debt: 2, divisor: 10 },
    Credit { max_debt: 1, divisor: 2 },
];

/// A token bucket for each reason.
pub(crate) struct Quotas {
    by_reason: [Quota; Reason::ALL.len()],
    /// The traces kept in this second, by a hash of their reason and class.
    recent: Box<[AtomicU32]>,
    /// The time that refills have covered, in nanoseconds.
    elapsed_ns: AtomicU64,
}

struct Quota {
    /// The available tokens, scaled by [`ONE`]. A negative value is a debt.
    tokens: AtomicI64,
    /// The refill rate in tokens per second; `None` is unlimited.
    per_second: Option<u32>,
    refused: AtomicU64,
    kept: AtomicU64,
}

impl Quotas {
    /// Creates full buckets. A reason for which `per_second` returns `None` is unlimited.
    pub(crate) fn new(per_second: impl Fn(Reason) -> Option<u32>) -> Self {
        let by_reason = Reason::ALL.map(|reason| {
            let per_second = per_second(reason);
            let tokens = AtomicI64::new(i64::from(per_second.unwrap_or(0)) * ONE);
            Quota { tokens, per_second, refused: AtomicU64::new(0), kept: AtomicU64::new(0) }
        });
        let recent = (0..SLOTS).map(|_| AtomicU32::new(0)).collect();
        Quotas { by_reason, recent, elapsed_ns: AtomicU64::new(0) }
    }

    /// Takes a token for each of `reasons`, and returns those that had one.
    #[inline]
    pub(crate) fn admit(&self, reasons: Reasons, class: impl FnOnce() -> TraceClass) -> Reasons {
        if reasons.is_empty() { reasons } else { self.admit_some(reasons, class) }
    }

    #[cold]
    fn admit_some(&self, reasons: Reasons, class: impl FnOnce() -> TraceClass) -> Reasons {
        let class = LazyCell::new(class);
        let mut admitted = Reasons::default();

        for reason in reasons.iter() {
            let quota = &self.by_reason[reason as usize];
            let has_token = match quota.per_second {
                None => true,
                Some(per_second) if reason.is_shared() => {
                    // A trace that another reason keeps needs no credit.
                    let credit = if admitted.is_empty() { i64::from(per_second) * ONE } else { 0 };
                    quota.take_shared(credit, self.recent_of(reason, *class))
                }
                Some(_) => quota.take_if(|tokens| tokens >= ONE),
            };
            if has_token {
                quota.kept.fetch_add(1, Ordering::Relaxed);
                admitted.add(reason);
            }
        }

        if admitted.is_empty() {
            for reason in reasons.iter() {
                self.by_reason[reason as usize].refused.fetch_add(1, Ordering::Relaxed);
            }
        }
        admitted
    }

    /// Returns the counter of each level of a class. Two classes that collide do so for one second only.
    fn recent_of(&self, reason: Reason, class: TraceClass) -> [&AtomicU32; LEVELS] {
        let second = Duration::from_nanos(self.elapsed_ns.load(Ordering::Relaxed)).as_secs();
        class.0.map(|level| &self.recent[hash((second, reason, level)) as usize % SLOTS])
    }

    /// Adds the tokens for the elapsed time. A bucket holds at most one second's worth.
    pub(crate) fn refill(&self, elapsed: Duration) {
        for quota in &self.by_reason {
            let Some(per_second) = quota.per_second.map(i64::from) else { continue };
            let capacity = per_second * ONE;
            let new = (elapsed.as_secs_f64() * capacity as f64) as i64;
            let add = |tokens: i64| Some(tokens.saturating_add(new).min(capacity));
            // Cannot fail: the closure always returns `Some`.
            let _ = quota.tokens.try_update(Ordering::Relaxed, Ordering::Relaxed, add);
        }

        let before_ns = self.elapsed_ns.fetch_add(elapsed.as_nanos() as u64, Ordering::Relaxed);
        let before = Duration::from_nanos(before_ns);
        if before.saturating_add(elapsed).as_secs() > before.as_secs() {
            self.recent.iter().for_each(|count| count.store(0, Ordering::Relaxed));
        }
    }

    /// Returns the numbers of traces kept and rejected for a reason.
    pub(crate) fn counts(&self, reason: Reason) -> (u64, u64) {
        let quota = &self.by_reason[reason as usize];
        (quota.kept.load(Ordering::Relaxed), quota.refused.load(Ordering::Relaxed))
    }
}

impl Quota {
    /// Takes a token, on credit if the class whose counters are `recent` has had few. `per_level` is the
    /// credit of each level.
    fn take_shared(&self, per_level: i64, recent: [&AtomicU32; LEVELS]) -> bool {
        let has_credit = |tokens: i64| {
            CREDITS.iter().zip(recent).any(|(credit, count)| {
                let remaining = (credit.max_debt * per_level + tokens).min(per_level);
                let used = i64::from(count.load(Ordering::Relaxed)) * ONE;
                remaining >= ONE && used * credit.divisor < remaining
            })
        };
        if !self.take_if(|tokens| tokens >= ONE || has_credit(tokens)) {
            return false;
        }

        for count in recent {
            count.fetch_add(1, Ordering::Relaxed);
        }
        true
    }

    /// Takes a token if the balance allows it. A refusal only reads, so the cache line stays shared.
    fn take_if(&self, is_allowed: impl Fn(i64) -> bool) -> bool {
        let take = |tokens: i64| is_allowed(tokens).then(|| tokens - ONE);
        self.tokens.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_reason_does_not_use_up_the_other() {
        let quotas = Quotas::new(|reason| (reason == Reason::Slow).then_some(2));
        let admit = |reasons| quotas.admit(reasons, || TraceClass::ANY);
        let slow = Reasons::only(Reason::Slow);
        let mut both = slow;
        both.add(Reason::Error);
        assert_eq!((admit(slow), admit(slow)), (slow, slow));
        assert!(admit(slow).is_empty());
        assert_eq!(admit(both), Reasons::only(Reason::Error));
        assert_eq!((quotas.counts(Reason::Slow), quotas.counts(Reason::Error)), ((2, 1), (1, 0)));
        quotas.refill(Duration::from_millis(500));
        assert!(!admit(slow).is_empty() && admit(slow).is_empty());
        quotas.refill(Duration::from_secs(60));
        assert!((0..2).all(|_| !admit(slow).is_empty()) && admit(slow).is_empty());
    }

    #[test]
    fn lasting_floods_keep_the_quota_and_leave_room_for_a_rare_class() {
        for (floods, has_distinct_messages) in [(1, false), (1, true), (8, false), (8, true)] {
            let quotas = Quotas::new(|_| Some(100));
            let is_kept = |class| {
                !quotas.admit(Reasons::only(Reason::Error), || TraceClass(class)).is_empty()
            };

            // Ten seconds, with the rare class five times in each.
            let mut rare = 0;
            for step in 0..1_000 {
                quotas.refill(Duration::from_millis(10));
                for turn in 0..16 {
                    let flood = turn % floods;
                    let message = if has_distinct_messages { step * 16 + turn } else { flood };
                    is_kept([flood, 100 + flood, 1_000 + message]);
                }
                rare += u32::from(step % 20 == 19 && is_kept([50, 51, 52]));
            }

            let (kept, _) = quotas.counts(Reason::Error);
            assert!(rare >= 30, "{rare} of 50 beside {floods} floods");
            assert!((1_000..=1_400).contains(&kept), "{kept} of {floods} floods");
        }
    }
}
