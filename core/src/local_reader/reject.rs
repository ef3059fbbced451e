//! Reasons for rejecting a local read, counted and recorded as `reject.reason`.
//!
//! The labels are TiKV's, plus some for cases that TiKV does not label.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! reasons {
    ($($(#[$doc:meta])* $variant:ident = $label:literal,)*) => {
        /// Why the local reader failed a read or redirected it to the Raft thread.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum RejectReason {
            $($(#[$doc])* $variant,)*
        }

        impl RejectReason {
            /// All reasons.
            pub const ALL: &[RejectReason] = &[$(RejectReason::$variant,)*];

            /// The value of the attribute `reject.reason`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(RejectReason::$variant => $label,)*
                }
            }
        }
    };
}

reasons! {
    /// The request is for another store. Fails.
    StoreIdMismatch = "store_id_mismatch",
    /// The cached delegate was missing or stale and was reloaded. Not a rejection.
    CacheMiss = "cache_miss",
    /// The region has no delegate. Redirected.
    NoRegion = "no_region",
    /// The peer ID does not match. Fails.
    PeerIdMismatch = "peer_id_mismatch",
    /// The header's term is stale (fails), or the lease is from another term (redirected, rule L9).
    TermMismatch = "term_mismatch",
    /// The epoch's version does not match. Redirected (rule M5).
    Epoch = "epoch",
    /// The peer is a witness and has no data. Fails.
    Witness = "witness",
    /// The peer is still waiting for its data. Fails.
    WaitData = "wait_data",
    /// The region accepts only flashback requests. Fails.
    FlashbackInProgress = "flashback_in_progress",
    /// A flashback request reached a region that is not in flashback. Fails.
    FlashbackNotPrepared = "flashback_not_prepared",
    /// No entry of the current term is applied yet. Redirected (rule T1).
    AppliedTerm = "applied_term",
    /// The delegate has no lease. Redirected.
    NoLease = "no_lease",
    /// The lease has expired. Redirected.
    LeaseExpire = "lease_expire",
    /// A stale read has no safe timestamp. Fails.
    SafeTs = "safe_ts",
    /// The mailbox is full. Fails.
    ChannelFull = "channel_full",
    /// The request sets `read_quorum`. Redirected. TiKV has no label for this.
    ReadQuorum = "read_quorum",
    /// The request sets `replica_read`. Redirected. TiKV has no label for this.
    ReplicaRead = "replica_read",
    /// The lease is suspect. Redirected. TiKV counts this as `lease_expire`.
    Suspect = "suspect",
    /// Committed entries are not applied yet. Redirected (rule X1).
    ApplyLag = "apply_lag",
}

/// One counter per [`RejectReason`], shared by the readers of a store.
#[derive(Debug)]
pub struct RejectCounters([AtomicU64; RejectReason::ALL.len()]);

impl Default for RejectCounters {
    fn default() -> Self {
        RejectCounters(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl RejectCounters {
    pub(crate) fn count(&self, reason: RejectReason) {
        self.0[reason as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// The count for `reason` since the store started.
    pub fn get(&self, reason: RejectReason) -> u64 {
        self.0[reason as usize].load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_unique_and_counted_separately() {
        let labels: std::collections::BTreeSet<_> =
            RejectReason::ALL.iter().map(|reason| reason.as_str()).collect();
        assert_eq!(labels.len(), RejectReason::ALL.len());
        let counters = RejectCounters::default();
        counters.count(RejectReason::Suspect);
        let counts: Vec<_> = RejectReason::ALL.iter().map(|&reason| counters.get(reason)).collect();
        assert_eq!(counts.iter().sum::<u64>(), 1);
        assert_eq!(counters.get(RejectReason::Suspect), 1);
    }
}
