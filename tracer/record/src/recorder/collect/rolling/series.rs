//! A series of numbered files of bounded total size, of which the oldest are deleted for a new one.

use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::PathBuf;

use super::directory::{RunDirectory, ignore_missing};

/// The limit on the number of files: a quarter of an hour at one a second. More would slow down a reader.
const MAX_FILES: usize = 1_000;

/// The names of the series of a run.
pub(super) const STATES: &str = "states";
pub(super) const SLOW: &str = "slow";
pub(super) const NORMAL: &str = "normal";

fn file_name(series: &str, number: u64) -> String {
    format!("{series}-{number:09}.otlp.pb")
}

/// Whether a series gives this name to a file.
pub(super) fn is_file_name(name: &str) -> bool {
    let Some((series, rest)) = name.split_once('-') else { return false };
    let number = rest.strip_suffix(".otlp.pb").and_then(|digits| digits.parse().ok());
    [STATES, SLOW, NORMAL].contains(&series)
        && number.is_some_and(|number| file_name(series, number) == name)
}

/// One file of a series.
struct Segment {
    path: PathBuf,
    bytes: u64,
    /// The number of traces that it holds, or counts as dropped.
    traces: u64,
}

/// The files `NAME-000000001.otlp.pb`, `NAME-000000002.otlp.pb` and so on.
pub(super) struct Series {
    name: &'static str,
    /// The limit on its files together, in bytes.
    pub(super) max_bytes: u64,
    bytes: u64,
    /// Oldest first.
    segments: VecDeque<Segment>,
    written: u64,
}

impl Series {
    pub(super) fn new(name: &'static str, max_bytes: u64) -> Series {
        Series { name, max_bytes, bytes: 0, segments: VecDeque::new(), written: 0 }
    }

    /// Deletes the oldest files until one of `bytes` fits, and adds their traces to `dropped`.
    pub(super) fn make_room(&mut self, bytes: u64, dropped: &mut u64) -> io::Result<()> {
        while (self.bytes + bytes > self.max_bytes || self.segments.len() >= MAX_FILES)
            && let Some(oldest) = self.segments.front()
        {
            ignore_missing(fs::remove_file(&oldest.path))?;
            self.bytes -= oldest.bytes;
            *dropped += oldest.traces;
            self.segments.pop_front();
        }
        Ok(())
    }

    /// Adds a file that holds or counts a number of traces.
    pub(super) fn add(
        &mut self,
        directory: &RunDirectory,
        content: &[u8],
        traces: u64,
    ) -> io::Result<()> {
        let name = file_name(self.name, self.written + 1);
        directory.write(&name, content)?;

        let bytes = content.len() as u64;
        self.written += 1;
        self.bytes += bytes;
        self.segments.push_back(Segment { path: directory.path().join(name), bytes, traces });
        Ok(())
    }
}
