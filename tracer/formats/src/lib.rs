//! Reads and writes trace files: OTLP, Jaeger, Zipkin, Chrome and the logs of `tracing`.
//!
//! ```
//! # #[cfg(feature = "full")] {
//! let zipkin = r#"[{"traceId": "00000000000000a1", "id": "0000000000000001", "name": "checkout",
//!     "timestamp": 1790000000000000, "duration": 250}]"#;
//!
//! // The format is detected.
//! let traces = raftlens_formats::read(zipkin.as_bytes())?.traces;
//! assert_eq!(traces.spans[0].duration_ns(), 250_000);
//! # }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! This crate is part of `raftlens-tracer`, whose features add further readers.

#[cfg(feature = "full")]
mod calendar;
#[cfg(feature = "full")]
mod delimited;
mod export;
#[cfg(feature = "full")]
mod extensions;
#[cfg(feature = "full")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod format;
#[doc(hidden)]
pub mod internal;
#[cfg(feature = "full")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod parents;
#[cfg(feature = "full")]
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod threads;

pub use export::WriteFileError;
#[cfg(feature = "full")]
pub use format::{
    Format, FormatError, InputFormat, ReadOptions, ReadReport, SpanStream, Warning, read,
    read_partial, stream, write, write_file,
};
#[cfg(feature = "full")]
pub use threads::Threads;
