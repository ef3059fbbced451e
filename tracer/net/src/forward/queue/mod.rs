//! What waits to be forwarded, on disk: requests in numbered files, added at the end and read from the
//! front, by several readers if need be. It outlives a kill, and what is done with is removed.
//!
//! `record.rs` is how a request lies there, `recover.rs` finds what an earlier process left. The file
//! `position` says up to where all is done; without it, or if it is damaged, requests are read again
//! rather than lost.

mod record;
mod recover;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::receiver::files::is_at;
use crate::receiver::onward::{OnwardError, Request};
use record::{HEAD_BYTES, Head, disk_bytes};

/// A new file begins when one has so many bytes.
const FILE_BYTES: u64 = 16 << 20;

/// A place in the queue: a file, and a byte in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Place {
    file: u64,
    byte: u64,
}

/// What waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct Waiting {
    pub(crate) bytes: u64,
    pub(crate) spans: u64,
}

/// The queue, as its writer and its readers know it.
#[derive(Debug)]
pub(crate) struct Queue {
    folder: PathBuf,
    state: Mutex<State>,
    added: Notify,
    /// Tells other processes that the queue is in use.
    lock: Mutex<File>,
}

#[derive(Debug)]
struct State {
    /// All before it is done.
    first: Place,
    /// Behind the last request.
    end: Place,
    waiting: Waiting,
    /// Bytes that could not be read any more.
    damaged_bytes: u64,
    position: File,
}

/// Why a queue cannot be opened.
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

/// Locks a folder for this process; none if another one uses it.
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
    /// Opens the queue in a folder, with what an earlier process left there.
    pub(crate) fn open(folder: &Path, most_bytes: u64) -> Result<(Arc<Queue>, Adder), OpenError> {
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
        let adder = Adder { queue: Arc::clone(&queue), file, most_bytes, bytes: Vec::new() };
        Ok((queue, adder))
    }

    /// Makes a folder anew that was removed, unless another process has done so meanwhile.
    fn come_back(&self) -> io::Result<()> {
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

    pub(crate) fn waiting(&self) -> Waiting {
        self.state().waiting
    }

    /// How many bytes could not be read any more, since a disk or a person changed them.
    pub(crate) fn damaged_bytes(&self) -> u64 {
        self.state().damaged_bytes
    }

    /// A reader at the first request that is not done.
    pub(crate) fn reader(self: &Arc<Self>) -> QueueReader {
        QueueReader { queue: Arc::clone(self), at: self.state().first, file: None }
    }

    /// Notes that all before a place is done, of which so much was waiting; it is not read again.
    pub(crate) fn done(&self, place: Place, done: Waiting) -> io::Result<()> {
        let mut state = self.state();
        let before = std::mem::replace(&mut state.first, place);
        state.waiting.bytes = state.waiting.bytes.saturating_sub(done.bytes);
        state.waiting.spans = state.waiting.spans.saturating_sub(done.spans);
        if place == state.end {
            // Damage may have been counted as waiting.
            state.waiting = Waiting::default();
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

/// The end at which requests are added.
#[derive(Debug)]
pub(crate) struct Adder {
    queue: Arc<Queue>,
    file: File,
    most_bytes: u64,
    /// Room for what is written next.
    bytes: Vec<u8>,
}

impl Adder {
    /// Whether there is room for so much more.
    pub(crate) fn has_room(&self, bytes: u64) -> bool {
        self.queue.waiting().bytes.saturating_add(bytes) <= self.most_bytes
    }

    /// Adds all of the requests, or none.
    pub(crate) fn add(&mut self, requests: &[Request], is_synced: bool) -> Result<(), OnwardError> {
        let added = Waiting {
            bytes: requests.iter().map(disk_bytes).sum(),
            spans: requests.iter().map(|it| u64::from(it.spans)).sum(),
        };
        if !self.has_room(added.bytes) {
            return Err(OnwardError::Full);
        }
        let mut end = self.queue.state().end;
        // What is written to a file that somebody has removed would never be read.
        let is_gone = !is_at(&self.file, &file_path(&self.queue.folder, end.file));
        if end.byte >= FILE_BYTES || is_gone {
            let next = Place { file: end.file + 1, byte: 0 };
            if is_gone {
                self.queue.come_back().map_err(OnwardError::Disk)?;
            }
            let path = file_path(&self.queue.folder, next.file);
            self.file = open_end(&path).map_err(OnwardError::Disk)?;
            self.file.set_len(0).map_err(OnwardError::Disk)?;
            end = next;
        }
        self.bytes.clear();
        requests.iter().for_each(|it| record::write(it, &mut self.bytes));
        let mut outcome = self.file.write_all(&self.bytes);
        if is_synced {
            outcome = outcome.and_then(|()| self.file.sync_data());
        }
        self.bytes.shrink_to(1 << 20);
        if let Err(error) = outcome {
            // A full disk takes a part; the next request must not stand behind it.
            self.file.set_len(end.byte).map_err(OnwardError::Disk)?;
            return Err(OnwardError::Disk(error));
        }
        let mut state = self.queue.state();
        state.end = Place { byte: end.byte + added.bytes, ..end };
        state.waiting.bytes += added.bytes;
        state.waiting.spans += added.spans;
        drop(state);
        self.queue.added.notify_waiters();
        Ok(())
    }
}

/// One that reads what waits, from the front to the end; what it has read stays until it is done.
#[derive(Debug)]
pub(crate) struct QueueReader {
    queue: Arc<Queue>,
    at: Place,
    file: Option<OpenFile>,
}

#[derive(Debug)]
struct OpenFile {
    number: u64,
    file: File,
    /// Where the next read begins.
    byte: u64,
}

/// A request that was read, and the place behind it.
#[derive(Debug)]
pub(crate) struct Taken {
    pub(crate) request: Request,
    pub(crate) behind: Place,
    /// What it is on disk, also if the request was changed since.
    pub(crate) waiting: Waiting,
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

    /// Goes back to a place, so that what follows is read again.
    pub(crate) fn return_to(&mut self, place: Place) {
        self.at = place;
    }

    pub(crate) fn place(&self) -> Place {
        self.at
    }

    /// The next request; none at the end. What is damaged is passed over, up to the next file.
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
                        Waiting { bytes: disk_bytes(&request), spans: u64::from(request.spans) };
                    self.at.byte += waiting.bytes;
                    return Ok(Some(Taken { request, behind: self.at, waiting }));
                }
                Ok(None) => self.at = Place { file: self.at.file + 1, byte: 0 },
                Err(error) if is_damage(&error) => {
                    let next = Place { file: self.at.file + 1, byte: 0 };
                    let length = fs::metadata(file_path(&self.queue.folder, self.at.file));
                    let length = length.map_or(self.at.byte, |it| it.len());
                    self.queue.state().damaged_bytes += length.saturating_sub(self.at.byte);
                    self.at = next.min(end);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads the request at hand; none if its file ends before it.
    fn read(&mut self, limit: Option<u64>) -> io::Result<Option<Request>> {
        let damaged = || io::Error::from(io::ErrorKind::InvalidData);
        if self.file.as_ref().is_none_or(|it| it.number != self.at.file) {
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
        let mut head = [0; HEAD_BYTES];
        // Until both reads are through, the place in the file is not known.
        open.byte = u64::MAX;
        open.file.read_exact(&mut head)?;
        let head = Head::read(&head);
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
