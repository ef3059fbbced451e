//! Region metadata: the key range, peers and epoch of one Raft group.

use std::fmt;

use prost::Message;

use crate::ids::{PeerId, RegionId, StoreId};

/// The version of a region's membership and range. Reads compare only `version` (rule M5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Message)]
pub struct RegionEpoch {
    /// Increases with every membership change.
    #[prost(uint64, tag = "1")]
    pub conf_ver: u64,
    /// Increases with every split and merge.
    #[prost(uint64, tag = "2")]
    pub version: u64,
}

impl fmt::Display for RegionEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.conf_ver, self.version)
    }
}

/// The role of a peer in its Raft group's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PeerRole {
    /// Votes and can become the leader.
    Voter = 0,
    /// Receives the log but does not vote.
    Learner = 1,
    /// In joint consensus: a voter in the new configuration only.
    IncomingVoter = 2,
    /// In joint consensus: a voter in the old configuration only, and a learner afterwards.
    DemotingVoter = 3,
}

/// A peer: one replica of a region.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Message)]
pub struct PeerMeta {
    /// The peer ID, which is also its node ID in raft-rs.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// The store that hosts the peer.
    #[prost(uint64, tag = "2")]
    pub store_id: u64,
    /// The [`PeerRole`].
    #[prost(enumeration = "PeerRole", tag = "3")]
    pub role: i32,
    /// A witness votes and stores the log, but has no data and serves no reads.
    #[prost(bool, tag = "4")]
    pub is_witness: bool,
}

impl PeerMeta {
    /// The peer ID.
    pub fn peer_id(&self) -> PeerId {
        PeerId(self.id)
    }

    /// The store that hosts the peer.
    pub fn store(&self) -> StoreId {
        StoreId(self.store_id)
    }
}

/// The key range `[start_key, end_key)` of one Raft group, with its peers and epoch.
#[derive(Clone, PartialEq, Message)]
pub struct Region {
    /// The region ID.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// Inclusive start key.
    #[prost(bytes = "vec", tag = "2")]
    pub start_key: Vec<u8>,
    /// Exclusive end key; empty if unbounded.
    #[prost(bytes = "vec", tag = "3")]
    pub end_key: Vec<u8>,
    /// The version of the membership and range.
    #[prost(message, required, tag = "4")]
    pub epoch: RegionEpoch,
    /// The members of the Raft group.
    #[prost(message, repeated, tag = "5")]
    pub peers: Vec<PeerMeta>,
    /// Set during a flashback to an older version, when only flashback requests are accepted.
    #[prost(bool, tag = "6")]
    pub is_in_flashback: bool,
}

impl Region {
    /// The region ID.
    pub fn region_id(&self) -> RegionId {
        RegionId(self.id)
    }

    /// Whether `key` lies in the range (rule S5).
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= self.start_key.as_slice()
            && (self.end_key.is_empty() || key < self.end_key.as_slice())
    }

    /// Whether the region is in joint consensus.
    pub fn is_joint(&self) -> bool {
        let is_transitional = |peer: &PeerMeta| {
            matches!(peer.role(), PeerRole::IncomingVoter | PeerRole::DemotingVoter)
        };
        self.peers.iter().any(is_transitional)
    }

    /// Whether this region covers `other` and has a higher version.
    pub fn supersedes(&self, other: &Region) -> bool {
        self.covers(other) && self.epoch.version > other.epoch.version
    }

    /// Whether regions with a higher version together cover this whole region.
    pub(crate) fn is_superseded_by<'a>(&self, others: impl Iterator<Item = &'a Region>) -> bool {
        let is_newer = |other: &&Region| other.epoch.version > self.epoch.version;
        let mut successors: Vec<&Region> =
            others.filter(is_newer).filter(|other| other.overlaps(self)).collect();
        successors.sort_by(|one, other| one.start_key.cmp(&other.start_key));
        // The end of the contiguous covered prefix; `None` once it is unbounded.
        let mut covered_to = Some(self.start_key.as_slice());
        for successor in successors {
            let Some(end) = covered_to.filter(|end| successor.start_key.as_slice() <= *end) else {
                break;
            };
            covered_to =
                (!successor.end_key.is_empty()).then(|| end.max(successor.end_key.as_slice()));
        }
        covered_to.is_none_or(|end| !self.end_key.is_empty() && end >= self.end_key.as_slice())
    }

    /// Whether the two ranges share a key.
    pub fn overlaps(&self, other: &Region) -> bool {
        let begins_before_end_of = |one: &Region, other: &Region| {
            other.end_key.is_empty() || one.start_key < other.end_key
        };
        begins_before_end_of(self, other) && begins_before_end_of(other, self)
    }

    /// Whether this range contains the range of `other`.
    pub fn covers(&self, other: &Region) -> bool {
        let covers_end =
            self.end_key.is_empty() || (!other.end_key.is_empty() && other.end_key <= self.end_key);
        other.start_key >= self.start_key && covers_end
    }

    /// Whether the two ranges are adjacent.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn touches(&self, other: &Region) -> bool {
        let ends_at = |one: &Region, other: &Region| {
            !one.end_key.is_empty() && one.end_key == other.start_key
        };
        ends_at(self, other) || ends_at(other, self)
    }

    /// The peer on `store`, if any.
    pub fn peer_on(&self, store: StoreId) -> Option<&PeerMeta> {
        self.peers.iter().find(|peer| peer.store_id == store.0)
    }

    /// The peer with this ID, if any.
    pub fn peer(&self, id: PeerId) -> Option<&PeerMeta> {
        self.peers.iter().find(|peer| peer.id == id.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_is_half_open() {
        let region =
            Region { start_key: b"b".to_vec(), end_key: b"d".to_vec(), ..Region::default() };
        let rows: [(&[u8], bool); 5] =
            [(b"a", false), (b"b", true), (b"c\xff", true), (b"d", false), (b"", false)];
        for (key, inside) in rows {
            assert_eq!(region.contains(key), inside, "{key:?}");
        }
        assert!(Region::default().contains(b"any"));
        assert!(Region::default().covers(&region) && region.covers(&region));
        assert!(!region.covers(&Region::default()));
    }

    #[test]
    fn newer_regions_supersede_only_without_gaps() {
        let region = |from: &str, to: &str, version| Region {
            start_key: from.into(),
            end_key: to.into(),
            epoch: RegionEpoch { conf_ver: 1, version },
            ..Region::default()
        };
        // (other regions, whether they supersede the range from b to f)
        let rows = [
            (vec![region("", "", 3)], true),
            (vec![region("d", "", 3), region("a", "d", 3)], true),
            (vec![region("a", "c", 3), region("d", "", 3)], false),
            (vec![region("a", "c", 3), region("c", "e", 3)], false),
            (vec![region("a", "c", 3), region("c", "f", 2)], false),
            (vec![region("c", "", 3)], false),
            (vec![], false),
        ];
        for (others, is_superseded) in rows {
            assert_eq!(
                region("b", "f", 2).is_superseded_by(others.iter()),
                is_superseded,
                "{others:?}"
            );
        }
        let (last, all) = (region("b", "", 2), [region("a", "c", 3), region("c", "", 3)]);
        assert!(last.is_superseded_by(all.iter()) && !last.is_superseded_by(all[..1].iter()));
    }
}
