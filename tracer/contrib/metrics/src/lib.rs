//! Reads the Prometheus metrics of Raft stores, and finds their incidents.
//!
//! This is the feature `metrics` of `raftlens-tracer`. Linking it registers its readers. Its rules describe
//! the nodes of logs, so `raftlens-logs` runs them. It has no API for users.
#![allow(missing_docs, reason = "only the other crates of raftlens use its items")]

#[cfg(feature = "live")]
pub mod prometheus;
pub mod readers;
pub mod rules;

/// Its entries in the catalog of causes, as TOML.
pub const CATALOG: &str = include_str!("catalog.toml");
