//! Gives each run a directory of its own, and keeps those of the runs before it.
//!
//! ```text
//! recording/                       the latest run
//! .recording-1/ .. .recording-3/   earlier runs, the newest first
//! .recording-lock                  locked by the run that writes
//! ```
//!
//! A reader of the parent directory skips hidden names, and so never mixes two runs.

use std::ffi::OsString;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

/// The number of earlier runs that are kept: a crash, and two restarts that fail as well.
const EARLIER_RUNS: u32 = 3;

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
        let partial = self.path.join(".partial");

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

        // A run that wrote no file displaces none.
        if fs::read_dir(&self.path).is_ok_and(|mut entries| entries.next().is_some()) {
            self.rotate()?;
        }
        self.lock = Some(lock);
        Ok(())
    }

    fn rotate(&self) -> io::Result<()> {
        let earlier = |number: u32| self.hidden(&number.to_string());

        // Stopping at a gap makes it safe to repeat a rotation that failed halfway.
        let free = (1..EARLIER_RUNS).find(|number| !earlier(*number).exists());
        let last = free.unwrap_or(EARLIER_RUNS);
        ignore_missing(fs::remove_dir_all(earlier(last)))?;

        for number in (1..last).rev() {
            fs::rename(earlier(number), earlier(number + 1))?;
        }
        fs::rename(&self.path, earlier(1))
    }

    /// Returns the path of a hidden sibling, such as `.recording-1`.
    fn hidden(&self, suffix: &str) -> PathBuf {
        let mut name = OsString::from(".");
        name.push(self.path.file_name().unwrap_or_default());
        name.push(format!("-{suffix}"));
        self.path.with_file_name(name)
    }
}

/// Accepts the removal of something that was already gone.
pub(super) fn ignore_missing(removal: io::Result<()>) -> io::Result<()> {
    match removal {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removal => removal,
    }
}
