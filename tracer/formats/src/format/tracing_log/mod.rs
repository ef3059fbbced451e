//! Reads spans from the logs of `tracing`, which have no span IDs.
//!
//! `text.rs` and `json.rs` read the formats of `tracing-subscriber`, and `forest.rs` that of
//! `tracing-forest`. `tree.rs` finds the parent of each span.

mod ancestors;
mod events;
pub(crate) mod forest;
pub(crate) mod json;
mod line;
mod scope;
mod spans;
pub(crate) mod text;
mod tree;
mod unclosed;
mod units;
