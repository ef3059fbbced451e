//! The host's OpenTelemetry layer and SDK, in two versions.

use std::sync::Mutex;

use rand::RngExt as _;
use rand::rngs::SmallRng;
use tracing::Span;
use tracing_subscriber::{Layer, Registry};

#[derive(Clone, Copy, Debug)]
pub(super) struct Otel {
    is_old: bool,
    samples_roots: bool,
    activates_context: bool,
}

impl Otel {
    pub(super) fn generate(random: &mut SmallRng) -> Otel {
        Otel {
            is_old: random.random(),
            samples_roots: random.random_bool(0.8),
            activates_context: random.random(),
        }
    }

    pub(super) fn layer(self) -> Box<dyn Layer<Registry> + Send + Sync> {
        if self.is_old { v0_32::layer(self) } else { v0_34::layer(self) }
    }

    /// Gives `span` a remote parent, and returns the result as text.
    pub(super) fn set_parent(self, span: &Span, trace: u128, is_sampled: bool) -> String {
        match self.is_old {
            true => v0_32::set_parent(span, trace, is_sampled),
            false => v0_34::set_parent(span, trace, is_sampled),
        }
    }

    /// Returns the context that the host would propagate from `span`.
    pub(super) fn context(self, span: &Span) -> String {
        if self.is_old { v0_32::context(span) } else { v0_34::context(span) }
    }
}

/// Replaces a random id by the order of its first appearance. The host's own ids are small, and stay.
fn numbered(id: impl ToString) -> String {
    static SEEN: Mutex<Vec<String>> = Mutex::new(Vec::new());

    let (id, mut seen) = (id.to_string(), SEEN.lock().unwrap());
    if id.starts_with("000000000000") {
        return id;
    }
    if !seen.contains(&id) {
        seen.push(id.clone());
    }
    format!("#{}", seen.iter().position(|known| *known == id).unwrap())
}

macro_rules! version {
    ($name:ident, $api:ident, $sdk:ident, $bridge:ident) => {
        mod $name {
            use $api::trace::{SpanContext, TraceContextExt as _, TraceFlags, TracerProvider as _};
            use $bridge::OpenTelemetrySpanExt as _;
            use $sdk::error::OTelSdkResult;
            use $sdk::trace::{Sampler, SdkTracerProvider, SpanData, SpanExporter};

            use super::*;

            #[derive(Debug)]
            struct Exporter;

            impl SpanExporter for Exporter {
                async fn export(&self, spans: Vec<SpanData>) -> OTelSdkResult {
                    for span in spans {
                        let events: Vec<_> = span.events.iter().map(|event| &event.name).collect();
                        let text = format!(
                            "{} {} parent {} {:?} {events:?} links {}",
                            span.name,
                            ids(&span.span_context),
                            numbered(span.parent_span_id),
                            span.attributes,
                            span.links.len(),
                        );
                        crate::unchanged::observe("exported", text);
                    }
                    Ok(())
                }
            }

            fn ids(context: &SpanContext) -> String {
                let (trace, span) = (numbered(context.trace_id()), numbered(context.span_id()));
                format!("{trace} {span} sampled {}", context.is_sampled())
            }

            pub(super) fn layer(otel: Otel) -> Box<dyn Layer<Registry> + Send + Sync> {
                let root = if otel.samples_roots { Sampler::AlwaysOn } else { Sampler::AlwaysOff };
                let provider = SdkTracerProvider::builder()
                    .with_sampler(Sampler::ParentBased(Box::new(root)))
                    .with_simple_exporter(Exporter)
                    .build();
                let layer = $bridge::layer().with_tracer(provider.tracer("host"));
                let layer = layer.with_tracked_inactivity(false).with_threads(false);
                layer.with_context_activation(otel.activates_context).boxed()
            }

            pub(super) fn set_parent(span: &Span, trace: u128, is_sampled: bool) -> String {
                let flags = TraceFlags::default().with_sampled(is_sampled);
                let caller =
                    SpanContext::new(trace.into(), 7.into(), flags, true, Default::default());
                format!(
                    "{:?}",
                    span.set_parent($api::Context::new().with_remote_span_context(caller))
                )
            }

            pub(super) fn context(span: &Span) -> String {
                ids(span.context().span().span_context())
            }
        }
    };
}

version!(v0_34, opentelemetry, opentelemetry_sdk, tracing_opentelemetry);
version!(v0_32, opentelemetry_0_31, opentelemetry_sdk_0_31, tracing_opentelemetry_0_32);
