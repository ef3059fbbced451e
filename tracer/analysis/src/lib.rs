//! Finds out why requests and Raft reads were slow ([`analysis`]), and renders that ([`show`]).
//!
//! This crate is part of `raftlens-tracer`. Items hidden from these docs serve its sibling crates and
//! may change in any release.

mod account;
pub mod analysis;
mod compat;
mod detect;
mod prepare;
mod report;
mod requests;
mod results;
pub mod show;
mod stats;
mod tuning;

pub use compat::explain;
