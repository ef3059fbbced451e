//! Adapters from the flight recorder's kept traces to any OpenTelemetry span processor or exporter.

use opentelemetry_sdk::trace::{SpanExporter, SpanProcessor};

use super::span_data::{resource, span_data};
use crate::recorder::KeptSink;
use crate::warn::warn;
use raftlens_model::TraceSet;
use raftlens_model::redact::Redaction;

/// Sends kept traces to a span processor, such as a batch processor with any exporter.
///
/// ```
/// # fn main() {
/// use opentelemetry_sdk::trace::{BatchSpanProcessor, InMemorySpanExporter};
/// # use raftlens_record::ToProcessor;
/// use raftlens_record::recorder::FlightRecorder;
///
/// let exporter = InMemorySpanExporter::default();
/// let recorder = FlightRecorder::builder().service_name("shop").build();
/// recorder.add_sink(ToProcessor::new(BatchSpanProcessor::builder(exporter.clone()).build()));
/// recorder.keep_all_for(std::time::Duration::from_secs(60));
/// tracing::subscriber::with_default(recorder.clone(), || {
///     tracing::info_span!("checkout", items = 3_u64).in_scope(|| {});
/// });
/// recorder.flush();
/// let exported = exporter.get_finished_spans().expect("in memory");
/// assert_eq!(exported[0].name, "checkout");
/// # }
/// ```
#[derive(Debug)]
pub struct ToProcessor<P> {
    processor: P,
    /// Whether the processor's resource has been set.
    has_resource: bool,
}

impl<P: SpanProcessor> ToProcessor<P> {
    /// A sink that ends spans for `processor`.
    pub fn new(processor: P) -> Self {
        ToProcessor { processor, has_resource: false }
    }
}

impl<P: SpanProcessor + 'static> KeptSink for ToProcessor<P> {
    fn accept(&mut self, traces: &TraceSet) {
        if !std::mem::replace(&mut self.has_resource, true) {
            // A tracer provider normally does this. Without it the service has no name.
            let found = traces.resources.first().map(resource);
            self.processor.set_resource(&found.unwrap_or_else(|| resource(&Default::default())));
        }
        traces.spans.iter().for_each(|span| self.processor.on_end(span_data(span)));
    }

    fn flush(&mut self) {
        // The processor counts undelivered spans.
        let _ = self.processor.force_flush();
    }
}

/// Sends kept traces to a span exporter, batch by batch, on the recorder's own thread. For exporters
/// that need no async runtime of their own. The first failure is reported on stderr.
#[derive(Debug)]
pub struct ToExporter<E> {
    exporter: E,
    has_resource: bool,
    has_warned: bool,
}

impl<E: SpanExporter> ToExporter<E> {
    /// A sink that exports through `exporter`.
    pub fn new(exporter: E) -> Self {
        ToExporter { exporter, has_resource: false, has_warned: false }
    }
}

impl<E: SpanExporter + 'static> KeptSink for ToExporter<E> {
    fn accept(&mut self, traces: &TraceSet) {
        if !std::mem::replace(&mut self.has_resource, true) {
            let found = traces.resources.first().map(resource);
            self.exporter.set_resource(&found.unwrap_or_else(|| resource(&Default::default())));
        }
        let spans = traces.spans.iter().map(span_data).collect();
        if let Err(error) = futures_executor::block_on(self.exporter.export(spans))
            && !std::mem::replace(&mut self.has_warned, true)
        {
            let error = error.to_string();
            warn(&format!("kept traces were not exported: {}", Redaction::SECRETS.text(&error)));
        }
    }

    fn flush(&mut self) {
        let _ = self.exporter.force_flush();
    }
}
