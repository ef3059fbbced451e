//! Records the `tracing` spans of a program: with the flight recorder, through OpenTelemetry, or in a
//! simulation. Each has a feature: `recorder`, `otel` and `simulated`.
//!
//! This crate is part of `raftlens-tracer`.

#[cfg(any(feature = "recorder", feature = "simulated"))]
pub(crate) mod clock;
mod context;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod context_of_span;
#[cfg(any(feature = "otel", feature = "recorder"))]
pub(crate) mod level;
#[cfg(feature = "otel")]
pub(crate) mod otel;
#[cfg(feature = "recorder")]
mod otel_ids;
#[cfg(feature = "recorder")]
pub mod recorder;
#[cfg(feature = "simulated")]
pub mod simulated;
#[cfg(feature = "tower")]
pub mod tower;

#[cfg(any(feature = "recorder", feature = "simulated"))]
pub use clock::TimeSource;
pub use context::{TraceContext, TraceParentError};
#[cfg(feature = "otlp")]
pub use otel::Destination;
#[cfg(feature = "otel")]
pub use otel::{
    Counts, ExportError, Guard, Init, InitError, MemoryHandle, init, otel_resource, span_data,
};
#[cfg(all(feature = "otel", feature = "recorder"))]
pub use otel::{InitRecorder, ToExporter, ToProcessor};
