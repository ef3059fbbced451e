//! Reads the fields that `fields.rs` encoded: in place for the sampling rules, and into values when a
//! trace is kept.

use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::recorder::memory::fields::{Type, payload_words};

/// A field where it was written. Reading it does not allocate.
pub(crate) struct EncodedField<'a> {
    head: u64,
    payload: &'a [AtomicU64],
}

/// Iterates over the fields in `words`, stopping at the first incomplete one.
pub(crate) fn in_place(mut words: &[AtomicU64]) -> impl Iterator<Item = EncodedField<'_>> {
    std::iter::from_fn(move || {
        let (head, rest) = words.split_first()?;
        let head = head.load(Ordering::Relaxed);
        let (payload, rest) = rest.split_at_checked(payload_words(head))?;
        words = rest;
        Some(EncodedField { head, payload })
    })
}

impl EncodedField<'_> {
    /// The index of the field in its callsite.
    pub(crate) fn index(&self) -> usize {
        (self.head & 0xff) as usize
    }

    /// Whether the field is the boolean `false`.
    pub(crate) fn is_false(&self) -> bool {
        Type::from_header(self.head) == Some(Type::Bool) && self.head >> 32 == 0
    }

    /// Whether the field is a string that differs from `lowercase` in more than ASCII case.
    pub(crate) fn is_text_other_than(&self, lowercase: &str) -> bool {
        if !matches!(Type::from_header(self.head), Some(Type::Text | Type::TruncatedText)) {
            return false;
        }

        let length = (self.head >> 16 & 0xffff) as usize;
        let inline = ((self.head >> 32) as u32).to_le_bytes();
        let rest = self.payload.iter().flat_map(|word| word.load(Ordering::Relaxed).to_le_bytes());
        let bytes = inline.into_iter().chain(rest).take(length);
        bytes.map(|byte| byte.to_ascii_lowercase()).ne(lowercase.bytes())
    }
}

/// Hashes the value alone.
impl Hash for EncodedField<'_> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.head >> 8);
        self.payload.iter().for_each(|word| hasher.write_u64(word.load(Ordering::Relaxed)));
    }
}

/// A decoded field value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FieldValue {
    Int(i64),
    LargeUnsigned(u64),
    Float(f64),
    Bool(bool),
    Text {
        text: String,
        is_truncated: bool,
    },
    /// The number of fields dropped for lack of space.
    Dropped(u32),
}

/// Decodes fields into index and value, stopping at the first malformed one.
pub(crate) fn read(words: &[u64]) -> Vec<(usize, FieldValue)> {
    let mut fields = Vec::new();
    let mut at = 0;
    while let Some(&word) = words.get(at) {
        let Some(field_type) = Type::from_header(word) else { break };
        let inline = (word >> 32) as u32;
        let next = words.get(at + 1).copied();
        let (value, length) = match (field_type, next) {
            (Type::SmallInt, _) => (FieldValue::Int(i64::from(inline as i32)), 1),
            (Type::Bool, _) => (FieldValue::Bool(inline != 0), 1),
            (Type::Dropped, _) => (FieldValue::Dropped(inline), 1),
            (Type::Int, Some(value)) => (FieldValue::Int(value as i64), 2),
            (Type::LargeUnsigned, Some(value)) => (FieldValue::LargeUnsigned(value), 2),
            (Type::Float, Some(value)) => (FieldValue::Float(f64::from_bits(value)), 2),
            (Type::Text | Type::TruncatedText, _) => {
                let bytes = (word >> 16 & 0xffff) as usize;
                let length = 1 + payload_words(word);
                let Some(rest) = words.get(at + 1..at + length) else { break };
                let text = read_text(bytes, inline, rest);
                (FieldValue::Text { text, is_truncated: field_type == Type::TruncatedText }, length)
            }
            (Type::Int | Type::LargeUnsigned | Type::Float, None) => break,
        };
        fields.push(((word & 0xff) as usize, value));
        at += length;
    }
    fields
}

fn read_text(bytes: usize, inline: u32, rest: &[u64]) -> String {
    let mut text = Vec::with_capacity(bytes + 8);
    text.extend(inline.to_le_bytes());
    text.extend(rest.iter().flat_map(|word| word.to_le_bytes()));
    text.truncate(bytes);
    String::from_utf8_lossy(&text).into_owned()
}
