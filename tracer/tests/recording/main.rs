//! Recording through OpenTelemetry with a scoped subscriber.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]
#![cfg(feature = "otel")]

mod hand_overs;
mod recorded;
mod spans;
