//! What the thread of a chart asks of its recorder, apart from the spans.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::recorder::FlightRecorder;
use crate::recorder::collect::span_sink::open_copies;
use crate::recorder::memory::entry::{Kind, POLL_STATE, SPAN_STATE, SpanState};
use crate::recorder::memory::thread;
use crate::recorder::polls::words::PollState;
use crate::recorder::recording::Recording;

/// The pause between polls. It is added to the end of a program, where nobody notices it.
const PAUSE: Duration = Duration::from_millis(10);
/// The pause while that one would fill much of the backlog, and the fill from which it applies.
const SHORT_PAUSE: Duration = Duration::from_millis(1);
const BUSY_FILL: f64 = 1.0 / 64.0;

#[doc(hidden)]
impl FlightRecorder {
    /// Runs `main` in a new thread, and in one of each forked child that records a span.
    ///
    /// # Errors
    /// Fails if the system cannot create a thread.
    pub fn start_chart(&self, main: impl Fn() + Send + Sync + 'static) -> io::Result<()> {
        self.0.recording.collector_thread.start_chart(Arc::new(main))
    }

    /// Records no further request, and ends the open spans now. Returns whether this process has a chart's thread.
    pub fn stop_chart(&self) -> bool {
        let recording = &self.0.recording;
        recording.admission.stop(recording.timer.clock.now());
        recording.collector_thread.has_chart()
    }

    /// Gives a forked child a sink and a store without the spans of its parent.
    pub fn reset_chart(&self) {
        *self.0.collector() = self.0.empty_collector.clone();
    }

    /// Passes the finished spans to the sink, and returns the pause until the next call.
    pub fn poll_chart(&self) -> Duration {
        let backlog = &self.0.recording.backlog;
        let was_busy = backlog.fill() >= BUSY_FILL;
        self.0.poll_periodic();

        match (was_busy, backlog.fill() >= BUSY_FILL) {
            (_, true) => Duration::ZERO,
            (true, false) => SHORT_PAUSE,
            (false, false) => PAUSE,
        }
    }

    /// Returns a number that changes when a span starts, ends or fails; `None` before the first span.
    pub fn chart_progress(&self) -> Option<u64> {
        let recording = &self.0.recording;
        let (finished, open) = (recording.counters.traces(), open_copies(recording));
        if finished == 0 && open.is_empty() {
            return None;
        }

        let mut hasher = DefaultHasher::new();
        finished.hash(&mut hasher);
        for block in open.iter().flat_map(|trace| &trace.blocks) {
            for (cell, tag, words) in block.entries() {
                if tag.kind() != Some(Kind::Hole) {
                    (block.number, cell).hash(&mut hasher);
                }

                // A poll alone is no progress: an idle server has timers.
                if tag.kind() == Some(Kind::Span) {
                    let outcome = words[POLL_STATE] & (PollState::ENDED | PollState::FAILED);
                    (SpanState(words[SPAN_STATE]).handles() == 0, outcome).hash(&mut hasher);
                }
            }
        }
        Some(hasher.finish())
    }
}

impl Recording {
    /// Frees the finished traces that a forked child has inherited, and forgets the losses of its parent.
    pub(super) fn forget_spans_of_parent(&self) {
        let list = thread::with(thread::Thread::number);
        for root in self.kept.take_all(&self.pool) {
            self.pool.recycle(root, list);
        }

        self.backlog.clear();
        self.admission.forget_drops();
        self.counters.forget_losses();
    }
}
