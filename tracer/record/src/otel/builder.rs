//! Configures recording: destinations, service name and level.

use std::env;
use std::path::PathBuf;
use std::sync::Arc;

use opentelemetry::trace::TracerProvider as _;
use opentelemetry::{InstrumentationScope, KeyValue, SpanId, TraceId};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{
    IdGenerator, RandomIdGenerator, SdkTracerProvider, TracerProviderBuilder,
};
use tracing::Subscriber;
use tracing::level_filters::LevelFilter;
use tracing_opentelemetry::OpenTelemetryLayer;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, Registry};

use super::error::InitError;
use super::guard::{Guard, GuardSpanSource};
use super::level::LevelLayer;
use raftlens_formats::Format;
#[cfg(feature = "otlp")]
use raftlens_http::otlp::Protocol;
use raftlens_model::conventions::SERVICE_NAME;

use super::pipeline::{Pipeline, Processor, Sink};
use super::store::{FileSink, MemoryHandle, Store};
use super::typed::TypedLayer;
use crate::fork;
use crate::resource_variables::resource_attributes;
use crate::warn::warn;

/// Default span limit for memory and files: about 200 MB at ten attributes per span.
const DEFAULT_MAX_SPANS: usize = 200_000;
/// Limit on links and on events per span. A ReadIndex round has a link for every read that shares
/// it.
const MAX_PER_SPAN: u32 = 4096;
/// Limit on attributes per span: twice OpenTelemetry's default, because an integer may be stored
/// twice until the span ends.
const MAX_ATTRIBUTES: u32 = 256;

/// Returns a builder that configures recording.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let directory = tempfile::tempdir()?;
/// # let path = directory.path().join("traces.otlp.jsonl");
/// use raftlens_record::{Format, init};
///
/// let guard = init().service_name("shop").file(path, Format::OtlpJsonLines).install()?;
/// tracing::info_span!("checkout", items = 3_u64).in_scope(|| {});
/// guard.shutdown()?;
/// # Ok(())
/// # }
/// ```
pub fn init() -> Init {
    Init {
        service_name: None,
        level: LevelFilter::INFO,
        max_spans: DEFAULT_MAX_SPANS,
        files: Vec::new(),
        memory: false,
        #[cfg(feature = "otlp")]
        otlp: None,
        #[cfg(feature = "otlp")]
        is_local_only: false,
    }
}

/// A builder for the recording setup; see [`init`].
#[derive(Debug)]
#[must_use = "nothing is recorded before .build() or .install()"]
pub struct Init {
    service_name: Option<String>,
    pub(super) level: LevelFilter,
    pub(super) max_spans: usize,
    files: Vec<(PathBuf, Format)>,
    memory: bool,
    #[cfg(feature = "otlp")]
    pub(super) otlp: Option<(Protocol, String)>,
    #[cfg(feature = "otlp")]
    pub(super) is_local_only: bool,
}

impl Init {
    /// The name of the service. By default `OTEL_SERVICE_NAME`, else `service.name` in
    /// `OTEL_RESOURCE_ATTRIBUTES`, else the name of the executable.
    pub fn service_name(mut self, name: impl Into<String>) -> Self {
        self.service_name = Some(name.into());
        self
    }

    /// Sets the initial level filter, [`LevelFilter::INFO`] by default. The guard can change it
    /// later.
    pub fn level(mut self, level: LevelFilter) -> Self {
        self.level = level;
        self
    }

    /// Also writes a trace file, atomically, when the guard flushes or shuts down.
    pub fn file(mut self, path: impl Into<PathBuf>, format: Format) -> Self {
        self.files.push((path.into(), format));
        self
    }

    /// Also keeps spans in memory; [`Guard::memory`] yields them.
    pub fn memory(mut self) -> Self {
        self.memory = true;
        self
    }

    /// Sets the span limit for memory and for each file (200,000 by default). Further spans are
    /// dropped and counted.
    pub fn max_spans(mut self, max_spans: usize) -> Self {
        self.max_spans = max_spans;
        self
    }

    /// Also exports spans over OTLP/HTTP to a collector or Jaeger at `url`, such as
    /// `http://127.0.0.1:4318`. If the URL has no path, `/v1/traces` is appended.
    ///
    /// Without this call, the endpoint comes from `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` or
    /// `OTEL_EXPORTER_OTLP_ENDPOINT` and the protocol from `OTEL_EXPORTER_OTLP_PROTOCOL`, unless
    /// `OTEL_TRACES_EXPORTER` is `none`. There is one endpoint, and the last call wins.
    /// `OTEL_SDK_DISABLED=true` disables export even to an explicit URL; files and memory still
    /// work.
    #[cfg(feature = "otlp")]
    pub fn otlp(mut self, url: impl Into<String>) -> Self {
        self.otlp = Some((Protocol::Http, url.into()));
        self
    }

