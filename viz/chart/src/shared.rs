//! The settings of a running chart, and the few requests that the program's threads pass to ours.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use raftlens_record::recorder::FlightRecorder;

/// How a program ends its chart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Guard,
    Exit,
}

/// What the guard, the exit hook and our thread share.
pub(crate) struct Chart {
    pub(crate) recorder: FlightRecorder,
    pub(crate) path: PathBuf,
    /// The memory for the spans to save, in bytes.
    pub(crate) saved_bytes: usize,
    /// The name of the span filter, for advice.
    pub(crate) selector: &'static str,
    pub(crate) exit_timeout: Duration,
    /// The process that has started it.
    pub(crate) process_id: u32,
    pub(crate) requests: Requests,
}

/// The requests of the program, and the answer to its last one.
#[derive(Default)]
pub(crate) struct Requests {
    spans_path: Mutex<Option<PathBuf>>,
    /// Whether our thread has yet to read that. It takes the lock only then, so that no fork inherits it.
    is_spans_path_new: AtomicBool,
    end: OnceLock<(Instant, Ending)>,
    is_finished: AtomicBool,
}

impl Chart {
    pub(crate) fn set_spans_path(&self, path: &Path) {
        let (Requests { spans_path, is_spans_path_new, .. }, path) =
            (&self.requests, absolute(path));
        *spans_path.lock().unwrap_or_else(PoisonError::into_inner) = Some(path);
        is_spans_path_new.store(true, Ordering::Release);
    }

    pub(crate) fn spans_path(&self) -> Option<PathBuf> {
        self.requests.spans_path.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether the path for the spans was set since the last call.
    pub(crate) fn has_new_spans_path(&self) -> bool {
        self.requests.is_spans_path_new.swap(false, Ordering::Acquire)
    }

    /// Asks our thread to finish, and returns the time of the first such request.
    pub(crate) fn request_end(&self, ending: Ending) -> Instant {
        self.requests.end.get_or_init(|| (Instant::now(), ending)).0
    }

    pub(crate) fn requested_end(&self) -> Option<(Instant, Ending)> {
        self.requests.end.get().copied()
    }

    pub(crate) fn set_finished(&self) {
        self.requests.is_finished.store(true, Ordering::Release);
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.requests.is_finished.load(Ordering::Acquire)
    }
}

/// The program may change its directory later.
pub(crate) fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
