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

use super::earlier_runs::Runs;
use super::series;

/// The file with the traces that have not ended, which each round replaces.
pub(super) const OPEN_FILE: &str = "open.otlp.pb";
/// The name of a file until it is complete.
const PARTIAL_FILE: &str = ".partial";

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

    /// Writes a new file. A reader never sees a part of it, whenever the process dies.
    pub(super) fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let partial = self.path.join(PARTIAL_FILE);

        if let Err(error) = fs::write(&partial, content) {
            // On a full disk, the program needs that space.
            let _ = fs::remove_file(&partial);
            return Err(error);
        }
        fs::rename(partial, self.path.join(name))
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
            let is_own = name == OPEN_FILE || name == PARTIAL_FILE || series::is_file_name(&name);

            if is_own && entry.file_type()?.is_file() {
                listing.own.push(name);
            } else {
                listing.has_others = true;
            }
        }
        Ok(listing)
    }
}

/// Accepts the removal of something that was already gone.
pub(super) fn ignore_missing(removal: io::Result<()>) -> io::Result<()> {
    match removal {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removal => removal,
    }
}
