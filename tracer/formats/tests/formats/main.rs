//! Reading and writing trace files.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod chrome;
mod conversions;
mod otlp_json;
mod otlp_protobuf;
mod rejected_files;
mod round_trips;
mod streams;
mod third_party_files;
mod threads;
mod tracing_logs;
mod zipkin;
