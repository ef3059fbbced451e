//! Reads and writes trace files ([`mod@format`]), and reads the logs of stores as spans ([`logs`]).
//!
//! This crate is part of `raftlens-tracer`. Items hidden from these docs serve its sibling crates and
//! may change in any release.

#[cfg(feature = "full")]
mod calendar;
#[cfg(feature = "full")]
mod delimited;
#[doc(hidden)]
pub mod export;
#[cfg(feature = "full")]
mod fault;
#[cfg(feature = "full")]
pub mod format;
#[cfg(feature = "full")]
pub mod logs;
#[cfg(feature = "full")]
mod protobuf;
