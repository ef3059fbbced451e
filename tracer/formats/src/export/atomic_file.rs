//! Atomic file writes.
//!
//! On Linux the temporary file is unnamed until it is complete, so nothing is left behind however
//! the process exits. If the OS or file system lacks unnamed files, or `/proc` is not mounted, or
//! the feature `full` is off, a named temporary file in the destination directory is used.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Guard that removes a named temporary file unless it was renamed.
struct TempFileGuard {
    path: PathBuf,
    /// Whether the temporary file exists.
    exists: bool,
}

impl Drop for TempFileGuard {
    fn drop(&mut self) {
        if self.exists {
            // Cleanup is best effort.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Returns whether `path` is a device or a pipe, which must be written in place. Otherwise
/// `/dev/null` would be replaced by a regular file for every process.
fn is_special_file(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}

/// Writes a file with `fill` and atomically moves it to `path`, replacing any existing file.
///
/// The file is invisible until it is complete, and an interrupted process leaves the old file
/// intact. Permissions follow the umask. A device or pipe is written to directly, not replaced.
///
/// # Errors
/// Returns the errors of `fill` and of the file system.
pub fn write_atomically(
    path: &Path,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    if is_special_file(path) {
        let mut output =
            BufWriter::with_capacity(1 << 16, OpenOptions::new().write(true).open(path)?);
        fill(&mut output)?;
        return output.flush();
    }
    let mut temp = TempFileGuard { path: temp_path(path)?, exists: false };
    let file = match open_unnamed(path) {
        Some(file) => file,
        None => {
            let file = OpenOptions::new().write(true).create_new(true).open(&temp.path)?;
            temp.exists = true;
            file
        }
    };
    let mut output = BufWriter::with_capacity(1 << 16, file);
    fill(&mut output)?;
    output.flush()?;
    // Without this, a crash after the rename could leave an empty file under the final name.
    output.get_ref().sync_all()?;
    if !temp.exists {
        link(output.get_ref(), &temp.path)?;
        temp.exists = true;
    }
    drop(output);
    fs::rename(&temp.path, path)?;
    temp.exists = false;
    Ok(())
}

/// Creates an unnamed file in the directory of `path`, if the OS supports that and can link it
/// later.
#[cfg(all(target_os = "linux", feature = "full"))]
fn open_unnamed(path: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags, open};
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = open(directory.unwrap_or(Path::new(".")), flags, Mode::from_raw_mode(0o666)).ok()?;
    let file = File::from(file);
    fs::metadata(descriptor(&file)).is_ok().then_some(file)
}

#[cfg(not(all(target_os = "linux", feature = "full")))]
fn open_unnamed(_: &Path) -> Option<File> {
    None
}

/// Links an unnamed file at `path`.
#[cfg(all(target_os = "linux", feature = "full"))]
fn link(file: &File, path: &Path) -> io::Result<()> {
    use rustix::fs::{AtFlags, CWD, linkat};
    Ok(linkat(CWD, descriptor(file), CWD, path, AtFlags::SYMLINK_FOLLOW)?)
}

/// Returns the path of an open file in `/proc`, which a minimal root file system may lack.
#[cfg(all(target_os = "linux", feature = "full"))]
fn descriptor(file: &File) -> PathBuf {
    use std::os::fd::AsRawFd as _;
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

#[cfg(not(all(target_os = "linux", feature = "full")))]
fn link(_: &File, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns a unique temporary name in the same directory, since a rename cannot cross file systems.
fn temp_path(path: &Path) -> io::Result<PathBuf> {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    let name = path
        .file_name()
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the path names no file"))?;
    let number = COUNTER.fetch_add(1, Ordering::Relaxed);
    let mut temp = OsString::from(".");
    temp.push(name);
    temp.push(format!(".{}-{number}.unfinished", std::process::id()));
    Ok(path.with_file_name(temp))
}

#[cfg(all(test, unix))]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_written_to_and_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        // Write through a link, so that a bug destroys the link and not the device.
        let link = directory.path().join("nowhere");
        std::os::unix::fs::symlink("/dev/zero", &link).unwrap();
        write_atomically(&link, |output| output.write_all(b"gone")).unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
