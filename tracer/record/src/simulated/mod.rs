//! A deterministic recorder for seeded simulations: the same run gives the same bytes.
//!
//! ```
//! # #[cfg(feature = "simulated")] {
//! use raftlens_record::simulated::Recorder;
//! use std::sync::atomic::{AtomicU64, Ordering};
//!
//! static NOW_NS: AtomicU64 = AtomicU64::new(5);
//! let recorder = Recorder::new(|| NOW_NS.load(Ordering::Relaxed), 0..100);
//! recorder.record(|| {
//!     let _read = tracing::info_span!("read", key = "k").entered();
//!     NOW_NS.store(42, Ordering::Relaxed);
//! });
//! let traces = recorder.take("simulation");
//! assert_eq!((traces.spans[0].start_ns, traces.spans[0].duration_ns()), (5, 37));
//! # }
//! ```
//!
//! Ids are sequential, timestamps come from the given [`TimeSource`], and spans go directly into
//! the span model, without OpenTelemetry or a background thread. It records one thread at a time,
//! and only spans that start within its time window, so a long run needs little memory.
//! [`context_of`], [`link`] and [`follow`] correspond to the methods of [`TraceContext`] for real
//! recordings.

mod exporter;
mod fields;
mod spans;

use std::ops::Range;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftlens_model::TraceSet;
use tracing::dispatcher::{self, Dispatch};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_core::span::Current;

use self::spans::Spans;
use crate::clock::TimeSource;
use crate::context::TraceContext;

/// The deterministic recorder. Clones share its state.
#[derive(Clone)]
pub struct Recorder(Arc<SimulatedRecording>);

/// The subscriber behind a `Recorder`.
struct SimulatedRecording {
    time: Box<dyn TimeSource>,
    window: Range<u64>,
    level: LevelFilter,
    spans: Mutex<Spans>,
    stream: Mutex<Option<Stream>>,
}

/// Where spans go as they close, and under which service name.
struct Stream {
    service: String,
    batches: SyncSender<TraceSet>,
}

impl Recorder {
    /// Creates a recorder for spans that start within `window`, in nanoseconds of `time`.
    pub fn new(time: impl TimeSource, window: Range<u64>) -> Self {
        Recorder::with_level(time, window, LevelFilter::TRACE)
    }

    /// Like [`Recorder::new`], with a level filter.
    pub fn with_level(time: impl TimeSource, window: Range<u64>, level: LevelFilter) -> Self {
        let (time, spans) = (Box::new(time), Mutex::default());
        Recorder(Arc::new(SimulatedRecording {
            time,
            window,
            level,
            spans,
            stream: Mutex::default(),
        }))
    }

    /// Runs `act`, and records the spans that it creates on this thread.
    pub fn record<T>(&self, act: impl FnOnce() -> T) -> T {
        dispatcher::with_default(&Dispatch::new(Arc::clone(&self.0)), act)
    }

    /// Like [`Recorder::record`], and sends the spans to `batches` as they close. The last batch has those
    /// that are still open.
    pub fn stream<T>(
        &self,
        service: &str,
        batches: SyncSender<TraceSet>,
        act: impl FnOnce() -> T,
    ) -> T {
        *self.0.stream() = Some(Stream { service: service.to_owned(), batches });
        let result = self.record(act);

        // A receiver that has gone reports its own error.
        if let Some(stream) = self.0.stream().take() {
            let _ = stream.batches.send(self.take(service));
        }
        result
    }

    /// Removes and returns the recorded spans, under the service name `service`. Open spans end
    /// now.
    pub fn take(&self, service: &str) -> TraceSet {
        let now_ns = self.0.time.now_ns();
        self.0.spans().take(service, now_ns)
    }
}

impl std::fmt::Debug for Recorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Recorder({:?} ns)", self.0.window)
    }
}

/// Returns the context of a span, if a recorder has it.
pub fn context_of(span: &tracing::Span) -> Option<TraceContext> {
    with_recording(span, |recording, id| recording.spans().context_of(id)).flatten()
}

/// Links `span` to `from`.
pub fn link(span: &tracing::Span, from: TraceContext, kind: &'static str) {
    with_recording(span, |recording, id| recording.spans().link(id, from, kind));
}

/// Makes `span`, a root that was not entered yet, part of the trace of `from`, linked to it.
pub fn follow(span: &tracing::Span, from: TraceContext, kind: &'static str) {
    with_recording(span, |recording, id| recording.spans().follow(id, from, kind));
}

/// Makes the recorder of this thread lose what a killed process of `store` loses: its open spans, and those
/// that it has not exported. The spans of its clients survive.
pub fn crash(store: u64) {
    dispatcher::get_default(|dispatch| {
        if let Some(recording) = dispatch.downcast_ref::<SimulatedRecording>() {
            recording.spans().crash(store, recording.time.now_ns());
        }
    });
}

fn with_recording<T>(
    span: &tracing::Span,
    act: impl FnOnce(&SimulatedRecording, &Id) -> T,
) -> Option<T> {
    span.with_subscriber(|(id, dispatch)| {
        dispatch.downcast_ref::<SimulatedRecording>().map(|recording| act(recording, id))
    })
    .flatten()
}

impl SimulatedRecording {
    fn stream(&self) -> MutexGuard<'_, Option<Stream>> {
        self.stream.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn spans(&self) -> MutexGuard<'_, Spans> {
        // A panic in another thread leaves the records intact.
        self.spans.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscriber for SimulatedRecording {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        // Interest depends on the current time.
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.level && self.window.contains(&self.time.now_ns())
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level)
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        self.spans().begin(attributes, self.time.now_ns())
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        self.spans().record(id, values);
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        let mut spans = self.spans();
        if let Some(from) = spans.context_of(follows) {
            spans.link(id, from, "follows_from");
        }
    }

    fn event(&self, event: &Event<'_>) {
        self.spans().event(event, self.time.now_ns());
    }

    fn enter(&self, id: &Id) {
        self.spans().enter(id);
    }

    fn exit(&self, id: &Id) {
        self.spans().exit(id, self.time.now_ns());
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.spans().hold(id);
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        let now_ns = self.time.now_ns();
        let is_closed = self.spans().drop_handle(&id, now_ns);
        if let Some(stream) = &*self.stream()
            && let Some(batch) = self.spans().take_batch(&stream.service, now_ns)
        {
            let _ = stream.batches.send(batch);
        }
        is_closed
    }

    fn current_span(&self) -> Current {
        self.spans().current()
    }
}
