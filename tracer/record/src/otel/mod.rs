//! Recording through OpenTelemetry. No other module of the crate depends on it.
//!
//! ```text
//! tracing macros -> level.rs -> typed.rs -> tracing-opentelemetry -> OpenTelemetry SDK
//!                                                                        |
//!                            file, memory (store.rs), OTLP (queue.rs) <- pipeline.rs (normalize.rs)
//! ```

mod builder;
mod convert;
#[cfg(feature = "otlp")]
mod destination;
#[cfg(feature = "otlp")]
mod environment;
mod error;
#[cfg(feature = "otlp")]
mod exporter_logs;
mod guard;
#[cfg(feature = "recorder")]
mod kept_sinks;
mod level;
#[cfg(feature = "otlp")]
mod link_filter;
mod normalize;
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
mod service_queues;
mod span_data;
mod store;
mod typed;
#[cfg(feature = "recorder")]
mod with_recorder;

pub use builder::{Init, init};
#[cfg(feature = "otlp")]
pub use destination::Destination;
pub use error::{ExportError, InitError};
pub use guard::{Counts, Guard};
#[cfg(feature = "recorder")]
pub use kept_sinks::{ToExporter, ToProcessor};
pub use span_data::{resource as otel_resource, span_data};
pub use store::MemoryHandle;
#[cfg(feature = "recorder")]
pub use with_recorder::InitRecorder;
