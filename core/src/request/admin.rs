//! Admin commands as stored in the Raft log: split, merge, membership change, log compaction and
//! flashback.
//!
//! `peer/` validates and proposes them; `apply/` executes them, with one file per command.

use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType, key_len, message, skip_field, uint64};
use prost::{DecodeError, Message};
use raft::eraftpb::Entry;

use crate::codec::{self, StoredEntry};
use crate::region::{PeerMeta, Region};

/// A command that changes a region's range, membership, log or flashback state.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum AdminCommand {
    /// Starts or ends a flashback, during which only flashback requests are accepted.
    #[prost(bool, tag = "4")]
    SetFlashback(bool),
    /// Splits the region at one or more keys.
    #[prost(message, tag = "5")]
    Split(Split),
    /// Prepares the source region for a merge into an adjacent region.
    #[prost(message, tag = "6")]
    PrepareMerge(PrepareMerge),
    /// Merges a prepared source region into this one.
    #[prost(message, tag = "7")]
    CommitMerge(CommitMerge),
    /// Rolls back a prepared merge.
    #[prost(message, tag = "8")]
    RollbackMerge(RollbackMerge),
    /// Truncates a prefix of the Raft log.
    #[prost(message, tag = "9")]
    CompactLog(CompactLog),
    /// Adds, removes, promotes or demotes peers atomically.
    #[prost(message, tag = "10")]
    ChangePeers(ChangePeers),
}

impl AdminCommand {
    /// The name of the command.
    pub fn as_str(&self) -> &'static str {
        match self {
            AdminCommand::SetFlashback(_) => "set-flashback",
            AdminCommand::Split(_) => "split",
            AdminCommand::PrepareMerge(_) => "prepare-merge",
            AdminCommand::CommitMerge(_) => "commit-merge",
            AdminCommand::RollbackMerge(_) => "rollback-merge",
            AdminCommand::CompactLog(_) => "compact-log",
            AdminCommand::ChangePeers(_) => "change-peers",
        }
    }
}

/// Splits a region, creating one new region per split key.
#[derive(Clone, PartialEq, Message)]
pub struct Split {
    /// The new regions, in key order.
    #[prost(message, repeated, tag = "1")]
    pub pieces: Vec<SplitPiece>,
    /// If true, the original region keeps the rightmost range and each new region ends at its split
    /// key. Otherwise it keeps the leftmost range and each new region starts at its split key.
    #[prost(bool, tag = "2")]
    pub right_derive: bool,
}

/// One new region of a [`Split`].
#[derive(Clone, PartialEq, Message)]
pub struct SplitPiece {
    /// The split key.
    #[prost(bytes = "vec", tag = "1")]
    pub split_key: Vec<u8>,
    /// The ID of the new region.
    #[prost(uint64, tag = "2")]
    pub region_id: u64,
    /// The new region's peer IDs, one per peer of the original region and in the same order.
    #[prost(uint64, repeated, tag = "3")]
    pub peer_ids: Vec<u64>,
}

/// First phase of a merge: prepares this region to be merged into the adjacent `target`.
#[derive(Clone, PartialEq, Message)]
pub struct PrepareMerge {
    /// The target region. It must be unchanged when the merge is committed.
    #[prost(message, required, tag = "1")]
    pub target: Region,
    /// Every peer of the source has the log from this index on.
    #[prost(uint64, tag = "2")]
    pub min_index: u64,
}

/// Second phase of a merge: the target region absorbs `source`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CommitMerge {
    /// The source region after its `PrepareMerge` was applied.
    pub source: Region,
    /// The index of the source's `PrepareMerge`, where its committed log ends.
    pub commit: u64,
    /// The tail of the source's log, for peers that lack it.
    pub entries: Vec<Entry>,
}

// Not derived, because `Entry` is a prost message with only one of the raft-rs codecs.
impl Message for CommitMerge {
    fn encode_raw<B: BufMut>(&self, buffer: &mut B) {
        message::encode(1, &self.source, buffer);
        if self.commit != 0 {
            uint64::encode(2, &self.commit, buffer);
        }
        for entry in &self.entries {
            message::encode(3, &StoredEntry::from(entry), buffer);
        }
    }

    fn merge_field<B: Buf>(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buffer: &mut B,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        match tag {
            1 => message::merge(wire_type, &mut self.source, buffer, context),
            2 => uint64::merge(wire_type, &mut self.commit, buffer, context),
            3 => {
                let mut entry = StoredEntry::default();
                message::merge(wire_type, &mut entry, buffer, context)?;
                self.entries.push(entry.into());
                Ok(())
            }
            _ => skip_field(wire_type, tag, buffer, context),
        }
    }

    fn encoded_len(&self) -> usize {
        let commit = if self.commit == 0 { 0 } else { uint64::encoded_len(2, &self.commit) };
        let entry_field = |length: usize| key_len(3) + prost::length_delimiter_len(length) + length;
        let entries: usize = self.entries.iter().map(codec::encoded_len).map(entry_field).sum();
        message::encoded_len(1, &self.source) + commit + entries
    }

    fn clear(&mut self) {
        *self = CommitMerge::default();
    }
}

/// Rolls back a prepared merge.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct RollbackMerge {
    /// The index of the `PrepareMerge` entry.
    #[prost(uint64, tag = "1")]
    pub commit: u64,
}

/// Truncates the Raft log up to an index.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct CompactLog {
    /// The last index to discard.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The term of that entry.
    #[prost(uint64, tag = "2")]
    pub term: u64,
}

/// A membership change. Several changes enter joint consensus; an empty list leaves it.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ChangePeers {
    /// The changes.
    #[prost(message, repeated, tag = "1")]
    pub changes: Vec<PeerChange>,
}

/// A membership change for one peer.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct PeerChange {
    /// The [`PeerChangeKind`].
    #[prost(enumeration = "PeerChangeKind", tag = "1")]
    pub kind: i32,
    /// The peer, with its new role.
    #[prost(message, required, tag = "2")]
    pub peer: PeerMeta,
}

/// The kinds of [`PeerChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PeerChangeKind {
    /// Add the peer as a voter or learner, or change its role.
    Put = 0,
    /// Remove the peer.
    Remove = 1,
}
