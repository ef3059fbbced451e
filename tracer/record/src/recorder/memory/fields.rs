//! Encodes the fields of an entry as words.
//!
//! A field is a header word, `index:8 | type:8 | bytes:16 | inline:32`, followed by the words that
//! its type needs. Small integers and booleans are inline. A string starts inline and continues in
//! the following words, up to [`MAX_TEXT_BYTES`].
//!
//! Fields are written in place if they fit the thread's leased cells. Otherwise they go to the
//! thread's scratch buffer (`scratch/`) and are copied later. They also move there as soon as a
//! value must be formatted, because formatting may itself record.

use std::error::Error;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use tracing::field::{Field, Visit};

use crate::recorder::memory::scratch::Scratch;

/// Maximum length of a string in bytes. Longer ones are truncated.
pub(crate) const MAX_TEXT_BYTES: usize = 1024;
/// The number of string bytes stored in the header word.
pub(crate) const INLINE_BYTES: usize = 4;

/// The encoding of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    /// An integer of 32 bits, inline.
    SmallInt,
    /// A signed integer, in one word.
    Int,
    /// An unsigned integer above `i64::MAX`, in one word.
    LargeUnsigned,
    Float,
    Bool,
    Text,
    /// A truncated string.
    TruncatedText,
    /// The number of fields dropped for lack of space, inline.
    Dropped,
}

impl Type {
    const ALL: [Type; 8] = [
        Type::SmallInt,
        Type::Int,
        Type::LargeUnsigned,
        Type::Float,
        Type::Bool,
        Type::Text,
        Type::TruncatedText,
        Type::Dropped,
    ];

    /// The type of a field's first word.
    pub(crate) fn from_header(word: u64) -> Option<Type> {
        Type::ALL.get((word >> 8 & 0xff) as usize).copied()
    }
}

/// Returns the number of words after a field's header, from its byte count. They hold all but
/// [`INLINE_BYTES`] of a string, or the eight bytes of a large number.
#[inline(always)]
pub(crate) fn payload_words(head: u64) -> usize {
    ((head >> 16 & 0xffff) as usize + 8 - INLINE_BYTES - 1) / 8
}

/// Builds a field's header word.
#[inline(always)]
fn head(index: usize, field_type: Type, bytes: usize, inline: u32) -> u64 {
    (index as u64 & 0xff)
        | (field_type as u64) << 8
        | (bytes as u64) << 16
        | u64::from(inline) << 32
}

/// Writes fields.
pub(crate) struct Fields<'a> {
    scratch: &'a Scratch,
    /// The whole buffer; `rest` is its unused tail.
    words: &'a [AtomicU64],
    rest: &'a [AtomicU64],
    is_in_place: bool,
    dropped: u32,
}

impl<'a> Fields<'a> {
    /// Creates a writer to `words`, which belong to a block or to `scratch`.
    #[inline(always)]
    pub(crate) fn new(scratch: &'a Scratch, words: &'a [AtomicU64], is_in_place: bool) -> Self {
        Fields { scratch, words, rest: words, is_in_place, dropped: 0 }
    }

    /// Whether the fields were written directly into a block.
    #[inline(always)]
    pub(crate) fn is_in_place(&self) -> bool {
        self.is_in_place
    }

    /// Returns the number of words written.
    #[inline(always)]
    pub(crate) fn used(&self) -> usize {
        self.words.len() - self.rest.len()
    }

    /// Completes the fields in the scratch buffer, and returns their length in words.
    #[inline]
    pub(crate) fn finish(&mut self) -> usize {
        let used = self.used();
        // If five nested values record while being formatted and fill the buffer, even the count of
        // dropped fields is lost.
        match self.scratch.free_tail().get(used).filter(|_| self.dropped > 0) {
            Some(word) => {
                set(word, head(0, Type::Dropped, 0, self.dropped));
                used + 1
            }
            None => used,
        }
    }

    /// Whether the first `count` words contain a field from the bitmask `fields`.
    #[inline]
    pub(crate) fn has_any(&self, fields: u64, count: usize) -> bool {
        let words = self.written(count);
        let mut at = 0;
        while let Some(word) = words.get(at) {
            let head = word.load(Ordering::Relaxed);
            if fields >> (head & 63) & 1 != 0 {
                return true;
            }
            at += 1 + payload_words(head);
        }
        false
    }

