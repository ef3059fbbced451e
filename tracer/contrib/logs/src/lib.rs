//! Reads the logs of Raft stores and of their clients, and explains the slow requests in them.
//!
//! This is the feature `logs` of `raftlens-tracer`. Linking it registers its readers and its rules; it has no
//! API for users.
#![allow(missing_docs, reason = "only the other crates of raftlens use its items")]

pub mod readers;
pub mod rules;
