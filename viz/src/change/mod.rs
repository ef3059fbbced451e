//! Graph transformations between input and output: collapse, diff, merge, and checking a chart
//! against code and runs.

mod annotate;
#[cfg(feature = "source")]
pub mod check;
pub mod diff;
pub(crate) mod fold;
#[cfg(feature = "source")]
pub mod merge;
