//! Decides whether a span has failed, by OpenTelemetry's semantic conventions for errors, HTTP and gRPC.
//!
//! Proxies and older SDKs record an error only in attributes. The span keeps its unset status.

use crate::{Attribute, Span, SpanKind, Status, Value};

/// The names of the gRPC status codes, by number.
pub const GRPC_CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];
/// The gRPC status codes that are the fault of the server.
const GRPC_SERVER_ERRORS: [&str; 6] =
    ["UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"];

/// The status code of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResponseCode {
    /// An HTTP status.
    Http(i64),
    /// The name of a gRPC status.
    Grpc(&'static str),
}

impl ResponseCode {
    /// Returns the code that an attribute records, if any.
    fn of(attribute: &Attribute) -> Option<ResponseCode> {
        let Attribute { key, value } = attribute;
        let number = || super::integer(value);

        match &**key {
            // The last key is that of Google Cloud Trace.
            "http.response.status_code" | "http.status_code" | "/http/status_code" => {
                Some(ResponseCode::Http(number()?))
            }
            "rpc.grpc.status_code" => {
                Some(ResponseCode::Grpc(GRPC_CODES.get(usize::try_from(number()?).ok()?)?))
            }
            "rpc.response.status_code" => {
                let name = value.as_str()?;
                GRPC_CODES.into_iter().find(|code| *code == name).map(ResponseCode::Grpc)
            }
            _ => None,
        }
    }

    /// Iterates over the codes of a span. A gRPC call may have an HTTP status too.
    pub fn all_of(span: &Span) -> impl Iterator<Item = ResponseCode> {
        span.attributes.iter().filter_map(ResponseCode::of)
    }

    /// Whether the code is an error of a span of this kind. A bad request fails only its client.
    pub fn is_error_of(self, kind: SpanKind) -> bool {
        match (self, kind) {
            (ResponseCode::Http(code), SpanKind::Client) => (400..600).contains(&code),
            (ResponseCode::Http(code), _) => (500..600).contains(&code),
            (ResponseCode::Grpc(name), SpanKind::Client) => name != "OK",
            (ResponseCode::Grpc(name), _) => GRPC_SERVER_ERRORS.contains(&name),
        }
    }
}

/// Whether a span has failed. Its attributes decide only if its status is unset.
pub(super) fn has_failed(span: &Span) -> bool {
    match span.status {
        Status::Error(_) => true,
        Status::Ok => false,
        Status::Unset => span.attributes.iter().any(|attribute| is_error(attribute, span.kind)),
    }
}

/// Whether an attribute records an error of its span. This runs for every attribute of most spans.
fn is_error(attribute: &Attribute, kind: SpanKind) -> bool {
    match (&*attribute.key, &attribute.value) {
        ("error", Value::Bool(flag)) => *flag,
        ("error", Value::Str(text)) => &**text == "true",
        // The export of a table has the column in every row.
        ("error.type", Value::Str(text)) => !text.trim().is_empty(),
        // Some SDKs write an HTTP status as a number.
        ("error.type", Value::Int(code)) => *code != 0,
        _ => ResponseCode::of(attribute).is_some_and(|code| code.is_error_of(kind)),
    }
}
