//! The wire format of a snapshot: checksummed chunks of sorted key-value pairs.

use prost::Message;

use crate::merged_region::{MergeState, MergedRegion};
use crate::region::Region;

/// Approximate maximum size of a chunk, in bytes. A larger value gets a chunk of its own.
pub(crate) const PIECE_BYTES: usize = 256 * 1024;

/// Snapshot metadata, carried in the `data` field of a raft-rs snapshot.
#[derive(Clone, PartialEq, Message)]
pub struct SnapshotMeta {
    /// Identifies the snapshot.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
    /// The region at the snapshot's index.
    #[prost(message, required, tag = "2")]
    pub region: Region,
    /// The region's pending merge, if any.
    #[prost(message, optional, tag = "3")]
    pub merging: Option<MergeState>,
    /// The regions merged into it.
    #[prost(message, repeated, tag = "4")]
    pub taken: Vec<MergedRegion>,
}

/// A request for a snapshot chunk.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SnapshotAsk {
    /// The snapshot ID.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
    /// The chunk number, starting at 0.
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// The inclusive start key of the chunk.
    #[prost(bytes = "vec", tag = "3")]
    pub from_key: Vec<u8>,
}

/// A snapshot chunk.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SnapshotPiece {
    /// The snapshot ID.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
    /// The chunk number, starting at 0.
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// The encoded key-value pairs.
    #[prost(bytes = "vec", tag = "3")]
    pub data: Vec<u8>,
    /// CRC-32 of the chunk number followed by `data`.
    #[prost(uint32, tag = "4")]
    pub checksum: u32,
    /// The start key of the next chunk.
    #[prost(bytes = "vec", tag = "5")]
    pub next_key: Vec<u8>,
    /// Whether this is the last chunk.
    #[prost(bool, tag = "6")]
    pub is_last: bool,
}

/// The content of a chunk.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Pairs {
    #[prost(message, repeated, tag = "1")]
    pub(crate) pairs: Vec<Pair>,
}

/// A key and its value.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Pair {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value: Vec<u8>,
}

/// The progress of a snapshot transfer, persisted by the receiver.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct StagingState {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) id: Vec<u8>,
    /// The number of staged chunks.
    #[prost(uint64, tag = "2")]
    pub(crate) pieces: u64,
    /// The start key of the next chunk.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) next_key: Vec<u8>,
    #[prost(bool, tag = "4")]
    pub(crate) is_complete: bool,
}

/// Why a snapshot chunk was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PieceFault {
    /// The chunk belongs to a snapshot that is not being received.
    #[error("chunk {number} belongs to a snapshot that is not being received; dropped")]
    OtherSnapshot {
        /// The chunk number.
        number: u64,
    },
    /// The chunk is a duplicate.
    #[error("chunk {number} is a duplicate; expected chunk {expected}")]
    Repeated {
        /// The chunk number.
        number: u64,
        /// The expected chunk number.
        expected: u64,
    },
    /// An earlier chunk is missing.
    #[error("chunk {number} is out of order; requesting chunk {expected} again")]
    Missing {
        /// The chunk number.
        number: u64,
        /// The expected chunk number.
        expected: u64,
    },
    /// The checksum does not match.
    #[error(
        "chunk {number} is corrupt: checksum {found:08x}, expected {sent:08x}; requesting it \
         again"
    )]
    Checksum {
        /// The chunk number.
        number: u64,
        /// The transmitted checksum.
        sent: u32,
        /// The computed checksum.
        found: u32,
    },
    /// The chunk has a key outside the region.
    #[error("chunk {number} has a key outside the region, {key}; snapshot aborted")]
    ForeignKey {
        /// The chunk number.
        number: u64,
        /// The key, escaped.
        key: String,
    },
}

impl PieceFault {
    /// The label for counters.
    pub fn as_str(&self) -> &'static str {
        match self {
            PieceFault::OtherSnapshot { .. } => "other-snapshot",
            PieceFault::Repeated { .. } => "repeated",
            PieceFault::Missing { .. } => "missing",
            PieceFault::Checksum { .. } => "checksum",
            PieceFault::ForeignKey { .. } => "foreign-key",
        }
    }
}

impl SnapshotPiece {
    /// Encodes a chunk and computes its checksum.
    pub(crate) fn new(id: Vec<u8>, number: u64, pairs: Vec<Pair>, next: Option<Vec<u8>>) -> Self {
        let data = Pairs { pairs }.encode_to_vec();
        let checksum = checksum(number, &data);
        let is_last = next.is_none();
        let next_key = next.unwrap_or_default();
        SnapshotPiece { id, number, data, checksum, next_key, is_last }
    }

    /// Verifies the checksum and decodes the pairs.
    pub(crate) fn pairs(&self) -> Result<Vec<Pair>, PieceFault> {
        let (number, sent) = (self.number, self.checksum);
        let found = checksum(number, &self.data);
        let damaged = PieceFault::Checksum { number, sent, found };
        if found != sent {
            return Err(damaged);
        }
        Ok(Pairs::decode(self.data.as_slice()).map_err(|_| damaged)?.pairs)
    }
}

fn checksum(number: u64, data: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&number.to_be_bytes());
    hasher.update(data);
    hasher.finalize()
}
