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
//! It is a [`FlightRecorder`] on the given [`TimeSource`] that keeps every trace and has no background thread.
//! On top of that, IDs are sequential, a [`crash`] loses spans, and only spans that start within the time
//! window are recorded, so a long run needs little memory. It records one thread at a time.
//! [`context_of`], [`link`] and [`follow`] correspond to the methods of [`TraceContext`] for real
//! recordings.

mod exporter;
mod ledger;

use std::ops::Range;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Resource, Span, TraceSet, Value};
use tracing::dispatcher::{self, Dispatch};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_core::span::Current;

use self::ledger::Ledger;
use crate::clock::TimeSource;
use crate::context::TraceContext;
use crate::recorder::FlightRecorder;

/// The number of closed spans after which they are collected: the default batch size of the OpenTelemetry
/// Collector's batch processor.
const BATCH_SPANS: usize = 8_192;

/// The deterministic recorder. Clones share its state.
#[derive(Clone)]
pub struct Recorder(Arc<SimulatedRecording>);

/// The subscriber behind a `Recorder`.
struct SimulatedRecording {
    recorder: FlightRecorder,
    time: Arc<dyn TimeSource>,
    window: Range<u64>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    ledger: Ledger,
    /// The number of spans that have closed since they were last collected.
    closed: usize,
    stream: Option<Stream>,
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
        let time: Arc<dyn TimeSource> = Arc::new(time);
        let clock = Arc::clone(&time);
        let builder = FlightRecorder::builder().level(level).time(move || clock.now_ns());
        let recorder = builder.for_simulation().build();
        recorder.keep_all_for(Duration::MAX);
        Recorder(Arc::new(SimulatedRecording { recorder, time, window, state: Mutex::default() }))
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
        self.0.state().stream = Some(Stream { service: service.to_owned(), batches });
        let result = self.record(act);

        // A receiver that has gone reports its own error.
        let stream = self.0.state().stream.take();
        if let Some(stream) = stream {
            let _ = stream.batches.send(self.take(service));
        }
        result
    }

    /// Removes and returns the recorded spans, under the service name `service`. Open spans end
    /// now.
    pub fn take(&self, service: &str) -> TraceSet {
        let mut state = self.0.state();
        self.0.collect(&mut state, true);
        self.0.recorder.with_losses(trace_set(service, state.ledger.take_all()))
    }
}

impl std::fmt::Debug for Recorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Recorder({:?} ns)", self.0.window)
    }
}

/// Returns the context of a span, if a recorder has it.
pub fn context_of(span: &tracing::Span) -> Option<TraceContext> {
    with_recording(span, |recording, id| recording.state().ledger.context_of(id)).flatten()
}

/// Links `span` to `from`.
pub fn link(span: &tracing::Span, from: TraceContext, kind: &'static str) {
    with_recording(span, |recording, id| recording.link(id, from, kind));
}

/// Makes `span`, a root that was not entered yet, part of the trace of `from`, linked to it.
pub fn follow(span: &tracing::Span, from: TraceContext, kind: &'static str) {
    with_recording(span, |recording, id| {
        recording.state().ledger.move_to_trace(id, from.trace_id);
        recording.link(id, from, kind);
    });
}

/// Makes the recorder of this thread lose what a killed process of `store` loses: its open spans, and those
/// that it has not exported. The spans of its clients survive.
pub fn crash(store: u64) {
    dispatcher::get_default(|dispatch| {
        let Some(recording) = dispatch.downcast_ref::<SimulatedRecording>() else { return };

        // The clock of a thread in a slow engine read runs ahead of the simulation.
        for unanswered in recording.state().ledger.crash(store, recording.time.now_ns()) {
            recording.recorder.end_by_now(&unanswered);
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

fn trace_set(service: &str, spans: Vec<Span>) -> TraceSet {
    let name = Attribute { key: SERVICE_NAME.into(), value: Value::Str(service.into()) };
    TraceSet { spans, resources: vec![Resource { attributes: vec![name] }] }
}

impl SimulatedRecording {
    fn state(&self) -> MutexGuard<'_, State> {
        // A panic in another thread leaves the records intact.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn link(&self, id: &Id, from: TraceContext, kind: &str) {
        self.state().ledger.note_link(id);
        self.recorder.link_span(id, from, kind);
    }

    /// Moves the finished traces from the recorder to the ledger, and with `includes_open` all others.
    fn collect(&self, state: &mut State, includes_open: bool) {
        state.closed = 0;
        for (id, span) in self.recorder.take_spans(includes_open) {
            state.ledger.accept(&id, span);
        }
    }

    /// Returns the explicit parent of a span or event, or else the span that it is in.
    fn parent(&self, explicit: Option<&Id>, is_contextual: bool) -> Option<Id> {
        if is_contextual { self.recorder.entered_span() } else { explicit.cloned() }
    }
}

impl Subscriber for SimulatedRecording {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        // Interest depends on the current time.
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.recorder.enabled(metadata) && self.window.contains(&self.time.now_ns())
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.recorder.level())
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let parent = self.parent(attributes.parent(), attributes.is_contextual());
        let id = self.recorder.new_span(attributes);
        self.state().ledger.begin(id.clone(), parent.as_ref(), attributes);
        id
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        self.state().ledger.note_fields(id, values);
        self.recorder.record(id, values);
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        let from = self.state().ledger.context_of(follows);
        if let Some(from) = from {
            self.link(id, from, "follows_from");
        }
    }

    fn event(&self, event: &Event<'_>) {
        if let Some(span) = self.parent(event.parent(), event.is_contextual()) {
            self.state().ledger.note_event(&span);
        }
        self.recorder.event(event);
    }

    fn enter(&self, id: &Id) {
        self.recorder.enter(id);
    }

    fn exit(&self, id: &Id) {
        self.recorder.exit(id);
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.recorder.clone_span(id)
    }

    fn try_close(&self, id: Id) -> bool {
        if !self.recorder.try_close(id.clone()) {
            return false;
        }

        let (mut guard, now_ns) = (self.state(), self.time.now_ns());
        let state = &mut *guard;
        state.ledger.close(&id, now_ns);
        state.closed += 1;
        if state.closed < BATCH_SPANS {
            return true;
        }

        self.collect(state, false);
        if let Some(Stream { service, batches }) = &state.stream {
            let _ = batches.send(trace_set(service, state.ledger.take_exported(now_ns)));
        }
        true
    }

    fn current_span(&self) -> Current {
        self.recorder.current_span()
    }
}
