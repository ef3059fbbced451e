//! Remembers which rotated files a recorder wrote, so that the next one deletes no others.
//!
//! Neither its name nor its content shows who wrote a file: `out-202603.otlp.jsonl` may be a user's export.
//! So a hidden manifest lists the files that may be deleted, each as a line with its number and its size.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use raftlens_formats::internal::export::write_atomically;
use raftlens_formats::internal::export::{RotatingFiles, Segment};

/// The limit on the number of rotated files.
#[derive(Debug)]
pub(super) struct Retention {
    pub(super) manifest: PathBuf,
    pub(super) max_files: usize,
}

impl Retention {
    /// Returns the files in the manifest of an earlier recorder, if there is one.
    pub(super) fn load(&self) -> VecDeque<Segment> {
        let segment = |line: &str| {
            let (number, bytes) = line.split_once(' ')?;
            Some(Segment { number: number.parse().ok()?, bytes: bytes.parse().ok()?, traces: 0 })
        };
        fs::read_to_string(&self.manifest).unwrap_or_default().lines().filter_map(segment).collect()
    }

    /// Deletes the files beyond the limit, and lists the others.
    pub(super) fn apply(&self, series: &mut RotatingFiles) -> io::Result<()> {
        // A file that somebody has removed, edited or replaced is no longer ours, as far as its size shows.
        let mut segments = std::mem::take(&mut series.segments);
        segments.retain(|segment| {
            let file = fs::symlink_metadata(series.path(segment.number));
            file.is_ok_and(|file| file.is_file() && file.len() == segment.bytes)
        });
        series.segments = segments;

        // Deleting comes first, because a full disk has no room for the manifest.
        series.trim(self.max_files, u64::MAX, &mut 0)?;
        write_atomically(&self.manifest, |output| {
            for Segment { number, bytes, .. } in &series.segments {
                writeln!(output, "{number} {bytes}")?;
            }
            Ok(())
        })
    }
}
