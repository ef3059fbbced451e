//! Classifies backend responses by the OTLP retry rules
//! (<https://opentelemetry.io/docs/specs/otlp/#failures>).

use std::time::SystemTime;

use prost14::Message as _;
use raftlens_http::header::{CONTENT_TYPE, HeaderMap};
use raftlens_http::{Response, StatusCode};

use super::messages::Status;
use super::outcome::{ExportOutcome, Failure, SIZE_PHRASES, acknowledgement, first_line, mentions};
use super::request::Destination;

/// Maximum number of response bytes read.
pub const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// The errors of Go, nginx and Apache for a plaintext request to a TLS port.
const TLS_PHRASES: [&str; 3] = ["to an https server", "to https port", "to an ssl-enabled server"];

/// Classifies a response of `destination`. Credentials that it repeats are masked.
#[cfg_attr(not(feature = "receiver"), expect(unused_variables, reason = "only gRPC has trailers"))]
pub fn classify(
    destination: &Destination,
    response: Response<Vec<u8>>,
    trailers: &HeaderMap,
) -> ExportOutcome {
    let (head, mut body) = response.into_parts();
    destination.mask_echoes(&mut body);

    #[cfg(feature = "receiver")]
    if destination.is_grpc()
        && let Some(outcome) = super::grpc::classify(destination, [trailers, &head.headers], &body)
    {
        return outcome;
    }

    // Without a gRPC status, the response came from another server, such as a proxy.
    if destination.is_grpc() && head.status.is_success() {
        return Failure::NotOtlp.with("the response is not gRPC");
    }
    from_http(head.status, &head.headers, &body, SystemTime::now())
}

/// Classifies an HTTP response that arrived at `now`.
fn from_http(
    status: StatusCode,
    headers: &HeaderMap,
    body: &[u8],
    now: SystemTime,
) -> ExportOutcome {
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let is_protobuf = content_type.is_some_and(|name| name.contains("protobuf"));
    if status.is_success() {
        return acknowledgement(body, is_protobuf);
    }
    let detail = match is_protobuf {
        true => Status::decode(body).map(|status| status.message).unwrap_or_default(),
        false => String::from_utf8_lossy(body).into_owned(),
    };
    let message = match first_line(&detail) {
        line if line.is_empty() => status.to_string(),
        line => format!("{status}: {line}"),
    };
    let delay = raftlens_http::retry_after(headers, now);
    match status.as_u16() {
        429 | 502 | 503 => Failure::Transient(delay).with(message),
        504 => Failure::Timeout(delay).with(message),
        413 => Failure::TooLarge.with(message),
        // The OpenTelemetry Collector, and so Jaeger, has no 413.
        400 if mentions(&detail, &SIZE_PHRASES) => Failure::TooLarge.with(message),
        400 if mentions(&detail, &TLS_PHRASES) => {
            Failure::WrongEndpoint.with(format!("{message}; use https://"))
        }
        300..=399 | 404 | 405 => Failure::WrongEndpoint.with(message),
        401 | 403 | 407 => Failure::Unauthorized.with(message),
        _ => Failure::Rejected.with(message),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raftlens_http::header::{HeaderValue, RETRY_AFTER};

    use super::*;

    fn http(status: u16, content_type: &'static str, body: &[u8]) -> ExportOutcome {
        let headers = HeaderMap::from_iter([
            (CONTENT_TYPE, HeaderValue::from_static(content_type)),
            (RETRY_AFTER, HeaderValue::from_static("Thu, 01 Jan 1970 00:00:07 GMT")),
        ]);
        from_http(StatusCode::from_u16(status).unwrap(), &headers, body, SystemTime::UNIX_EPOCH)
    }

    fn kind(outcome: ExportOutcome) -> Result<u64, Failure> {
        match outcome {
            ExportOutcome::Accepted { rejected, .. } => Ok(rejected),
            ExportOutcome::Failed { kind, .. } => Err(kind),
        }
    }

    #[test]
    fn only_retryable_statuses_are_retried() {
        let delay = Some(Duration::from_secs(7));
        for (statuses, expected) in [
            (&[429, 502, 503][..], Failure::Transient(delay)),
            (&[504], Failure::Timeout(delay)),
            (&[400, 408, 415, 500, 501], Failure::Rejected),
            (&[302, 404], Failure::WrongEndpoint),
            (&[401, 403], Failure::Unauthorized),
        ] {
            for status in statuses {
                assert_eq!(kind(http(*status, "text/html", b"no")), Err(expected), "{status}");
            }
        }
        let outcome = http(400, "text/html", b"<h1>no</h1>\nmore");
        assert_eq!(outcome, Failure::Rejected.with("400 Bad Request: <h1>no</h1>"));
        let outcome = http(400, "text/plain", b"Client sent an HTTP request to an HTTPS server.\n");
        assert_eq!(kind(outcome), Err(Failure::WrongEndpoint));
    }

    #[test]
    fn status_200_counts_only_with_an_otlp_body() {
        const PROTOBUF: &str = "application/x-protobuf";
        const JSON: &str = "application/json";
        for (content_type, body, expected) in [
            (PROTOBUF, &b""[..], Ok(0)),
            (PROTOBUF, b"\x0a\x02\x08\x03", Ok(3)),
            ("text/plain", b"OK\n", Ok(0)),
            (JSON, b"{}", Ok(0)),
            (JSON, br#"{"partialSuccess":{"rejectedSpans":"4","errorMessage":"old"}}"#, Ok(4)),
            (JSON, br#"{"partial_success":{"rejected_log_records":5}}"#, Ok(5)),
            (JSON, br#"{"error":"log in first"}"#, Err(Failure::NotOtlp)),
            ("text/html", b"\n<!doctype html><title>Log in</title>", Err(Failure::NotOtlp)),
            (PROTOBUF, b"<html></html>", Err(Failure::NotOtlp)),
            ("text/plain", b"hi", Err(Failure::NotOtlp)),
        ] {
            assert_eq!(kind(http(200, content_type, body)), expected, "{body:?}");
        }
    }

    #[test]
    fn status_400_may_mean_too_large() {
        let status = b"\x08\x03\x12\x1chttp: request body too large";
        assert_eq!(kind(http(400, "application/x-protobuf", status)), Err(Failure::TooLarge));
        assert_eq!(kind(http(400, "text/plain", &status[4..])), Err(Failure::TooLarge));
    }
}
