//! Records the `tracing` spans of a program: with the flight recorder, through OpenTelemetry, or in a
//! simulation.
//!
//! Depend on this crate if a service only records. `raftlens-tracer` re-exports it, and adds the
//! readers and the analysis.
//!
//! ```
//! # #[cfg(not(feature = "recorder"))]
//! # fn main() {}
//! # #[cfg(feature = "recorder")]
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! use raftlens_record::recorder::{DumpTo, FlightRecorder};
//! use std::time::Duration;
//! # let directory = tempfile::tempdir()?;
//! # let path = directory.path().join("slow.otlp.pb");
//!
//! let limit = Duration::from_millis(5);
//! let recorder = FlightRecorder::builder().keep_all_slower_than(limit).build();
//! tracing::subscriber::set_global_default(recorder.clone())?;
//!
//! tracing::info_span!("checkout").in_scope(|| std::thread::sleep(2 * limit));
//!
//! assert_eq!(recorder.kept().spans.len(), 1);
//! recorder.dump(&DumpTo::otlp_protobuf(path))?; // Input for `raftlens slow`.
//! # Ok(())
//! # }
//! ```
//!
//! # Features
//!
//! None is enabled by default.
//!
//! | feature | adds |
//! |---|---|
//! | `recorder` | the flight recorder, with dumps in OTLP protobuf; no procedural macros |
//! | `tokio` | the task of each span, and with that which spans were spawned or cancelled; implies `recorder` |
//! | `tower` | layers for axum and tonic that trace requests and propagate W3C Trace Context |
//! | `formats` | dumps in the other file formats; builds the readers and the analysis too |
//! | `otel` | `init`: recording through `tracing-opentelemetry`, to memory or a file; implies `formats` |
//! | `otel-context` | of `otel`, only the contexts of a program's own `tracing-opentelemetry` layer |
//! | `otlp`, `otlp-grpc` | export to a collector, over HTTP or gRPC; imply `otel` |
//! | `simulated` | recording with an injected clock |

#[doc(hidden)]
pub mod internal;

#[cfg(any(feature = "otel", feature = "recorder"))]
mod background;
#[cfg(feature = "recorder")]
pub(crate) mod clock;
mod context;
#[cfg(any(feature = "otel-context", feature = "recorder"))]
mod context_of_span;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod fork;
#[cfg(any(feature = "otel", feature = "recorder"))]
pub(crate) mod level;
#[cfg(feature = "otel")]
pub(crate) mod otel;
#[cfg(feature = "otel-context")]
mod otel_context;
#[cfg(feature = "recorder")]
mod otel_ids;
#[cfg(feature = "recorder")]
pub mod recorder;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod resource_variables;
#[cfg(feature = "simulated")]
pub mod simulated;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod source_path;
#[cfg(feature = "recorder")]
mod stall;
#[cfg(feature = "recorder")]
mod stopwatch;
#[cfg(feature = "tower")]
pub mod tower;
#[cfg(any(feature = "otel", feature = "recorder"))]
mod warn;

#[cfg(feature = "recorder")]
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
#[cfg(feature = "formats")]
pub use raftlens_formats::Format;
pub use raftlens_formats::WriteFileError;
pub use raftlens_model as model;
