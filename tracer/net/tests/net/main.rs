//! OTLP exporters, the receiver, the forwarder and the backend clients, over loopback.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod otlp_grpc;
mod otlp_http;
mod receiver;
