//! Released names and entry points, kept for the programs that use them.
//!
//! They are thin wrappers of the stages. No other product code may use them.

pub mod explain;
pub(crate) mod explainer;
pub(crate) mod renamed;
pub(crate) mod show;
pub(crate) mod verdict;
