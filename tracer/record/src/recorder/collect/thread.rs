//! The background thread that runs the collector.

use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::recorder::Shared;
use crate::warn::warn;
use crate::{background, fork};

/// While a chart gets many spans, the thread pauses for 1/N of its interval.
const HURRY_DIVISOR: u32 = 8;

/// What is needed to start the thread, also again in a forked child.
pub(crate) struct CollectorThread {
    /// The [salt](fork::salt) of the process in which it was last started.
    process: AtomicU64,
    /// `None` if the program polls the recorder itself.
    interval: Option<Duration>,
    recorder: Weak<Shared>,
}

impl CollectorThread {
    pub(crate) fn new(interval: Option<Duration>, recorder: Weak<Shared>) -> Self {
        CollectorThread { process: AtomicU64::new(fork::salt()), interval, recorder }
    }

    /// Spawns a thread that polls until the recorder is dropped.
    pub(crate) fn start(&self) {
        let Some(interval) = self.interval else { return };
        let recorder = self.recorder.clone();
        let spawned = background::spawn("raftlens-recorder", move || {
            let mut pause = interval;
            loop {
                std::thread::sleep(pause);
                let Some(recorder) = recorder.upgrade() else { return };
                pause = if recorder.recording.backlog.is_busy() {
                    interval / HURRY_DIVISOR
                } else {
                    interval
                };
                recorder.poll_periodic();
            }
        });
        if let Err(error) = spawned {
            warn(&format!("cannot start the collector thread: {error}; call `poll` periodically"));
        }
    }

    /// Does the work of the thread, which cannot keep up.
    #[cold]
    pub(crate) fn assist(&self) {
        if let Some(recorder) = self.recorder.upgrade() {
            recorder.assist();
        }
    }

    #[inline(always)]
    pub(crate) fn restart_after_fork(&self) {
        if self.process.load(Ordering::Relaxed) != fork::salt() {
            self.restart();
        }
    }

    #[cold]
    fn restart(&self) {
        if self.process.swap(fork::salt(), Ordering::Relaxed) != fork::salt() {
            self.start();
        }
    }
}
