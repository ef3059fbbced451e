//! Applies a `CompactLog` command.
//!
//! Nothing is written here. The peer owns the log, so it updates the truncated state and deletes
//! the entries when it receives the apply result.

use raft::eraftpb::Entry;

use super::{ApplyContext, RegionChange};
use crate::error::Error;
use crate::peer_storage::TruncatedState;
use crate::request::admin::CompactLog;

/// Validates a compaction and reports it to the peer.
pub(super) fn apply_compact_log(
    ctx: &mut ApplyContext,
    entry: &Entry,
    compact: CompactLog,
) -> Result<(), Error> {
    let CompactLog { index, term } = compact;
    if index == 0 || index >= entry.index {
        let reason = format!("its log cannot be compacted to {index}, which is not applied yet");
        return Err(Error::InvalidAdmin { region: ctx.region.region_id(), reason });
    }
    let truncated = TruncatedState { index, term };
    ctx.changes.push(RegionChange::CompactLog { truncated });
    Ok(())
}
