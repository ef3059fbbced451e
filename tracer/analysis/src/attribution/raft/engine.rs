//! The storage engine's work for a read, and the verdict on it: block cache misses or tombstones.

use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{Key, SpanView};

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
    pub fn evidence(self) -> Vec<String> {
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

pub(crate) fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
