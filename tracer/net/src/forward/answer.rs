//! Classifies backend responses by the OTLP retry rules.

use std::time::Duration;

use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use prost14::Message as _;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// Maximum length of a reported error message, in characters.
const MAX_MESSAGE_CHARS: usize = 200;

/// Outcome of an export request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ExportOutcome {
    /// Accepted, except for `rejected` spans (partial success).
    Accepted { rejected: u64, message: String },
    /// Retryable failure, with the server's retry delay if it gave one.
    Retry { after: Option<Duration>, why: String },
    /// Too large; may be accepted if split.
    TooLarge { why: String },
    /// Permanent failure of this request.
    Refused { why: String },
    /// Every request will fail until the endpoint or the credentials are fixed.
    Misconfigured { why: String },
}

/// Classifies an HTTP response.
pub(super) fn from_http(status: StatusCode, headers: &HeaderMap, body: &Bytes) -> ExportOutcome {
    if status.is_success() {
        return taken(if is_protobuf(headers) { body } else { &[] });
    }
    let why = why(status, headers, body);
    match status.as_u16() {
        408 | 429 | 502 | 503 | 504 => {
            let after =
                headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.trim().parse().ok());
            ExportOutcome::Retry { after: after.map(Duration::from_secs), why }
        }
        413 => ExportOutcome::TooLarge { why },
        400 if is_encrypted(body) => {
            ExportOutcome::Misconfigured { why: format!("{why}; say https://") }
        }
        300..=399 | 401 | 403 | 404 | 405 | 407 => ExportOutcome::Misconfigured { why },
        _ => ExportOutcome::Refused { why },
    }
}

/// Classifies a gRPC response; `message` excludes the frame header.
pub(super) fn from_grpc(http: StatusCode, status: Option<Status>, message: &[u8]) -> ExportOutcome {
    let Some(status) = status else {
        // The response came from an intermediary, such as a proxy.
        return match from_http(http, &HeaderMap::new(), &Bytes::new()) {
            ExportOutcome::Accepted { .. } => ExportOutcome::Misconfigured {
                why: "the answer is none of gRPC: is the port right?".to_owned(),
            },
            other => other,
        };
    };
    let why = format!("{:?}: {}", status.code(), shortened(status.message()));
    match status.code() {
        Code::Ok => taken(message),
        // Some servers use this code for oversized messages, although OTLP makes it retryable.
        Code::OutOfRange if status.message().contains("too large") => {
            ExportOutcome::TooLarge { why }
        }
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => ExportOutcome::Retry { after: retry_delay(&status), why },
        Code::ResourceExhausted => match retry_delay(&status) {
            Some(after) => ExportOutcome::Retry { after: Some(after), why },
            None => ExportOutcome::TooLarge { why },
        },
        Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented => {
            ExportOutcome::Misconfigured { why }
        }
        _ => ExportOutcome::Refused { why },
    }
}

fn retry_delay(status: &Status) -> Option<Duration> {
    status.get_details_retry_info()?.retry_delay
}

/// Decodes a possible partial success; its encoding is the same for all signals.
fn taken(message: &[u8]) -> ExportOutcome {
    let response = ExportTraceServiceResponse::decode(message).unwrap_or_default();
    let partial = response.partial_success.unwrap_or_default();
    ExportOutcome::Accepted {
        rejected: u64::try_from(partial.rejected_spans).unwrap_or_default(),
        message: shortened(&partial.error_message),
    }
}

/// Whether the body is the error of Go, nginx or Apache for a plaintext request to a TLS port.
fn is_encrypted(body: &Bytes) -> bool {
    let said = String::from_utf8_lossy(body).to_ascii_lowercase();
    ["to an https server", "to https port", "to an ssl-enabled server"]
        .iter()
        .any(|phrase| said.contains(phrase))
}

fn is_protobuf(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE);
    // Some servers omit the content type; an empty body is the same in every encoding.
    kind.is_none_or(|value| value.as_bytes().starts_with(b"application/x-protobuf"))
}

fn why(status: StatusCode, headers: &HeaderMap, body: &Bytes) -> String {
    let said = match headers.contains_key(CONTENT_TYPE) && is_protobuf(headers) {
        true => {
            tonic_types::Status::decode(&body[..]).map(|status| status.message).unwrap_or_default()
        }
        false => String::from_utf8_lossy(body).into_owned(),
    };
    let said = shortened(&said);
    if said.is_empty() { status.to_string() } else { format!("{status}: {said}") }
}

/// The first line of untrusted text, truncated and without control characters.
fn shortened(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    line.chars().filter(|character| !character.is_control()).take(MAX_MESSAGE_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_retryable_statuses_are_retried() {
        let answer = |status: u16| {
            let body = Bytes::from_static(b"<h1>no</h1>\nmore");
            from_http(StatusCode::from_u16(status).unwrap(), &HeaderMap::new(), &body)
        };
        for status in [429, 502, 503, 504] {
            assert!(matches!(answer(status), ExportOutcome::Retry { after: None, .. }), "{status}");
        }
        for status in [400, 415, 500, 501] {
            assert!(matches!(answer(status), ExportOutcome::Refused { .. }), "{status}");
        }
        for status in [302, 401, 404] {
            assert!(matches!(answer(status), ExportOutcome::Misconfigured { .. }), "{status}");
        }
        let why = "400 Bad Request: <h1>no</h1>".to_owned();
        assert_eq!(answer(400), ExportOutcome::Refused { why });
        let body = Bytes::from_static(b"Client sent an HTTP request to an HTTPS server.\n");
        let answer = from_http(StatusCode::BAD_REQUEST, &HeaderMap::new(), &body);
        assert!(
            matches!(answer, ExportOutcome::Misconfigured { why } if why.ends_with("say https://"))
        );
    }

    #[test]
    fn throttling_delay_is_honoured() {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, 7.into());
        let answer = from_http(StatusCode::SERVICE_UNAVAILABLE, &headers, &Bytes::new());
        assert!(
            matches!(answer, ExportOutcome::Retry { after: Some(after), .. } if after.as_secs() == 7)
        );
        let exhausted = |details: tonic_types::ErrorDetails| {
            let status = Status::with_error_details(Code::ResourceExhausted, "full", details);
            from_grpc(StatusCode::OK, Some(status), &[])
        };
        let wait = Some(Duration::from_secs(3));
        let later = exhausted(tonic_types::ErrorDetails::with_retry_info(wait));
        assert!(matches!(later, ExportOutcome::Retry { after, .. } if after == wait));
        assert!(matches!(exhausted(Default::default()), ExportOutcome::TooLarge { .. }));
    }
}
