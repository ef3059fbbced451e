//! Annotates slow and failed requests with their cause before they are forwarded.
//!
//! `window.rs` keeps recent requests. `analysis.rs` reanalyses them every few seconds, as
//! `raftlens slow` would, using `reads.rs` for Raft reads. `explained.rs` buffers export requests
//! until then, and `attach.rs` writes the cause to the root span. `sampling.rs` tail-samples normal
//! requests.

mod analysis;
mod attach;
mod explained;
mod found;
mod sampling;
mod window;

use std::time::Duration;

pub(super) use analysis::{AnalysisThread, Cause, Verdicts};
pub(super) use explained::Explained;
pub(super) use sampling::Sampler;
pub use sampling::{Keep, KeepError};

fn in_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