    /// Also exports spans over OTLP/gRPC to a collector or Jaeger at `url`, such as
    /// `http://127.0.0.1:4317`.
    ///
    /// Works with or without an async runtime in the program. A bare host and port means `http://`
    /// here, unless credentials would go to another machine, but TLS in the environment variables.
    #[cfg(feature = "otlp-grpc")]
    pub fn otlp_grpc(mut self, url: impl Into<String>) -> Self {
        self.otlp = Some((Protocol::Grpc, url.into()));
        self
    }

    /// Disables OTLP export regardless of the environment, for programs that send whole traces
    /// through a [`Destination`](super::Destination).
    #[cfg(feature = "otlp")]
    pub fn local_only(mut self) -> Self {
        self.is_local_only = true;
        self
    }

    /// Builds a subscriber, for programs that install it themselves or record in one scope only.
    ///
    /// # Errors
    ///
    /// [`InitError`] if there is no destination or a destination is unusable.
    pub fn build(
        self,
    ) -> Result<(impl Subscriber + for<'a> LookupSpan<'a> + Send + Sync, Guard), InitError> {
        let (level, layers, guard) = self.layers()?;
        Ok((Registry::default().with(level).with(layers), guard))
    }

    /// Builds a layer for the program's own registry. Its level applies to this layer alone, whereas
    /// that of [`build`](Self::build) also caps the layers that are added to its subscriber.
    ///
    /// # Errors
    ///
    /// As for [`build`](Self::build).
    pub fn layer<S>(self) -> Result<(impl Layer<S> + Send + Sync, Guard), InitError>
    where
        S: Subscriber + for<'a> LookupSpan<'a> + Send + Sync,
    {
        let (level, layers, guard) = self.layers()?;
        // The inner copy learns the subscriber, and sees only the callsites that the filter passes.
        Ok((level.clone().and_then(layers).with_filter(level), guard))
    }

    fn layers<S>(self) -> Result<(LevelLayer, impl Layer<S> + Send + Sync, Guard), InitError>
    where
        S: Subscriber + for<'a> LookupSpan<'a> + Send + Sync,
    {
        let resource = self.resource();
        let memory = Arc::new(Store::new(self.max_spans, resource.clone()));
        let sinks = self.sinks(&resource, &memory)?;
        // Without a sink, do not create spans at all.
        let level = LevelLayer::new(if sinks.is_empty() { LevelFilter::OFF } else { self.level });
        let pipeline = Arc::new(Pipeline::new(sinks));
        check_sampler();
        fork::watch();
        let provider = limits(SdkTracerProvider::builder())
            .with_id_generator(SaltedIds::default())
            .with_resource(resource)
            .with_span_processor(Processor(Arc::clone(&pipeline)))
            .build();
        let scope = InstrumentationScope::builder("raftlens-tracer")
            .with_version(env!("CARGO_PKG_VERSION"))
            .build();
        // Thread ids, idle times and targets are a third of the bridge's cost and are not needed.
        // OpenTelemetry's own context is unused, because `tracing` tracks the current span.
        let bridge = OpenTelemetryLayer::new(provider.tracer_with_scope(scope))
            .with_location(true)
            .with_threads(false)
            .with_target(false)
            .with_tracked_inactivity(false)
            .with_context_activation(false);
        let memory = MemoryHandle(memory);
        let span_source = GuardSpanSource::Sdk(provider, level.clone());
        let guard = Guard { pipeline, span_source, memory, is_shut_down: false };
        Ok((level, TypedLayer::new(bridge), guard))
    }

    /// Builds a subscriber and installs it as the global default.
    ///
    /// # Errors
    ///
    /// As for [`build`](Self::build), and [`InitError::AlreadyInstalled`].
    pub fn install(self) -> Result<Guard, InitError> {
        let (subscriber, guard) = self.build()?;
        tracing::subscriber::set_global_default(subscriber)
            .map_err(|_| InitError::AlreadyInstalled)?;
        Ok(guard)
    }

    pub(super) fn sinks(
        &self,
        resource: &Resource,
        memory: &Arc<Store>,
    ) -> Result<Vec<Arc<dyn Sink>>, InitError> {
        #[cfg_attr(not(feature = "otlp"), expect(unused_mut))]
        let mut sinks = self.local_sinks(resource, memory)?;
        #[cfg(feature = "otlp")]
        if self.exports() {
            sinks.extend(super::otlp::sink(
                self.otlp.as_ref(),
                resource,
                super::queue::Failures::Printed,
            )?);
        }
        if sinks.is_empty() && self.needs_destination() {
            return Err(InitError::NoDestination);
        }
        Ok(sinks)
    }

