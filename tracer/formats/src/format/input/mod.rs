//! From bytes that arrive to bytes that a reader sees: unpacking, and a window that moves along.

pub(super) mod archive;
pub(super) mod free_memory;
pub(super) mod unpack;
mod utf16;
pub(super) mod window;
