//! Copies a region between engines through the snapshot code, without peers, for benchmarks.

use raftlens_core::engine::{Durability, Engine, WriteBatch};
use raftlens_core::internal::{
    ApplyState, ApplyTask, ApplyWork, Incoming, Outgoing, RegionState, SnapshotMeta, apply,
    put_region_state,
};
use raftlens_core::{Error, PeerId, PeerMeta, Region, Rules};

/// Statistics of a region transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MovedRegion {
    /// Number of chunks sent, including those after the interruption.
    pub pieces: u64,
    /// Number of chunks resent because of the interruption.
    pub sent_again: u64,
    /// Size of the largest chunk, in bytes. Neither side holds more than one.
    pub longest_piece_bytes: usize,
}

/// Transfers `region` from one engine to another: stages the chunks and installs them in two steps.
/// After `cut_after` chunks the receiver restarts from its persisted state.
///
/// # Errors
/// An engine error or a rejected chunk.
pub fn move_region<E: Engine>(
    (from, to): (&E, &E),
    region: &Region,
    cut_after: u64,
) -> Result<MovedRegion, Error> {
    let (id, region_now) = (b"measured".to_vec(), region.clone());
    let meta = SnapshotMeta { id, region: region_now, merging: None, taken: Vec::new() };
    let mut sender =
        Outgoing::new(meta.clone(), raft::eraftpb::Snapshot::default(), from.snapshot());
    let mut moved = MovedRegion::default();
    let mut receiver = begin(to, &meta)?;
    while !receiver.is_complete() {
        if moved.pieces == cut_after {
            let before = receiver.ask().number;
            receiver = begin(to, &meta)?;
            moved.sent_again = before - receiver.ask().number;
        }
        let piece = sender.piece(&receiver.ask())?;
        moved.pieces += 1;
        moved.longest_piece_bytes = moved.longest_piece_bytes.max(piece.data.len());
        let mut batch = WriteBatch::new();
        let taken = receiver.take(piece, &mut batch);
        taken.map_err(|fault| Error::Engine(fault.to_string()))?;
        to.write(&batch, Durability::Unsynced)?;
    }
    let mut batch = WriteBatch::new();
    let applying = Some(ApplyState { applied_index: 6, applied_term: 6 });
    put_region_state(&RegionState { applying, ..RegionState::normal(region.clone()) }, &mut batch);
    to.write(&batch, Durability::Synced)?;
    for work in [ApplyWork::CleanRange, ApplyWork::Ingest] {
        let (region_id, peer_id, rules) = (region.region_id(), PeerId(1), Rules::ALL_ON);
        apply(to, ApplyTask { region_id, peer_id, work, rules })?;
    }
    Ok(moved)
}

fn begin<E: Engine>(to: &E, meta: &SnapshotMeta) -> Result<Incoming, Error> {
    let mut batch = WriteBatch::new();
    let from = PeerMeta::default();
    let incoming = Incoming::begin(to, meta.clone(), from, Box::default(), &mut batch)?;
    to.write(&batch, Durability::Unsynced)?;
    Ok(incoming)
}
