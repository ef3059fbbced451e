//! Keeps what was read of a large source on disk, so that the next chart of it is drawn at once.
//!
//! An entry is a verifying trace (Mokhov, Mitchell and Peyton Jones, *Build systems à la carte*, 2018).
//! It lists every answer that the reader got from the file system, including that a file was missing, and
//! is used only if all of them are still the same. Contents are compared, and never modification times.
//!
//! A project has one entry, however its path is written. The [`Source`] has the paths as they were
//! written, so another spelling replaces the entry.
//!
//! The file has a checksum of 8 bytes, and then that spelling, the observations and the source in the
//! format of `postcard`. Its name depends on the program's binary, so no other version ever opens it. An entry that
//! cannot be read or written only costs time, and is no error.

use std::cmp::Reverse;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use super::disk::{Disk, Observation, fingerprint};
use super::read::{Source, is_large, read, read_from};
use super::{Features, SourceError};

/// Maximum number of entries. One of TiKV has 40 MB.
const MAX_ENTRIES: usize = 4;
/// The extension of an entry.
const EXTENSION: &str = "source";

/// A directory of sources that one build of a program has read.
#[derive(Clone, Debug)]
pub struct Cache {
    directory: PathBuf,
    /// The fingerprint of the program.
    program: u64,
}

impl Cache {
    /// Returns the cache of the running program in a directory; `None` if its binary cannot be found.
    pub fn new(directory: PathBuf) -> Option<Cache> {
        let path = std::env::current_exe().ok()?;
        let binary = fs::metadata(&path).ok()?;
        let program =
            fingerprint((path, binary.len(), binary.modified().ok()?, env!("CARGO_PKG_VERSION")));
        Some(Cache { directory, program })
    }

    /// Returns the same as [`read`]. A small source is read faster than it is stored, and is not cached.
    ///
    /// # Errors
    /// As for [`read`].
    pub fn read(&self, paths: &[PathBuf], features: &Features) -> Result<Source, SourceError> {
        if !is_large(paths) {
            return read(paths, features);
        }
        self.load_or_read(paths, features)
    }

    fn load_or_read(&self, paths: &[PathBuf], features: &Features) -> Result<Source, SourceError> {
        let entry = self.entry(paths, features);
        if let Some(source) = load(&entry, paths) {
            return Ok(source);
        }

        let disk = Disk::default();
        let source = read_from(&disk, paths, features)?;
        if self.store(&entry, paths, &disk.observations(), &source).is_ok() {
            self.evict();
        }
        Ok(source)
    }

    fn entry(&self, paths: &[PathBuf], features: &Features) -> PathBuf {
        let project: Vec<_> = paths.iter().map(|path| path.canonicalize().ok()).collect();
        let key = fingerprint((self.program, project, features));
        self.directory.join(format!("{key:016x}.{EXTENSION}"))
    }

    fn store(
        &self,
        entry: &Path,
        paths: &[PathBuf],
        seen: &[Observation],
        source: &Source,
    ) -> io::Result<()> {
        let content =
            postcard::to_vec(&(spelling(paths), seen, source)).map_err(io::Error::other)?;
        if exceeds_size_limit(content.len() + size_of::<u64>()) {
            return Err(io::ErrorKind::FileTooLarge.into());
        }

        // An entry has the text of the source, which may be private.
        let mut directory = fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut directory, 0o700);
        directory.recursive(true).create(&self.directory)?;

        // The checksum exposes an interrupted or concurrent write.
        let mut file = fs::File::create(entry)?;
        let written = file
            .write_all(&fingerprint(&content[..]).to_le_bytes())
            .and_then(|()| file.write_all(&content));
        written.or_else(|error| fs::remove_file(entry).and(Err(error)))
    }

    /// Removes all but the newest entries.
    fn evict(&self) {
        let files = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let mut entries: Vec<PathBuf> = files.map(|file| file.path()).collect();
        entries.retain(|path| path.extension().is_some_and(|extension| extension == EXTENSION));
        entries.sort_by_key(|path| Reverse(path.metadata().and_then(|file| file.modified()).ok()));

        for path in entries.iter().skip(MAX_ENTRIES) {
            // Another process may have removed it.
            let _ = fs::remove_file(path);
        }
    }
}

/// Whether writing a file of this many bytes would end the process with SIGXFSZ, after `ulimit -f`.
#[cfg(unix)]
fn exceeds_size_limit(bytes: usize) -> bool {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Fsize);
    limit.current.is_some_and(|limit| bytes as u64 > limit)
}

#[cfg(not(unix))]
fn exceeds_size_limit(_: usize) -> bool {
    false
}

/// Returns the fingerprint of how paths are written, and of the directory that they are relative to.
fn spelling(paths: &[PathBuf]) -> u64 {
    let is_relative = paths.iter().any(|path| path.is_relative());
    let texts: Vec<_> = paths.iter().map(|path| path.as_os_str()).collect();
    fingerprint((texts, std::env::current_dir().ok().filter(|_| is_relative)))
}

