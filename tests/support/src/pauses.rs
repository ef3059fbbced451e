//! Repeats a test of real latencies that failed while the machine paused its process.
//!
//! A virtual machine at its CPU quota stops for 100 ms at a time. Such a pause is a real fault, so the
//! analysis rightly names it instead of the injected one.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// A sleeping thread that wakes this late was paused. A store records pauses from the same duration on.
const PAUSE: Duration = Duration::from_millis(10);

/// The time between two looks at the clock: a small part of `PAUSE`.
const PROBE_INTERVAL: Duration = Duration::from_millis(2);

/// A test that fails in every second paused run then fails as a whole once in 256 times.
const MAX_RUNS: usize = 8;

/// Runs a test, and runs it again if it panics after a pause. A timer outside the product detects the
/// pause, so the first failure in an undisturbed run fails the test.
pub fn repeat_if_paused(test: impl Fn()) {
    for _ in 1..MAX_RUNS {
        let (running, ended) = mpsc::channel();
        let timer = thread::spawn(move || pauses_before(&ended));

        let Err(panic) = catch_unwind(AssertUnwindSafe(&test)) else { return };

        drop(running);
        if !timer.join().unwrap() {
            resume_unwind(panic);
        }
    }
    test();
}

/// Whether this thread is paused before the sender of `ended` is dropped.
fn pauses_before(ended: &Receiver<()>) -> bool {
    let mut last_look = Instant::now();
    loop {
        let has_ended = ended.recv_timeout(PROBE_INTERVAL) != Err(RecvTimeoutError::Timeout);

        let now = Instant::now();
        let was_paused = now - last_look >= PAUSE;
        if was_paused || has_ended {
            return was_paused;
        }
        last_look = now;
    }
}
