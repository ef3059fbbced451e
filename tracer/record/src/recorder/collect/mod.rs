//! What the recorder's own thread does: makes spans of kept traces and hands them on.

pub(crate) mod attributes;
pub(crate) mod collector;
pub(crate) mod decode;
pub(crate) mod dump;
