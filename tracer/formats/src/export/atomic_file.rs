//! Writes a file under a temporary name, and renames it once it is complete.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use super::temporary;

/// Large enough that system calls take no measurable part of an export.
const BUFFER_BYTES: usize = 1 << 16;

/// The most symbolic links that are followed, as in Linux's `MAXSYMLINKS`.
const MAX_LINKS: usize = 40;

/// Writes a file with `fill` and atomically moves it to `path`.
///
/// The file is invisible until it is complete, and an interrupted process leaves the old file
/// intact. A replaced file keeps its permissions, and a symbolic link its target. A device, a pipe or
/// an open descriptor such as `/dev/stdout` is written to directly.
///
/// # Errors
/// Returns the errors of `fill` and of the file system, and refuses to replace a read-only file.
pub fn write_atomically(
    path: &Path,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let path = follow_links(path)?;
    let old = fs::metadata(&path).ok();

    // A rename would replace `/dev/null` for every process, or a log that the shell appends to.
    let is_special = old.as_ref().is_some_and(|old| !old.is_file() && !old.is_dir());
    if is_special || is_descriptor(&path) {
        let file = OpenOptions::new().append(true).open(path)?;
        let mut output = BufWriter::with_capacity(BUFFER_BYTES, file);
        fill(&mut output)?;
        return output.flush();
    }

    // A rename needs only the permission of the directory, and would get past that of the file.
    if old.as_ref().is_some_and(|old| old.is_file() && old.permissions().readonly()) {
        return Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            "the file is read-only; make it writable, or choose another",
        ));
    }

    // A rename cannot cross file systems, so the temporary file is in the same directory.
    let directory = path.parent().unwrap_or(Path::new(""));
    let (file, temporary) = temporary::create_in(directory)?;
    if let Some(old) = old.filter(Metadata::is_file) {
        copy_access_rights(&old, &file)?;
    }

    let mut output = BufWriter::with_capacity(BUFFER_BYTES, file);
    fill(&mut output)?;
    output.flush()?;

    // Without this, a crash after the rename could leave an empty file under the final name.
    output.get_ref().sync_all()?;
    temporary.persist(&path)?;
    Ok(())
}

/// Returns the file that `path` names. Unlike with [`fs::canonicalize`], that file need not exist.
fn follow_links(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        if !path.is_symlink() || is_descriptor(&path) {
            return Ok(path);
        }
        let target = fs::read_link(&path)?;
        path.pop();
        path.push(target);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

fn is_descriptor(path: &Path) -> bool {
    path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd")
}

fn copy_access_rights(old: &Metadata, new: &File) -> io::Result<()> {
    // Only root may give a file away, and only a member may give it to a group.
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        let _ = fchown(new, None, Some(old.gid()));
        let _ = fchown(new, Some(old.uid()), None);
    }

    // Some file systems, such as FAT, have one mode for all files and refuse to set it.
    if new.metadata()?.permissions() == old.permissions() {
        return Ok(());
    }
    new.set_permissions(old.permissions())
}

#[cfg(all(test, unix))]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    fn write(path: &Path, text: &str) -> io::Result<()> {
        write_atomically(path, |output| output.write_all(text.as_bytes()))
    }

    #[test]
    fn a_device_is_written_to_and_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let pipe = directory.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let link = directory.path().join("link");
        symlink(&pipe, &link).unwrap();

        let reader = std::thread::spawn(move || fs::read_to_string(pipe).unwrap());
        write(&link, "traces").unwrap();
        assert_eq!(reader.join().unwrap(), "traces");
        assert!(!link.is_file());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    }

    #[test]
    fn an_open_descriptor_is_appended_to() {
        let log = tempfile::NamedTempFile::new().unwrap();
        fs::write(&log, "earlier\n").unwrap();
        write(Path::new(&format!("/dev/fd/{}", log.as_raw_fd())), "later\n").unwrap();
        assert!(fs::read_to_string(&log).unwrap().ends_with("later\n"));
        #[cfg(target_os = "linux")]
        assert_eq!(fs::read_to_string(&log).unwrap(), "earlier\nlater\n");
    }

    #[test]
    fn a_replaced_file_keeps_its_mode() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report");
        for mode in [0o600, 0o664, 0o755] {
            write(&path, "old").unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            write(&path, "new").unwrap();
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, mode);
        }
    }

    #[test]
    fn a_read_only_file_is_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report");
        write(&path, "old").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o444)).unwrap();

        assert_eq!(write(&path, "new").unwrap_err().kind(), io::ErrorKind::PermissionDenied);
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
    }

    /// A signal may end the process at any point, and no destructor runs then.
    #[test]
    #[cfg(all(target_os = "linux", feature = "full"))]
    fn an_incomplete_file_has_no_name() {
        let directory = tempfile::tempdir().unwrap();
        write_atomically(&directory.path().join("report"), |output| {
            output.write_all(&[b'x'; 2 * BUFFER_BYTES])?;
            assert_eq!(fs::read_dir(directory.path())?.count(), 0);
            Ok(())
        })
        .unwrap();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn links_stay_and_their_target_is_written() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name| directory.path().join(name);
        fs::create_dir(at("docs")).unwrap();
        symlink("docs/inner", at("outer")).unwrap();
        symlink("page", at("docs/inner")).unwrap();

        // The target does not exist at first.
        for text in ["first", "second"] {
            write(&at("outer"), text).unwrap();
            assert_eq!(fs::read_to_string(at("docs/page")).unwrap(), text);
            assert!(at("outer").is_symlink() && at("docs/inner").is_symlink());
        }

        symlink("cycle", at("cycle")).unwrap();
        assert!(write(&at("cycle"), "text").is_err());
    }

    #[test]
    fn a_failed_write_leaves_the_old_file_and_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report");
        write(&path, "old").unwrap();

        write_atomically(&path, |_| Err(io::Error::other("no room"))).unwrap_err();
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
