//! Gives each run a directory of its own, and keeps those of the runs before it.
//!
//! ```text
//! recording/                       the latest run
//! .recording-1/ .. .recording-3/   earlier runs, the newest first
//! .recording-lock                  locked by the run that writes
//! .recording-older                 the counter of `earlier_runs.rs`
//! ```
//!
//! A reader of the parent directory skips hidden names, and so never mixes two runs. A file of the user
//! stays where it is.

use std::ffi::OsString;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use raftlens_formats::internal::export::{RotatingFiles, ignore_missing, write_partial};

use super::earlier_runs::Runs;

/// The file with the traces that have not ended, which each round replaces.
pub(super) const OPEN_FILE: &str = "open.otlp.pb";
/// The name of a file until it is complete.
const PARTIAL_FILE: &str = ".partial";

/// The names of the series of a run.
const SERIES: [&str; 3] = ["states", "slow", "normal"];

fn file_name(series: &str, number: u64) -> String {
    format!("{series}-{number:09}.otlp.pb")
}

/// Whether a series gives this name to a file.
fn is_of_series(name: &str) -> bool {
    let Some((series, rest)) = name.split_once('-') else { return false };
    let number = rest.strip_suffix(".otlp.pb").and_then(|digits| digits.parse().ok());
    SERIES.contains(&series) && number.is_some_and(|number| file_name(series, number) == name)
}

/// The directory of one run.
pub(super) struct RunDirectory {
    path: PathBuf,
    /// The lock file, once this run owns the directory.
    lock: Option<File>,
}

impl RunDirectory {
    pub(super) fn new(path: PathBuf) -> RunDirectory {
        RunDirectory { path, lock: None }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Makes sure that the directory is this run's, and exists.
    pub(super) fn create(&mut self) -> io::Result<()> {
        self.claim()?;
        fs::create_dir_all(&self.path)
    }

    /// Returns its series for the states of stores, the slow traces and the normal ones.
    pub(super) fn series(&self) -> [RotatingFiles; 3] {
        SERIES.map(|series| {
            let directory = self.path.clone();
            RotatingFiles::new(move |number| directory.join(file_name(series, number)))
        })
    }

    /// Writes a hidden file, and returns its path.
    pub(super) fn write_partial(&self, content: &[u8]) -> io::Result<PathBuf> {
        let partial = self.path.join(PARTIAL_FILE);
        write_partial(&partial, |file| file.write_all(content))?;
        Ok(partial)
    }

    /// Takes the name for this run, and moves an earlier run out of the way.
    pub(super) fn claim(&mut self) -> io::Result<()> {
        if self.lock.is_some() {
            return Ok(());
        }
        if let Some(parent) = self.path.parent() {
            fs::create_dir_all(parent)?;
        }

        // On a file system without locks, it still writes.
        let lock = File::options().append(true).create(true).open(self.hidden("lock"))?;
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            return Err(io::Error::new(
                io::ErrorKind::ResourceBusy,
                "another run is writing there",
            ));
        }

        self.rotate(&self.hidden("older"))?;
        self.lock = Some(lock);
        Ok(())
    }

    /// Returns the directory of the run with this age.
    fn of_run(&self, age: usize) -> PathBuf {
        if age == 0 { self.path.clone() } else { self.hidden(&age.to_string()) }
    }

    /// Returns the path of a hidden sibling, such as `.recording-1`.
    fn hidden(&self, suffix: &str) -> PathBuf {
        let mut name = OsString::from(".");
        name.push(self.path.file_name().unwrap_or_default());
        name.push(format!("-{suffix}"));
        self.path.with_file_name(name)
    }
}

impl Runs for RunDirectory {
    fn last_write(&self, age: usize) -> Option<SystemTime> {
        let directory = self.of_run(age);
        let names = Listing::of(&directory).ok()?.own;

        let complete = names.iter().filter(|name| *name != PARTIAL_FILE);
        complete.filter_map(|name| directory.join(name).metadata().ok()?.modified().ok()).max()
    }

    fn remove(&self, age: usize) -> io::Result<()> {
        let directory = self.of_run(age);
        for name in Listing::of(&directory)?.own {
            ignore_missing(fs::remove_file(directory.join(name)))?;
        }

        // This fails if the user has files in it.
        let _ = fs::remove_dir(directory);
        Ok(())
    }

    fn shift(&self, age: usize) -> io::Result<()> {
        let (from, to) = (self.of_run(age), self.of_run(age + 1));
        let listing = Listing::of(&from)?;

        // One rename cannot be interrupted halfway, but it would take the user's files along.
        if !listing.has_others && !to.exists() {
            return fs::rename(from, to);
        }

        fs::create_dir_all(&to)?;
        listing.own.iter().try_for_each(|name| fs::rename(from.join(name), to.join(name)))
    }
}

/// The entries of a run's directory.
#[derive(Default)]
struct Listing {
    /// The files with a name that a writer gives.
    own: Vec<String>,
    has_others: bool,
}

impl Listing {
    fn of(directory: &Path) -> io::Result<Listing> {
        let mut listing = Listing::default();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_own = name == OPEN_FILE || name == PARTIAL_FILE || is_of_series(&name);

            if is_own && entry.file_type()?.is_file() {
                listing.own.push(name);
            } else {
                listing.has_others = true;
            }
        }
        Ok(listing)
    }
}
