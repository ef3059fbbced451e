//! Captures the log events of OpenTelemetry's exporters.
//!
//! They report partially rejected requests and ignored environment variables only as log events on
//! the export thread.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::warn::warn;

/// The `partial_success` field of an OTLP response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PartialSuccess {
    /// The number of rejected spans.
    pub(super) rejected: u64,
    /// The reason, or a warning.
    message: String,
}

impl fmt::Display for PartialSuccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.rejected, self.message.as_str()) {
            (0, message) => write!(f, "accepted all spans, with a warning: {message}"),
            (rejected, "") => write!(f, "rejected {rejected} spans without a reason"),
            (rejected, message) => write!(f, "rejected {rejected} spans: {message}"),
        }
    }
}

/// Captured responses that have not been taken yet.
#[derive(Clone, Debug, Default)]
pub(super) struct CapturedResponse(Arc<Mutex<PartialSuccess>>);

impl CapturedResponse {
    /// Returns what was captured since the last call.
    pub(super) fn take(&self) -> PartialSuccess {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The subscriber of the export thread. It records nothing else, because exporting the client's own
/// spans would create more of them.
#[derive(Debug)]
pub(super) struct LogCapture(pub(super) CapturedResponse);

impl Subscriber for LogCapture {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event()
            && *metadata.level() <= Level::WARN
            && metadata.target() == "opentelemetry-otlp"
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::WARN)
    }

    fn event(&self, event: &Event<'_>) {
        let mut fields = ExporterLogFields::default();
        event.record(&mut fields);
        match event.metadata().name() {
            name if name.ends_with(".PartialSuccess") => {
                let mut captured = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
                captured.rejected += fields.rejected_spans;
                captured.message = fields.error_message;
            }
            "Exporter.Config.InvalidEnvironmentVariable" => warn(&fields.message),
            // Failed requests come back as errors.
            _ => {}
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        // No span is enabled.
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

#[derive(Default)]
struct ExporterLogFields {
    rejected_spans: u64,
    error_message: String,
    message: String,
}

impl Visit for ExporterLogFields {
    fn record_i64(&mut self, field: &Field, value: i64) {
        if field.name() == "rejected_spans" {
            self.rejected_spans = value.try_into().unwrap_or(0);
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "error_message" => value.clone_into(&mut self.error_message),
            "message" => value.clone_into(&mut self.message),
            _ => {}
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            self.message = format!("{value:?}");
        }
    }
}
