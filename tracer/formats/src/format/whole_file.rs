//! Files that appear only when they are complete.
//!
//! On Linux a file has no name until then, so that nothing is left of it whatever ends the program.
//! Where the system or the file system has no such files, or there is no `/proc`, it is written beside its
//! place.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Removes what has a name and is not in its place.
struct Beside {
    path: PathBuf,
    /// Whether there is such a file.
    is_there: bool,
}

impl Drop for Beside {
    fn drop(&mut self) {
        if self.is_there {
            // Nothing more can be done about a file that cannot even be removed.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Whether `path` is a device or a pipe: such a thing is written to, and never replaced. `/dev/null`
/// would else become a file, for every program.
fn is_no_file(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|it| !it.is_file() && !it.is_dir())
}

/// Fills a file with `fill` and gives it the name `path`, replacing what was there.
///
/// Until it is whole, nobody sees it; an interrupted program leaves the old file. Its rights are those that
/// the umask gives. A device or a pipe is written to and not replaced.
///
/// # Errors
/// What `fill` or the file system says.
pub fn write_whole(
    path: &Path,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    if is_no_file(path) {
        let mut output =
            BufWriter::with_capacity(1 << 16, OpenOptions::new().write(true).open(path)?);
        fill(&mut output)?;
        return output.flush();
    }
    let mut beside = Beside { path: name_beside(path)?, is_there: false };
    let nameless = nameless(path);
    let file = match nameless {
        Some(file) => file,
        None => {
            let file = OpenOptions::new().write(true).create_new(true).open(&beside.path)?;
            beside.is_there = true;
            file
        }
    };
    let mut output = BufWriter::with_capacity(1 << 16, file);
    fill(&mut output)?;
    output.flush()?;
    // Without this, a crash after the rename could leave an empty file under the final name.
    output.get_ref().sync_all()?;
    if !beside.is_there {
        name(output.get_ref(), &beside.path)?;
        beside.is_there = true;
    }
    drop(output);
    fs::rename(&beside.path, path)?;
    beside.is_there = false;
    Ok(())
}

/// A file without a name in the folder of `path`, where there is such a thing and it can get one later.
#[cfg(target_os = "linux")]
fn nameless(path: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags, open};
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = open(folder.unwrap_or(Path::new(".")), flags, Mode::from_raw_mode(0o666)).ok()?;
    let file = File::from(file);
    fs::metadata(descriptor(&file)).is_ok().then_some(file)
}

#[cfg(not(target_os = "linux"))]
fn nameless(_: &Path) -> Option<File> {
    None
}

/// Gives a file without a name one.
#[cfg(target_os = "linux")]
fn name(file: &File, path: &Path) -> io::Result<()> {
    use rustix::fs::{AtFlags, CWD, linkat};
    Ok(linkat(CWD, descriptor(file), CWD, path, AtFlags::SYMLINK_FOLLOW)?)
}

/// Where an open file can be found; a bare root folder has no `/proc`.
#[cfg(target_os = "linux")]
fn descriptor(file: &File) -> PathBuf {
    use std::os::fd::AsRawFd as _;
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

#[cfg(not(target_os = "linux"))]
fn name(_: &File, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// A name in the same folder (a rename does not cross file systems) that nobody else uses.
fn name_beside(path: &Path) -> io::Result<PathBuf> {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    let name = path
        .file_name()
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the path names no file"))?;
    let number = COUNTER.fetch_add(1, Ordering::Relaxed);
    let mut beside = OsString::from(".");
    beside.push(name);
    beside.push(format!(".{}-{number}.unfinished", std::process::id()));
    Ok(path.with_file_name(beside))
}

#[cfg(all(test, unix))]
// Helpers of tests may fail as tests do.
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_written_to_and_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        // By a link, so that a fault would cost the link and not the device.
        let link = folder.path().join("nowhere");
        std::os::unix::fs::symlink("/dev/zero", &link).unwrap();
        write_whole(&link, |output| output.write_all(b"gone")).unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
