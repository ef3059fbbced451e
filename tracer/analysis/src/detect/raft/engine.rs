//! The verdict on a slow engine read: block cache misses, tombstones or a large scan.

use raftlens_model::WaitState;

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::engine::counted;
use crate::detect::raft::evidence::on_store;
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;

/// The cost of one block read in scanned keys: measured as 7 µs from the page cache against 0.3 µs.
/// Most of it is block cache insertion, which the engine's block read time excludes.
const KEYS_PER_BLOCK: u64 = 24;

/// Explains a slow engine read. Cache misses are the cause if they took most of the time, or cost more
/// than the scanned keys can have.
pub(crate) fn engine_cause(read: &Attribution) -> Explanation {
    let on = on_store(read.facts.store);
    let Some(used) = read.facts.engine else {
        return Explanation::new(Cause::Engine, format!("slow engine read{on}"))
            .on(read.facts.store);
    };
    let half = read.in_state_ns(WaitState::EngineRead) / 2;
    let scanned = used.keys.unwrap_or(0).saturating_add(used.tombstones);
    let by_blocks = used.block_read_ns.is_some_and(|ns| ns >= half)
        || used.block_reads.saturating_mul(KEYS_PER_BLOCK) >= scanned;
    if used.block_reads > 0 && by_blocks {
        let blocks = counted(used.block_reads, "block");
        let sentence = format!("block cache misses{on}: {blocks} read");
        return Explanation::new(Cause::EngineBlocks, sentence).on(read.facts.store);
    }
    let found = used.keys.unwrap_or(0);
    if used.tombstones > found {
        let (passed, found) = (counted(used.tombstones, "tombstone"), counted(found, "key"));
        let sentence = format!("scan{on} skipped {passed} to return {found}");
        return Explanation::new(Cause::EngineTombstones, sentence).on(read.facts.store);
    }
    if found > 0 {
        let sentence = format!("large scan{on}: {}", counted(found, "key"));
        return Explanation::new(Cause::Engine, sentence).on(read.facts.store);
    }

    // The engine counted no work, so its thread may just as well have had no CPU.
    let sentence = format!("slow engine read{on}, without cache misses or tombstones");
    Explanation::new(Cause::Engine, sentence).on(read.facts.store).at_most(Confidence::Possible)
}
