//! The persisted states of a region other than its log, and their initial values.

use prost::Message;
use raft::eraftpb::ConfState;

use super::checksum::put_checksummed;
use crate::codec::StoredHardState;
use crate::engine::{Family, WriteBatch, keys};
use crate::ids::RegionId;
pub(crate) use crate::merged_region::{MergeState, MergedRegion};
use crate::region::{PeerRole, Region, RegionEpoch};

/// The truncated index of a new region. Its log starts at the next index.
///
/// It is nonzero and equal on all initial peers, for two reasons. raft-rs treats only a log with a
/// nonzero index as initialized. And a peer added later starts at 0, so the leader, which has no
/// entry 1, must send a snapshot; the log alone does not contain the initial range and membership.
/// TiKV starts its regions at 5 for the same reason.
pub(super) const INITIAL_INDEX: u64 = 5;

/// The term of the entry at [`INITIAL_INDEX`].
pub(super) const INITIAL_TERM: u64 = 5;

/// The Raft state that must survive a restart, written in the same batch as the entries.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct RaftState {
    /// Term, vote and commit index.
    #[prost(message, required, tag = "1")]
    pub(crate) hard_state: StoredHardState,
    /// The index of the last entry.
    #[prost(uint64, tag = "2")]
    pub(crate) last_index: u64,
}

/// The apply progress of a region, written in the same batch as the data.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ApplyState {
    /// The index of the last applied entry.
    #[prost(uint64, tag = "1")]
    pub applied_index: u64,
    /// The term of that entry.
    #[prost(uint64, tag = "2")]
    pub applied_term: u64,
}

/// The start of a region's log. Separate from [`ApplyState`], which every apply writes, because it
/// changes only on compaction.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct TruncatedState {
    /// The index of the last discarded entry.
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    /// The term of that entry.
    #[prost(uint64, tag = "2")]
    pub(crate) term: u64,
}

/// The local state of a region.
#[derive(Clone, PartialEq, Message)]
pub struct RegionState {
    /// Range, epoch and peers.
    #[prost(message, required, tag = "1")]
    pub region: Region,
    /// The peer is destroyed. The tombstone keeps a late message from recreating it.
    #[prost(bool, tag = "2")]
    pub is_tombstone: bool,
    /// The peer is waiting for the region's data and serves no reads.
    #[prost(bool, tag = "3")]
    pub wait_data: bool,
    /// Set while the region is a prepared merge source.
    #[prost(message, optional, tag = "4")]
    pub merging: Option<MergeState>,
    /// The region is unchanged since a split created it, so it may have no Raft state yet.
    #[prost(bool, tag = "5")]
    pub is_from_split: bool,
    /// Set while a snapshot is being installed: the apply state after the installation.
    #[prost(message, optional, tag = "6")]
    pub applying: Option<ApplyState>,
    /// Regions merged into this one that may still have a peer on some store.
    #[prost(message, repeated, tag = "7")]
    pub taken: Vec<MergedRegion>,
    /// For a tombstone: why the peer was destroyed.
    #[prost(enumeration = "TombstoneReason", tag = "8")]
    pub end: i32,
    /// For a tombstone: the `conf_ver` in which a member reported the removal. `region` may be
    /// older.
    #[prost(uint64, tag = "9")]
    pub removed_in: u64,
    /// For a tombstone: an entry known to be committed, either applied here or reported by a
    /// member.
    #[prost(message, optional, tag = "10")]
    pub committed: Option<ApplyState>,
}

/// Why a peer was destroyed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum TombstoneReason {
    /// Unknown: a tombstone of version 0.1.0.
    Unspecified = 0,
    /// The region was merged into another and no longer exists.
    Merged = 1,
    /// The peer was removed; the region still exists.
    Removed = 2,
}

/// The status of a prepared merge, according to a state of its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MergeStatus {
    /// The target may still commit the merge, or has done so elsewhere.
    Pending,
    /// The target has committed the merge.
    Committed,
    /// The target has changed without the source and can never commit the merge.
    Rejected,
}

impl RegionState {
    /// The state of a live peer that has its data.
    pub fn normal(region: Region) -> Self {
        RegionState { region, ..RegionState::default() }
    }

    /// Converts a peer's last state to its tombstone.
    pub(crate) fn tombstone(self, end: TombstoneReason) -> Self {
        let RegionState { region, taken, removed_in, committed, .. } = self;
        let end = end as i32;
        let is_tombstone = true;
        RegionState {
            is_tombstone,
            taken,
            end,
            removed_in,
            committed,
            ..RegionState::normal(region)
        }
    }

