//! The place and the limits of the recording that a traced cluster writes while it runs.

use std::path::Path;

use raftlens_core::ClusterConfig;
use raftlens_record::internal::RollingOptions;

/// The directory of the recording, beside those of the stores.
const DIRECTORY: &str = "recording";
/// The limit on the files of one run, in bytes: that of a store's WAL.
const MAX_BYTES: u64 = 64 << 20;
/// The free space that it leaves beyond the stores' own reserve, in bytes: the flush of one memtable.
const MARGIN_BYTES: u64 = 8 << 20;

pub(crate) fn rolling_options(config: &ClusterConfig) -> RollingOptions {
    RollingOptions {
        directory: config.path.join(DIRECTORY),
        max_bytes: MAX_BYTES,
        // Below their reserve, the stores refuse writes.
        reserve_bytes: config.config.disk_reserve_bytes.saturating_add(MARGIN_BYTES),
        free_bytes,
    }
}

#[cfg(unix)]
fn free_bytes(directory: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(directory).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(not(unix))]
fn free_bytes(_: &Path) -> Option<u64> {
    None
}