    /// Returns the first `count` words written.
    #[inline]
    pub(crate) fn written(&self, count: usize) -> &[AtomicU64] {
        let words = if self.is_in_place { self.words } else { self.scratch.free_tail() };
        words.get(..count).unwrap_or_default()
    }

    /// Moves the fields to the scratch buffer and continues there.
    #[cold]
    fn spill_to_scratch(&mut self) {
        let used = self.used();
        let words = self.scratch.free_words();
        for (to, from) in words.iter().zip(&self.words[..used]) {
            set(to, from.load(Ordering::Relaxed));
        }
        (self.words, self.rest) = (words, words.get(used..).unwrap_or_default());
        self.is_in_place = false;
    }

    /// Takes the next `COUNT` words, or returns `None` if fewer remain.
    #[inline(always)]
    fn next<const COUNT: usize>(&mut self) -> Option<&'a [AtomicU64; COUNT]> {
        let (words, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(words)
    }

    #[inline(always)]
    fn push_one(&mut self, word: u64) {
        match self.next() {
            Some([place]) => set(place, word),
            None => self.push_one_slow(word),
        }
    }

    #[cold]
    fn push_one_slow(&mut self, word: u64) {
        if self.is_in_place {
            self.spill_to_scratch();
            return self.push_one(word);
        }
        self.dropped += 1;
    }

    #[inline(always)]
    fn push_two(&mut self, word: u64, value: u64) {
        match self.next() {
            Some([first, second]) => {
                set(first, word);
                set(second, value);
            }
            None => self.push_two_slow(word, value),
        }
    }

    #[cold]
    fn push_two_slow(&mut self, word: u64, value: u64) {
        if self.is_in_place {
            self.spill_to_scratch();
            return self.push_two(word, value);
        }
        self.dropped += 1;
    }

    #[inline(always)]
    fn push_three(&mut self, word: u64, value: u64, further: u64) {
        match self.next() {
            Some([first, second, third]) => {
                set(first, word);
                set(second, value);
                set(third, further);
            }
            None => self.push_three_slow(word, value, further),
        }
    }

    #[cold]
    fn push_three_slow(&mut self, word: u64, value: u64, further: u64) {
        if self.is_in_place {
            self.spill_to_scratch();
            return self.push_three(word, value, further);
        }
        self.dropped += 1;
    }

    #[inline(always)]
    pub(crate) fn int(&mut self, index: usize, value: i64) {
        match i32::try_from(value) {
            Ok(small) => self.push_one(head(index, Type::SmallInt, 0, small as u32)),
            Err(_) => self.push_two(head(index, Type::Int, 8, 0), value as u64),
        }
    }

    #[inline(always)]
    pub(crate) fn unsigned(&mut self, index: usize, value: u64) {
        match i64::try_from(value) {
            Ok(value) => self.int(index, value),
            Err(_) => self.push_two(head(index, Type::LargeUnsigned, 8, 0), value),
        }
    }

    #[inline(always)]
    pub(crate) fn float(&mut self, index: usize, value: f64) {
        self.push_two(head(index, Type::Float, 8, 0), value.to_bits());
    }

    #[inline(always)]
    pub(crate) fn boolean(&mut self, index: usize, value: bool) {
        self.push_one(head(index, Type::Bool, 0, u32::from(value)));
    }

    /// Writes a string. Most are names or short values, which take a loop-free path.
    #[inline]
    pub(crate) fn text(&mut self, index: usize, value: &str) {
        let bytes = value.as_bytes();
        let length = bytes.len();
        let word = head(index, Type::Text, length, first_bytes(bytes));
        match length {
            0..=4 => self.push_one(word),
            5..=7 => {
                let last = bytes.last_chunk().map_or(0, |last| u32::from_le_bytes(*last));
                self.push_two(word, u64::from(last) >> (8 * (8 - length)));
            }
            8..=12 => {
                let last = bytes.last_chunk().map_or(0, |last| u64::from_le_bytes(*last));
                self.push_two(word, last >> (8 * (12 - length)));
            }
            13..=20 => {
                let middle = bytes[4..].first_chunk().map_or(0, |next| u64::from_le_bytes(*next));
                let last = bytes.last_chunk().map_or(0, |last| u64::from_le_bytes(*last));
                self.push_three(word, middle, last >> (8 * (20 - length)));
            }
            _ => self.long_text(index, value),
        }
    }

