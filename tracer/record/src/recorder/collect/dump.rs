//! Dumps the recorder's traces to a file: on demand, on panic, or on a signal.

use std::collections::HashSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use raftlens_formats::WriteFileError;
use raftlens_model::TraceSet;

use crate::fork::try_lock;
use crate::recorder::collect::collector::Collector;
use crate::recorder::collect::sinks::is_in_sink;
use crate::recorder::rules::kept::{KeptTrace, remove_reasons, trace_set};
use crate::recorder::timer::Timer;
use crate::recorder::{FlightRecorder, Shared};
use crate::warn::warn;

#[cfg(feature = "formats")]
use raftlens_formats::Format;

/// The destination of a dump. The file is replaced atomically.
#[derive(Clone, Debug)]
// A struct literal would stop compiling when another crate enables the feature.
#[cfg_attr(not(feature = "formats"), non_exhaustive)]
pub struct DumpTo {
    /// The file path.
    pub path: PathBuf,
    /// The file format. Without the feature `formats`, it is always OTLP protobuf.
    #[cfg(feature = "formats")]
    pub format: Format,
}

impl DumpTo {
    /// Returns a destination in OTLP protobuf, whose conventional extension is `.otlp.pb`.
    pub fn otlp_protobuf(path: impl Into<PathBuf>) -> DumpTo {
        DumpTo {
            path: path.into(),
            #[cfg(feature = "formats")]
            format: Format::OtlpProtobuf,
        }
    }

    fn write(&self, traces: &TraceSet) -> Result<(), WriteFileError> {
        #[cfg(feature = "formats")]
        return raftlens_views::internal::jaeger_export::write_file(
            traces,
            &self.path,
            self.format,
        );
        #[cfg(not(feature = "formats"))]
        raftlens_formats::internal::export::write_otlp_protobuf(traces, &self.path)
    }
}

/// An error in setting up a dump on a signal.
#[derive(Debug)]
pub enum DumpError {
    /// The signal handler could not be installed.
    Signal {
        /// The signal number.
        signal: i32,
        /// The OS error.
        source: std::io::Error,
    },
}

impl fmt::Display for DumpError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DumpError::Signal { signal, source } = self;
        write!(f, "signal {signal} cannot be handled: {source}; use another, such as SIGUSR1")
    }
}

impl std::error::Error for DumpError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        let DumpError::Signal { source, .. } = self;
        Some(source)
    }
}

/// Timeout for a panicking thread to get the collector's lock, which it may hold itself.
const LOCK_TIMEOUT: Duration = Duration::from_millis(500);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_micros(500);
/// Minimum interval between dumps on panic. A server catches the panics of its handlers, and a full
/// dump takes tens of milliseconds.
const PANIC_DUMP_INTERVAL: Duration = Duration::from_secs(10);

/// A dump that a signal or a panic can request from the collector.
pub(crate) struct DumpRequest {
    to: DumpTo,
    is_requested: Arc<AtomicBool>,
    min_interval: Duration,
    /// The clock tick from which the next dump may be written.
    not_before: AtomicU64,
}

impl DumpRequest {
    /// Returns whether the caller is to write the dump now, and if so clears the request.
    fn take(&self, timer: &Timer) -> bool {
        if !self.is_requested.load(Ordering::Acquire) {
            return false;
        }
        let now = timer.clock.now();
        let next = now.saturating_add(timer.scale().ticks(self.min_interval));
        let advance = |not_before| (now >= not_before).then_some(next);
        self.not_before.try_update(Ordering::AcqRel, Ordering::Acquire, advance).is_ok()
            && self.is_requested.swap(false, Ordering::AcqRel)
    }

    fn write(&self, traces: &TraceSet) {
        // There is no caller to return the error to.
        if let Err(error) = self.to.write(traces) {
            warn(&format!("a dump was not written: {error}"));
        }
    }
}

impl FlightRecorder {
    /// Writes the traces that were kept, and those that are still open, to a file.
    ///
    /// Each root span says why it was kept, in `raftlens.kept`. That marks the dump as a sample, so it is left
    /// out if [`keep_all_for`](Self::keep_all_for) has kept every trace.
    ///
    /// # Errors
    ///
    /// [`WriteFileError`], which names the file.
    pub fn dump(&self, to: &DumpTo) -> Result<(), WriteFileError> {
        let recording = &self.0.recording;
        recording.limits.warn_of_unmatched(&recording.rules);
        let traces = snapshot(self.0.collector(), &self.0);
        let written = to.write(&traces);
        self.0.deliver(false);
        written
    }

