//! The unit in which parsers receive their input.

/// A chunk of the input that is in memory.
#[derive(Clone, Copy)]
pub(crate) struct Chunk<'a> {
    pub(crate) bytes: &'a [u8],
    /// Offset of the chunk in the input, in bytes.
    pub(crate) before: usize,
}
