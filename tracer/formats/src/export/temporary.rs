//! Creates a temporary file, which is removed unless it is persisted.
//!
//! On Linux it has no name until then (`O_TMPFILE`), so that even a signal leaves nothing behind. Other systems, and
//! file systems such as NFS, get a hidden file.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

use tempfile::{Builder, TempPath};

/// The handle by which a temporary file is persisted.
pub(super) enum Temporary {
    Hidden(TempPath),
    #[cfg(target_os = "linux")]
    Unnamed(unnamed::Unnamed),
}

impl Temporary {
    /// Moves the file to `path`, in the directory in which it was created. It must still be open.
    pub(super) fn persist(self, path: &Path) -> io::Result<()> {
        let hidden = match self {
            Temporary::Hidden(hidden) => hidden,
            #[cfg(target_os = "linux")]
            Temporary::Unnamed(unnamed) => unnamed.link()?,
        };
        Ok(hidden.persist(path)?)
    }
}

/// Creates a file with the permissions of the umask.
pub(super) fn create_in(directory: &Path) -> io::Result<(File, Temporary)> {
    #[cfg(target_os = "linux")]
    if let Some((file, unnamed)) = unnamed::create_in(directory) {
        return Ok((file, Temporary::Unnamed(unnamed)));
    }

    // `Builder::tempfile_in` would make it private, and name it in errors.
    let create = |path: &Path| OpenOptions::new().write(true).create_new(true).open(path);
    let (file, path) = with_hidden_name(directory, create)?;
    Ok((file, Temporary::Hidden(path)))
}

/// Calls `create` with a hidden name that is not in use.
fn with_hidden_name<T>(
    directory: &Path,
    create: impl FnMut(&Path) -> io::Result<T>,
) -> io::Result<(T, TempPath)> {
    Ok(Builder::new().prefix(".raftlens-").suffix(".tmp").make_in(directory, create)?.into_parts())
}

#[cfg(target_os = "linux")]
mod unnamed {
    use std::fs::File;
    use std::io;
    use std::os::fd::AsRawFd as _;
    use std::path::{Path, PathBuf};

    use rustix::fs::{AtFlags, CWD, Mode, OFlags, linkat, open};
    use tempfile::TempPath;

    /// An open file without a name.
    pub(in crate::export) struct Unnamed {
        directory: PathBuf,
        /// Its entry in `/proc`, the only way to link it without privileges.
        descriptor: PathBuf,
    }

    /// Returns `None` if the file system has no such files, or `/proc` is not mounted.
    pub(super) fn create_in(directory: &Path) -> Option<(File, Unnamed)> {
        let directory = Path::new(".").join(directory);
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        let file = File::from(open(&directory, flags, Mode::from_raw_mode(0o666)).ok()?);

        let descriptor = PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
        descriptor.exists().then_some((file, Unnamed { directory, descriptor }))
    }

    impl Unnamed {
        /// Gives it a hidden name, since a link cannot replace a file.
        pub(super) fn link(&self) -> io::Result<TempPath> {
            let link = |path: &Path| {
                Ok(linkat(CWD, &self.descriptor, CWD, path, AtFlags::SYMLINK_FOLLOW)?)
            };
            Ok(super::with_hidden_name(&self.directory, link)?.1)
        }
    }
}
