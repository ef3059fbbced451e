//! The snapshot sender: reads chunks on demand from an engine snapshot.

use std::sync::Arc;

use raft::eraftpb;

use super::piece::{PIECE_BYTES, Pair, SnapshotAsk, SnapshotMeta, SnapshotPiece};
use crate::engine::{EngineError, EngineSnapshot, Family};

/// A snapshot that is being sent, possibly to several receivers at different positions.
#[derive(Debug)]
pub struct Outgoing<S> {
    pub(crate) meta: SnapshotMeta,
    /// The metadata for raft-rs.
    pub(crate) raft: eraftpb::Snapshot,
    snapshot: Arc<S>,
    /// Ticks since the last chunk request.
    pub(crate) idle_ticks: usize,
}

impl<S: EngineSnapshot> Outgoing<S> {
    pub fn new(meta: SnapshotMeta, raft: eraftpb::Snapshot, snapshot: S) -> Self {
        Outgoing { meta, raft, snapshot: Arc::new(snapshot), idle_ticks: 0 }
    }

    /// Reads the requested chunk.
    ///
    /// # Errors
    /// An engine error. The receiver will retry.
    pub fn piece(&mut self, ask: &SnapshotAsk) -> Result<SnapshotPiece, EngineError> {
        self.idle_ticks = 0;
        let region = &self.meta.region;
        let from = ask.from_key.clone().max(region.start_key.clone());
        let (mut pairs, mut bytes, mut next) = (Vec::new(), 0, None);
        self.snapshot.scan(Family::Data, &from, &region.end_key, &mut |key, value| {
            if bytes > 0 && bytes + key.len() + value.len() > PIECE_BYTES {
                next = Some(key.to_vec());
                return false;
            }
            bytes += key.len() + value.len();
            pairs.push(Pair { key: key.to_vec(), value: value.to_vec() });
            true
        })?;
        Ok(SnapshotPiece::new(self.meta.id.clone(), ask.number, pairs, next))
    }
}
