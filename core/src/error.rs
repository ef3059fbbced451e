//! Request errors. Each variant is a condition that a caller can act on.

use crate::engine::EngineError;
use crate::ids::{PeerId, RegionId, StoreId};
use crate::region::{PeerMeta, RegionEpoch};

/// The error of a rejected or failed request.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum Error {
    /// The request was meant for another store.
    #[error("store {found} got a request for store {expected}: look up the region's stores again")]
    StoreNotMatch {
        /// The store in the request.
        expected: StoreId,
        /// The store that received it.
        found: StoreId,
    },
    /// This store has no such region.
    #[error("region {0} is not on this store: look up its stores again")]
    RegionNotFound(RegionId),
    /// The region's peer on this store has another ID.
    #[error(
        "region {region}: peer mismatch: this store has peer {found}, the request is for peer {expected}"
    )]
    PeerNotMatch {
        /// The region.
        region: RegionId,
        /// The peer in the request.
        expected: PeerId,
        /// The peer on this store.
        found: PeerId,
    },
    /// Only the leader can serve the request, and this peer is not the leader.
    #[error("region {region}: not the leader{}", leader_hint(.leader))]
    NotLeader {
        /// The region.
        region: RegionId,
        /// The leader, if this peer knows one.
        leader: Option<PeerMeta>,
    },
    /// The region's leader or term has changed since the request was made. Retry.
    #[error("region {region}: stale command, {reason}; retry")]
    StaleCommand {
        /// The region.
        region: RegionId,
        /// The change that made the command stale.
        reason: &'static str,
    },
    /// The region has been split or merged since the request was made.
    #[error("region {region} is at epoch {current}, the request at {requested}: refresh it")]
    EpochNotMatch {
        /// The region.
        region: RegionId,
        /// The epoch in the request.
        requested: RegionEpoch,
        /// The current epoch.
        current: RegionEpoch,
    },
    /// The key lies outside the region.
    #[error("key {} is not in region {region} [{}, {})", show(.key), show(.start), show(.end))]
    KeyNotInRegion {
        /// The key.
        key: Vec<u8>,
        /// The region.
        region: RegionId,
        /// The region's inclusive start key.
        start: Vec<u8>,
        /// The region's exclusive end key; empty if unbounded.
        end: Vec<u8>,
    },
    /// No known region covers the key. This is transient: the regions of a split are reported
    /// separately.
    #[error("no region of the cluster covers key {}", show(.key))]
    NoRegionForKey {
        /// The key.
        key: Vec<u8>,
    },
    /// A queue is full. Back off and retry.
    #[error("region {region}: busy, {reason}; back off and retry")]
    ServerIsBusy {
        /// The region.
        region: RegionId,
        /// The queue that is full.
        reason: &'static str,
    },
    /// The peer is a witness, which has no data.
    #[error("region {0}: this replica is a witness and has no data: use another replica")]
    IsWitness(RegionId),
    /// The peer cannot serve this read yet.
    #[error("region {region}: data is not ready, {reason}")]
    DataIsNotReady {
        /// The region.
        region: RegionId,
        /// The missing data.
        reason: &'static str,
    },
    /// The region is in flashback and accepts only flashback requests.
    #[error("region {0}: flashback in progress")]
    FlashbackInProgress(RegionId),
    /// A flashback request for a region that was not prepared for it.
    #[error("region {0}: flashback was not prepared")]
    FlashbackNotPrepared(RegionId),
    /// A read index is not available at the moment.
    #[error("region {region}: read index not ready, {reason}; retry")]
    ReadIndexNotReady {
        /// The region.
        region: RegionId,
        /// The cause.
        reason: &'static str,
    },
    /// raft-rs dropped the proposal.
    #[error("region {region}: proposal refused, {reason}")]
    ProposalRefused {
        /// The region.
        region: RegionId,
        /// The cause.
        reason: String,
    },
    /// The admin command is invalid for the region's current state.
    #[error("region {region}: {reason}")]
    InvalidAdmin {
        /// The region.
        region: RegionId,
        /// The failed check.
        reason: String,
    },
    /// The region is being merged into another one.
    #[error("region {region}: it is being merged into region {target}; retry shortly")]
    RegionMerging {
        /// The region.
        region: RegionId,
        /// The target of the merge.
        target: RegionId,
    },
    /// The request timed out. A write may still take effect.
    #[error("region {region}: no answer within {waited_ms} ms")]
    DeadlineExceeded {
        /// The region.
        region: RegionId,
        /// Time waited, in milliseconds.
        waited_ms: u64,
    },
    /// The store stopped before it responded. A write may still take effect.
    #[error("region {0}: the store stopped before it responded")]
    Stopped(RegionId),
    /// A thread of the store panicked. This is a bug.
    #[error("the store failed and has stopped: {0}; restart it")]
    Broken(String),
    /// The store's disk is full, or its free space is below the reserve (rule P11).
    #[error("the store's disk is full: {0}")]
    DiskFull(String),
    /// Storage failed.
    #[error("storage: {0}")]
    Engine(String),
}

