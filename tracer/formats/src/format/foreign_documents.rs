//! Detects JSON documents of another format in an input, such as the second file of `cat a b`.
//!
//! Readers skip unknown keys, so they would skip such a document whole. It is counted instead.

use super::builder::Builder;

/// Classification of the current document by its keys so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Keys {
    /// No key has been seen.
    #[default]
    None,
    /// The reader has skipped all of its keys.
    AllUnknown,
    /// It has a key of the reader's format, or has been counted.
    Accounted,
}

impl Keys {
    /// Records that the reader skipped a key.
    pub(super) fn skip(&mut self) {
        if *self == Keys::None {
            *self = Keys::AllUnknown;
        }
    }

    /// Ends the document, and counts it if nothing in it was known.
    pub(super) fn close(&mut self, builder: &mut Builder) {
        builder.notices.no_spans += usize::from(*self == Keys::AllUnknown);
        *self = Keys::Accounted;
    }
}
