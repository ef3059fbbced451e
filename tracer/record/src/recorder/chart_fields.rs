//! Selects the fields that a chart needs. Any other text may be secret, and formatting it runs the host's code.

use std::fmt::Debug;

use raftlens_model::conventions::{FUNCTION, OWNER, QUEUE};
use tracing::field::{Field, Visit};
use tracing::span::Record;

/// The text fields that name a span, place it, or say that it failed. The names of operations are those of
/// OpenTelemetry's semantic conventions, which require a low cardinality, and that of axum's example.
const NEEDED: [&str; 18] = [
    "otel.name",
    "otel.kind",
    "otel.status_code",
    FUNCTION,
    QUEUE,
    "error.type",
    "http.route",
    "http.request.method",
    "http.method",
    "matched_path",
    "rpc.system",
    "rpc.service",
    "rpc.method",
    "db.system",
    "db.system.name",
    "db.operation",
    "db.operation.name",
    "messaging.operation.name",
];
/// The methods of RFC 9110 and RFC 5789. A field `method` with another value may be any argument.
const HTTP_METHODS: [&str; 9] =
    ["GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"];

/// Passes those on, and numbers and booleans, which need no formatting. `slow` compares them.
pub(super) struct ChartFields<'a>(pub(super) &'a mut dyn Visit);

impl Visit for ChartFields<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.record_u64(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.0.record_i64(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.0.record_f64(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.0.record_bool(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        let is_needed = match field.name() {
            "method" => HTTP_METHODS.contains(&value),
            name => name == OWNER || NEEDED.contains(&name),
        };
        if is_needed {
            self.0.record_str(field, value);
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // A formatted `owner` or `method` is an argument of the function, except in the span of HTTP middleware.
        if field.name() == "method" && is_of_http_request(field) {
            self.record_str(field, &format!("{value:?}"));
        } else if NEEDED.contains(&field.name()) {
            self.0.record_debug(field, value);
        }
    }
}

/// Whether a field belongs to the span of tower-http, or to one with a route or a URI, as in axum's examples.
fn is_of_http_request(field: &Field) -> bool {
    let callsite = field.callsite().0.metadata();
    let is_of_url = |other: Field| matches!(other.name(), "matched_path" | "http.route" | "uri");
    callsite.is_span()
        && (callsite.target().starts_with("tower_http::")
            || callsite.fields().iter().any(is_of_url))
}

/// Whether any of some values is one of those text fields. It formats none.
pub(super) fn has_needed_text(values: &Record<'_>) -> bool {
    let mut is_found = false;
    values.record(&mut |field: &Field, _: &dyn Debug| is_found |= NEEDED.contains(&field.name()));
    is_found
}
