//! Traces over the network: queries to backends, an OTLP receiver, and a forwarder.
//!
//! | module | feature | purpose |
//! |---|---|---|
//! | `live` | `live` | fetches traces from Jaeger, Tempo and ClickHouse |
//! | `database` | `clickhouse` | analyses a sample, and has the backend count each finding over all requests |
//! | `receiver` | `receiver` | receives OTLP over gRPC and HTTP into files |
//! | `forward` | `receiver` | sends received spans on, through a queue on disk |
//!
//! This crate is part of `raftlens-tracer`.

#[cfg(feature = "clickhouse")]
pub mod database;
#[cfg(feature = "receiver")]
pub mod forward;
#[cfg(feature = "live")]
pub mod live;
#[cfg(feature = "receiver")]
pub mod receiver;
