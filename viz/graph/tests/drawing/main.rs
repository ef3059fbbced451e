//! Charts of traces, DOT and Rust source, in every output format and viewer.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod as_graphviz;
#[path = "../../benches/layout/corpus/mod.rs"]
mod corpus;
mod dot_looks;
#[path = "../fixtures/mod.rs"]
mod fixtures;
#[cfg(feature = "source")]
mod from_source;
mod fuzz_layout;
mod fuzz_seeds;
#[cfg(feature = "source")]
mod fuzz_source;
mod golden;
mod hard_graphs;
mod hostile;
mod labelled;
mod labels;
mod mutated;
#[cfg(feature = "pdf")]
mod pictures;
#[cfg(feature = "source")]
mod precise;
mod previous;
mod quality;
mod real_fonts;
mod six_charts;
#[cfg(feature = "source")]
mod source_parts;
mod spans;
#[cfg(feature = "pdf")]
mod viewers;
