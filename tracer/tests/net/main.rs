//! OTLP exporters, the receiver, the forwarder and the backend clients, over loopback.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[cfg(all(feature = "otlp-grpc", feature = "receiver"))]
mod otlp_grpc;
#[cfg(feature = "otlp")]
mod otlp_http;
#[cfg(all(feature = "otlp-grpc", feature = "receiver"))]
mod receiver;
