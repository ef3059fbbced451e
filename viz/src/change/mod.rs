//! What is done to graphs between reading and drawing: folding, comparing, merging, and checking charts
//! against code and runs.

mod annotate;
#[cfg(feature = "source")]
pub mod check;
pub mod diff;
pub(crate) mod fold;
#[cfg(feature = "source")]
pub mod merge;