    /// Whether spans may leave the process.
    #[cfg(feature = "otlp")]
    pub(super) fn exports(&self) -> bool {
        !self.is_local_only && !super::otlp::is_off(self.otlp.as_ref())
    }

    /// Whether having no destination is an error, and not something that the environment requested.
    pub(super) fn needs_destination(&self) -> bool {
        #[cfg(feature = "otlp")]
        let is_off = !self.is_local_only && !self.exports();
        #[cfg(not(feature = "otlp"))]
        let is_off = false;
        !is_off
    }

    /// Builds the local sinks: memory and files.
    pub(super) fn local_sinks(
        &self,
        resource: &Resource,
        memory: &Arc<Store>,
    ) -> Result<Vec<Arc<dyn Sink>>, InitError> {
        let mut sinks: Vec<Arc<dyn Sink>> = Vec::new();
        if self.memory {
            sinks.push(Arc::clone(memory) as Arc<dyn Sink>);
        }
        for (path, format) in &self.files {
            let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
            // Fail now, not after an hour of recording.
            if directory.is_some_and(|directory| !directory.is_dir()) {
                return Err(InitError::NoFolder(path.clone()));
            }
            let store = Store::new(self.max_spans, resource.clone());
            sinks.push(Arc::new(FileSink { store, path: path.clone(), format: *format }));
        }
        Ok(sinks)
    }

    /// Builds the resource from the environment and the service name. The SDK would not decode the
    /// values, and would let `OTEL_RESOURCE_ATTRIBUTES` override `OTEL_SERVICE_NAME`.
    pub(super) fn resource(&self) -> Resource {
        let attributes = resource_attributes();
        let in_environment = attributes.iter().rfind(|(key, _)| key == SERVICE_NAME);
        let name = self.service_name.clone().or_else(|| Some(in_environment?.1.clone()));
        Resource::builder()
            .with_attributes(attributes.into_iter().map(|(key, value)| KeyValue::new(key, value)))
            .with_service_name(name.unwrap_or_else(executable_name))
            .build()
    }
}

/// The SDK's ids, salted: forked children inherit the state of its random number generator.
#[derive(Debug, Default)]
struct SaltedIds(RandomIdGenerator);

impl IdGenerator for SaltedIds {
    fn new_trace_id(&self) -> TraceId {
        let id = u128::from_be_bytes(self.0.new_trace_id().to_bytes());
        TraceId::from(id ^ u128::from(fork::salt()))
    }

    fn new_span_id(&self) -> SpanId {
        SpanId::from(u64::from_be_bytes(self.0.new_span_id().to_bytes()) ^ fork::salt())
    }
}

/// Reports an `OTEL_TRACES_SAMPLER` that the SDK silently replaces by its default.
fn check_sampler() {
    const KNOWN: [&str; 3] = ["always_on", "always_off", "traceidratio"];
    let value = env::var("OTEL_TRACES_SAMPLER").unwrap_or_default();
    if !value.is_empty() && !KNOWN.contains(&value.strip_prefix("parentbased_").unwrap_or(&value)) {
        warn(&format!(
            "OTEL_TRACES_SAMPLER is {value:?}, which is ignored: {} are known, also with the prefix \
             parentbased_",
            KNOWN.join(", ")
        ));
    }
}

fn executable_name() -> String {
    let path = env::current_exe().ok();
    let stem = path.as_deref().and_then(|path| path.file_stem());
    stem.map_or_else(|| "unknown_service".to_owned(), |stem| stem.to_string_lossy().into_owned())
}

/// Raises OpenTelemetry's limits of 128, except where the environment sets them.
fn limits(provider: TracerProviderBuilder) -> TracerProviderBuilder {
    let is_unset = |name: &str| env::var_os(name).is_none();
    let mut provider = provider
        .with_max_attributes_per_event(MAX_ATTRIBUTES)
        .with_max_attributes_per_link(MAX_ATTRIBUTES);
    if is_unset("OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT") {
        provider = provider.with_max_attributes_per_span(MAX_ATTRIBUTES);
    }
    if is_unset("OTEL_SPAN_EVENT_COUNT_LIMIT") {
        provider = provider.with_max_events_per_span(MAX_PER_SPAN);
    }
    if is_unset("OTEL_SPAN_LINK_COUNT_LIMIT") {
        provider = provider.with_max_links_per_span(MAX_PER_SPAN);
    }
    provider
}
