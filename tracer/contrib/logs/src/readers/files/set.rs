//! The state of log files that are read together.

use raftlens_formats::internal::format::{FileList, FileSet, Overlap};
use raftlens_model::TraceSet;

use super::file_names::NodeNames;
use super::overlap::Deduplicator;

/// The node names of some files, and the records that they have had so far.
pub(crate) struct LogFiles {
    names: NodeNames,
    deduplicator: Deduplicator,
}

impl LogFiles {
    pub(crate) fn new(files: &FileList) -> LogFiles {
        let names = match files {
            FileList::OnDisk(paths) => NodeNames::of_files(paths.iter().cloned()),
            FileList::InArchive(paths) => NodeNames::of_members(paths.iter().map(String::as_str)),
        };
        LogFiles { names, deduplicator: Deduplicator::default() }
    }
}

impl FileSet for LogFiles {
    fn name_file(&self, batch: &mut TraceSet, file: &str) {
        self.names.name_file(batch, file);
    }

    fn remove_overlap(&mut self, file: usize, batch: &mut TraceSet) {
        self.deduplicator.filter(file, batch);
    }

    fn finish(&mut self) -> (TraceSet, Vec<Overlap>) {
        (self.deduplicator.finish(), self.deduplicator.overlaps())
    }
}
