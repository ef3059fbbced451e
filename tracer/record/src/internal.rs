//! What the other crates of raftlens share. It may change in any release.

#[cfg(feature = "recorder")]
pub use crate::recorder::admission::Overload;
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::chart_thread::ChartProgress;
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::rolling::{RollingOptions, RollingWriter, Runs};
#[cfg(feature = "recorder")]
pub use crate::recorder::collect::span_sink::{SinkSnapshot, SpanSink};
#[cfg(feature = "recorder")]
pub use crate::recorder::frontend::listener::{SpanListener, Timestamp};
#[cfg(feature = "recorder")]
pub use crate::recorder::frontend::tee::current_span;
#[cfg(feature = "recorder")]
pub use crate::recorder::source::{DumpTime, SpanSource};
#[cfg(feature = "recorder")]
pub use crate::stall::{
    DEFAULT_THRESHOLD, keep_backlog, record_stall, record_stalls, watch_stalls,
};
#[cfg(feature = "recorder")]
pub use crate::stopwatch::Stopwatch;

#[cfg(any(feature = "otel", feature = "recorder"))]
pub mod background {
    pub use crate::background::{at_exit, spawn, write_to_stderr};
}

#[cfg(any(feature = "otel", feature = "recorder"))]
pub mod fork {
    pub use crate::fork::{ForkMutex, salt, try_lock};
}
