//! Creates a hidden temporary file, which is removed unless it is persisted.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

use tempfile::{Builder, TempPath};

/// Creates a file with the permissions of the umask.
pub(super) fn create_in(directory: &Path) -> io::Result<(File, TempPath)> {
    // `Builder::tempfile_in` would make it private, and name it in errors.
    let create = |path: &Path| OpenOptions::new().write(true).create_new(true).open(path);
    let file = Builder::new().prefix(".raftlens-").suffix(".tmp").make_in(directory, create)?;
    Ok(file.into_parts())
}
