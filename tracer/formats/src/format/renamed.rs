//! Earlier names of public items, which released programs still use.

use std::fs::File;
use std::io::{self, BufWriter};
use std::path::Path;

use raftlens_model::TraceSet;

use super::builder::report::{Warning, anomalies, remove_duplicates};
use super::complete::split_shared_ids;
use super::file_format::Format;

// A re-export, unlike a deprecated type alias, still allows `use Packing::Gzip`.
#[doc(hidden)]
pub use super::input::decompress::Compression as Packing;

#[doc(hidden)]
#[deprecated = "renamed to `anomalies`"]
pub fn oddities(traces: &TraceSet) -> Vec<Warning> {
    anomalies(traces)
}

#[doc(hidden)]
#[deprecated = "renamed to `remove_duplicates`"]
pub fn remove_copies(traces: &mut TraceSet) -> usize {
    remove_duplicates(traces)
}

#[doc(hidden)]
#[deprecated = "renamed to `split_shared_ids`"]
pub fn part_shared_ids(traces: &mut TraceSet) -> usize {
    split_shared_ids(traces)
}

#[doc(hidden)]
#[deprecated = "renamed to `write_atomically`"]
pub fn write_whole(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    super::write_atomically(path, write)
}

impl Format {
    #[doc(hidden)]
    #[deprecated = "renamed to `from_path`"]
    pub fn of_path(path: &Path) -> Option<Format> {
        Format::from_path(path)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `is_writable`"]
    pub fn is_written(self) -> bool {
        self.is_writable()
    }
}
