//! Classifies gRPC responses by the OTLP retry rules (<https://opentelemetry.io/docs/specs/otlp/#failures>).

use raftlens_http::header::HeaderMap;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::outcome::{ExportOutcome, Failure, SIZE_PHRASES, acknowledgement, first_line, mentions};
use super::request::{Destination, FRAME_BYTES};

/// Classifies a response by the status in its trailers or headers; `None` if it has none.
pub(super) fn classify(
    destination: &Destination,
    headers: [&HeaderMap; 2],
    body: &[u8],
) -> Option<ExportOutcome> {
    let status = headers.into_iter().find_map(Status::from_header_map)?;
    let mut text = status.message().as_bytes().to_vec();
    destination.mask_echoes(&mut text);

    // The response is uncompressed, because no compression was requested.
    let message = body.get(FRAME_BYTES..).unwrap_or_default();
    Some(from_status(&status, &String::from_utf8_lossy(&text), message))
}

/// Classifies a status with the masked message `text`. `body` excludes the frame header.
fn from_status(status: &Status, text: &str, body: &[u8]) -> ExportOutcome {
    let delay = status.get_details_retry_info().map(|info| info.retry_delay);
    let kind = match status.code() {
        Code::Ok => return acknowledgement(body, true),
        // OTLP allows a retry only if the server says that it can recover.
        Code::ResourceExhausted if delay.is_some() => Failure::Transient(delay.flatten()),
        Code::ResourceExhausted | Code::OutOfRange if mentions(text, &SIZE_PHRASES) => {
            Failure::TooLarge
        }
        Code::DeadlineExceeded => Failure::Timeout(delay.flatten()),
        Code::Cancelled | Code::Aborted | Code::OutOfRange | Code::Unavailable | Code::DataLoss => {
            Failure::Transient(delay.flatten())
        }
        Code::Unauthenticated | Code::PermissionDenied => Failure::Unauthorized,
        Code::Unimplemented => Failure::WrongEndpoint,
        _ => Failure::Rejected,
    };
    kind.with(format!("{:?}: {}", status.code(), first_line(text)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tonic_types::ErrorDetails;

    use super::*;

    fn failure(status: &Status) -> Option<Failure> {
        match from_status(status, status.message(), &[]) {
            ExportOutcome::Accepted { .. } => None,
            ExportOutcome::Failed { kind, .. } => Some(kind),
        }
    }

    #[test]
    fn resource_exhausted_is_retried_only_with_retry_info_and_split_only_for_a_size_limit() {
        let delay = Some(Duration::from_secs(3));
        let details = ErrorDetails::with_retry_info(delay);
        let status = Status::with_error_details(Code::ResourceExhausted, "full", details);
        assert_eq!(failure(&status), Some(Failure::Transient(delay)));

        for (message, expected) in [
            ("grpc: received message larger than max (9 vs. 4)", Failure::TooLarge),
            ("RATE_LIMITED: ingestion rate limit exceeded", Failure::Rejected),
            ("out of storage", Failure::Rejected),
        ] {
            assert_eq!(failure(&Status::resource_exhausted(message)), Some(expected));
        }
    }
}
