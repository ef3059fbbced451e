//! Deletes the oldest rotated files, and only those that a recorder wrote.
//!
//! Neither its name nor its content shows who wrote a file: `out-202603.otlp.jsonl` may be a user's export.
//! So a hidden manifest lists the files that may be deleted, each as a line with its number and its size.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use raftlens_formats::internal::format::write_atomically;

/// A rotated file that a recorder wrote.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rotated {
    pub(super) number: u64,
    pub(super) bytes: u64,
}

impl Rotated {
    fn parse(line: &str) -> Option<Rotated> {
        let (number, bytes) = line.split_once(' ')?;
        Some(Rotated { number: number.parse().ok()?, bytes: bytes.parse().ok()? })
    }

    /// Whether nobody has removed, edited or replaced it, as far as its size shows.
    fn is_unchanged_at(self, path: &Path) -> bool {
        fs::symlink_metadata(path).is_ok_and(|file| file.is_file() && file.len() == self.bytes)
    }
}

/// The limit on the number of rotated files.
#[derive(Debug)]
pub(super) struct Retention {
    manifest: PathBuf,
    max_files: usize,
    /// Oldest first.
    files: VecDeque<Rotated>,
}

impl Retention {
    /// Continues the manifest of an earlier recorder, if there is one.
    pub(super) fn load(manifest: PathBuf, max_files: usize) -> Retention {
        let text = fs::read_to_string(&manifest).unwrap_or_default();
        let files = text.lines().filter_map(Rotated::parse).collect();
        Retention { manifest, max_files, files }
    }

    /// Adds a file, and deletes those beyond the limit. `path_of` gives the path for a number.
    pub(super) fn add(&mut self, new: Rotated, path_of: impl Fn(u64) -> PathBuf) -> io::Result<()> {
        // Numbers restart once a user has removed all files.
        self.files.retain(|file| file.number != new.number);
        self.files.retain(|file| file.is_unchanged_at(&path_of(file.number)));
        self.files.push_back(new);

        // Deleting comes first, because a full disk has no room for the manifest.
        while self.files.len() > self.max_files
            && let Some(oldest) = self.files.front()
        {
            fs::remove_file(path_of(oldest.number))?;
            self.files.pop_front();
        }

        write_atomically(&self.manifest, |output| {
            for Rotated { number, bytes } in &self.files {
                writeln!(output, "{number} {bytes}")?;
            }
            Ok(())
        })
    }
}
