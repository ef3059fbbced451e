//! A thread-local scratch buffer for fields that have no cells yet.
//!
//! The size of the fields is known only after they are written, and without a lease there are no
//! cells before then. A value's `Debug` may itself create spans, so the buffer is a stack: each
//! writer appends after the enclosing ones, and pops its data at the end.
//!
//! `fields.rs` writes here when it cannot write directly into a block.

use std::cell::Cell;
use std::fmt;
// The buffer is thread-local. Its words are atomic only so that one field writer can target either
// it or a block.
use std::sync::atomic::{AtomicU64, Ordering};

use crate::recorder::memory::block::{CELL_WORDS, MAX_CELLS};
use crate::recorder::memory::entry::SPAN_WORDS;
use crate::recorder::memory::fields::{Fields, INLINE_BYTES, truncate};

/// A word that only one thread accesses.
pub(crate) type LocalWord = AtomicU64;

/// The most words that the fields of one entry take.
pub(crate) const MAX_WORDS: usize = MAX_CELLS * CELL_WORDS - SPAN_WORDS;
/// Capacity for three nested levels of values that record spans while being formatted.
const SCRATCH_WORDS: usize = 3 * MAX_WORDS;

/// A thread's scratch buffer for fields.
pub(crate) struct Scratch {
    words: [AtomicU64; SCRATCH_WORDS],
    used: Cell<usize>,
}

impl Scratch {
    pub(crate) const fn new() -> Self {
        Scratch { words: [const { AtomicU64::new(0) }; SCRATCH_WORDS], used: Cell::new(0) }
    }

    /// Returns a field writer that appends after those in progress.
    #[inline]
    pub(crate) fn fields(&self) -> Fields<'_> {
        Fields::new(self, self.free_words(), false)
    }

    /// Returns the free words, except the last, which is reserved for the count of dropped fields.
    #[inline]
    pub(crate) fn free_words(&self) -> &[AtomicU64] {
        let start = self.used.get();
        let end = (start + MAX_WORDS - 1).min(SCRATCH_WORDS - 1);
        self.words.get(start..end).unwrap_or_default()
    }

    /// Returns all words after those of the enclosing writers.
    #[inline]
    pub(crate) fn free_tail(&self) -> &[AtomicU64] {
        self.words.get(self.used.get()..).unwrap_or_default()
    }

    /// Formats a string, starting in the upper half of the word at offset `used` after the
    /// enclosing writers' data. Returns its length, at most `capacity` bytes, and whether it was
    /// truncated.
    pub(crate) fn format(
        &self,
        used: usize,
        capacity: usize,
        text: fmt::Arguments<'_>,
    ) -> (usize, bool) {
        let start = self.used.get();
        let at = start + used;
        self.words[at].store(0, Ordering::Relaxed);
        self.used.set(at + 1);
        // Restores the length even if formatting panics.
        let _restored = RestoreOnDrop(&self.used, start);
        let mut writer = TextWriter { scratch: self, at, bytes: 0, capacity, is_truncated: false };
        // On a formatting error, keep the partial output.
        let _ = fmt::Write::write_fmt(&mut writer, text);
        (writer.bytes, writer.is_truncated)
    }
}

/// Restores the value of a `Cell` on drop.
struct RestoreOnDrop<'a>(&'a Cell<usize>, usize);

impl Drop for RestoreOnDrop<'_> {
    fn drop(&mut self) {
        self.0.set(self.1);
    }
}

struct TextWriter<'a> {
    scratch: &'a Scratch,
    /// The field's first word.
    at: usize,
    bytes: usize,
    capacity: usize,
    is_truncated: bool,
}

impl fmt::Write for TextWriter<'_> {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        // An error would end the formatting sooner, but a `Debug` that unwraps it would panic.
        if self.is_truncated {
            return Ok(());
        }
        let fitting = truncate(piece, self.capacity - self.bytes);
        self.is_truncated = fitting.len() < piece.len();
        for byte in fitting.bytes() {
            let place = self.bytes + INLINE_BYTES;
            let word = self.at + place / 8;
            if place.is_multiple_of(8) {
                self.scratch.words[word].store(0, Ordering::Relaxed);
                self.scratch.used.set(word + 1);
            }
            let word = &self.scratch.words[word];
            let byte = u64::from(byte) << (place % 8 * 8);
            word.store(word.load(Ordering::Relaxed) | byte, Ordering::Relaxed);
            self.bytes += 1;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
