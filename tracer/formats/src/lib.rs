//! Reads and writes trace files ([`mod@format`]), and reads the logs of stores as spans ([`logs`]).
//!
//! This crate is part of `raftlens-tracer`. Items hidden from these docs serve its sibling crates and
//! may change in any release.

mod calendar;
mod delimited;
mod fault;
pub mod format;
pub mod logs;
mod protobuf;
