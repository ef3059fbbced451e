//! Recording: the flight recorder, OpenTelemetry and simulated time.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[cfg(feature = "recorder")]
mod conformance;
#[cfg(feature = "recorder")]
mod flight_recorder;
#[cfg(all(feature = "otel", feature = "recorder"))]
mod format_once;
#[cfg(feature = "otel")]
mod handoffs;
#[cfg(all(unix, feature = "otlp", feature = "recorder"))]
mod host_process;
#[cfg(feature = "otel")]
mod installed;
#[cfg(feature = "recorder")]
mod manual_clock;
#[cfg(feature = "recorder")]
mod no_allocation;
#[cfg(feature = "otel")]
mod otel_capture;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod own_process;
#[cfg(feature = "tokio")]
mod polls;
#[cfg(feature = "recorder")]
mod recorder_bursts;
#[cfg(feature = "recorder")]
mod recorder_capacity;
#[cfg(feature = "recorder")]
mod recorder_defaults;
#[cfg(feature = "recorder")]
mod recorder_fields;
#[cfg(all(feature = "otel", feature = "recorder"))]
mod recorder_front_ends;
#[cfg(feature = "recorder")]
mod recorder_listener;
#[cfg(feature = "recorder")]
mod recorder_losses;
#[cfg(feature = "recorder")]
mod recorder_percentiles;
#[cfg(all(feature = "otel", feature = "recorder"))]
mod recorder_with_otel;
#[cfg(feature = "recorder")]
mod rolling;
#[cfg(feature = "simulated")]
mod simulated;
#[cfg(feature = "recorder")]
mod soak;
#[cfg(feature = "otel")]
mod spans;
#[cfg(feature = "tower")]
mod tower_bodies;
