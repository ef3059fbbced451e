//! On-disk FIFO queue of export requests, in numbered segment files. It supports one writer and one
//! reader, survives a process kill, and deletes consumed segments.
//!
//! `record.rs` defines the record format, and `recover.rs` does crash recovery. The file `position`
//! is the checkpoint; if it is missing or corrupt, requests are replayed rather than lost.

mod record;
mod recover;
mod version;

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Add;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftlens_net::internal::receiver::{Request, is_at};
use tokio::sync::Notify;

use record::{HEADER_BYTES, Header};

pub(crate) use record::disk_bytes;

/// Maximum size at which a new segment is started, in bytes. Space is freed by whole segments, so
/// a small queue uses an eighth of its limit instead.
const MAX_SEGMENT_BYTES: u64 = 16 << 20;
/// A fully consumed last segment is deleted from this size on, in bytes. Deleting smaller ones
/// would cost a file creation per request.
const RECLAIM_BYTES: u64 = 1 << 20;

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

impl Add for Backlog {
    type Output = Backlog;

    fn add(self, other: Backlog) -> Backlog {
        Backlog { bytes: self.bytes + other.bytes, spans: self.spans + other.spans }
    }
}

/// Queue state shared by the writer and the reader.
#[derive(Debug)]
pub(crate) struct Queue {
    directory: PathBuf,
    segment_bytes: u64,
    /// Locked before `state`.
    writer: Mutex<Writer>,
    state: Mutex<State>,
    added: Notify,
    /// Lock file that excludes other processes.
    lock: Mutex<File>,
}

#[derive(Debug, Default)]
struct Writer {
    /// The last segment, opened on first use.
    file: Option<File>,
    /// Reusable write buffer.
    buffer: Vec<u8>,
}

#[derive(Debug)]
struct State {
    /// The checkpoint: everything before it is consumed.
    first: Position,
    /// Position after the last record.
    end: Position,
    backlog: Backlog,
    /// Size of each segment file by number, including consumed records.
    segments: BTreeMap<u64, u64>,
    /// The sum of `segments`.
    file_bytes: u64,
    /// Bytes lost to corruption.
    damaged_bytes: u64,
    position: File,
}

/// Failure to open a queue.
#[derive(Debug)]
pub(crate) enum OpenError {
    InUse,
    /// The queue has this unknown format version.
    Format(String),
    Disk(io::Error),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        OpenError::Disk(error)
    }
}

/// Locks a directory for this process; `None` if another process holds the lock.
fn lock(directory: &Path) -> io::Result<Option<File>> {
    let file = open_append(&directory.join("lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn open_append(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).open(path)
}

fn file_path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("{number:08}.queue"))
}

impl Queue {
    /// Opens the queue in a directory, recovering any records of an earlier process.
    pub(crate) fn open(directory: &Path, max_bytes: u64) -> Result<Arc<Queue>, OpenError> {
        fs::create_dir_all(directory)?;
        recover::check_ownership(directory)?;
        let Some(lock) = lock(directory)? else { return Err(OpenError::InUse) };
        version::check(directory)?;
        let recover::Recovered { first, end, backlog, segments } = recover::recover(directory)?;
        let mut position = recover::open_position(directory)?;
        // Allocates the file while there is space. On a full disk the queue must open regardless.
        let _ = recover::write_position(&mut position, first);
        let file_bytes = segments.values().sum();
        let state = State { first, end, backlog, segments, file_bytes, damaged_bytes: 0, position };
        Ok(Arc::new(Queue {
            directory: directory.to_owned(),
            segment_bytes: (max_bytes / 8).clamp(1, MAX_SEGMENT_BYTES),
            writer: Mutex::default(),
            state: Mutex::new(state),
            added: Notify::new(),
            lock: Mutex::new(lock),
        }))
    }

