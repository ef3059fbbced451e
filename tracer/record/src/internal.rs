//! What the other crates of raftlens share. It may change in any release.

#[cfg(any(feature = "otel", feature = "recorder"))]
pub mod background {
    pub use crate::background::*;
}
#[cfg(any(feature = "otel", feature = "recorder"))]
pub mod fork {
    pub use crate::fork::*;
}
#[cfg(feature = "recorder")]
pub mod stall {
    pub use crate::stall::*;
}
#[cfg(feature = "recorder")]
pub mod stopwatch {
    pub use crate::stopwatch::*;
}
#[cfg(feature = "recorder")]
pub use crate::recorder::admission::Overload;
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::chart_thread::ChartProgress;
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::rolling::{RollingOptions, RollingWriter, Runs};
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::saved_spans::SavedSpans;
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::span_sink::{SinkSnapshot, SpanSink};
#[cfg(feature = "recorder")]
pub use crate::recorder::frontend::listener::{SpanListener, Timestamp};
#[cfg(feature = "recorder")]
pub use crate::recorder::frontend::tee::current_span;
#[cfg(feature = "recorder")]
pub use crate::recorder::source::{DumpTime, SpanSource, encode_otlp_protobuf};
pub use raftlens_formats::internal::export::rotating_files;
