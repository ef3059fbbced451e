//! On-disk FIFO queue of export requests, in numbered segment files. It supports several readers,
//! survives a process kill, and deletes consumed segments.
//!
//! `record.rs` defines the record format, and `recover.rs` does crash recovery. The file `position`
//! is the checkpoint; if it is missing or corrupt, requests are replayed rather than lost.

mod record;
mod recover;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::receiver::files::is_at;
use crate::receiver::onward::{Request, SinkError};
use record::{HEADER_BYTES, Header, disk_bytes};

/// Segment size at which a new file is started, in bytes.
const SEGMENT_BYTES: u64 = 16 << 20;

/// A queue position: segment number and byte offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Position {
    file: u64,
    byte: u64,
}

/// Size of a backlog, in bytes and spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct Backlog {
    pub(crate) bytes: u64,
    pub(crate) spans: u64,
}

/// Queue state shared by the writer and the readers.
#[derive(Debug)]
pub(crate) struct Queue {
    folder: PathBuf,
    state: Mutex<State>,
    added: Notify,
    /// Lock file that excludes other processes.
    lock: Mutex<File>,
}

#[derive(Debug)]
struct State {
    /// The checkpoint: everything before it is consumed.
    first: Position,
    /// Position after the last record.
    end: Position,
    waiting: Backlog,
    /// Bytes lost to corruption.
    damaged_bytes: u64,
    position: File,
}

/// Failure to open a queue.
#[derive(Debug)]
pub(crate) enum OpenError {
    InUse,
    Disk(io::Error),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        OpenError::Disk(error)
    }
}

/// Locks a directory for this process; `None` if another process holds the lock.
fn lock(folder: &Path) -> io::Result<Option<File>> {
    let file = open_end(&folder.join("lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn open_end(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).open(path)
}

fn file_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:08}.queue"))
}

impl Queue {
    /// Opens the queue in a directory, recovering any records of an earlier process.
    pub(crate) fn open(
        folder: &Path,
        most_bytes: u64,
    ) -> Result<(Arc<Queue>, Appender), OpenError> {
        fs::create_dir_all(folder)?;
        let Some(lock) = lock(folder)? else { return Err(OpenError::InUse) };
        let found = recover::recover(folder)?;
        let file = open_end(&file_path(folder, found.end.file))?;
        file.set_len(found.end.byte)?;
        let state = State {
            first: found.first,
            end: found.end,
            waiting: found.waiting,
            damaged_bytes: 0,
            position: recover::open_position(folder)?,
        };
        let queue = Arc::new(Queue {
            folder: folder.to_owned(),
            state: Mutex::new(state),
            added: Notify::new(),
            lock: Mutex::new(lock),
        });
        let appender = Appender { queue: Arc::clone(&queue), file, most_bytes, bytes: Vec::new() };
        Ok((queue, appender))
    }

