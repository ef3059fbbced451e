//! An in-memory cache of the log tail, for replication and apply.

use std::collections::VecDeque;

use raft::eraftpb::Entry;

use crate::codec::encoded_len;

/// A contiguous tail of the log, bounded in bytes.
#[derive(Debug)]
pub(super) struct EntryCache {
    entries: VecDeque<Entry>,
    /// Total encoded size of the entries.
    bytes: usize,
    /// The limit for `bytes`.
    max_bytes: usize,
    /// The entries after this index are kept beyond that limit.
    kept_after: u64,
}

impl EntryCache {
    /// Creates an empty cache with a capacity of `max_bytes`.
    pub(super) fn new(max_bytes: usize) -> Self {
        EntryCache { entries: VecDeque::new(), bytes: 0, max_bytes, kept_after: u64::MAX }
    }

    /// The index of the first cached entry.
    pub(super) fn first_index(&self) -> Option<u64> {
        self.entries.front().map(|entry| entry.index)
    }

    /// The entry at `index`, if cached.
    pub(super) fn get(&self, index: u64) -> Option<&Entry> {
        let offset = usize::try_from(index.checked_sub(self.first_index()?)?).ok()?;
        self.entries.get(offset)
    }

    /// The entries from `low` on; empty if the entry at `low` is not cached.
    pub(super) fn from(&self, low: u64) -> impl Iterator<Item = &Entry> {
        let skip = self.first_index().and_then(|first| low.checked_sub(first));
        let skip = skip.and_then(|skip| usize::try_from(skip).ok()).unwrap_or(usize::MAX);
        self.entries.iter().skip(skip)
    }

    /// Appends entries, dropping conflicting ones and then evicting the oldest.
    pub(super) fn append(&mut self, new: &[Entry]) {
        let Some(first) = new.first() else { return };
        while self.entries.back().is_some_and(|last| last.index >= first.index)
            && let Some(last) = self.entries.pop_back()
        {
            self.bytes -= encoded_len(&last);
        }
        for entry in new {
            self.bytes += encoded_len(entry);
            self.entries.push_back(entry.clone());
        }
        self.evict();
    }

    /// Keeps the entries after `index`, and lets the earlier ones be evicted.
    pub(super) fn keep_after(&mut self, index: u64) {
        self.kept_after = index;
        self.evict();
    }

    fn evict(&mut self) {
        while self.bytes > self.max_bytes
            && let Some(oldest) = self.entries.pop_front_if(|it| it.index <= self.kept_after)
        {
            self.bytes -= encoded_len(&oldest);
        }
    }

    /// Evicts the entries up to `index`.
    pub(super) fn drop_up_to(&mut self, index: u64) {
        while self.entries.front().is_some_and(|first| first.index <= index)
            && let Some(first) = self.entries.pop_front()
        {
            self.bytes -= encoded_len(&first);
        }
    }

    /// Total encoded size of the entries, in bytes.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
