//! Tracks whether the store's free disk space is below its reserve, sampled once per tick.
//!
//! A full disk stops the store at its next write, with a typed error and no data loss. Below the
//! reserve, the store rejects new client writes, and followers reject replica reads because the
//! entries they need may no longer fit (rule P11). The store still appends entries proposed
//! elsewhere and accepts admin commands, which can free space.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::engine::Engine;
use crate::error::Error;

/// A store's low-disk-space flag, shared by its clones.
#[derive(Clone, Debug, Default)]
pub struct DiskSpace(Arc<AtomicBool>);

impl DiskSpace {
    /// Samples the free space.
    pub fn sample(&self, engine: &impl Engine, reserve_bytes: u64) {
        let is_low = reserve_bytes > 0 && !engine.has_room(reserve_bytes);
        if self.0.swap(is_low, Ordering::Relaxed) != is_low {
            tracing::warn!(is_low, reserve_bytes, "free disk space crossed the reserve");
        }
    }

    /// Fails if free space is below the reserve.
    pub(crate) fn check(&self) -> Result<(), Error> {
        if !self.0.load(Ordering::Relaxed) {
            return Ok(());
        }
        Err(Error::DiskFull(
            "free space is below the reserve; free space or use another store".into(),
        ))
    }
}
