//! Stands in for `tempfile` in the flight recorder, whose limit of 20 crates has no room for it.

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::{Path, PathBuf};

/// The path of a file that is removed when this is dropped.
pub(super) struct TempPath(PathBuf);

impl TempPath {
    pub(super) fn persist(self, path: &Path) -> io::Result<()> {
        fs::rename(&self.0, path)
    }
}

impl Drop for TempPath {
    fn drop(&mut self) {
        // After `persist`, there is nothing to remove.
        let _ = fs::remove_file(&self.0);
    }
}

/// Creates a hidden file with the permissions of the umask.
pub(super) fn create_in(directory: &Path) -> io::Result<(File, TempPath)> {
    let random = RandomState::new().hash_one(std::process::id());
    let path = directory.join(format!(".raftlens-{random:x}.tmp"));
    let file = OpenOptions::new().write(true).create_new(true).open(&path)?;
    Ok((file, TempPath(path)))
}
