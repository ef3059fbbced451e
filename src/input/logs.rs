//! What the command itself needs of the feature `logs`.

#[cfg(feature = "source")]
pub(crate) use raftlens_logs::readers::as_functions;
pub(crate) use raftlens_logs::readers::{Deduplicator, NodeNames, join, strip_details};
