//! Dumps the recorder's traces to a file: on demand, on panic, or on a signal.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, TryLockError, Weak};
use std::time::{Duration, Instant};

use crate::recorder::collect::collector::Collector;
use crate::recorder::rules::kept::{KeptTrace, trace_set};
use crate::recorder::{FlightRecorder, Shared};
use raftlens_formats::export::WriteFileError;
#[cfg(feature = "formats")]
use raftlens_formats::format::Format;
use raftlens_model::TraceSet;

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
        return raftlens_analysis::show::reader_view::write_file(traces, &self.path, self.format);
        #[cfg(not(feature = "formats"))]
        raftlens_formats::export::write_otlp_protobuf(traces, &self.path)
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

impl FlightRecorder {
    /// Writes the traces that were kept, and those that are still open, to a file.
    ///
    /// # Errors
    ///
    /// [`WriteFileError`], which names the file.
    pub fn dump(&self, to: &DumpTo) -> Result<(), WriteFileError> {
        to.write(&self.0.snapshot())
    }

    /// Writes a dump whenever a thread panics, after running the previous panic hook.
    pub fn dump_on_panic(&self, to: DumpTo) {
        let recorder: Weak<Shared> = Arc::downgrade(&self.0);
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            before(panic);
            if let Some(traces) =
                recorder.upgrade().and_then(|recorder| recorder.snapshot_with_timeout())
            {
                // The program is already panicking, so ignore a write error.
                let _ = to.write(&traces);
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
        let is_raised = Arc::new(std::sync::atomic::AtomicBool::new(false));
        signal_hook::flag::register(signal, Arc::clone(&is_raised))
            .map_err(|source| DumpError::Signal { signal, source })?;
        self.0.signals.lock().unwrap_or_else(PoisonError::into_inner).push((is_raised, to));
        Ok(())
    }
}

impl Shared {
    /// Returns the kept and the open traces.
    fn snapshot(&self) -> TraceSet {
        self.collector().poll(&self.recording, true);
        let open = Collector::open_traces(&self.recording, Duration::ZERO);
        merge_open(&self.collector(), open)
    }

    /// Like `snapshot`, but returns `None` if waiting for the collector times out.
    fn snapshot_with_timeout(&self) -> Option<TraceSet> {
        let start = Instant::now();
        let mut collector = loop {
            match self.collector.try_lock() {
                Ok(collector) => break collector,
                Err(TryLockError::Poisoned(poisoned)) => break poisoned.into_inner(),
                Err(TryLockError::WouldBlock) if start.elapsed() > LOCK_TIMEOUT => return None,
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_TIMEOUT / 100),
            }
        };
        collector.poll(&self.recording, true);
        Some(merge_open(&collector, Collector::open_traces(&self.recording, Duration::ZERO)))
    }

    /// Writes the dumps that signals have requested.
    pub(crate) fn handle_signals(&self) {
        let signals = self.signals.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for (is_raised, to) in signals {
            if is_raised.swap(false, std::sync::atomic::Ordering::AcqRel) {
                // There is no caller to report to; the next signal retries.
                let _ = to.write(&self.snapshot());
            }
        }
    }
}

/// Merges kept and open traces. A current snapshot replaces an earlier one of the same trace.
fn merge_open(collector: &Collector, open: Vec<KeptTrace>) -> TraceSet {
    let id_of = |trace: &KeptTrace| trace.spans.first().map(|root| (root.trace_id, root.span_id));
    let is_open = |trace: &&KeptTrace| !open.iter().any(|open| id_of(open) == id_of(trace));
    trace_set(collector.store.traces().filter(is_open).chain(&open), &collector.resource)
}
