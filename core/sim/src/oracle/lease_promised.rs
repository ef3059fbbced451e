//! While a lease is usable, the voters that would vote for another peer are fewer than a quorum.
//!
//! Source: the argument for the leader lease (Raft dissertation, section 6.4.1; rules L13, L15,
//! L18). It fails as soon as an election would be possible, whereas `lease_exclusive` also needs a
//! candidate that wins it in time.
//!
//! The voters of a region that was split off have promised nothing. There, no peer may be willing
//! to campaign (rule M10).

use raft::eraftpb::ConfState;
use raftlens_core::Region;
use raftlens_core::internal::conf_state;

use crate::oracle::{LeaseHolder, UNPROTECTED_LEASE};

/// Checks a lease against the IDs of the peers that would now grant a vote.
pub(crate) fn lease_promised(holder: &LeaseHolder, willing: &[u64]) -> Result<(), String> {
    // In joint consensus a candidate needs a majority of both configurations.
    let ConfState { voters, voters_outgoing, .. } = conf_state(&holder.region);
    let is_majority = |voters: &[u64]| {
        2 * voters.iter().filter(|voter| willing.contains(voter)).count() > voters.len()
    };
    if !is_majority(&voters) || (!voters_outgoing.is_empty() && !is_majority(&voters_outgoing)) {
        return Ok(());
    }

    let is_voter = |id: &u64| voters.contains(id) || voters_outgoing.contains(id);
    let peers = holder.region.peers.iter();
    let nodes: Vec<String> = peers
        .filter(|peer| willing.contains(&peer.id) && is_voter(&peer.id))
        .map(|peer| format!("n{}", peer.store_id))
        .collect();
    Err(format!(
        "{UNPROTECTED_LEASE}: {holder}, but {} would elect another leader",
        nodes.join(", ")
    ))
}

/// Checks a lease against the peer of `region` on `node`, which shares keys with the lease and would
/// now campaign. An older region is harmless: it was split or merged, and a new leader applies that
/// before it serves a read.
pub(crate) fn no_candidate_after_split(
    holder: &LeaseHolder,
    node: u64,
    region: &Region,
) -> Result<(), String> {
    if region.id == holder.region.id || region.epoch.version <= holder.region.epoch.version {
        return Ok(());
    }
    Err(format!(
        "{UNPROTECTED_LEASE}: {holder}, but n{node} would campaign in region {}, which has some of \
         its keys",
        region.id
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use expect_test::expect;

    use super::*;
    use raftlens_core::PeerRole::{DemotingVoter, IncomingVoter, Learner, Voter};
    use raftlens_core::{PeerMeta, PeerRole, RegionEpoch};

    fn holder(roles: &[PeerRole]) -> LeaseHolder {
        let peer = |(id, role): (u64, &PeerRole)| PeerMeta {
            id,
            store_id: id,
            role: *role as i32,
            is_witness: false,
        };
        let region =
            Region { id: 1, peers: (1..).zip(roles).map(peer).collect(), ..Region::default() };
        LeaseHolder { node: 1, region: Arc::new(region), term: 6, left_ns: 1_500_000 }
    }

    #[test]
    fn only_a_quorum_of_voters_threatens_a_lease() {
        let plain = holder(&[Voter, Voter, Voter, Learner]);
        assert_eq!(lease_promised(&plain, &[2, 4]), Ok(()));
        let words = lease_promised(&plain, &[2, 3, 4]).unwrap_err();
        expect!["unprotected lease: n1 of region 1 (epoch 0.0) in term 6 for another 1.500 ms, but n2, n3 would elect another leader"].assert_eq(&words);

        let joint = holder(&[Voter, Voter, DemotingVoter, IncomingVoter]);
        assert_eq!(lease_promised(&joint, &[2, 3]), Ok(()));
        assert_eq!(lease_promised(&joint, &[2, 4]), Ok(()));
        assert!(lease_promised(&joint, &[2, 3, 4]).is_err());
    }

    #[test]
    fn only_a_candidate_of_a_newer_region_threatens_a_lease() {
        let parent = holder(&[Voter, Voter, Voter]);
        for (id, version, is_safe) in [(2, 1, false), (2, 0, true), (1, 1, true)] {
            let epoch = RegionEpoch { conf_ver: 1, version };
            let found =
                no_candidate_after_split(&parent, 2, &Region { id, epoch, ..Region::default() });
            assert_eq!(found.is_ok(), is_safe, "region {id}, version {version}");
        }
    }
}
