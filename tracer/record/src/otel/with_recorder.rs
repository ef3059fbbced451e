//! Connects a flight recorder to the destinations configured with `init`.
//!
//! ```text
//! tracing macros -> FlightRecorder -> kept traces -> kept_sinks.rs -> pipeline.rs -> file, memory
//!                                                 -> the Jaeger export -> service_queues.rs -> OTLP
//! ```

use std::sync::Arc;

use super::builder::Init;
use super::error::InitError;
use super::guard::{Guard, GuardSpanSource};
use super::kept_sinks::ToProcessor;
#[cfg(feature = "otlp")]
use super::pipeline::Sink;
use super::pipeline::{Pipeline, Processor};
#[cfg(feature = "otlp")]
use super::service_queues::ServiceQueues;
use super::store::{MemoryHandle, Store};
#[cfg(feature = "otlp")]
use crate::recorder::KeptSink;
use crate::recorder::{Builder, FlightRecorder};
#[cfg(feature = "otlp")]
use raftlens_model::TraceSet;
use raftlens_model::conventions::SERVICE_NAME;
#[cfg(feature = "otlp")]
use raftlens_views::internal::jaeger_export::jaeger_export;
#[cfg(feature = "otlp")]
use raftlens_views::internal::viewer::hide_ambiguous_links;

impl Init {
    /// Records with a flight recorder instead: every trace is recorded at little cost, and only
    /// what `recorder` keeps goes to the destinations. The level and the service's name are those
    /// of this builder.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let directory = tempfile::tempdir()?;
    /// # let path = directory.path().join("slow.jaeger.json");
    /// use std::time::Duration;
    ///
    /// use raftlens_record::recorder::FlightRecorder;
    /// use raftlens_record::{Format, init};
    ///
    /// let rules = FlightRecorder::builder().keep_all_slower_than(Duration::from_millis(20));
    /// let (recorder, guard) = init()
    ///     .service_name("shop")
    ///     .file(path, Format::JaegerJson)
    ///     .recorder(rules)
    ///     .install()?;
    /// tracing::info_span!("checkout", items = 3_u64).in_scope(|| {});
    /// assert_eq!(recorder.counts().lost(), 0);
    /// guard.shutdown()?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn recorder(self, recorder: Builder) -> InitRecorder {
        InitRecorder { init: self, recorder }
    }
}

/// A builder for recording with a flight recorder; see [`Init::recorder`].
#[derive(Debug)]
#[must_use = "nothing is recorded before .build() or .install()"]
pub struct InitRecorder {
    init: Init,
    recorder: Builder,
}

impl InitRecorder {
    /// Builds the recorder, for programs that install it themselves: alone, in a
    /// [`tee`](FlightRecorder::tee) with another subscriber, or as a
    /// [`layer`](FlightRecorder::layer).
    ///
    /// # Errors
    ///
    /// [`InitError`] if there is no destination or a destination is unusable.
    pub fn build(self) -> Result<(FlightRecorder, Guard), InitError> {
        let InitRecorder { init, recorder } = self;
        let resource = init.resource();
        let memory = Arc::new(Store::new(init.max_spans, resource.clone()));
        let mut sinks = init.local_sinks(&resource, &memory)?;
        #[cfg(feature = "otlp")]
        let viewers = match init.exports() {
            true => ServiceQueues::find(init.otlp.clone(), super::queue::Failures::Printed)?
                .map(Arc::new),
            false => None,
        };
        #[cfg(feature = "otlp")]
        sinks.extend(viewers.clone().map(|queues| queues as Arc<dyn Sink>));
        if sinks.is_empty() && init.needs_destination() {
            return Err(InitError::NoDestination);
        }
        let pipeline = Arc::new(Pipeline::new(std::mem::take(&mut sinks)));
        let name = resource.get(&SERVICE_NAME.into()).map(|name| name.to_string());
        let recorder = recorder.level(init.level).service_name(name.unwrap_or_default()).build();
        recorder.add_sink(ToProcessor::new(Processor(Arc::clone(&pipeline))));
        #[cfg(feature = "otlp")]
        if let Some(viewers) = viewers {
            recorder.add_sink(ViewerSink(viewers));
        }
        let span_source = GuardSpanSource::Recorder(recorder.clone());
        let memory = MemoryHandle(memory);
        Ok((recorder, Guard { pipeline, span_source, memory, is_shut_down: false }))
    }

    /// Builds the recorder and installs it as the global default subscriber.
    ///
    /// # Errors
    ///
    /// As for [`build`](Self::build), and [`InitError::AlreadyInstalled`].
    pub fn install(self) -> Result<(FlightRecorder, Guard), InitError> {
        let (recorder, guard) = self.build()?;
        tracing::subscriber::set_global_default(recorder.clone())
            .map_err(|_| InitError::AlreadyInstalled)?;
        Ok((recorder, guard))
    }
}

/// A sink that exports kept traces in the Jaeger export.
#[cfg(feature = "otlp")]
struct ViewerSink(Arc<ServiceQueues>);

#[cfg(feature = "otlp")]
impl KeptSink for ViewerSink {
    fn accept(&mut self, traces: &TraceSet) {
        let view = hide_ambiguous_links(&jaeger_export(traces).traces);
        self.0.enqueue(&view, view.spans.iter());
    }

    fn flush(&mut self) {
        // The guard flushes the queues and reports losses.
    }
}
