//! The applied index never decreases while a store runs, never falls below its synced value after a
//! crash, and skips no entry.
//!
//! Source: the Raft paper, figure 2 ("lastApplied ... increases monotonically"), and the definition
//! of a synced write. Otherwise a reader could see older data than before, which rules T4 to T6
//! exist to prevent.

use std::collections::BTreeMap;

/// The observed state of one peer.
#[derive(Clone, Copy, Debug, Default)]
struct KnownApplied {
    peer: u64,
    incarnation: u32,
    applied: u64,
    /// The applied index before the last synced write began.
    synced: u64,
}

/// Applied indices by node and region.
#[derive(Debug, Default)]
pub(crate) struct AppliedMonotonic(BTreeMap<(u64, u64), KnownApplied>);

impl AppliedMonotonic {
    /// Observes the applied index of a peer on `node`.
    pub(crate) fn seen(
        &mut self,
        (node, region): (u64, u64),
        peer: u64,
        incarnation: u32,
        applied: u64,
    ) -> Result<(), String> {
        let known = self.0.entry((node, region)).or_default();
        if known.peer != peer {
            // The previous peer was removed, and this one starts empty.
            *known = KnownApplied { peer, incarnation, applied, synced: 0 };
            return Ok(());
        }
        let (floor, why) = match known.incarnation == incarnation {
            true => (known.applied, "had applied"),
            false => (known.synced, "had synced before it crashed"),
        };
        (known.incarnation, known.applied) = (incarnation, applied);
        if applied >= floor {
            return Ok(());
        }
        Err(format!("n{node} has applied region {region} up to {applied}, but {why} {floor}"))
    }

    /// Checks that the apply worker of `node` continued at `first` directly after `applied`.
    pub(crate) fn check_contiguous(
        node: u64,
        region: u64,
        applied: u64,
        first: u64,
    ) -> Result<(), String> {
        if first <= applied + 1 {
            return Ok(());
        }
        Err(format!("n{node} has applied entry {first} of region {region} right after {applied}"))
    }

    /// Records that a synced write on `node` made the applied index `applied` durable.
    pub(crate) fn synced(&mut self, node: u64, region: u64, applied: u64) {
        let known = self.0.entry((node, region)).or_default();
        known.synced = known.synced.max(applied);
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn skipped_entry_is_detected() {
        assert_eq!(AppliedMonotonic::check_contiguous(1, 7, 5, 6), Ok(()));
        assert_eq!(AppliedMonotonic::check_contiguous(1, 7, 5, 4), Ok(()), "again, after a crash");
        let words = AppliedMonotonic::check_contiguous(1, 7, 5, 7).unwrap_err();
        expect!["n1 has applied entry 7 of region 7 right after 5"].assert_eq(&words);
    }

    #[test]
    fn applied_index_regresses_only_after_crash_and_not_below_synced() {
        let mut oracle = AppliedMonotonic::default();
        let replica = (1, 7);
        assert_eq!(oracle.seen(replica, 17, 0, 5), Ok(()));
        assert_eq!(oracle.seen(replica, 17, 0, 9), Ok(()));
        oracle.synced(1, 7, 6);
        assert_eq!(oracle.seen(replica, 17, 1, 6), Ok(()), "7 to 9 were not synced");
        let words = oracle.seen(replica, 17, 1, 5).unwrap_err();
        expect!["n1 has applied region 7 up to 5, but had applied 6"].assert_eq(&words);
        let words = oracle.seen(replica, 17, 2, 4).unwrap_err();
        expect!["n1 has applied region 7 up to 4, but had synced before it crashed 6"]
            .assert_eq(&words);
        assert_eq!(oracle.seen(replica, 18, 2, 0), Ok(()), "another replica");
    }
}
