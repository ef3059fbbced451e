//! The subcommands, one module each, and what several of them share.

pub(crate) mod cause;
#[cfg(feature = "source")]
pub(crate) mod check;
pub(crate) mod completions;
pub(crate) mod convert;
pub(crate) mod demo;
pub(crate) mod diff;
pub(crate) mod draw;
pub(crate) mod explain;
#[cfg(feature = "source")]
pub(crate) mod mdbook;
#[cfg(feature = "net")]
pub(crate) mod record;
#[cfg(feature = "sim")]
pub(crate) mod replay_input;
#[cfg(feature = "sim")]
pub(crate) mod sim;
pub(crate) mod slow;
#[cfg(feature = "net")]
pub(crate) mod view;

mod interrupt;
#[cfg(feature = "net")]
mod page_server;
mod report_args;
mod send;
#[cfg(feature = "source")]
mod source_charts;
#[cfg(not(all(feature = "net", feature = "pictures", feature = "sim", feature = "source")))]
mod without;

pub(crate) use crate::args::usage::Usage;
#[cfg(not(feature = "net"))]
pub(crate) use crate::cmd::without::record;
#[cfg(not(feature = "sim"))]
pub(crate) use crate::cmd::without::sim;
#[cfg(not(feature = "net"))]
pub(crate) use crate::cmd::without::view;
#[cfg(not(feature = "source"))]
pub(crate) use crate::cmd::without::{check, mdbook};

/// Error text for options that need on-disk storage in a build without RocksDB.
pub(crate) const NEEDS_ROCKSDB: &str =
    "this build has no RocksDB; run `make demo`, or build with `--features rocksdb`";
