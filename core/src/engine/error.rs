//! Storage engine errors, each with its remedy.

use std::path::PathBuf;

/// The error of a failed engine operation.
#[derive(Debug, Clone, thiserror::Error)]
pub enum EngineError {
    /// Another store, in this process or another, has the directory open.
    #[error(
        "the data directory {} is in use by a store that still runs: stop that one, or give this one \
         a directory of its own ({detail})", path.display()
    )]
    InUse {
        /// The data directory.
        path: PathBuf,
        /// The RocksDB error message.
        detail: String,
    },
    /// The files are intact but have a layout that this version cannot read.
    #[error(
        "the data directory {} was written by another version or another program: open it with the \
         version that wrote it, or start with an empty directory ({detail})", path.display()
    )]
    OtherVersion {
        /// The data directory.
        path: PathBuf,
        /// The RocksDB error message.
        detail: String,
    },
    /// A file is corrupt.
    #[error(
        "the data directory {} is damaged ({place}): check the disk, then start a store with a new id \
         in place of this one, and move its replicas there ({detail})", path.display()
    )]
    Corrupted {
        /// The data directory.
        path: PathBuf,
        /// The failed operation: opening, or the family and key of a read or write.
        place: String,
        /// The RocksDB error message.
        detail: String,
    },
    /// The disk is full.
    #[error(
        "the disk of the data directory {} is full: free space there, then start the store again \
         ({detail})", path.display()
    )]
    DiskFull {
        /// The data directory.
        path: PathBuf,
        /// The RocksDB error message.
        detail: String,
    },
    /// An I/O error.
    #[error(
        "the data directory {} cannot be read or written ({place}): {detail}; check its permissions, \
         its disk and the limits of the process", path.display()
    )]
    Io {
        /// The data directory.
        path: PathBuf,
        /// The failed operation: opening, or the family and key of a read or write.
        place: String,
        /// The operating system's error message.
        detail: String,
    },
    /// A key is longer than [`MAX_KEY_BYTES`](super::MAX_KEY_BYTES).
    #[error(
        "a key of {bytes} bytes for the family {family}: keys have at most {} bytes",
        super::MAX_KEY_BYTES
    )]
    KeyTooLong {
        /// The name of the column family.
        family: &'static str,
        /// The length of the key, in bytes.
        bytes: usize,
    },
}
