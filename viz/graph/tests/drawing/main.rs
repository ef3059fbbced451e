//! Charts of traces, DOT and Rust source, in every output format and viewer.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod as_graphviz;
#[path = "../../benches/layout/corpus/mod.rs"]
mod corpus;
mod dot_looks;
#[path = "../fixtures/mod.rs"]
mod fixtures;
mod fuzz_layout;
mod fuzz_seeds;
mod golden;
mod hard_graphs;
mod hostile;
mod labelled;
mod labels;
mod mutated;
#[cfg(feature = "pdf")]
mod pictures;
mod previous;
mod quality;
mod real_fonts;
mod six_charts;
mod spans;
#[cfg(feature = "pdf")]
mod viewers;
