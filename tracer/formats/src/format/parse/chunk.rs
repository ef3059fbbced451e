//! The unit in which parsers receive their input.

/// A chunk of the input that is in memory.
#[derive(Clone, Copy)]
pub struct Chunk<'a> {
    pub bytes: &'a [u8],
    /// Offset of the chunk in the input, in bytes.
    pub before: usize,
}
