//! The storage engine's work for a read, and the verdict on it: block cache misses or tombstones.

use crate::explain::read::attribution::Attribution;
use crate::explain::read::causes::Cause;
use crate::explain::read::evidence::on_store;
use raftlens_model::WaitState;
use raftlens_model::duration::write_duration;
use raftlens_model::view::{Key, SpanView};

/// The engine's work for a get or a scan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EngineUse {
    /// Engine read time, in nanoseconds.
    pub took_ns: u64,
    /// Whether the Raft thread did the read instead of the caller's thread.
    pub on_raft_thread: bool,
    /// Block cache misses.
    pub block_reads: u64,
    /// Time to read those blocks, in nanoseconds; `None` if it was not measured.
    pub block_read_ns: Option<u64>,
    /// Tombstones skipped.
    pub tombstones: u64,
    /// Keys that a scan returned; `None` for a get.
    pub keys: Option<u64>,
}

impl EngineUse {
    /// Reads the attributes of a read's span; `None` if it did not touch the engine.
    pub(crate) fn from_span<'a>(root: impl SpanView<'a>) -> Option<EngineUse> {
        let count = |key| root.number(key).and_then(|value| u64::try_from(value).ok());
        Some(EngineUse {
            took_ns: root.nanoseconds(Key::Engine)?,
            on_raft_thread: root.text(Key::EngineThread).is_some_and(|thread| **thread == *"raft"),
            block_reads: count(Key::BlockReads).unwrap_or(0),
            block_read_ns: root.nanoseconds(Key::BlockReadTime),
            tombstones: count(Key::Tombstones).unwrap_or(0),
            keys: count(Key::Keys),
        })
    }

    /// Returns the engine time on the Raft thread or on the caller's, in nanoseconds.
    pub(crate) fn on_thread_ns(self, raft: bool) -> u64 {
        if self.on_raft_thread == raft { self.took_ns } else { 0 }
    }

    /// Returns the evidence lines.
    pub(crate) fn evidence(self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.block_reads > 0 {
            let blocks = counted(self.block_reads, "block");
            let during = self.block_read_ns.map(|ns| format!(" in {}", write_duration(ns)));
            lines.push(format!("block cache miss: read {blocks}{}", during.unwrap_or_default()));
        }
        if let Some(keys) = self.keys {
            let (found, passed) = (counted(keys, "key"), counted(self.tombstones, "tombstone"));
            lines.push(format!("the scan returned {found} and skipped {passed}"));
        }
        lines
    }
}

fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// The cost of one block read in scanned keys: measured as 7 µs from the page cache against 0.3 µs.
/// Most of it is block cache insertion, which the engine's block read time excludes.
const KEYS_PER_BLOCK: u64 = 24;

/// Explains a slow engine read. Cache misses are the cause if they took most of the time, or cost more
/// than the scanned keys can have.
pub(super) fn engine_cause(read: &Attribution) -> (Cause, String) {
    let on = on_store(read.facts.store);
    let Some(used) = read.facts.engine else {
        return (Cause::Engine, format!("slow engine read{on}"));
    };
    let half = read.in_state_ns(WaitState::EngineRead) / 2;
    let scanned = used.keys.unwrap_or(0).saturating_add(used.tombstones);
    let by_blocks = used.block_read_ns.is_some_and(|ns| ns >= half)
        || used.block_reads.saturating_mul(KEYS_PER_BLOCK) >= scanned;
    if used.block_reads > 0 && by_blocks {
        let blocks = counted(used.block_reads, "block");
        let sentence = format!("block cache misses{on}: {blocks} read");
        return (Cause::EngineBlocks, sentence);
    }
    let found = used.keys.unwrap_or(0);
    if used.tombstones > found {
        let (passed, found) = (counted(used.tombstones, "tombstone"), counted(found, "key"));
        let sentence = format!("scan{on} skipped {passed} to return {found}");
        return (Cause::EngineTombstones, sentence);
    }
    let sentence = match used.keys {
        Some(keys) if keys > 0 => format!("large scan{on}: {}", counted(keys, "key")),
        _ => format!("slow engine read{on}, without cache misses or tombstones"),
    };
    (Cause::Engine, sentence)
}
