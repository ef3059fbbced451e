//! Fans finished spans out to all sinks. It runs on the thread that ended the span, so it only
//! normalizes and enqueues.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use opentelemetry::Context;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{Span, SpanData, SpanProcessor};

use super::error::ExportError;
use super::normalize::normalize;

/// A destination for finished spans.
pub(super) trait Sink: Debug + Send + Sync {
    /// Accepts a span or counts it as dropped. Never blocks on slow operations.
    fn accept(&self, span: SpanData);
    /// Delivers what was accepted so far.
    fn flush(&self, timeout: Duration) -> Result<(), ExportError>;
    /// Delivers what was accepted and stops.
    fn shutdown(&self, timeout: Duration) -> Result<(), ExportError> {
        self.flush(timeout)
    }
    /// Returns the number of spans rejected, or accepted and then lost.
    fn dropped(&self) -> u64;
}

/// The sinks and the span counters.
#[derive(Debug)]
pub(super) struct Pipeline {
    sinks: Vec<Arc<dyn Sink>>,
    started: AtomicU64,
    ended: AtomicU64,
}

impl Pipeline {
    pub(super) fn new(sinks: Vec<Arc<dyn Sink>>) -> Self {
        Pipeline { sinks, started: AtomicU64::new(0), ended: AtomicU64::new(0) }
    }

    pub(super) fn started(&self) -> u64 {
        self.started.load(Ordering::Relaxed)
    }

    pub(super) fn ended(&self) -> u64 {
        self.ended.load(Ordering::Relaxed)
    }

    pub(super) fn dropped(&self) -> u64 {
        self.sinks.iter().map(|sink| sink.dropped()).sum()
    }

    /// Flushes every sink, even after a failure, and returns the first error.
    pub(super) fn flush(&self, timeout: Duration) -> Result<(), ExportError> {
        self.each(|sink| sink.flush(timeout))
    }

    pub(super) fn shutdown(&self, timeout: Duration) -> Result<(), ExportError> {
        self.each(|sink| sink.shutdown(timeout))
    }

    fn each(&self, act: impl Fn(&dyn Sink) -> Result<(), ExportError>) -> Result<(), ExportError> {
        let outcomes: Vec<_> = self.sinks.iter().map(|sink| act(&**sink)).collect();
        outcomes.into_iter().collect()
    }
}

/// Adapts the pipeline to the SDK's `SpanProcessor`.
#[derive(Debug)]
pub(super) struct Processor(pub(super) Arc<Pipeline>);

/// Timeout for flushes through the SDK's provider. The guard uses its own.
const SDK_TIMEOUT: Duration = Duration::from_secs(5);

impl SpanProcessor for Processor {
    fn on_start(&self, _: &mut Span, _: &Context) {
        self.0.started.fetch_add(1, Ordering::Relaxed);
    }

    fn on_end(&self, span: SpanData) {
        self.0.ended.fetch_add(1, Ordering::Relaxed);
        // A sampler may have a span recorded that is not to be exported.
        if !span.span_context.is_sampled() {
            return;
        }
        let span = normalize(span);
        if let Some((last, others)) = self.0.sinks.split_last() {
            others.iter().for_each(|sink| sink.accept(span.clone()));
            last.accept(span);
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.0.flush(SDK_TIMEOUT).map_err(|error| OTelSdkError::InternalFailure(error.to_string()))
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        // The guard has shut the destinations down before the provider, and has the typed error.
        Ok(())
    }
}