/// Reasons that [`Error::code`] distinguishes. The codes are stable. The analysis of traces without
/// `error.type` matches parts of these texts.
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
pub(crate) mod reason {
    pub(crate) const LEADER_CHANGED: &str =
        "the region's leader or term changed before it was confirmed";
    pub(crate) const NOT_LEADER_ANY_MORE: &str =
        "this replica led when the read arrived, and does not any more";
    pub(crate) const BEING_SPLIT: &str = "the region is being split";
    pub(crate) const BEING_MERGED: &str = "the region is being merged";
    pub const NEW_LEADER: &str = "the new leader has not committed an entry of its term yet";
    pub(crate) const REPLICA_LAGS: &str = "this replica lags too far behind";
    pub const WAITS_FOR_SNAPSHOT: &str = "the replica waits for a snapshot";
    pub(crate) const WAITS_FOR_DATA: &str = "the replica still waits for its data";
    pub const READ_POOL_FULL: &str = "the read pool is full";
    /// The estimated wait in the read pool is above the threshold of the request.
    pub const READ_POOL_BUSY: &str = "the estimated wait in the read pool exceeds the threshold";
    pub const SAFE_TS_LAGS: &str = "the safe-ts is behind the read's timestamp";
}

impl Error {
    /// A stable identifier for the kind of error, recorded as the attribute `error.type`. Error
    /// messages may change between versions; codes do not.
    pub fn code(&self) -> &'static str {
        match self {
            Error::StoreNotMatch { .. } => "store_not_match",
            Error::RegionNotFound(_) => "region_not_found",
            Error::PeerNotMatch { .. } => "peer_not_match",
            Error::NotLeader { leader: None, .. } => "no_leader",
            Error::NotLeader { leader: Some(_), .. } => "not_leader",
            Error::StaleCommand {
                reason: reason::LEADER_CHANGED | reason::NOT_LEADER_ANY_MORE,
                ..
            } => "leader_changed",
            Error::StaleCommand { .. } => "stale_command",
            Error::EpochNotMatch { .. } => "epoch_not_match",
            Error::KeyNotInRegion { .. } => "key_not_in_region",
            Error::NoRegionForKey { .. } => "no_region_for_key",
            Error::ServerIsBusy { reason: reason::READ_POOL_FULL, .. } => "read_pool_full",
            Error::ServerIsBusy { reason: reason::READ_POOL_BUSY, .. } => "read_pool_busy",
            Error::ServerIsBusy { .. } => "server_is_busy",
            Error::IsWitness(_) => "is_witness",
            Error::DataIsNotReady { reason: reason::WAITS_FOR_SNAPSHOT, .. } => {
                "waits_for_snapshot"
            }
            Error::DataIsNotReady { reason: reason::WAITS_FOR_DATA, .. } => "waits_for_data",
            Error::DataIsNotReady { reason: reason::SAFE_TS_LAGS, .. } => "safe_ts_lags",
            Error::DataIsNotReady { .. } => "data_is_not_ready",
            Error::FlashbackInProgress(_) => "flashback_in_progress",
            Error::FlashbackNotPrepared(_) => "flashback_not_prepared",
            Error::ReadIndexNotReady { reason: reason::BEING_SPLIT, .. } => "region_splitting",
            Error::ReadIndexNotReady { reason: reason::BEING_MERGED, .. }
            | Error::RegionMerging { .. } => "region_merging",
            Error::ReadIndexNotReady { reason: reason::NEW_LEADER, .. } => "new_leader",
            Error::ReadIndexNotReady { reason: reason::REPLICA_LAGS, .. } => "replica_lags",
            Error::ReadIndexNotReady { .. } => "read_index_not_ready",
            Error::ProposalRefused { .. } => "proposal_refused",
            Error::InvalidAdmin { .. } => "invalid_admin",
            Error::DeadlineExceeded { .. } => "deadline_exceeded",
            Error::Stopped(_) => "stopped",
            Error::Broken(_) => "broken",
            Error::DiskFull(_) => "disk_full",
            Error::Engine(_) => "engine",
        }
    }

    /// Whether a retry may succeed, possibly on another peer.
    pub fn is_retryable(&self) -> bool {
        match self {
            Error::StoreNotMatch { .. }
            | Error::RegionNotFound(_)
            | Error::PeerNotMatch { .. }
            | Error::NotLeader { .. }
            | Error::StaleCommand { .. }
            | Error::EpochNotMatch { .. }
            | Error::ServerIsBusy { .. }
            | Error::DataIsNotReady { .. }
            | Error::ReadIndexNotReady { .. }
            | Error::ProposalRefused { .. }
            | Error::RegionMerging { .. }
            | Error::NoRegionForKey { .. }
            | Error::DeadlineExceeded { .. }
            | Error::DiskFull(_)
            | Error::Stopped(_) => true,
            Error::KeyNotInRegion { .. }
            | Error::InvalidAdmin { .. }
            | Error::IsWitness(_)
            | Error::FlashbackInProgress(_)
            | Error::FlashbackNotPrepared(_)
            | Error::Broken(_)
            | Error::Engine(_) => false,
        }
    }

    /// Whether a write that failed with this error may still have taken effect.
    pub fn is_undetermined(&self) -> bool {
        matches!(
            self,
            Error::DeadlineExceeded { .. } | Error::Stopped(_) | Error::StaleCommand { .. }
        )
    }
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Self {
        match error {
            EngineError::DiskFull { .. } => Error::DiskFull(error.to_string()),
            error => Error::Engine(error.to_string()),
        }
    }
}

fn leader_hint(leader: &Option<PeerMeta>) -> String {
    match leader {
        Some(peer) => format!("; it is peer {} on store {}", peer.id, peer.store_id),
        None => "; none is known".to_owned(),
    }
}

fn show(key: &[u8]) -> String {
    format!("\"{}\"", key.escape_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinct_reasons_have_distinct_codes() {
        let region = RegionId(1);
        let codes = [
            Error::StaleCommand { region, reason: reason::LEADER_CHANGED },
            Error::StaleCommand { region, reason: "another one" },
            Error::DataIsNotReady { region, reason: reason::WAITS_FOR_DATA },
            Error::ReadIndexNotReady { region, reason: reason::BEING_SPLIT },
            Error::ReadIndexNotReady { region, reason: reason::NEW_LEADER },
            Error::NotLeader { region, leader: None },
        ]
        .map(|error| error.code());
        let expected = [
            "leader_changed",
            "stale_command",
            "waits_for_data",
            "region_splitting",
            "new_leader",
            "no_leader",
        ];
        assert_eq!(codes, expected);
    }
}
