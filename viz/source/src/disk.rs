//! The reader's only access to the file system. It records each answer, so that a cached result can be
//! checked against the files.

use std::collections::HashSet;
use std::ffi::OsString;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::{fs, io};

use raftlens_model::internal::mutex::lock;
use serde::{Deserialize, Serialize};

/// The type of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    File,
    Directory,
    /// A symlink in a listing, or a special file.
    Other,
}

impl From<fs::FileType> for Kind {
    fn from(kind: fs::FileType) -> Kind {
        match (kind.is_file(), kind.is_dir()) {
            (true, _) => Kind::File,
            (_, true) => Kind::Directory,
            _ => Kind::Other,
        }
    }
}

/// What was asked about a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum DiskQuery {
    Content,
    Kind,
    Entries,
    RealPath,
}

/// One query, and the fingerprint of its answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Observation {
    query: DiskQuery,
    path: PathBuf,
    answer: u64,
}

/// The file system, and all that has been seen of it.
#[derive(Debug, Default)]
pub(super) struct Disk {
    seen: Mutex<HashSet<Observation>>,
}

impl Disk {
    pub(super) fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.record(DiskQuery::Content, path, fs::read(path))
    }

    /// Returns the type of a file, following symlinks.
    pub(super) fn kind(&self, path: &Path) -> io::Result<Kind> {
        self.record(DiskQuery::Kind, path, fs::metadata(path).map(|file| file.file_type().into()))
    }

    pub(super) fn is_file(&self, path: &Path) -> bool {
        self.kind(path).is_ok_and(|kind| kind == Kind::File)
    }

    /// Lists the entries of a directory that may hold Rust. A chart that is saved there changes nothing.
    pub(super) fn entries(&self, dir: &Path) -> io::Result<Vec<(OsString, Kind)>> {
        self.record(DiskQuery::Entries, dir, list(dir))
    }

    /// Returns the canonical path, or else the path itself.
    pub(super) fn real_path(&self, path: &Path) -> PathBuf {
        let real = self.record(DiskQuery::RealPath, path, fs::canonicalize(path));
        real.unwrap_or_else(|_| path.to_owned())
    }

    /// Returns what has been seen so far. A file that changed meanwhile has several observations.
    pub(super) fn observations(&self) -> Vec<Observation> {
        lock(&self.seen).iter().cloned().collect()
    }

    fn record<T: Hash>(
        &self,
        query: DiskQuery,
        path: &Path,
        result: io::Result<T>,
    ) -> io::Result<T> {
        let answer = fingerprint(result.as_ref().map_err(io::Error::to_string));
        lock(&self.seen).insert(Observation { query, path: path.to_owned(), answer });
        result
    }
}

impl Observation {
    /// Whether the file system still gives the same answer.
    pub(super) fn holds(&self) -> bool {
        let disk = Disk::default();
        match self.query {
            DiskQuery::Content => drop(disk.read(&self.path)),
            DiskQuery::Kind => drop(disk.kind(&self.path)),
            DiskQuery::Entries => drop(disk.entries(&self.path)),
            DiskQuery::RealPath => drop(disk.real_path(&self.path)),
        }
        lock(&disk.seen).contains(self)
    }
}

fn list(dir: &Path) -> io::Result<Vec<(OsString, Kind)>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let (name, kind) = (entry.file_name(), Kind::from(entry.file_type()?));
        if kind != Kind::File || name.to_string_lossy().ends_with(".rs") {
            entries.push((name, kind));
        }
    }

    entries.sort_by(|one, other| one.0.cmp(&other.0));
    Ok(entries)
}

/// Returns a hash that is the same in every run of one build.
pub(super) fn fingerprint(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
