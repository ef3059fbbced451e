//! The subcommands, one module each.

pub(crate) mod check;
pub(crate) mod completions;
pub(crate) mod convert;
pub(crate) mod demo;
pub(crate) mod diff;
pub(crate) mod draw;
pub(crate) mod explain;
pub(crate) mod record;
pub(crate) mod sim;
pub(crate) mod slow;
pub(crate) mod view;

pub(crate) use crate::usage::Usage;

/// Error text for options that need on-disk storage in a build without RocksDB.
pub(crate) const NEEDS_ROCKSDB: &str = "this raftlens was built without RocksDB and keeps the data \
    of its stores in memory; the archive of a release has RocksDB, and so has what `make` builds in \
    a clone of the repository";
