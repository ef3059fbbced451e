//! Output files and rotation. The active file ends in `.part` and is renamed when complete. Rotated
//! files are numbered, so names are never reused; without rotation, an earlier recorder's file is
//! appended to.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftlens_formats::internal::export::{RotatingFiles, is_taken};

use super::ReceiverError;
use super::existing_file::{self, Content};
use super::retention::Retention;

/// Output path and rotation policy.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) path: PathBuf,
    pub(super) rotate_bytes: Option<u64>,
    pub(super) rotate_after: Option<Duration>,
    /// Number of completed files to retain; the oldest are deleted.
    pub(super) most_files: Option<usize>,
    pub(super) is_synced: bool,
}

impl Plan {
    fn rotates(&self) -> bool {
        self.rotate_bytes.is_some() || self.rotate_after.is_some()
    }

    fn part_path(&self) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(".part");
        PathBuf::from(name)
    }

    /// Splits the file name into stem and extension at the first non-leading dot.
    fn split_name(&self) -> (String, String) {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let dot = name.char_indices().skip(1).find(|(_, letter)| *letter == '.');
        let at = dot.map_or(name.len(), |(index, _)| index);
        (name[..at].to_owned(), name[at..].to_owned())
    }

    fn numbered(&self, number: u64) -> PathBuf {
        let (stem, ending) = self.split_name();
        self.path.with_file_name(format!("{stem}-{number:06}{ending}"))
    }

    /// Returns the limit on the rotated files, if there is one.
    fn retention(&self) -> Option<Retention> {
        let max_files = self.most_files.filter(|_| self.rotates())?;

        let mut manifest = OsString::from(".");
        manifest.push(self.path.file_name()?);
        manifest.push(".rotated");
        Some(Retention { manifest: self.path.with_file_name(manifest), max_files })
    }

    fn directory(&self) -> &Path {
        match self.path.parent() {
            Some(directory) if !directory.as_os_str().is_empty() => directory,
            _ => Path::new("."),
        }
    }

    /// Sequence numbers of the existing completed files, oldest first.
    fn existing_numbers(&self) -> io::Result<Vec<u64>> {
        let (stem, ending) = self.split_name();
        let number_of = |name: OsString| -> Option<u64> {
            let name = name.into_string().ok()?;
            let digits = name.strip_prefix(&stem)?.strip_prefix('-')?.strip_suffix(&ending)?;
            let number = digits.parse().ok()?;
            // Ignore names that are similar but not ours.
            (self.numbered(number).file_name()?.to_str()? == name).then_some(number)
        };
        let mut numbers = Vec::new();
        for entry in fs::read_dir(self.directory())? {
            numbers.extend(number_of(entry?.file_name()));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }
}

/// The active file and the list of completed files.
#[derive(Debug)]
pub(super) struct Files {
    plan: Plan,
    /// `None` if creating the new file failed after a rotation.
    part: Option<FilePart>,
    rotated: RotatingFiles,
    retention: Option<Retention>,
    pub(super) completed: Vec<PathBuf>,
    /// Size of the earlier recorder's file in bytes, if it is being appended to.
    pub(super) continued_bytes: Option<u64>,
}

#[derive(Debug)]
struct FilePart {
    file: File,
    /// Length of the complete lines, in bytes; a failed write may follow them.
    bytes: u64,
    first_write: Option<Instant>,
}

