//! The input layer: decompression and a sliding window over the bytes.

pub(crate) mod archive;
pub(super) mod decompress;
pub(super) mod free_memory;
mod padding;
pub(super) mod tar;
pub(crate) mod text;
pub(super) mod window;