    /// Writes a dump when a thread panics, after running the previous panic hook. The hook runs no
    /// sink.
    ///
    /// There is at most one dump in 10 seconds. The collector writes that of a further panic when
    /// they have passed, if the process still runs.
    pub fn dump_on_panic(&self, to: DumpTo) {
        let request = self.0.add_dump_request(to, Arc::default(), PANIC_DUMP_INTERVAL);
        let recorder = Arc::downgrade(&self.0);
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            before(panic);
            // The recorder catches the panic of a sink.
            let Some(recorder) = recorder.upgrade().filter(|_| !is_in_sink()) else { return };
            request.is_requested.store(true, Ordering::Release);
            if request.take(&recorder.recording.timer) {
                match recorder.snapshot_within(LOCK_TIMEOUT) {
                    Some(traces) => request.write(&traces),
                    None => request.is_requested.store(true, Ordering::Release),
                }
            }
        }));
    }

    /// Writes a dump shortly after each delivery of `signal`, such as `SIGUSR1`. The collector
    /// thread writes it; without that thread, [`poll`](Self::poll) does.
    ///
    /// # Errors
    ///
    /// [`DumpError::Signal`] if the signal cannot be handled.
    #[cfg(unix)]
    pub fn dump_on_signal(&self, signal: i32, to: DumpTo) -> Result<(), DumpError> {
        // signal-hook panics for these.
        if signal_hook::consts::FORBIDDEN.contains(&signal) {
            return Err(DumpError::Signal {
                signal,
                source: std::io::ErrorKind::Unsupported.into(),
            });
        }
        let is_raised = Arc::default();
        signal_hook::flag::register(signal, Arc::clone(&is_raised))
            .map_err(|source| DumpError::Signal { signal, source })?;
        self.0.add_dump_request(to, is_raised, Duration::ZERO);
        Ok(())
    }
}

impl Shared {
    fn add_dump_request(
        &self,
        to: DumpTo,
        is_requested: Arc<AtomicBool>,
        min_interval: Duration,
    ) -> Arc<DumpRequest> {
        let not_before = AtomicU64::new(0);
        let request = Arc::new(DumpRequest { to, is_requested, min_interval, not_before });
        self.dump_requests.lock().push(Arc::clone(&request));
        request
    }

    /// Takes a [`snapshot`], or returns `None` if waiting for the collector times out.
    fn snapshot_within(&self, timeout: Duration) -> Option<TraceSet> {
        let (start, collector) =
            (Instant::now(), self.collector.get(|| self.empty_collector.clone()));
        while start.elapsed() <= timeout {
            if let Some(collector) = try_lock(collector) {
                return Some(snapshot(collector, self));
            }
            std::thread::sleep(LOCK_RETRY_INTERVAL);
        }
        None
    }

    /// Writes the dumps that signals and rate-limited panics have requested.
    pub(crate) fn write_requested_dumps(&self) {
        let requests = self.dump_requests.lock().clone();
        for request in requests.iter().filter(|request| request.take(&self.recording.timer)) {
            let traces = snapshot(self.collector(), self);
            request.write(&traces);
        }
    }
}

/// Returns the kept and the open traces. An open trace replaces an earlier snapshot of itself.
pub(super) fn snapshot(mut collector: MutexGuard<'_, Collector>, recorder: &Shared) -> TraceSet {
    let recording = &recorder.recording;
    collector.poll(recording, true);
    let open = Collector::open_traces(recording, Duration::ZERO);

    // Copying the spans takes long, and needs no lock.
    let (stored, resource) = (collector.store.traces(), collector.resource.clone());
    drop(collector);

    let id_of = |trace: &KeptTrace| trace.spans.first().map(|root| (root.trace_id, root.span_id));
    let open_ids: HashSet<_> = open.iter().map(id_of).collect();
    let finished =
        stored.iter().map(|trace| &**trace).filter(|trace| !open_ids.contains(&id_of(trace)));
    let mut dump = trace_set(finished.chain(&open), &resource);
    if !recording.counters.is_sample() {
        remove_reasons(&mut dump.spans);
    }

    recorder.add_source_to(&mut dump);
    recording.counters.with_losses(dump)
}
