//! The outcome of an export request, and the reading of a response body that HTTP and gRPC share.

use std::time::Duration;

use prost14::Message as _;
use raftlens_http::Error;
use serde_json::{Map, Value};

use super::messages::ExportResponse;

/// Maximum length of a reported error message, in characters.
const MAX_MESSAGE_CHARS: usize = 200;
/// Phrases with which servers refuse an oversized message: gRPC in Go, C++ and Node; in Java; in .NET;
/// tonic, raftlens and Go's `net/http`.
pub(super) const SIZE_PHRASES: [&str; 4] =
    ["larger than max", "exceeds maximum size", "maximum configured message size", "too large"];

/// Outcome of an export request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExportOutcome {
    /// Accepted, except for `rejected` spans (partial success).
    Accepted { rejected: u64, message: String },
    /// Not accepted.
    Failed { kind: Failure, message: String },
}

/// The reason an export failed, which determines the sender's next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// No connection.
    Unreachable,
    /// The status is a success, but the body is not that of OTLP.
    NotOtlp,
    /// A retryable error, with the server's retry delay if it gave one.
    Transient(Option<Duration>),
    /// The client or a gateway timed out; a smaller request may finish in time.
    Timeout(Option<Duration>),
    /// Too large; may be accepted if split.
    TooLarge,
    /// Permanent failure of this request.
    Rejected,
    /// Every request will fail until the scheme, the port or the path is fixed.
    WrongEndpoint,
    /// Every request will fail until the credentials are fixed.
    Unauthorized,
}

impl Failure {
    pub fn with(self, message: impl Into<String>) -> ExportOutcome {
        ExportOutcome::Failed { kind: self, message: message.into() }
    }
}

impl From<Error> for ExportOutcome {
    /// Classifies a request that got no response.
    fn from(error: Error) -> ExportOutcome {
        let kind = match error {
            Error::Timeout(_) => Failure::Timeout(None),
            Error::Request(_) => Failure::Transient(None),
            Error::Connect(_) | Error::Tls(_) => Failure::Unreachable,
        };
        kind.with(error.to_string())
    }
}

/// Classifies the body of a successful response.
pub(super) fn acknowledgement(body: &[u8], is_protobuf: bool) -> ExportOutcome {
    parse_acknowledgement(body, is_protobuf).unwrap_or_else(|| {
        let start = first_line(&String::from_utf8_lossy(body));
        Failure::NotOtlp.with(format!("a body that is not OTLP ({start:.60})"))
    })
}

/// Returns `None` unless `body` acknowledges an export.
fn parse_acknowledgement(body: &[u8], is_protobuf: bool) -> Option<ExportOutcome> {
    let accepted = |rejected: i64, message: &str| ExportOutcome::Accepted {
        rejected: u64::try_from(rejected).unwrap_or_default(),
        message: first_line(message),
    };
    // Some backends answer with a bare "OK".
    let text = body.trim_ascii();
    if text.is_empty() || text.eq_ignore_ascii_case(b"ok") {
        return Some(accepted(0, ""));
    }
    if let Ok(object) = serde_json::from_slice::<Map<String, Value>>(body) {
        let is_set = |value: &Value| !value.is_null() && *value != false && *value != "";
        if object.get("error").is_some_and(is_set) {
            return None;
        }
        let partial = object.get("partialSuccess").or_else(|| object.get("partial_success"));
        let field = |prefix: &str| {
            let mut fields = partial?.as_object()?.iter();
            fields.find(|(name, _)| name.starts_with(prefix)).map(|(_, value)| value)
        };
        // `rejectedSpans`, `rejectedDataPoints` and so on; 64-bit integers may be quoted.
        let count = |value: &Value| value.as_i64().or_else(|| value.as_str()?.parse().ok());
        let message = field("error").and_then(Value::as_str).unwrap_or_default();
        return Some(accepted(field("rejected").and_then(count).unwrap_or(0), message));
    }
    match ExportResponse::decode(body).ok()?.partial_success {
        Some(partial) => Some(accepted(partial.rejected, &partial.error_message)),
        // Arbitrary text can decode as a message of unknown fields.
        None => is_protobuf.then(|| accepted(0, "")),
    }
}

/// Whether `text` has one of the lowercase `phrases`, in any case.
pub(super) fn mentions(text: &str, phrases: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    phrases.iter().any(|phrase| text.contains(phrase))
}

/// The first line of untrusted text, truncated and without control characters.
pub(super) fn first_line(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    line.chars().filter(|character| !character.is_control()).take(MAX_MESSAGE_CHARS).collect()
}
