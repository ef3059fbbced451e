//! Terminal progress indicators for operations that take longer than two seconds.

use std::io::{self, IsTerminal as _, Read, Write as _};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Delay before progress is first shown.
const INITIAL_DELAY: Duration = Duration::from_secs(2);
const REFRESH_INTERVAL: Duration = Duration::from_millis(200);

/// A progress line on stderr, cleared on drop.
pub(crate) struct Progress {
    name: String,
    /// Total size in bytes; 0 if unknown.
    total: u64,
    done: u64,
    started: Instant,
    shown: Option<Instant>,
    is_terminal: bool,
}

impl Progress {
    pub(crate) fn new(name: String, total: u64) -> Self {
        let is_terminal = io::stderr().is_terminal();
        Progress { name, total, done: 0, started: Instant::now(), shown: None, is_terminal }
    }

    /// Advances by `bytes`.
    fn add(&mut self, bytes: usize) {
        self.done += bytes as u64;
        let megabytes = self.done >> 20;
        match (100 * self.done).checked_div(self.total) {
            Some(share) => self.show(format_args!("{megabytes} MB ({}%)", share.min(100))),
            None => self.show(format_args!("{megabytes} MB")),
        }
    }

    /// Replaces the line, if it is time for that.
    pub(crate) fn show(&mut self, state: std::fmt::Arguments<'_>) {
        if !self.is_terminal || self.started.elapsed() < INITIAL_DELAY {
            return;
        }
        if self.shown.is_none_or(|shown| shown.elapsed() >= REFRESH_INTERVAL) {
            self.shown = Some(Instant::now());
            // Progress output is best-effort.
            let _ = write!(io::stderr(), "\r\x1b[Kraftlens: {}: {state}", self.name);
        }
    }

    /// Wraps `input` to show how much has been read.
    pub(crate) fn reading<R: Read>(self, input: R) -> ProgressReader<R> {
        ProgressReader { input, progress: self }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.shown.is_some() {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

/// A reader that reports its progress.
pub(crate) struct ProgressReader<R> {
    input: R,
    progress: Progress,
}

impl<R: Read> Read for ProgressReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.progress.add(bytes);
        Ok(bytes)
    }
}

/// Shows the activity and elapsed time for work of unknown length. The line is cleared on drop;
/// nothing else may write to stderr until then.
pub(crate) struct Spinner(Option<(Sender<()>, JoinHandle<()>)>);

impl Spinner {
    pub(crate) fn with(what: String) -> Self {
        if !io::stderr().is_terminal() {
            return Spinner(None);
        }
        let (end, ended) = mpsc::channel::<()>();
        let show = move || {
            let started = Instant::now();
            let mut wait = INITIAL_DELAY;
            while ended.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
                let seconds = started.elapsed().as_secs();
                let _ = write!(io::stderr(), "\r\x1b[Kraftlens: {what}, {seconds} s");
                wait = Duration::from_secs(1);
            }
            if started.elapsed() >= INITIAL_DELAY {
                let _ = write!(io::stderr(), "\r\x1b[K");
            }
        };
        // If the thread cannot be spawned, continue without the line.
        Spinner(thread::Builder::new().spawn(show).ok().map(|thread| (end, thread)))
    }
}

impl Drop for Spinner {
    fn drop(&mut self) {
        if let Some((end, thread)) = self.0.take() {
            drop(end);
            let _ = thread.join();
        }
    }
}
