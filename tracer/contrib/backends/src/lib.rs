//! Queries Tempo and ClickHouse (feature `live`), and forwards OTLP (feature `forward`).
//!
//! This is the feature `backends` of `raftlens-tracer`. It serves the `raftlens` command, and has no API for
//! users.

#[cfg(feature = "live")]
pub mod clickhouse;
#[cfg(feature = "live")]
pub mod database;
#[cfg(feature = "forward")]
pub mod forward;
#[cfg(feature = "live")]
pub mod tempo;
