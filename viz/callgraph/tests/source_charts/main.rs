//! Call graphs of Rust source: their calls and parts, SCIP indexes, and damaged input.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod calls;
mod fuzz;
#[path = "../../../graph/tests/drawing/mutated.rs"]
mod mutated;
mod parts;
mod precise;
