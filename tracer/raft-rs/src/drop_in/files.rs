//! The files of one store, in a directory that other stores may share.
//!
//! ```text
//! store-7.otlp.pb            the latest dump
//! store-7.001.otlp.pb ...    what has ended since, one file for each second
//! store-7.open.otlp.pb       what has not ended, and the totals
//! store-7.previous.*         the same of the previous run
//! store-7.previous-2.* ...   the same of two runs before that, as [`Runs`] chooses them
//! ```

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

use raftlens_formats::internal::export::{
    RotatingFiles, encode_otlp_protobuf, ignore_missing, write_partial,
};
use raftlens_record::internal::Runs;
use raftlens_record::model::TraceSet;

/// Maximum number of files with what has ended since a dump. More would slow down a reader.
pub(super) const MAX_SEGMENTS: usize = 100;

/// The files of the current run.
pub(super) struct Files {
    directory: PathBuf,
    /// The ID of the store, as its host knows it.
    store: u64,
    /// The files with what has ended since the dump.
    ended: RotatingFiles,
}

impl Files {
    /// Moves the files of the previous run aside, which may show why this one had to start.
    pub(super) fn start(directory: &Path, store: i64) -> io::Result<Files> {
        let (store, own) = (store.cast_unsigned(), directory.to_owned());
        let ended = RotatingFiles::new(move |number| path(&own, store, &segment_part(number)));

        let files = Files { directory: directory.to_owned(), store, ended };
        files.rotate(&directory.join(format!(".store-{}.older", files.store)))?;
        Ok(files)
    }

    /// Replaces the dump, and removes the files that it includes.
    pub(super) fn replace_dump(&mut self, dump: &TraceSet) -> io::Result<()> {
        let partial = self.write_partial(dump)?;

        // They go first, because a span must never be in two files.
        self.ended.trim(0, 0, &mut 0)?;
        self.ended.next_number = 1;
        ignore_missing(fs::remove_file(self.path(OPEN_PART)))?;
        fs::rename(partial, self.path(""))
    }

    /// Replaces the file with what has not ended.
    pub(super) fn replace_open(&self, open: &TraceSet) -> io::Result<()> {
        fs::rename(self.write_partial(open)?, self.path(OPEN_PART))
    }

    /// Adds a file with what has ended.
    pub(super) fn add_segment(&mut self, ended: &TraceSet) -> io::Result<()> {
        self.ended.add(&self.write_partial(ended)?, 0).map(drop)
    }

    /// Returns the number of files with what has ended since the dump.
    pub(super) fn segments(&self) -> usize {
        self.ended.segments.len()
    }

    fn path(&self, part: &str) -> PathBuf {
        path(&self.directory, self.store, part)
    }

    /// Returns the paths that the files of a run can have. The dump is the last.
    fn paths_of_run(&self, age: usize) -> impl Iterator<Item = PathBuf> {
        let run = match age {
            0 => String::new(),
            1 => ".previous".to_owned(),
            _ => format!(".previous-{age}"),
        };
        (1..=MAX_SEGMENTS as u64)
            .map(segment_part)
            .chain([OPEN_PART.to_owned(), String::new()])
            .map(move |part| self.path(&format!("{run}{part}")))
    }

    /// Writes a hidden file, and returns its path.
    fn write_partial(&self, traces: &TraceSet) -> io::Result<PathBuf> {
        let path = self.directory.join(format!(".store-{}.partial", self.store));
        write_partial(&path, |file| encode_otlp_protobuf(traces, file))?;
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

/// The part of the name of the file with what has not ended.
const OPEN_PART: &str = ".open";

fn path(directory: &Path, store: u64, part: &str) -> PathBuf {
    directory.join(format!("store-{store}{part}.otlp.pb"))
}

fn segment_part(number: u64) -> String {
    format!(".{number:03}")
}
