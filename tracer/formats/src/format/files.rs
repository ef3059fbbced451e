//! What files that are read together have in common: the names of their nodes, and overlapping records.

use std::fmt;

use raftlens_model::TraceSet;

use crate::extensions::EXTENSIONS;

/// Placeholder prefix for the path of an archive member, until the archive's name is known.
pub const IN_ARCHIVE: &str = "(archive)/";

/// The paths of files that are read together.
pub enum FileList {
    /// Paths on disk, or the names of streams.
    OnDisk(Vec<String>),
    /// Paths within one archive.
    InArchive(Vec<String>),
}

impl FileList {
    /// Returns the state for reading them, if any reader needs one.
    pub fn into_set(self) -> Option<Box<dyn FileSet>> {
        EXTENSIONS.iter().find_map(|extension| extension.file_set(&self))
    }
}

/// Files that are being read together. Spans of standard traces pass unchanged.
pub trait FileSet: Send + Sync {
    /// Records in a batch which file it is from, and names its nodes after that.
    fn name_file(&self, batch: &mut TraceSet, file: &str);

    /// Removes the records that another file had. `file` is any number that only this file has.
    fn remove_overlap(&mut self, file: usize, batch: &mut TraceSet);

    /// Returns the records that were held back in case another file had more of them, and the overlaps.
    fn finish(&mut self) -> (TraceSet, Vec<Overlap>);
}

/// Records of one file that another file had as well.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The file that was opened later.
    pub file: String,
    /// The file that was opened first.
    pub other_file: String,
    /// The number of requests and events.
    pub records: usize,
}

impl fmt::Display for Overlap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Overlap { file, other_file, records } = self;
        let noun = if *records == 1 { "log record" } else { "log records" };
        write!(f, "{file} overlaps {other_file}: {records} {noun} in both, counted once")
    }
}

/// Describes overlaps; many of them, as a bundle with two copies of each log has, in one line.
pub fn describe_overlaps(overlaps: &[Overlap]) -> Vec<String> {
    const LISTED_MAX: usize = 2;

    if overlaps.len() <= LISTED_MAX {
        return overlaps.iter().map(Overlap::to_string).collect();
    }
    let records: usize = overlaps.iter().map(|overlap| overlap.records).sum();
    vec![format!(
        "{} pairs of files overlap: {records} log records in both, counted once",
        overlaps.len()
    )]
}
