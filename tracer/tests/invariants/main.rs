//! Seeded property tests: two ways to the same answer must agree.
//!
//! The seed is fixed, so every run tests the same cases. `PROPTEST_RNG_SEED` selects other cases and
//! `PROPTEST_CASES` sets their number.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod accounting;
mod analysis;
mod archives;
mod critical_path;
#[path = "../edge_case_traces/mod.rs"]
mod edge_case_traces;
mod encoding;
mod logs;
mod reading;
mod round_trip;
mod runner;
mod tables;
mod workload;

use runner::config;
