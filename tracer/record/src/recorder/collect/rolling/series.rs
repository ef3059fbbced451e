//! A series of numbered files of bounded size, of which the oldest is deleted for a new one.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use super::directory::ignore_missing;

/// One file of a series.
struct Segment {
    path: PathBuf,
    bytes: u64,
    /// The number of traces that it holds, or counts as dropped.
    traces: u64,
}

/// The files `NAME-000001.otlp.pb`, `NAME-000002.otlp.pb` and so on.
pub(super) struct Series {
    name: &'static str,
    max_files: usize,
    max_file_bytes: u64,
    /// Oldest first.
    segments: VecDeque<Segment>,
    /// The newest file, while it takes more.
    file: Option<File>,
    created: u64,
}

impl Series {
    pub(super) fn new(name: &'static str, max_files: usize, max_file_bytes: u64) -> Series {
        Series {
            name,
            max_files,
            max_file_bytes,
            segments: VecDeque::new(),
            file: None,
            created: 0,
        }
    }

    /// Makes sure that the next append has room for `bytes`. Returns the number of traces that this deleted.
    pub(super) fn make_room(&mut self, bytes: u64) -> io::Result<u64> {
        if self.segments.back().is_some_and(|last| last.bytes + bytes > self.max_file_bytes) {
            self.file = None;
        }
        if self.file.is_some() || self.segments.len() < self.max_files {
            return Ok(0);
        }

        let Some(oldest) = self.segments.front() else { return Ok(0) };
        ignore_missing(fs::remove_file(&oldest.path))?;
        Ok(self.segments.pop_front().map_or(0, |oldest| oldest.traces))
    }

    /// Appends a message that holds or counts a number of traces.
    pub(super) fn append(
        &mut self,
        directory: &Path,
        message: &[u8],
        traces: u64,
    ) -> io::Result<()> {
        if self.file.is_none() {
            self.create(directory)?;
        }
        let (Some(file), Some(segment)) = (&mut self.file, self.segments.back_mut()) else {
            return Ok(());
        };

        if let Err(error) = file.write_all(message) {
            // A torn message would hide all that follow it in its file.
            if file.set_len(segment.bytes).is_err() {
                self.file = None;
            }
            return Err(error);
        }

        segment.bytes += message.len() as u64;
        segment.traces += traces;
        Ok(())
    }

    fn create(&mut self, directory: &Path) -> io::Result<()> {
        self.created += 1;
        let path = directory.join(format!("{}-{:06}.otlp.pb", self.name, self.created));

        self.file = Some(File::options().append(true).create_new(true).open(&path)?);
        self.segments.push_back(Segment { path, bytes: 0, traces: 0 });
        Ok(())
    }
}
