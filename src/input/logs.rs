//! What the command itself needs of the feature `logs`.

pub(crate) use raftlens_logs::readers::{
    Deduplicator, NodeNames, as_functions, join, strip_details,
};
