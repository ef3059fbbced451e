//! Says of each request that is forwarded why it was slow or failed, before it goes on.
//!
//! `window.rs` keeps the last requests, `judge.rs` explains them all again every few seconds, as
//! `raftlens slow` would, with `reads.rs` for those of Raft stores; `explained.rs` holds back what waits until that is done, and `attach.rs` writes
//! the cause into the span that the request begins with. `sampling.rs` lets usual requests go.

mod attach;
mod explained;
mod judge;
mod reads;
mod sampling;
mod window;

use std::time::Duration;

pub(super) use explained::Explained;
pub(super) use judge::{Cause, Judging, Verdicts};
pub(super) use sampling::Sampler;
pub use sampling::{Keep, KeepError};

fn in_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