    /// The status of merging `source` into this region, for a `PrepareMerge` at index `commit` with
    /// the target epoch `expected`.
    ///
    /// A merge is committed only in that epoch, so the status is final once the epoch has passed.
    /// An unknown region, or a peer removed earlier, is no evidence (rule M6).
    pub(crate) fn merge_status(
        &self,
        source: RegionId,
        commit: u64,
        expected: RegionEpoch,
    ) -> MergeStatus {
        let is_it = |taken: &MergedRegion| taken.source.id == source.0 && taken.commit == commit;
        if self.taken.iter().any(is_it) {
            return MergeStatus::Committed;
        }
        let epoch = self.region.epoch;
        let has_moved_on = epoch.version > expected.version || epoch.conf_ver > expected.conf_ver;
        let is_nowhere = self.is_tombstone && self.end() != TombstoneReason::Removed;
        if has_moved_on || is_nowhere { MergeStatus::Rejected } else { MergeStatus::Pending }
    }
}

/// Adds a region's Raft state to a batch.
pub(super) fn put_raft_state(region: RegionId, state: &RaftState, batch: &mut WriteBatch) {
    put_checksummed(batch, Family::Raft, keys::raft_state(region), state.encode_to_vec());
}

/// Reduces a region's Raft state to its term and vote.
pub(crate) fn put_vote(region: RegionId, state: RaftState, batch: &mut WriteBatch) {
    let hard_state = StoredHardState { commit: 0, ..state.hard_state };
    put_raft_state(region, &RaftState { hard_state, last_index: 0 }, batch);
}

/// Adds a region's apply state to the batch that has the data.
pub(crate) fn put_apply_state(region: RegionId, state: &ApplyState, batch: &mut WriteBatch) {
    put_checksummed(batch, Family::State, keys::apply_state(region), state.encode_to_vec());
}

/// Adds a region's truncated state to a batch.
pub(super) fn put_truncated_state(
    region: RegionId,
    state: &TruncatedState,
    batch: &mut WriteBatch,
) {
    put_checksummed(batch, Family::State, keys::truncated_state(region), state.encode_to_vec());
}

/// The Raft state of a region created by a split: the initial empty log, plus any vote cast before
/// the split was applied here.
pub(super) fn after_split(voted: Option<RaftState>) -> RaftState {
    let voted = voted.unwrap_or_default().hard_state;
    let term = voted.term.max(INITIAL_TERM);
    let hard_state = StoredHardState { term, vote: voted.vote, commit: INITIAL_INDEX };
    RaftState { hard_state, last_index: INITIAL_INDEX }
}

/// Adds a region state to a batch.
pub fn put_region_state(state: &RegionState, batch: &mut WriteBatch) {
    let key = keys::region_state(state.region.region_id());
    put_checksummed(batch, Family::State, key, state.encode_to_vec());
}

/// The Raft state of a newly bootstrapped peer.
pub(super) fn first_raft_state() -> RaftState {
    let hard_state = StoredHardState { term: INITIAL_TERM, vote: 0, commit: INITIAL_INDEX };
    RaftState { hard_state, last_index: INITIAL_INDEX }
}

/// Adds a new region to a batch: its state and an empty log after [`INITIAL_INDEX`].
///
/// Every store with an initial peer does this with the same region.
pub(super) fn bootstrap(batch: &mut WriteBatch, region: &Region) {
    put_raft_state(region.region_id(), &first_raft_state(), batch);
    put_start(batch, &RegionState::normal(region.clone()));
}

/// The part of [`bootstrap`] that the apply worker writes for a region created by a split.
pub(super) fn bootstrap_applied(batch: &mut WriteBatch, region: &Region) {
    put_start(batch, &RegionState { is_from_split: true, ..RegionState::normal(region.clone()) });
}

fn put_start(batch: &mut WriteBatch, state: &RegionState) {
    let id = state.region.region_id();
    let truncated = TruncatedState { index: INITIAL_INDEX, term: INITIAL_TERM };
    put_truncated_state(id, &truncated, batch);
    let applied = ApplyState { applied_index: INITIAL_INDEX, applied_term: INITIAL_TERM };
    put_apply_state(id, &applied, batch);
    put_region_state(state, batch);
}

/// The raft-rs configuration of a region. An unknown role counts as a learner: a missing voter only
/// delays an election, whereas an extra one is unsafe.
pub fn conf_state(region: &Region) -> ConfState {
    let mut state = ConfState::default();
    let is_joint = region.is_joint();
    for peer in &region.peers {
        match PeerRole::from_i32(peer.role) {
            Some(PeerRole::Voter) => {
                state.voters.push(peer.id);
                if is_joint {
                    state.voters_outgoing.push(peer.id);
                }
            }
            Some(PeerRole::IncomingVoter) => state.voters.push(peer.id),
            Some(PeerRole::DemotingVoter) => {
                state.voters_outgoing.push(peer.id);
                state.learners_next.push(peer.id);
            }
            Some(PeerRole::Learner) | None => state.learners.push(peer.id),
        }
    }
    state
}