/// Returns the source in an entry, unless that is missing, damaged or outdated.
fn load(entry: &Path, paths: &[PathBuf]) -> Option<Source> {
    let bytes = fs::read(entry).ok()?;
    let (checksum, content) = bytes.split_first_chunk()?;
    if u64::from_le_bytes(*checksum) != fingerprint(content) {
        return None;
    }

    let ((written, seen), rest): ((u64, Vec<Observation>), _) =
        postcard::take_from_bytes(content).ok()?;
    if written != spelling(paths) || !seen.iter().all(Observation::holds) {
        return None;
    }
    postcard::from_bytes(rest).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::tests::contents;

    /// A package in `shop/`, and a cache beside it.
    struct Project {
        root: tempfile::TempDir,
        cache: Cache,
        paths: [PathBuf; 1],
    }

    impl Project {
        fn new() -> Project {
            let root = tempfile::tempdir().unwrap();
            let cache = Cache::new(root.path().join("cache")).unwrap();
            let project = Project { paths: [root.path().join("shop")], cache, root };

            project.write("shop/Cargo.toml", "[package]\nname = 'shop'\n[features]\nfast = []");
            project.write(
                "shop/src/lib.rs",
                "mod cart; mod missing; #[path = \"../../outside.rs\"] mod outside;
                 fn buy() { cart::add(); #[cfg(feature = \"fast\")] outside::pay(); }",
            );
            project.write("shop/src/cart/mod.rs", "pub fn add() {}");
            project.write("outside.rs", "pub fn pay() {}");
            project
        }

        fn write(&self, path: &str, text: &str) {
            let path = self.root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        fn entry(&self) -> PathBuf {
            self.cache.entry(&self.paths, &Features::default())
        }

        /// Reads through the cache, and checks the result against that of the files.
        fn read(&self, features: &Features) -> Vec<String> {
            let cached = contents(&self.cache.load_or_read(&self.paths, features).unwrap());
            assert_eq!(cached, contents(&read(&self.paths, features).unwrap()));
            cached
        }
    }

    #[test]
    fn an_entry_has_all_that_was_read() {
        let mut project = Project::new();
        project.paths = [Path::new(env!("CARGO_MANIFEST_DIR")).join("src")];

        let expected = project.read(&Features::default());
        assert!(contents(&load(&project.entry(), &project.paths).unwrap()) == expected);
    }

    #[test]
    fn every_change_to_the_source_outdates_its_entry() {
        let project = Project::new();
        let changes = [
            // The same length, within the resolution of a modification time.
            ("shop/src/cart/mod.rs", "pub fn sub() {}"),
            // It shadows the file above, and then is deleted.
            ("shop/src/cart.rs", "pub fn add() {}"),
            ("shop/src/cart.rs", ""),
            ("shop/src/missing.rs", "fn found() {}"),
            ("outside.rs", "pub fn pay() { pay() }"),
            ("shop/src/bin/tool.rs", "fn main() {}"),
            ("shop/plugin/src/lib.rs", "fn plug() {}"),
            ("shop/Cargo.toml", "[package]\nname = 'store'\n[features]\nfast = []"),
        ];

        let mut before = project.read(&Features::default());
        for (path, text) in changes {
            assert!(load(&project.entry(), &project.paths).is_some());
            match text {
                "" => fs::remove_file(project.root.path().join(path)).unwrap(),
                _ => project.write(path, text),
            }

            let after = project.read(&Features::default());
            assert_ne!(before, after, "{path}");
            before = after;
        }
    }

    #[test]
    fn a_recipe_or_a_chart_beside_the_source_leaves_its_entry_valid() {
        let project = Project::new();
        project.read(&Features::default());

        project.write("shop/chart.toml", "root = 'buy'");
        project.write("shop/chart.svg", "<svg/>");
        assert!(load(&project.entry(), &project.paths).is_some());
    }

    #[test]
    fn features_and_programs_have_their_own_entries_and_only_the_newest_stay() {
        let mut project = Project::new();
        let default = project.read(&Features::default());
        assert_ne!(default, project.read(&Features { no_default: true, ..Features::default() }));

        project.write("cache/notes.txt", "not ours");
        for program in 0..2 * MAX_ENTRIES as u64 {
            project.cache.program = program;
            assert!(load(&project.entry(), &project.paths).is_none());
            project.read(&Features::default());
        }
        assert_eq!(fs::read_dir(&project.cache.directory).unwrap().count(), MAX_ENTRIES + 1);
    }

    #[test]
    fn a_project_has_one_entry_however_its_path_is_written() {
        let mut project = Project::new();
        for path in ["shop", "shop/../shop"] {
            project.paths = [project.root.path().join(path)];
            project.read(&Features::default());
        }
        assert_eq!(fs::read_dir(&project.cache.directory).unwrap().count(), 1);
    }

    #[test]
    fn a_damaged_entry_or_an_unusable_directory_is_no_error() {
        let mut project = Project::new();
        project.read(&Features::default());

        let mut bytes = fs::read(project.entry()).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        for damaged in [&bytes[..], &bytes[..bytes.len() / 2], &[]] {
            fs::write(project.entry(), damaged).unwrap();
            assert!(load(&project.entry(), &project.paths).is_none());
            project.read(&Features::default());
        }

        project.cache.directory = project.root.path().join("outside.rs/cache");
        project.read(&Features::default());
    }
}
