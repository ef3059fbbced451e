//! Recording under a scoped subscriber: the flight recorder, OpenTelemetry and simulated time.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[cfg(feature = "recorder")]
mod conformance;
#[cfg(feature = "recorder")]
mod flight_recorder;
#[cfg(feature = "recorder")]
mod given_time;
#[cfg(feature = "otel")]
mod hand_overs;
#[cfg(feature = "otel")]
mod recorded;
#[cfg(feature = "recorder")]
mod recorder_bursts;
#[cfg(all(feature = "otel", feature = "recorder"))]
mod recorder_front_ends;
#[cfg(feature = "recorder")]
mod recorder_room;
#[cfg(all(feature = "otel", feature = "recorder"))]
mod recorder_with_otel;
#[cfg(feature = "simulated")]
mod simulated;
#[cfg(feature = "otel")]
mod spans;
