//! The subcommands, one module each.

#[cfg(feature = "source")]
pub(crate) mod check;
pub(crate) mod completions;
pub(crate) mod convert;
pub(crate) mod demo;
pub(crate) mod diff;
pub(crate) mod draw;
pub(crate) mod explain;
#[cfg(feature = "net")]
pub(crate) mod record;
#[cfg(feature = "sim")]
pub(crate) mod sim;
pub(crate) mod slow;
#[cfg(feature = "net")]
pub(crate) mod view;

pub(crate) use crate::usage::Usage;
#[cfg(not(feature = "source"))]
pub(crate) use crate::without::check;
#[cfg(not(feature = "net"))]
pub(crate) use crate::without::record;
#[cfg(not(feature = "sim"))]
pub(crate) use crate::without::sim;
#[cfg(not(feature = "net"))]
pub(crate) use crate::without::view;

/// Error text for options that need on-disk storage in a build without RocksDB.
pub(crate) const NEEDS_ROCKSDB: &str = "this raftlens was built without RocksDB and keeps the data \
    of its stores in memory; the archive of a release has RocksDB, and so has what `make` builds in \
    a clone of the repository";
