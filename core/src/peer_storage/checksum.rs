//! End-to-end checksums on persisted log entries and states.
//!
//! RocksDB checksums its own files and WAL. This checksum is computed where a value is encoded and
//! verified where it is decoded, so it also covers memory, other engines and tools that write to
//! the directory. A vote or entry with a flipped bit is worse than a missing one.

use crate::engine::{Family, WriteBatch};

const BYTES: usize = 4;

/// Why a stored value failed verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ChecksumError {
    /// The value is shorter than a checksum.
    #[error("cut off after {0} bytes")]
    Truncated(usize),
    /// The checksum does not match.
    #[error("damaged: its checksum is {stored:08x}, that of its bytes {computed:08x}")]
    Checksum {
        /// The stored checksum.
        stored: u32,
        /// The checksum of the stored bytes.
        computed: u32,
    },
}

/// Adds a value and its checksum to a batch.
pub(super) fn put_checksummed(
    batch: &mut WriteBatch,
    family: Family,
    key: impl Into<Vec<u8>>,
    mut value: Vec<u8>,
) {
    let checksum = crc32fast::hash(&value);
    value.extend_from_slice(&checksum.to_le_bytes());
    batch.put(family, key, value);
}

/// Verifies and strips the checksum.
pub(super) fn open(sealed: &[u8]) -> Result<&[u8], ChecksumError> {
    let (value, stored) =
        sealed.split_last_chunk::<BYTES>().ok_or(ChecksumError::Truncated(sealed.len()))?;
    let (stored, computed) = (u32::from_le_bytes(*stored), crc32fast::hash(value));
    if stored == computed { Ok(value) } else { Err(ChecksumError::Checksum { stored, computed }) }
}
