//! Chunked, resumable snapshot transfer to a peer that cannot catch up from the log.
//!
//! ```text
//! leader                                                   receiver
//! Storage::snapshot: metadata only  --- MsgSnapshot --->   held back from raft-rs
//!                                   <-- SnapshotAsk ----   requests the next chunk
//! reads the chunk from an           -- SnapshotPiece -->   verifies it and stages it on disk
//! engine snapshot                           ...            last chunk: steps MsgSnapshot
//!                                                          install: clears range, ingests chunks
//! ```
//!
//! The receiver pulls, which provides backpressure. Chunks and progress are persisted, so the
//! transfer resumes after a partition, a crash or a new offer. Each side holds at most one chunk in
//! memory.

mod incoming;
mod outgoing;
mod piece;

pub use self::incoming::Incoming;
pub(crate) use self::incoming::{Taken, discard_staging};
pub use self::outgoing::Outgoing;
pub(crate) use self::piece::Pairs;
pub use self::piece::SnapshotMeta;
pub use self::piece::{PieceFault, SnapshotAsk, SnapshotPiece};
