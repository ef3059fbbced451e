//! Schedules the versions of one file. Each is made on a thread of its own, since a disk may hang.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raftlens_record::background;

use crate::warnings::Warnings;

/// The time until the first version, and between the first two: less than it takes to press Ctrl-C.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
/// The time to which that doubles: about that of a change to the terminal to press Ctrl-C.
const INTERVAL: Duration = Duration::from_secs(2);
/// Writing a file takes at most 1/N of one core.
const LOAD_DIVISOR: u32 = 20;

/// Makes one version of a file, and returns the warnings about it.
pub(crate) type Job = Box<dyn FnOnce(&Version) -> Vec<String> + Send>;

/// What the threads that write one file share.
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
    /// Whether the final version is on its way, and this is another.
    pub(crate) fn is_superseded(&self) -> bool {
        !self.is_final && self.turns.is_final_started.load(Ordering::Relaxed)
    }

    /// Runs `write` while no other version is written, unless this one is superseded.
    pub(crate) fn in_turn<T>(&self, write: impl FnOnce() -> T) -> Option<T> {
        let _writing = self.turns.writing.lock().unwrap_or_else(PoisonError::into_inner);
        (!self.is_superseded()).then(write)
    }
}

/// A file that is written from time to time, since a signal ends a program without its guard.
pub(crate) struct Output {
    pub(crate) path: PathBuf,
    turns: Arc<Turns>,
    /// The thread of the latest version, and its start.
    running: Option<(JoinHandle<Vec<String>>, Instant)>,
    due: Instant,
    interval: Duration,
    /// The recorder's progress at the latest version.
    progress: Option<u64>,
}

impl Output {
    pub(crate) fn new(path: PathBuf) -> Output {
        Output {
            path,
            turns: Arc::default(),
            running: None,
            due: Instant::now() + FIRST_INTERVAL,
            interval: FIRST_INTERVAL,
            progress: None,
        }
    }

    /// Whether a further version is due. It is not if the program has made no progress since the latest.
    pub(crate) fn is_due(&mut self, progress: impl FnOnce() -> Option<u64>) -> bool {
        if self.running.is_some() || Instant::now() < self.due {
            return false;
        }

        let progress = progress();
        self.due = Instant::now() + self.interval;
        std::mem::replace(&mut self.progress, progress) != progress
    }

    /// Starts a version. The final one does not wait for an earlier one that is still being drawn.
    pub(crate) fn start(&mut self, job: Job, is_final: bool, warnings: &mut Warnings) {
        self.turns.is_final_started.store(is_final, Ordering::Relaxed);
        let version = Version { path: self.path.clone(), is_final, turns: Arc::clone(&self.turns) };

        self.running = match background::spawn("raftlens-file", move || job(&version)) {
            Ok(thread) => Some((thread, Instant::now())),
            Err(error) => {
                let path = self.path.display();
                warnings.add(format!("{path} is not written: no thread can start: {error}"));
                None
            }
        };
    }

    /// Takes the warnings of a version that is complete. Returns whether none is running.
    pub(crate) fn collect(&mut self, warnings: &mut Warnings) -> bool {
        let Some((thread, start)) = self.running.take_if(|(thread, _)| thread.is_finished()) else {
            return self.running.is_none();
        };

        let defect = |_| {
            let path = self.path.display();
            vec![format!("{path} is not written, for a defect in raftlens; please report it")]
        };
        thread.join().unwrap_or_else(defect).into_iter().for_each(|text| warnings.add(text));

        self.due = Instant::now() + self.interval.max(start.elapsed() * LOAD_DIVISOR);
        self.interval = INTERVAL.min(self.interval * 2);
        true
    }
}