    /// Writes a long string, word by word if it fits.
    #[inline(never)]
    fn long_text(&mut self, index: usize, value: &str) {
        let bytes = value.as_bytes();
        let after = bytes.get(INLINE_BYTES..).unwrap_or_default();
        let split = self.rest.split_at_checked(1 + after.len().div_ceil(8));
        match split.and_then(|(words, rest)| Some((words.split_first()?, rest))) {
            Some(((head_word, words), rest)) if bytes.len() <= MAX_TEXT_BYTES => {
                set(head_word, head(index, Type::Text, bytes.len(), first_bytes(bytes)));
                // There are at least eight bytes, so load the last eight at once and shift out
                // those already written.
                let last = bytes.last_chunk().map_or(0, |last| u64::from_le_bytes(*last));
                let mut left = after;
                for word in words {
                    match left.split_first_chunk() {
                        Some((chunk, further)) => {
                            set(word, u64::from_le_bytes(*chunk));
                            left = further;
                        }
                        None => set(word, last >> (8 * (8 - left.len()))),
                    }
                }
                self.rest = rest;
            }
            _ if self.is_in_place => {
                self.spill_to_scratch();
                self.long_text(index, value);
            }
            _ => self.truncated_text(index, value),
        }
    }

    /// Writes a string truncated to the remaining space.
    #[cold]
    fn truncated_text(&mut self, index: usize, value: &str) {
        let text = truncate(value, self.text_capacity());
        let Some(word) = self.rest.first().filter(|_| text.len() < value.len()) else {
            self.dropped += 1;
            return;
        };
        self.text(index, text);
        let inline = (word.load(Ordering::Relaxed) >> 32) as u32;
        set(word, head(index, Type::TruncatedText, text.len(), inline));
    }

    /// Returns the number of string bytes that still fit.
    fn text_capacity(&self) -> usize {
        match self.rest.len().checked_sub(1) {
            Some(words) => (INLINE_BYTES + words * 8).min(MAX_TEXT_BYTES),
            None => 0,
        }
    }

    /// Writes a formatted string.
    pub(crate) fn formatted(&mut self, index: usize, text: fmt::Arguments<'_>) {
        if self.is_in_place {
            self.spill_to_scratch();
        }
        let Some(word) = self.rest.first() else {
            self.dropped += 1;
            return;
        };
        let (bytes, is_truncated) = self.scratch.format(self.used(), self.text_capacity(), text);
        let field_type = if is_truncated { Type::TruncatedText } else { Type::Text };
        let inline = (word.load(Ordering::Relaxed) >> 32) as u32;
        let head = head(index, field_type, bytes, inline);
        set(word, head);
        self.rest = self.rest.get(1 + payload_words(head)..).unwrap_or_default();
    }
}

#[inline(always)]
fn set(word: &AtomicU64, value: u64) {
    word.store(value, Ordering::Relaxed);
}

/// Returns the bytes of a string that are stored inline.
#[inline(always)]
fn first_bytes(text: &[u8]) -> u32 {
    match *text {
        [] => 0,
        [a] => u32::from_le_bytes([a, 0, 0, 0]),
        [a, b] => u32::from_le_bytes([a, b, 0, 0]),
        [a, b, c] => u32::from_le_bytes([a, b, c, 0]),
        [a, b, c, d, ..] => u32::from_le_bytes([a, b, c, d]),
    }
}

/// Truncates a string to at most `capacity` bytes, at a character boundary.
#[inline(always)]
pub(crate) fn truncate(text: &str, capacity: usize) -> &str {
    if text.len() <= capacity {
        return text;
    }
    let mut end = capacity;
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}

impl Visit for Fields<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.unsigned(field.index(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.int(field.index(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.boolean(field.index(), value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.float(field.index(), value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.text(field.index(), value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.formatted(field.index(), format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.formatted(field.index(), format_args!("{value:?}"));
    }
}
