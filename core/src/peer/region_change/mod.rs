//! The peer's side of region changes: split, merge, membership change, log compaction and
//! snapshots.

pub(crate) mod compact;
pub(crate) mod freeze;
pub(crate) mod membership;
pub(crate) mod merge;
pub(crate) mod orphan;
pub(crate) mod prepare_merge;
pub(crate) mod snapshot;
pub(crate) mod split;
pub(crate) mod stale_peer;
