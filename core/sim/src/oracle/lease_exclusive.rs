//! Two nodes never hold a usable lease for the same key at the same true time.
//!
//! Source: the purpose of the leader lease (Raft dissertation, section 6.4.1; rules L1 to L16), and
//! of expiring it when keys move to another region (rules M1 to M4). No node can check this, since
//! none knows the true time. It fails before a stale read occurs, which also needs a write in
//! between, so it finds bugs in fewer seeds.
//!
//! A lease is usable if a read would be served under it: by a leader that has applied an entry of
//! its term (T1), or by a local reader, which does not check the role. A lease blocked by T1 may
//! overlap the next leader's.

use std::fmt;
use std::sync::Arc;

use raftlens_core::Region;

/// A node with a usable lease.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LeaseHolder {
    pub(crate) node: u64,
    /// The node's view of the region, whose range the lease covers.
    pub(crate) region: Arc<Region>,
    pub(crate) term: u64,
    /// Remaining time on the node's own clock, in nanoseconds.
    pub(crate) left_ns: i64,
}

impl fmt::Display for LeaseHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LeaseHolder { node, region, term, left_ns } = self;
        let (id, epoch, left_ms) = (region.id, region.epoch, *left_ns as f64 / 1e6);
        write!(
            f,
            "n{node} of region {id} (epoch {epoch}) in term {term} for another {left_ms:.3} ms"
        )
    }
}

/// Checks that no other node holds a lease for a key in the range of `holder`.
pub(crate) fn lease_exclusive(
    holder: &LeaseHolder,
    mut others: impl Iterator<Item = LeaseHolder>,
) -> Result<(), String> {
    let collides =
        |other: &LeaseHolder| other.node != holder.node && other.region.overlaps(&holder.region);
    let Some(other) = others.find(collides) else { return Ok(()) };
    let key = holder.region.start_key.as_slice().max(&other.region.start_key).escape_ascii();
    Err(format!("two leases at once of the keys from '{key}': {holder}, {other}"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn holder(node: u64, term: u64, (id, from, to): (u64, &str, &str)) -> LeaseHolder {
        let region = Region { id, start_key: from.into(), end_key: to.into(), ..Region::default() };
        LeaseHolder { node, region: Arc::new(region), term, left_ns: 1_500_000 }
    }

    #[test]
    fn two_lease_holders_are_detected() {
        let one = holder(1, 2, (1, "", ""));
        assert_eq!(lease_exclusive(&one, std::iter::empty()), Ok(()));
        assert_eq!(lease_exclusive(&one, std::iter::once(one.clone())), Ok(()));
        let others = [one.clone(), holder(3, 3, (1, "", ""))];
        let words = lease_exclusive(&one, others.into_iter()).unwrap_err();
        expect!["two leases at once of the keys from '': n1 of region 1 (epoch 0.0) in term 2 for another 1.500 ms, n3 of region 1 (epoch 0.0) in term 3 for another 1.500 ms"].assert_eq(&words);
    }

    #[test]
    fn regions_that_share_a_key_are_compared_and_others_are_not() {
        let old = holder(1, 2, (1, "a", "x"));
        for (new, sound) in [
            ((2, "m", "x"), false),
            ((2, "", "b"), false),
            ((2, "w", ""), false),
            ((2, "x", ""), true),
            ((2, "", "a"), true),
        ] {
            let found = lease_exclusive(&old, std::iter::once(holder(2, 6, new)));
            assert_eq!(found.is_ok(), sound, "{new:?}: {found:?}");
        }
        let found = lease_exclusive(&old, std::iter::once(holder(2, 6, (2, "m", "x"))));
        expect!["two leases at once of the keys from 'm': n1 of region 1 (epoch 0.0) in term 2 for another 1.500 ms, n2 of region 2 (epoch 0.0) in term 6 for another 1.500 ms"].assert_eq(&found.unwrap_err());
    }
}
