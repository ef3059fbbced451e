//! Writes successive versions of one file. Each has a thread of its own, since a disk may hang.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raftlens_record::internal::{ChartProgress, background};

use crate::schedule::Schedule;
use crate::warnings::Warnings;

/// Draws or encodes one version of a file, writes it, and returns its warnings.
pub(crate) type Job = Box<dyn FnOnce(&Version) -> Vec<String> + Send>;

/// The state by which the threads of one file take turns, so that no version replaces the final one.
#[derive(Default)]
struct Turns {
    is_final_started: AtomicBool,
    /// Held while the file is written.
    writing: Mutex<()>,
}

/// One version of a file.
pub(crate) struct Version {
    pub(crate) path: PathBuf,
    pub(crate) is_final: bool,
    turns: Arc<Turns>,
}

impl Version {
    /// Whether this is an intermediate version, and the final version has started.
    pub(crate) fn is_superseded(&self) -> bool {
        !self.is_final && self.turns.is_final_started.load(Ordering::Relaxed)
    }

    /// Runs `write` while no other version is written, unless this one is superseded.
    pub(crate) fn in_turn<T>(&self, write: impl FnOnce() -> T) -> Option<T> {
        let _writing = self.turns.writing.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_superseded() {
            return None;
        }
        Some(write())
    }
}

/// A file that is written from time to time, since a signal ends a program without its guard.
pub(crate) struct Output {
    pub(crate) path: PathBuf,
    turns: Arc<Turns>,
    /// The thread of the latest version, until its result is collected.
    running: Option<JoinHandle<Finished>>,
    schedule: Schedule,
}

/// The result of a version's thread.
struct Finished {
    warnings: Vec<String>,
    /// The time that the version took.
    cost: Duration,
}

impl Output {
    pub(crate) fn new(path: PathBuf) -> Output {
        Output {
            path,
            turns: Arc::default(),
            running: None,
            schedule: Schedule::new(Instant::now()),
        }
    }

    /// Starts a further version if one is due.
    pub(crate) fn update(
        &mut self,
        progress: impl FnOnce() -> Option<ChartProgress>,
        job: impl FnOnce() -> Job,
        warnings: &mut Warnings,
    ) {
        let now = Instant::now();
        self.collect(warnings);
        if self.is_running() || !self.schedule.is_check_due(now) {
            return;
        }

        match progress() {
            Some(progress) if self.schedule.is_outdated(now, progress) => {
                self.schedule.note_start(now, progress);
                self.start(job, false, warnings);
            }
            _ => self.schedule.postpone(now),
        }
    }

    /// Starts a version. The final one does not wait for an earlier one that is still being drawn.
    pub(crate) fn start(
        &mut self,
        job: impl FnOnce() -> Job,
        is_final: bool,
        warnings: &mut Warnings,
    ) {
        // Making the job copies the open spans, which is part of the cost.
        let start = Instant::now();
        let job = job();

        self.turns.is_final_started.store(is_final, Ordering::Relaxed);
        let version = Version { path: self.path.clone(), is_final, turns: Arc::clone(&self.turns) };

        let run = move || Finished { warnings: job(&version), cost: start.elapsed() };
        self.running = match background::spawn("raftlens-file", run) {
            Ok(thread) => Some(thread),
            Err(error) => {
                let path = self.path.display();
                warnings.add(format!("{path} is not written: no thread can start: {error}"));
                None
            }
        };
    }

    /// Whether a version has started, and [`collect`](Self::collect) has not yet seen its end.
    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// If the latest version has ended, takes its warnings and schedules the next one.
    pub(crate) fn collect(&mut self, warnings: &mut Warnings) {
        let Some(thread) = self.running.take_if(|thread| thread.is_finished()) else { return };

        let Ok(finished) = thread.join() else {
            let path = self.path.display();
            warnings
                .add(format!("{path} is not written, for a defect in raftlens; please report it"));
            return self.schedule.note_end(Instant::now(), Duration::ZERO);
        };

        for text in finished.warnings {
            warnings.add(text);
        }
        self.schedule.note_end(Instant::now(), finished.cost);
    }
}