    /// Recreates and relocks a deleted directory, unless another process got there first.
    fn recreate_directory(&self) -> io::Result<()> {
        fs::create_dir_all(&self.directory)?;
        let mut known = self.lock.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_at(&known, &self.directory.join("lock")) {
            let taken = || io::Error::other("another recorder has locked the queue directory");
            *known = lock(&self.directory)?.ok_or_else(taken)?;
            self.state().position = recover::open_position(&self.directory)?;
            let _ = version::check(&self.directory);
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn backlog(&self) -> Backlog {
        self.state().backlog
    }

    /// Total size of the segment files, in bytes.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.state().file_bytes
    }

    /// Bytes lost to disk corruption or external modification.
    pub(crate) fn damaged_bytes(&self) -> u64 {
        self.state().damaged_bytes
    }

    /// Creates a reader at the first unconsumed request.
    pub(crate) fn reader(self: &Arc<Self>) -> QueueReader {
        QueueReader { queue: Arc::clone(self), at: self.state().first, file: None }
    }

    /// Advances the checkpoint to `position`, subtracts `consumed` from the backlog, and deletes
    /// consumed segments.
    pub(crate) fn commit(&self, position: Position, consumed: Backlog) -> io::Result<()> {
        let mut state = self.state();
        state.backlog.bytes = state.backlog.bytes.saturating_sub(consumed.bytes);
        state.backlog.spans = state.backlog.spans.saturating_sub(consumed.spans);
        let is_drained = position == state.end;
        if is_drained {
            // The backlog may have included corrupt bytes.
            state.backlog = Backlog::default();
        }
        let saved = self.save_checkpoint(state, position);
        if is_drained && position.byte >= RECLAIM_BYTES.min(self.segment_bytes) {
            self.reclaim()?;
        }
        saved
    }

    /// Deletes the last segment if all of it is consumed.
    pub(crate) fn reclaim(&self) -> io::Result<()> {
        let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.state();
        if state.first != state.end || state.end.byte == 0 {
            return Ok(());
        }
        // The reader may still have the file open, so deleting it would not free its space.
        let truncated = writer.file.take().map_or(Ok(()), |file| file.set_len(0));
        let next = Position { file: state.end.file + 1, byte: 0 };
        state.end = next;
        self.save_checkpoint(state, next).and(truncated)
    }

    /// Segments are deleted even if the checkpoint cannot be written, because that frees space.
    fn save_checkpoint(&self, mut state: MutexGuard<'_, State>, at: Position) -> io::Result<()> {
        state.first = at;
        let mut result = recover::write_position(&mut state.position, at);
        while let Some(oldest) = state.segments.first_entry().filter(|entry| *entry.key() < at.file)
        {
            let (number, bytes) = oldest.remove_entry();
            state.file_bytes -= bytes;
            match fs::remove_file(file_path(&self.directory, number)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => result = Err(error),
                _ => {}
            }
        }
        result
    }

    /// Appends all of the requests, or none.
    pub(crate) fn append(&self, requests: &[Request], is_synced: bool) -> io::Result<()> {
        let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        let Writer { file, buffer } = &mut *writer;
        let mut end = self.state().end;
        // Data written to a deleted file would never be read.
        let is_usable = |file: &File| is_at(file, &file_path(&self.directory, end.file));
        let reused = file.take().filter(|file| end.byte < self.segment_bytes && is_usable(file));
        let segment = match reused {
            Some(segment) => file.insert(segment),
            None => {
                self.recreate_directory()?;
                if end.byte > 0 {
                    end = Position { file: end.file + 1, byte: 0 };
                    self.state().end = end;
                }
                let segment = open_append(&file_path(&self.directory, end.file))?;
                segment.set_len(0)?;
                if is_synced && cfg!(unix) {
                    File::open(&self.directory)?.sync_all()?;
                }
                file.insert(segment)
            }
        };
        buffer.clear();
        requests.iter().for_each(|request| record::write(request, buffer));
        let mut result = segment.write_all(buffer);
        if is_synced {
            result = result.and_then(|()| segment.sync_data());
        }
        let spans = requests.iter().map(|request| u64::from(request.spans)).sum();
        let added = Backlog { bytes: buffer.len() as u64, spans };
        buffer.shrink_to(1 << 20);
        if let Err(error) = result {
            // A full disk can cause a partial write, which would corrupt the next record.
            if segment.set_len(end.byte).is_err() {
                *file = None;
            }
            return Err(error);
        }
        end.byte += added.bytes;
        let mut state = self.state();
        state.end = end;
        *state.segments.entry(end.file).or_default() += added.bytes;
        state.file_bytes += added.bytes;
        state.backlog = state.backlog + added;
        drop(state);
        self.added.notify_waiters();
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
pub(crate) struct Entry {
    pub(crate) request: Request,
    pub(crate) end: Position,
    /// Its size in the queue, even if the request was modified since.
    pub(crate) size: Backlog,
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

    /// Moves the checkpoint past corrupt data and empty segments that the reader has skipped. Every
    /// request read so far must have been committed.
    pub(crate) fn commit_skipped(&self) -> io::Result<()> {
        let is_ahead = self.at > self.queue.state().first;
        if is_ahead { self.queue.commit(self.at, Backlog::default()) } else { Ok(()) }
    }

    /// Returns the next request, or `None` at the end. Corruption skips the rest of the segment.
    pub(crate) fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        loop {
            let state = self.queue.state();
            // The checkpoint moves ahead of the reader when the last segment is reclaimed.
            self.at = self.at.max(state.first);
            let end = state.end;
            drop(state);
            if self.file.as_ref().is_some_and(|open| open.number != self.at.file) {
                self.file = None;
            }
            if self.at == end {
                return Ok(None);
            }
            let limit = if self.at.file == end.file { Some(end.byte) } else { None };
            match self.read(limit) {
                Ok(Some(request)) => {
                    let size =
                        Backlog { bytes: disk_bytes(&request), spans: u64::from(request.spans) };
                    self.at.byte += size.bytes;
                    return Ok(Some(Entry { request, end: self.at, size }));
                }
                Ok(None) => self.at = Position { file: self.at.file + 1, byte: 0 },
                Err(error) if is_damage(&error) => {
                    let next = Position { file: self.at.file + 1, byte: 0 };
                    let mut state = self.queue.state();
                    let length = state.segments.get(&self.at.file).copied();
                    let length = limit.or(length).unwrap_or_default();
                    state.damaged_bytes += length.saturating_sub(self.at.byte);
                    self.at = next.min(end);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads the record at the current position; `None` at the end of the segment.
    fn read(&mut self, limit: Option<u64>) -> io::Result<Option<Request>> {
        let damaged = || io::Error::from(io::ErrorKind::InvalidData);
        if self.file.is_none() {
            let file = File::open(file_path(&self.queue.directory, self.at.file))?;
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
