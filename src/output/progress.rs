//! One progress line on the terminal, for a command that takes longer than two seconds.
//!
//! A thread redraws the line, so every phase has one. Other output removes it first.

use std::io::{self, IsTerminal as _, Read, Write as _};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use raftlens_analysis::internal::show::terminal;

use crate::output::input_names::short_name;

/// Delay before progress is first shown.
const INITIAL_DELAY: Duration = Duration::from_secs(2);
const REFRESH_INTERVAL: Duration = Duration::from_millis(200);
/// Returns to the start of the line, and erases it.
const ERASE: &str = "\r\x1b[K";
/// Maximum length of an activity in characters, so that the line does not wrap at 80 columns.
const MAX_ACTIVITY: usize = 60;

static LINE: Mutex<Line> =
    Mutex::new(Line { sent: None, activity: None, is_enabled: false, is_shown: false });

/// The progress line. It is not redrawn while it is locked.
pub(crate) struct Line {
    /// The progress of a send, once it has begun. It precedes the activity.
    sent: Option<String>,
    /// What is being read or fetched, if anything.
    activity: Option<String>,
    is_enabled: bool,
    is_shown: bool,
}

fn line() -> MutexGuard<'static, Line> {
    LINE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts to show progress, if standard error is a terminal. `work` is shown between activities.
pub(crate) fn start(work: &'static str) {
    if !io::stderr().is_terminal() {
        return;
    }
    resume();

    let started = Instant::now();
    // Progress is best-effort: neither a missing thread nor a failed write is an error.
    let _ = thread::Builder::new().spawn(move || {
        thread::sleep(INITIAL_DELAY);
        loop {
            redraw(work, started.elapsed());
            thread::sleep(REFRESH_INTERVAL);
        }
    });
}

fn redraw(work: &str, elapsed: Duration) {
    let mut line = line();
    if !line.is_enabled {
        return;
    }

    let parts: Vec<&str> = line.sent.iter().chain(&line.activity).map(String::as_str).collect();
    let activity = if parts.is_empty() { work.to_owned() } else { parts.join(", ") };
    let activity = terminal::line(&activity);
    let text = format!("{ERASE}raftlens: {} s, {activity:.MAX_ACTIVITY$}", elapsed.as_secs());
    line.is_shown = io::stderr().write_all(text.as_bytes()).is_ok();
}

/// Removes the line for as long as the result is held.
pub(crate) fn hide() -> MutexGuard<'static, Line> {
    let mut line = line();
    if std::mem::take(&mut line.is_shown) {
        let _ = io::stderr().write_all(ERASE.as_bytes());
    }
    line
}

/// Removes the line until [`resume`].
pub(crate) fn stop() {
    hide().is_enabled = false;
}

pub(crate) fn resume() {
    line().is_enabled = true;
}

/// Sets or ends the activity that is shown.
pub(crate) fn set_activity(activity: Option<String>) {
    line().activity = activity;
}

/// Shows how much has been sent.
pub(crate) fn set_sent(sent: String) {
    line().sent = Some(sent);
}

/// Wraps an input of `total` bytes, or 0 if that is unknown, to show how much has been read.
pub(crate) fn reading<R: Read>(name: &str, total: u64, input: R) -> ProgressReader<R> {
    ProgressReader { input, name: short_name(name).to_owned(), total, done: 0 }
}

/// A reader that reports its progress.
pub(crate) struct ProgressReader<R> {
    input: R,
    name: String,
    total: u64,
    done: u64,
}

impl<R: Read> Read for ProgressReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (bytes, before) = (self.input.read(buffer)?, self.done >> 20);
        self.done += bytes as u64;

        let megabytes = self.done >> 20;
        if megabytes > before {
            let share = (100 * self.done)
                .checked_div(self.total)
                .map(|share| format!(" ({}%)", share.min(100)));
            set_activity(Some(format!(
                "read {megabytes} MB{} of {}",
                share.unwrap_or_default(),
                self.name
            )));
        }
        Ok(bytes)
    }
}

impl<R> Drop for ProgressReader<R> {
    fn drop(&mut self) {
        set_activity(None);
    }
}
