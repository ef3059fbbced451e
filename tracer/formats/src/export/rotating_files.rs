//! The rotating writer: a series of numbered files, of which the oldest are deleted for a new one.
//!
//! The receiver, the rolling recording of a cluster and the drop-in all write through it. It deletes only the
//! files that it was given, and a reader never sees a part of one, whenever the process dies.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

/// One complete file of a series.
#[derive(Clone, Copy, Debug)]
pub struct Segment {
    /// Its position in the series, which gives its name.
    pub number: u64,
    /// Its size.
    pub bytes: u64,
    /// The number of traces that it stands for, if its writer counts them.
    pub traces: u64,
}

/// A series of files.
pub struct RotatingFiles {
    path_of: Box<dyn Fn(u64) -> PathBuf + Send + Sync>,
    /// The files that it may delete, oldest first.
    pub segments: VecDeque<Segment>,
    /// The number of the next file, unless its name is taken.
    pub next_number: u64,
}

impl RotatingFiles {
    /// Begins a series at number 1. `path_of` gives the path for a number.
    pub fn new(path_of: impl Fn(u64) -> PathBuf + Send + Sync + 'static) -> RotatingFiles {
        RotatingFiles { path_of: Box::new(path_of), segments: VecDeque::new(), next_number: 1 }
    }

    /// Returns the path of the file with a number.
    pub fn path(&self, number: u64) -> PathBuf {
        (self.path_of)(number)
    }

    /// Moves a complete file into the series, and returns its new path.
    ///
    /// # Errors
    /// Returns those of the file system.
    pub fn add(&mut self, file: &Path, traces: u64) -> io::Result<PathBuf> {
        // A rename would replace a file that has appeared since the start.
        while is_taken(&self.path(self.next_number)) {
            self.next_number += 1;
        }

        let (number, bytes) = (self.next_number, fs::metadata(file)?.len());
        fs::rename(file, self.path(number))?;
        self.next_number += 1;
        self.segments.push_back(Segment { number, bytes, traces });
        Ok(self.path(number))
    }

    /// Deletes the oldest files until the rest are within both limits, and adds their traces to `dropped`.
    ///
    /// # Errors
    /// Returns those of the file system.
    pub fn trim(&mut self, max_files: usize, max_bytes: u64, dropped: &mut u64) -> io::Result<()> {
        let mut bytes: u64 = self.segments.iter().map(|segment| segment.bytes).sum();
        while (self.segments.len() > max_files || bytes > max_bytes)
            && let Some(oldest) = self.segments.front()
        {
            ignore_missing(fs::remove_file(self.path(oldest.number)))?;
            bytes -= oldest.bytes;
            *dropped += oldest.traces;
            self.segments.pop_front();
        }
        Ok(())
    }
}

impl std::fmt::Debug for RotatingFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RotatingFiles({})", self.path(self.next_number).display())
    }
}

/// Writes a hidden file that is then renamed. It is not synced: the page cache outlives a process, and an
/// fsync would delay those of the program.
///
/// # Errors
/// Returns those of `fill` and of the file system, and leaves no file.
pub fn write_partial(
    path: &Path,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let written = fill(&mut file).and_then(|()| file.flush());
    if written.is_err() {
        // On a full disk, the program needs that space.
        let _ = fs::remove_file(path);
    }
    written
}

/// Whether a name is in use, even by a link to nothing.
pub fn is_taken(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}

/// Accepts an operation on a name that has no file.
///
/// # Errors
/// Returns any other error.
pub fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(all(test, not(miri)))]
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
mod tests {
    use super::*;

    #[test]
    fn it_deletes_its_oldest_files_and_leaves_those_of_others() {
        let directory = tempfile::tempdir().unwrap();
        let (root, partial) = (directory.path().to_owned(), directory.path().join(".partial"));
        let mut series = RotatingFiles::new(move |number| root.join(number.to_string()));
        fs::write(series.path(2), "mine").unwrap();

        let mut dropped = 0;
        for _ in 0..4 {
            write_partial(&partial, |file| file.write_all(b"12345")).unwrap();
            series.add(&partial, 7).unwrap();
            series.trim(3, 12, &mut dropped).unwrap();
        }

        let existing = Vec::from_iter((1..=5).filter(|number| series.path(*number).exists()));
        assert_eq!((existing, dropped), (vec![2, 4, 5], 14));
        assert_eq!(fs::read(series.path(2)).unwrap(), b"mine");
    }
}
