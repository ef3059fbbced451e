//! Graph transformations between input and output: collapse, diff, merge, and checking a chart
//! against code and runs.

pub(crate) mod annotate;
#[cfg(feature = "source")]
pub mod check;
pub(crate) mod collapse;
pub mod diff;
mod documented;
#[cfg(feature = "source")]
pub mod merge;
mod phases;
mod waits;
