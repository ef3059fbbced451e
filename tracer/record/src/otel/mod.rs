//! Recording through OpenTelemetry. No other module of the crate depends on it.
//!
//! ```text
//! tracing macros -> level.rs -> typed.rs -> tracing-opentelemetry -> tracer.rs (OpenTelemetry SDK)
//!                                                                        |
//!                            file, memory (store.rs), OTLP (queue.rs) <- pipeline.rs (amend.rs)
//! ```

mod amend;
mod builder;
pub(crate) mod context;
mod convert;
#[cfg(feature = "otlp")]
mod destination;
#[cfg(feature = "otlp")]
mod environment;
mod error;
mod guard;
#[cfg(feature = "otlp")]
mod heard;
#[cfg(feature = "recorder")]
mod kept;
mod level;
#[cfg(feature = "otlp")]
mod mending;
#[cfg(feature = "otlp")]
mod otlp;
#[cfg(feature = "otlp-grpc")]
mod otlp_grpc;
#[cfg(feature = "otlp")]
mod otlp_http;
mod pipeline;
#[cfg(feature = "otlp")]
mod queue;
#[cfg(feature = "otlp")]
mod services;
mod span_data;
mod store;
mod tracer;
mod typed;
#[cfg(feature = "recorder")]
mod with_recorder;

pub use builder::{Init, init};
#[cfg(feature = "otlp")]
pub use destination::Destination;
pub use error::{ExportError, InitError};
pub use guard::{Counts, Guard};
#[cfg(feature = "recorder")]
pub use kept::{ToExporter, ToProcessor};
pub use span_data::{resource as otel_resource, span_data};
pub use store::MemoryHandle;
#[cfg(feature = "recorder")]
pub use with_recorder::InitRecorder;
