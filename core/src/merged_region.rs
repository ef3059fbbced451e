//! Persisted merge records: [`MergedRegion`] on the target and [`MergeState`] on the source.

use prost::Message;

use crate::codec::StoredEntry;
use crate::region::Region;

/// A region that was merged into another, with what a lagging peer needs to catch up.
#[derive(Clone, PartialEq, Message)]
pub struct MergedRegion {
    /// The source region after its `PrepareMerge`.
    #[prost(message, required, tag = "1")]
    pub source: Region,
    /// The index of the `PrepareMerge`.
    #[prost(uint64, tag = "2")]
    pub(crate) commit: u64,
    /// The tail of the source's log, from the first entry that some peer lacked.
    #[prost(message, repeated, tag = "3")]
    pub(crate) entries: Vec<StoredEntry>,
    /// The ID of the target region.
    #[prost(uint64, tag = "4")]
    pub(crate) into: u64,
}

/// The state of a source region after its `PrepareMerge`.
#[derive(Clone, PartialEq, Message)]
pub struct MergeState {
    /// The target region at the time of the request.
    #[prost(message, required, tag = "1")]
    pub target: Region,
    /// Every peer has the log from this index on.
    #[prost(uint64, tag = "2")]
    pub(crate) min_index: u64,
    /// The index of the `PrepareMerge`.
    #[prost(uint64, tag = "3")]
    pub(crate) commit: u64,
}
