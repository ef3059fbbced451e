//! The guard that controls a running recording: level, flush, shutdown and counts.

use std::sync::Arc;
use std::time::Duration;

use opentelemetry_sdk::trace::SdkTracerProvider;
use tracing::level_filters::LevelFilter;

use super::error::ExportError;
use super::level::LevelLayer;
use super::pipeline::Pipeline;
use super::store::MemoryHandle;
#[cfg(feature = "recorder")]
use crate::recorder::FlightRecorder;

/// Flush timeout for a slow receiver.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// Keeps recording active. Dropping it flushes the recorded spans and stops recording;
/// [`shutdown`](Self::shutdown) does the same and returns the result.
#[derive(Debug)]
#[must_use = "recording ends when the guard is dropped"]
pub struct Guard {
    pub(super) pipeline: Arc<Pipeline>,
    pub(super) span_source: GuardSpanSource,
    pub(super) memory: MemoryHandle,
    pub(super) is_shut_down: bool,
}

/// The source of the pipeline's spans.
#[derive(Debug)]
pub(super) enum GuardSpanSource {
    /// All spans, through the OpenTelemetry SDK.
    Sdk(SdkTracerProvider, LevelLayer),
    /// The traces that a flight recorder kept.
    #[cfg(feature = "recorder")]
    Recorder(FlightRecorder),
}

/// Cumulative span counts. With a flight recorder they cover only the traces that it exported; the
/// recorder has its own counts for the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Counts {
    /// Spans that were started.
    pub started: u64,
    /// Spans that have ended.
    pub ended: u64,
    /// Spans dropped for lack of space or lost in export, summed over all destinations.
    pub dropped: u64,
}

impl Guard {
    /// Sets the level filter for all threads.
    ///
    /// Callsites above the level are disabled, and their spans have no
    /// [`TraceContext`](crate::TraceContext). [`LevelFilter::OFF`] pauses recording.
    pub fn set_level(&self, level: LevelFilter) {
        match &self.span_source {
            GuardSpanSource::Sdk(_, own) => own.set(level),
            #[cfg(feature = "recorder")]
            GuardSpanSource::Recorder(recorder) => recorder.set_level(level),
        }
    }

    /// Returns the level filter.
    pub fn level(&self) -> LevelFilter {
        match &self.span_source {
            GuardSpanSource::Sdk(_, level) => level.get(),
            #[cfg(feature = "recorder")]
            GuardSpanSource::Recorder(recorder) => recorder.level(),
        }
    }

    /// Returns a handle to the spans that [`Init::memory`](super::Init::memory) keeps; it is always
    /// empty without that call. The handle outlives the guard.
    pub fn memory(&self) -> MemoryHandle {
        self.memory.clone()
    }

    /// Returns the numbers of started, ended and dropped spans.
    pub fn counts(&self) -> Counts {
        let started = match &self.span_source {
            GuardSpanSource::Sdk(..) => self.pipeline.started(),
            #[cfg(feature = "recorder")]
            GuardSpanSource::Recorder(_) => self.pipeline.ended(),
        };
        Counts { started, ended: self.pipeline.ended(), dropped: self.pipeline.dropped() }
    }

    /// Delivers the spans that have ended so far: writes the file, empties the queue.
    ///
    /// # Errors
    ///
    /// [`ExportError`] of the first destination that failed; the others are still flushed.
    pub fn flush(&self) -> Result<(), ExportError> {
        self.collect();
        self.pipeline.flush(FLUSH_TIMEOUT)
    }

    /// Delivers the spans that have ended and ends the recording. Spans that are still open are
    /// not recorded any more.
    ///
    /// # Errors
    ///
    /// As for [`flush`](Self::flush).
    pub fn shutdown(mut self) -> Result<Counts, ExportError> {
        self.stop()?;
        Ok(self.counts())
    }

    fn stop(&mut self) -> Result<(), ExportError> {
        self.is_shut_down = true;
        self.set_level(LevelFilter::OFF);
        // Stop the source first, so that nothing is accepted after the final flush.
        self.collect();
        match &self.span_source {
            // It has only our processor, which cannot fail.
            GuardSpanSource::Sdk(provider, _) => drop(provider.shutdown()),
            #[cfg(feature = "recorder")]
            GuardSpanSource::Recorder(_) => {}
        }
        self.pipeline.shutdown(FLUSH_TIMEOUT)
    }

    /// Flushes the recorder's kept traces into the pipeline.
    fn collect(&self) {
        #[cfg(feature = "recorder")]
        if let GuardSpanSource::Recorder(recorder) = &self.span_source {
            recorder.flush();
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if !self.is_shut_down {
            // `drop` cannot report an error; callers that need it use `shutdown`.
            let _ = self.stop();
        }
    }
}
