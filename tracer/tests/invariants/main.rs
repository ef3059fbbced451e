//! Seeded property tests: two ways to the same answer must agree.
//!
//! The seed is fixed, so every run tests the same cases. `PROPTEST_RNG_SEED` selects other cases and
//! `PROPTEST_CASES` sets their number.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod accounting;
mod analysis;
mod archives;
mod catalog;
mod critical_path;
mod encoding;
mod envelopes;
mod logs;
mod reading;
mod round_trip;
mod tables;

use raftlens_test_support::runner::config;