    /// Recreates and relocks a deleted directory, unless another process got there first.
    fn recreate_directory(&self) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let mut known = self.lock.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_at(&known, &self.folder.join("lock")) {
            let taken = || io::Error::other("another recorder has taken its folder");
            *known = lock(&self.folder)?.ok_or_else(taken)?;
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn waiting(&self) -> Backlog {
        self.state().waiting
    }

    /// Bytes lost to disk corruption or external modification.
    pub(crate) fn damaged_bytes(&self) -> u64 {
        self.state().damaged_bytes
    }

    /// Creates a reader at the first unconsumed request.
    pub(crate) fn reader(self: &Arc<Self>) -> QueueReader {
        QueueReader { queue: Arc::clone(self), at: self.state().first, file: None }
    }

    /// Advances the checkpoint to `place` and subtracts `done` from the backlog. Earlier records
    /// are not read again.
    pub(crate) fn done(&self, place: Position, done: Backlog) -> io::Result<()> {
        let mut state = self.state();
        let before = std::mem::replace(&mut state.first, place);
        state.waiting.bytes = state.waiting.bytes.saturating_sub(done.bytes);
        state.waiting.spans = state.waiting.spans.saturating_sub(done.spans);
        if place == state.end {
            // The backlog may have included corrupt bytes.
            state.waiting = Backlog::default();
        }
        recover::write_position(&mut state.position, place)?;
        drop(state);
        for number in before.file..place.file {
            match fs::remove_file(file_path(&self.folder, number)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}

/// Write side of the queue.
#[derive(Debug)]
pub(crate) struct Appender {
    queue: Arc<Queue>,
    file: File,
    most_bytes: u64,
    /// Reusable write buffer.
    bytes: Vec<u8>,
}

impl Appender {
    /// Whether `bytes` more fit within the size limit.
    pub(crate) fn has_capacity(&self, bytes: u64) -> bool {
        self.queue.waiting().bytes.saturating_add(bytes) <= self.most_bytes
    }

    /// Appends all of the requests, or none.
    pub(crate) fn add(&mut self, requests: &[Request], is_synced: bool) -> Result<(), SinkError> {
        let added = Backlog {
            bytes: requests.iter().map(disk_bytes).sum(),
            spans: requests.iter().map(|request| u64::from(request.spans)).sum(),
        };
        if !self.has_capacity(added.bytes) {
            return Err(SinkError::Full);
        }
        let mut end = self.queue.state().end;
        // Data written to a deleted file would never be read.
        let is_gone = !is_at(&self.file, &file_path(&self.queue.folder, end.file));
        if end.byte >= SEGMENT_BYTES || is_gone {
            let next = Position { file: end.file + 1, byte: 0 };
            if is_gone {
                self.queue.recreate_directory().map_err(SinkError::Disk)?;
            }
            let path = file_path(&self.queue.folder, next.file);
            self.file = open_end(&path).map_err(SinkError::Disk)?;
            self.file.set_len(0).map_err(SinkError::Disk)?;
            end = next;
        }
        self.bytes.clear();
        requests.iter().for_each(|request| record::write(request, &mut self.bytes));
        let mut outcome = self.file.write_all(&self.bytes);
        if is_synced {
            outcome = outcome.and_then(|()| self.file.sync_data());
        }
        self.bytes.shrink_to(1 << 20);
        if let Err(error) = outcome {
            // A full disk can cause a partial write; truncate it so that the next record is
            // readable.
            self.file.set_len(end.byte).map_err(SinkError::Disk)?;
            return Err(SinkError::Disk(error));
        }
        let mut state = self.queue.state();
        state.end = Position { byte: end.byte + added.bytes, ..end };
        state.waiting.bytes += added.bytes;
        state.waiting.spans += added.spans;
        drop(state);
        self.queue.added.notify_waiters();
        Ok(())
    }
}

/// Sequential queue reader. Records stay on disk until the checkpoint passes them.
#[derive(Debug)]
pub(crate) struct QueueReader {
    queue: Arc<Queue>,
    at: Position,
    file: Option<OpenFile>,
}

#[derive(Debug)]
struct OpenFile {
    number: u64,
    file: File,
    /// Current file offset.
    byte: u64,
}

/// A request read from the queue, and the position after it.
#[derive(Debug)]
pub(crate) struct Taken {
    pub(crate) request: Request,
    pub(crate) behind: Position,
    /// Its size in the queue, even if the request was modified since.
    pub(crate) waiting: Backlog,
}

impl QueueReader {
    /// Waits until there is something to read.
    pub(crate) async fn ready(&self) {
        loop {
            let added = self.queue.added.notified();
            if self.at != self.queue.state().end {
                return;
            }
            added.await;
        }
    }

    /// Rewinds to `place`.
    pub(crate) fn return_to(&mut self, place: Position) {
        self.at = place;
    }

    pub(crate) fn place(&self) -> Position {
        self.at
    }

    /// Returns the next request, or `None` at the end. Corruption skips the rest of the segment.
    pub(crate) fn take(&mut self) -> io::Result<Option<Taken>> {
        loop {
            let end = self.queue.state().end;
            if self.at == end {
                return Ok(None);
            }
            let limit = if self.at.file == end.file { Some(end.byte) } else { None };
            match self.read(limit) {
                Ok(Some(request)) => {
                    let waiting =
                        Backlog { bytes: disk_bytes(&request), spans: u64::from(request.spans) };
                    self.at.byte += waiting.bytes;
                    return Ok(Some(Taken { request, behind: self.at, waiting }));
                }
                Ok(None) => self.at = Position { file: self.at.file + 1, byte: 0 },
                Err(error) if is_damage(&error) => {
                    let next = Position { file: self.at.file + 1, byte: 0 };
                    let length = fs::metadata(file_path(&self.queue.folder, self.at.file));
                    let length = length.map_or(self.at.byte, |metadata| metadata.len());
                    self.queue.state().damaged_bytes += length.saturating_sub(self.at.byte);
                    self.at = next.min(end);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads the record at the current position; `None` at the end of the segment.
    fn read(&mut self, limit: Option<u64>) -> io::Result<Option<Request>> {
        let damaged = || io::Error::from(io::ErrorKind::InvalidData);
        if self.file.as_ref().is_none_or(|open| open.number != self.at.file) {
            let file = File::open(file_path(&self.queue.folder, self.at.file))?;
            self.file = Some(OpenFile { number: self.at.file, file, byte: 0 });
        }
        let Some(open) = &mut self.file else { return Err(damaged()) };
        if open.byte != self.at.byte {
            open.file.seek(SeekFrom::Start(self.at.byte))?;
            open.byte = self.at.byte;
        }
        let length = match limit {
            Some(limit) => limit,
            None => open.file.metadata()?.len(),
        };
        if self.at.byte == length {
            return Ok(None);
        }
        let mut head = [0; HEADER_BYTES];
        // The file offset is unknown until both reads succeed.
        open.byte = u64::MAX;
        open.file.read_exact(&mut head)?;
        let head = Header::read(&head);
        if self.at.byte + head.disk_bytes() > length {
            return Err(damaged());
        }
        let mut body = vec![0; head.body_bytes as usize];
        open.file.read_exact(&mut body)?;
        open.byte = self.at.byte + head.disk_bytes();
        head.with(body).map(Some).ok_or_else(damaged)
    }
}

fn is_damage(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
    matches!(error.kind(), InvalidData | NotFound | UnexpectedEof)
}

#[cfg(test)]
mod tests;
