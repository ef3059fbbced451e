//! The files of one store, in a directory that other stores may share.
//!
//! ```text
//! store-7.otlp.pb            the latest dump
//! store-7.001.otlp.pb ...    what has ended since, one file for each second
//! store-7.open.otlp.pb       what has not ended, and the totals
//! store-7.previous.*         the same of the previous run
//! store-7.previous-2.* ...   the same of two runs before that, as [`Runs`] chooses them
//! ```
//!
//! Each file is written under a hidden name and renamed, so a reader never sees a part of one, whenever the process
//! dies. None is synced: the page cache outlives a process, and an fsync would delay those of the host.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use raftlens_record::internal::{Runs, encode_otlp_protobuf};
use raftlens_record::model::TraceSet;

/// Maximum number of files with what has ended since a dump. More would slow down a reader.
pub(super) const MAX_SEGMENTS: usize = 100;

/// The files of the current run.
pub(super) struct Files {
    directory: PathBuf,
    /// The ID of the store, as its host knows it.
    store: u64,
    /// The number of files with what has ended since the dump.
    pub(super) segments: usize,
}

impl Files {
    /// Moves the files of the previous run aside, which may show why this one had to start.
    pub(super) fn start(directory: &Path, store: i64) -> io::Result<Files> {
        let files =
            Files { directory: directory.to_owned(), store: store.cast_unsigned(), segments: 0 };
        files.rotate(&directory.join(format!(".store-{}.older", files.store)))?;
        Ok(files)
    }

    /// Replaces the dump, and removes the files that it includes.
    pub(super) fn replace_dump(&mut self, dump: &TraceSet) -> io::Result<()> {
        let partial = self.write_partial(dump)?;

        // They go first, because a span must never be in two files.
        for part in parts(self.segments) {
            ignore_missing(fs::remove_file(self.path(&part)))?;
        }
        self.segments = 0;
        fs::rename(partial, self.path(""))
    }

    /// Replaces the file with what has not ended.
    pub(super) fn replace_open(&self, open: &TraceSet) -> io::Result<()> {
        fs::rename(self.write_partial(open)?, self.path(OPEN_PART))
    }

    /// Adds a file with what has ended.
    pub(super) fn add_segment(&mut self, ended: &TraceSet) -> io::Result<()> {
        fs::rename(self.write_partial(ended)?, self.path(&segment_part(self.segments + 1)))?;
        self.segments += 1;
        Ok(())
    }

    fn path(&self, part: &str) -> PathBuf {
        self.directory.join(format!("store-{}{part}.otlp.pb", self.store))
    }

    /// Returns the paths that the files of a run can have. The dump is the last.
    fn paths_of_run(&self, age: usize) -> impl Iterator<Item = PathBuf> {
        let run = match age {
            0 => String::new(),
            1 => ".previous".to_owned(),
            _ => format!(".previous-{age}"),
        };
        parts(MAX_SEGMENTS)
            .chain([String::new()])
            .map(move |part| self.path(&format!("{run}{part}")))
    }

    /// Writes a hidden file, and returns its path.
    fn write_partial(&self, traces: &TraceSet) -> io::Result<PathBuf> {
        let path = self.directory.join(format!(".store-{}.partial", self.store));
        let mut file = BufWriter::new(File::create(&path)?);

        if let Err(error) = encode_otlp_protobuf(traces, &mut file).and_then(|()| file.flush()) {
            // On a full disk, the host needs that space.
            let _ = fs::remove_file(&path);
            return Err(error);
        }
        Ok(path)
    }
}

/// A run exists as long as its dump does, so the next process completes a step that was interrupted.
impl Runs for Files {
    fn last_write(&self, age: usize) -> Option<SystemTime> {
        let modified = |path: PathBuf| path.metadata().ok()?.modified().ok();

        modified(self.paths_of_run(age).last()?)?;
        self.paths_of_run(age).filter_map(modified).max()
    }

    fn remove(&self, age: usize) -> io::Result<()> {
        self.paths_of_run(age).try_for_each(|path| ignore_missing(fs::remove_file(path)))
    }

    fn shift(&self, age: usize) -> io::Result<()> {
        let mut moves = self.paths_of_run(age).zip(self.paths_of_run(age + 1));
        moves.try_for_each(|(from, to)| ignore_missing(fs::rename(from, to)))
    }
}

/// Accepts an operation on a name that has no file.
fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// The part of the name of the file with what has not ended.
const OPEN_PART: &str = ".open";

fn segment_part(number: usize) -> String {
    format!(".{number:03}")
}

/// Iterates over the parts of the names of the files beside a dump.
fn parts(segments: usize) -> impl Iterator<Item = String> {
    (1..=segments).map(segment_part).chain([OPEN_PART.to_owned()])
}
