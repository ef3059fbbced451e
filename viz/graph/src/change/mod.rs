//! Graph transformations between input and output: collapse and diff.

pub(crate) mod annotate;
pub(crate) mod collapse;
pub mod diff;
mod documented;
mod phases;
mod waits;
