//! The network of the `raftlens` command: queries to Jaeger (feature `live`), the sender of finished traces,
//! and the OTLP receiver (feature `receiver`).
//!
//! It has no API for users.

#[doc(hidden)]
pub mod internal;
#[cfg(feature = "live")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod live;
#[cfg(any(feature = "live", feature = "receiver"))]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod otlp;
#[cfg(feature = "receiver")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod receiver;
