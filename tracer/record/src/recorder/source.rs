//! The interface for an adapter that keeps compact records of its own, and makes spans of them for a dump.
//!
//! The recorder's rules keep a trace on other nodes only if its ID is sent to them. An adapter that must not
//! change any message needs other rules, but the same clock, thread and dumps.

use std::any::Any;
use std::sync::Arc;

use raftlens_model::TraceSet;

use crate::recorder::timer::Clock;
use crate::recorder::{FlightRecorder, Shared};

/// Adds spans to each dump of a recorder.
pub trait SpanSource: Any + Send + Sync {
    /// Adds its spans to `dump`, which has one resource. Spans that are still open end at `now`.
    fn add_to(&self, dump: &mut TraceSet, now: DumpTime);

    /// Runs on the collector thread whenever that wakes up. It was due at `due_ns` on the monotonic clock, and
    /// is late if the whole process was paused.
    fn on_wake(&self, recorder: &FlightRecorder, due_ns: u64);
}

/// The time of a dump on two clocks, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct DumpTime {
    /// The reading of [`FlightRecorder::monotonic_ns`].
    pub monotonic_ns: u64,
    /// The time since the Unix epoch.
    pub unix_ns: u64,
}

impl Shared {
    /// Tells the source, if there is one, that the collector thread has woken up.
    pub(super) fn wake_source(self: &Arc<Self>, due_ns: u64) {
        if let Some(source) = self.source.get() {
            source.on_wake(&FlightRecorder(Arc::clone(self)), due_ns);
        }
    }

    /// Adds the spans of the source, if there is one.
    pub(super) fn add_source_to(&self, dump: &mut TraceSet) {
        if let Some(source) = self.source.get() {
            source.add_to(dump, self.dump_time());
        }
    }

    /// Reads both clocks. A preemption between them would shift all spans, so the quickest attempt counts.
    fn dump_time(&self) -> DumpTime {
        let timer = &self.recording.timer;
        let attempt = || {
            let before_ns = timer.monotonic_ns();
            let time = DumpTime { unix_ns: timer.unix_ns(), monotonic_ns: timer.monotonic_ns() };
            (time.monotonic_ns.saturating_sub(before_ns), time)
        };

        let (first, second) = (attempt(), attempt());
        if first.0 <= second.0 { first.1 } else { second.1 }
    }
}

#[doc(hidden)]
impl FlightRecorder {
    /// Returns the recorder's source, which the first call creates; `None` if it has one of another type.
    pub fn source<S: SpanSource + Default>(&self) -> Option<Arc<S>> {
        let source = self.0.source.get_or_init(|| Arc::new(S::default()));
        let source: Arc<dyn Any + Send + Sync> = Arc::<dyn SpanSource>::clone(source);
        source.downcast().ok()
    }

    /// Reads a monotonic clock, or the injected one, in nanoseconds.
    #[inline]
    pub fn monotonic_ns(&self) -> u64 {
        self.0.recording.timer.monotonic_ns()
    }

    /// Whether its clock is injected. The times that the kernel counts then belong to another clock.
    pub fn has_injected_clock(&self) -> bool {
        matches!(self.0.recording.timer.clock, Clock::Injected(_))
    }

    /// Returns a dump without spans, and its time, for a source that writes its own files.
    pub fn empty_dump(&self) -> (TraceSet, DumpTime) {
        let resources = vec![self.0.collector().resource.clone()];
        (TraceSet { resources, spans: Vec::new() }, self.0.dump_time())
    }
}
