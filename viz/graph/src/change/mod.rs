//! Graph transformations between input and output: collapse and diff.

pub(crate) mod collapse;
pub mod diff;
mod waits;
