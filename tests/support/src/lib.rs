//! Seeded trace generators that the tests and benchmarks of several crates share.

#![allow(clippy::unwrap_used, reason = "a panic fails the test that called it")]

pub mod edge_case_traces;
pub mod random_traces;
pub mod realistic_spans;
pub mod runner;
pub mod synthetic_reads;
pub mod synthetic_services;
pub mod workload;