impl Files {
    /// Creates the first file, or opens that of an earlier recorder.
    pub(super) fn open(plan: Plan) -> Result<Self, ReceiverError> {
        let fault = |source| ReceiverError::Output { path: plan.path.clone(), source };
        if plan.path.file_name().is_none() {
            return Err(fault(io::Error::new(io::ErrorKind::InvalidInput, "it names no file")));
        }
        let numbers = plan.existing_numbers().map_err(fault)?;
        let (retention, names) = (plan.retention(), plan.clone());
        let mut rotated = RotatingFiles::new(move |number| names.numbered(number));
        rotated.next_number = numbers.last().map_or(1, |last| last.checked_add(1).unwrap_or(1));
        rotated.segments = retention.as_ref().map(Retention::load).unwrap_or_default();
        // Numbers restart once a user has removed the files.
        rotated.segments.retain(|segment| numbers.contains(&segment.number));

        let completed = Vec::new();
        let mut files =
            Files { plan, part: None, rotated, retention, completed, continued_bytes: None };
        if !files.plan.rotates() && is_taken(&files.plan.path) {
            files.reopen()?;
            return Ok(files);
        }
        match files.new_part() {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                files.take_over()?;
                if files.part.is_some() { Ok(()) } else { files.new_part() }
            }
            outcome => outcome,
        }
        .map_err(|source| ReceiverError::Output { path: files.plan.part_path(), source })?;
        Ok(files)
    }

    fn new_part(&mut self) -> io::Result<()> {
        let path = self.plan.part_path();
        let file = OpenOptions::new().append(true).create_new(true).open(path)?;
        // The lock shows other recorders that this one is running.
        file.try_lock()?;
        self.part = Some(FilePart { file, bytes: 0, first_write: None });
        Ok(())
    }

    /// Recovers a killed recorder's file, dropping a truncated last line. With rotation the file is
    /// finalized; otherwise it is appended to.
    fn take_over(&mut self) -> Result<(), ReceiverError> {
        let path = self.plan.part_path();
        let fault = |source| ReceiverError::Output { path: path.clone(), source };
        let mut file = open_locked(&path)?;
        match existing_file::inspect(&mut file).map_err(fault)? {
            Content::Lines => {}
            Content::Unterminated => file.write_all(b"\n").map_err(fault)?,
            // That request was never acknowledged, so its client sends it again.
            Content::CutAt(offset) => file.set_len(offset).map_err(fault)?,
            Content::Foreign => return Err(ReceiverError::OutputLeft(path)),
        }

        let bytes = file.metadata().map_err(fault)?.len();
        self.part = Some(FilePart { file, bytes, first_write: None });
        if self.plan.rotates() {
            return self.complete().map_err(fault);
        }
        self.continued_bytes = Some(bytes);
        Ok(())
    }

    /// Reopens an earlier recorder's completed file, renaming it to `.part` until shutdown.
    fn reopen(&mut self) -> Result<(), ReceiverError> {
        let (path, part) = (self.plan.path.clone(), self.plan.part_path());
        let fault = |source| ReceiverError::Output { path: path.clone(), source };
        if part.exists() {
            // Another recorder is running or was killed, and it is ambiguous which file to
            // continue.
            drop(open_locked(&part)?);
            return Err(ReceiverError::OutputExists(path));
        }
        // Never rename a device or a pipe.
        if !fs::metadata(&path).map_err(fault)?.is_file() {
            return Err(ReceiverError::OutputExists(path));
        }
        let mut file = open_locked(&path)?;

        // A recorder completes only files of whole lines, so any other is not ours to change.
        if existing_file::inspect(&mut file).map_err(fault)? != Content::Lines {
            return Err(ReceiverError::OutputExists(path));
        }

        let bytes = file.metadata().map_err(fault)?.len();
        fs::rename(&path, &part).map_err(fault)?;
        self.part = Some(FilePart { file, bytes, first_write: None });
        self.continued_bytes = Some(bytes);
        Ok(())
    }

    /// Whether the active file is still at its path. If it was moved or deleted, further writes
    /// would be lost.
    fn is_in_place(&self) -> bool {
        let Some(part) = &self.part else { return false };
        is_at(&part.file, &self.plan.part_path())
    }

    /// Whether `more` bytes would reach the rotation size.
    pub(super) fn is_full_with(&self, more: usize) -> bool {
        let bytes = self.part.as_ref().map_or(0, |part| part.bytes) + more as u64;
        self.plan.rotate_bytes.is_some_and(|limit| bytes >= limit)
    }

    /// Time until age-based rotation is due.
    pub(super) fn due_in(&self) -> Option<Duration> {
        let first_write = self.part.as_ref()?.first_write?;
        Some(self.plan.rotate_after?.saturating_sub(first_write.elapsed()))
    }

    /// Appends all of the lines, or none. Recreates a missing file and reports that in the result.
    pub(super) fn append(&mut self, lines: &[u8]) -> io::Result<Appended> {
        let mut appended = Appended::ToFile;
        if !self.is_in_place() {
            if self.part.take().is_some() {
                appended = Appended::ToNewFile;
            }
            self.new_part()?;
        }
        match self.write(lines) {
            // The system's file size limit, not a full disk.
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge && self.plan.rotates() => {
                self.complete()?;
                self.new_part()?;
                self.write(lines)?;
            }
            outcome => outcome?,
        }
        Ok(appended)
    }

    fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        let Some(part) = &mut self.part else { return Ok(()) };
        let mut outcome = part.file.write_all(lines);
        if self.plan.is_synced {
            outcome = outcome.and_then(|()| part.file.sync_data());
        }
        match outcome {
            Ok(()) => {
                part.bytes += lines.len() as u64;
                part.first_write.get_or_insert_with(Instant::now);
                Ok(())
            }
            Err(error) => {
                // A full disk can cause a partial write; truncate it so that the next line is
                // intact.
                part.file.set_len(part.bytes)?;
                Err(error)
            }
        }
    }

    /// Rotates the file if it has reached its size or age limit.
    pub(super) fn rotate_if_due(&mut self) -> io::Result<()> {
        if self.is_full_with(0) || self.due_in().is_some_and(|left| left.is_zero()) {
            let completed = self.complete();
            if let (Err(_), Some(part)) = (&completed, &mut self.part) {
                // Retry after another full rotation interval.
                part.first_write = Some(Instant::now());
            }
            completed?;
            self.new_part()?;
        }
        Ok(())
    }

    /// Finalizes the last file.
    pub(super) fn finish(&mut self) -> Result<(), ReceiverError> {
        if !self.plan.rotates() && is_taken(&self.plan.path) {
            return Err(ReceiverError::OutputExists(self.plan.path.clone()));
        }
        self.complete()
            .map_err(|source| ReceiverError::Output { path: self.plan.part_path(), source })
    }

    fn complete(&mut self) -> io::Result<()> {
        let Some(part) = &self.part else { return Ok(()) };
        let (from, bytes) = (self.plan.part_path(), part.bytes);
        if bytes == 0 && self.plan.rotates() {
            // Whatever has taken the place of the empty file is not ours.
            let removal = if self.is_in_place() { fs::remove_file(from) } else { Ok(()) };
            self.part = None;
            return removal;
        }
        part.file.sync_all()?;

        let to = if self.plan.rotates() {
            self.rotated.add(&from, 0)?
        } else {
            fs::rename(from, &self.plan.path)?;
            self.plan.path.clone()
        };
        self.part = None;
        self.completed.push(to);
        // Fsync the directory so that the rename survives a power failure; not all systems support
        // it.
        let _ = File::open(self.plan.directory()).and_then(|directory| directory.sync_all());

        let Some(retention) = &self.retention else { return Ok(()) };
        let result = retention.apply(&mut self.rotated);
        self.completed.retain(|path| path.exists());
        result
    }
}

/// The file that an append went to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appended {
    ToFile,
    /// A new file, because the active one was moved or deleted.
    ToNewFile,
}

/// Whether an open file is the one at this path.
pub fn is_at(file: &File, path: &Path) -> bool {
    let existing = fs::metadata(path);
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt as _;
        let id = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        existing.ok().map(id) == file.metadata().ok().map(id)
    }
    #[cfg(not(unix))]
    {
        let _ = file;
        existing.is_ok()
    }
}

/// Opens and locks a file, failing if another recorder holds it.
fn open_locked(path: &Path) -> Result<File, ReceiverError> {
    let fault = |source| ReceiverError::Output { path: path.to_owned(), source };
    let file = OpenOptions::new().read(true).append(true).open(path).map_err(fault)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(ReceiverError::OutputInUse(path.to_owned())),
        Err(TryLockError::Error(source)) => Err(fault(source)),
    }
}
