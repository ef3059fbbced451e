//! What a backend answers, and what the protocol says is to be done about it.

use std::time::Duration;

use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use prost14::Message as _;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// How much of a refusal is told.
const MOST_LETTERS: usize = 200;

/// What became of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// It was taken, but for so many spans, with what was said of them.
    Taken { rejected: u64, message: String },
    /// It is to be sent again, after a time if one was named.
    Later { after: Option<Duration>, why: String },
    /// It is too large, and may be taken in parts.
    TooLarge { why: String },
    /// This request will not be taken, whenever it comes.
    Refused { why: String },
    /// No request will be taken until somebody mends the address or the credentials.
    Closed { why: String },
}

/// Reads an answer over HTTP.
pub(super) fn of_http(status: StatusCode, headers: &HeaderMap, body: &Bytes) -> Answer {
    if status.is_success() {
        return taken(if is_protobuf(headers) { body } else { &[] });
    }
    let why = why(status, headers, body);
    match status.as_u16() {
        408 | 429 | 502 | 503 | 504 => {
            let after =
                headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.trim().parse().ok());
            Answer::Later { after: after.map(Duration::from_secs), why }
        }
        413 => Answer::TooLarge { why },
        400 if is_encrypted(body) => Answer::Closed { why: format!("{why}; say https://") },
        300..=399 | 401 | 403 | 404 | 405 | 407 => Answer::Closed { why },
        _ => Answer::Refused { why },
    }
}

/// Reads an answer over gRPC; `message` is without its frame.
pub(super) fn of_grpc(http: StatusCode, status: Option<Status>, message: &[u8]) -> Answer {
    let Some(status) = status else {
        // Something between here and there has answered.
        return match of_http(http, &HeaderMap::new(), &Bytes::new()) {
            Answer::Taken { .. } => {
                Answer::Closed { why: "the answer is none of gRPC: is the port right?".to_owned() }
            }
            other => other,
        };
    };
    let why = format!("{:?}: {}", status.code(), shortened(status.message()));
    match status.code() {
        Code::Ok => taken(message),
        // What some servers say of a message beyond their limit; the protocol has it come again.
        Code::OutOfRange if status.message().contains("too large") => Answer::TooLarge { why },
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => Answer::Later { after: retry_delay(&status), why },
        Code::ResourceExhausted => match retry_delay(&status) {
            Some(after) => Answer::Later { after: Some(after), why },
            None => Answer::TooLarge { why },
        },
        Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented => {
            Answer::Closed { why }
        }
        _ => Answer::Refused { why },
    }
}

fn retry_delay(status: &Status) -> Option<Duration> {
    status.get_details_retry_info()?.retry_delay
}

/// A part may have been left out; the answers of all signals say so in the same bytes.
fn taken(message: &[u8]) -> Answer {
    let response = ExportTraceServiceResponse::decode(message).unwrap_or_default();
    let partial = response.partial_success.unwrap_or_default();
    Answer::Taken {
        rejected: u64::try_from(partial.rejected_spans).unwrap_or_default(),
        message: shortened(&partial.error_message),
    }
}

/// Whether a plain request came to a port with TLS, in the words of Go's, nginx's and Apache's servers.
fn is_encrypted(body: &Bytes) -> bool {
    let said = String::from_utf8_lossy(body).to_ascii_lowercase();
    ["to an https server", "to https port", "to an ssl-enabled server"]
        .iter()
        .any(|it| said.contains(it))
}

fn is_protobuf(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE);
    // Some answer without saying in what form; an empty body is the same in all.
    kind.is_none_or(|it| it.as_bytes().starts_with(b"application/x-protobuf"))
}

fn why(status: StatusCode, headers: &HeaderMap, body: &Bytes) -> String {
    let said = match headers.contains_key(CONTENT_TYPE) && is_protobuf(headers) {
        true => tonic_types::Status::decode(&body[..]).map(|it| it.message).unwrap_or_default(),
        false => String::from_utf8_lossy(body).into_owned(),
    };
    let said = shortened(&said);
    if said.is_empty() { status.to_string() } else { format!("{status}: {said}") }
}

/// The first line of what somebody else wrote, fit to be printed.
fn shortened(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    line.chars().filter(|it| !it.is_control()).take(MOST_LETTERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_protocol_names_comes_again() {
        let answer = |status: u16| {
            let body = Bytes::from_static(b"<h1>no</h1>\nmore");
            of_http(StatusCode::from_u16(status).unwrap(), &HeaderMap::new(), &body)
        };
        for status in [429, 502, 503, 504] {
            assert!(matches!(answer(status), Answer::Later { after: None, .. }), "{status}");
        }
        for status in [400, 415, 500, 501] {
            assert!(matches!(answer(status), Answer::Refused { .. }), "{status}");
        }
        for status in [302, 401, 404] {
            assert!(matches!(answer(status), Answer::Closed { .. }), "{status}");
        }
        let why = "400 Bad Request: <h1>no</h1>".to_owned();
        assert_eq!(answer(400), Answer::Refused { why });
        let body = Bytes::from_static(b"Client sent an HTTP request to an HTTPS server.\n");
        let answer = of_http(StatusCode::BAD_REQUEST, &HeaderMap::new(), &body);
        assert!(matches!(answer, Answer::Closed { why } if why.ends_with("say https://")));
    }

    #[test]
    fn a_full_backend_says_when_to_come_again() {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, 7.into());
        let answer = of_http(StatusCode::SERVICE_UNAVAILABLE, &headers, &Bytes::new());
        assert!(matches!(answer, Answer::Later { after: Some(after), .. } if after.as_secs() == 7));
        let exhausted = |details: tonic_types::ErrorDetails| {
            let status = Status::with_error_details(Code::ResourceExhausted, "full", details);
            of_grpc(StatusCode::OK, Some(status), &[])
        };
        let wait = Some(Duration::from_secs(3));
        let later = exhausted(tonic_types::ErrorDetails::with_retry_info(wait));
        assert!(matches!(later, Answer::Later { after, .. } if after == wait));
        assert!(matches!(exhausted(Default::default()), Answer::TooLarge { .. }));
    }
}
