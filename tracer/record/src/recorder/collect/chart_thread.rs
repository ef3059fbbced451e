//! What the thread of a chart asks of its recorder, apart from the spans.

use std::hash::{DefaultHasher, Hasher as _};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::recorder::FlightRecorder;
use crate::recorder::memory::block::{Block, CELL_WORDS, CELLS, FIRST_CELL};
use crate::recorder::memory::entry::{EntryKind, POLL_STATE, SPAN_STATE, SpanState, Tag};
use crate::recorder::memory::thread;
use crate::recorder::polls::words::PollState;
use crate::recorder::recording::Recording;

/// The pause between polls. It is added to the end of a program, where nobody notices it.
const PAUSE: Duration = Duration::from_millis(10);
/// The pause while that one would fill much of the backlog, and the fill from which it applies.
const SHORT_PAUSE: Duration = Duration::from_millis(1);
const BUSY_FILL: f64 = 1.0 / 64.0;

/// A summary of a program's spans, which changes when one starts, ends or fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChartProgress {
    hash: u64,
    has_open_span: bool,
}

impl ChartProgress {
    /// Returns the summary of spans with this hash.
    pub const fn new(hash: u64, has_open_span: bool) -> ChartProgress {
        ChartProgress { hash, has_open_span }
    }

    /// Whether any span has not ended.
    pub fn has_open_span(self) -> bool {
        self.has_open_span
    }
}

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

    /// Returns the progress of the program; `None` before the first span.
    pub fn chart_progress(&self) -> Option<ChartProgress> {
        let Recording { counters, pool, .. } = &self.0.recording;
        let mut scan = ProgressScan::default();
        pool.blocks()[..pool.issued()].iter().for_each(|block| scan.add(block));

        let finished = counters.traces();
        if finished == 0 && !scan.has_span {
            return None;
        }
        scan.hasher.write_u64(finished);
        Some(ChartProgress::new(scan.hasher.finish(), scan.has_open_span))
    }
}

/// Hashes the entries of the open traces in place, since an idle server has thousands.
///
/// A block that changes meanwhile gives a wrong hash. That is harmless: the next scan differs, as it should.
#[derive(Default)]
struct ProgressScan {
    hasher: DefaultHasher,
    has_span: bool,
    has_open_span: bool,
}

impl ProgressScan {
    fn add(&mut self, block: &Block) {
        let state = block.state();
        if !state.is_open() {
            return;
        }

        let mut cell = FIRST_CELL;
        while cell < state.next().min(CELLS) {
            let at = cell * CELL_WORDS;
            let tag = Tag(block.word(at).load(Ordering::Acquire));
            if tag.generation() != state.generation() || tag.cells() == 0 {
                return;
            }

            match tag.kind() {
                Some(EntryKind::Hole) => {}
                Some(EntryKind::Span) => self.add_span(block, at),
                _ => self.hasher.write_u64(tag.0),
            }
            cell += tag.cells();
        }
    }

    /// Adds the span at a word offset. A poll alone is no progress: an idle server has timers.
    fn add_span(&mut self, block: &Block, at: usize) {
        let outcome = block.get(at + POLL_STATE) & (PollState::ENDED | PollState::FAILED);
        let has_handles = SpanState(block.get(at + SPAN_STATE)).handles() > 0;
        self.hasher.write_u64(outcome);
        self.hasher.write_u8(has_handles.into());

        self.has_span = true;
        self.has_open_span |= has_handles && outcome & PollState::ENDED == 0;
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
