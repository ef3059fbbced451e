//! The reasons why a send of finished traces stops.

use std::fmt::Display;

use raftlens_model::redact;

/// Spans did not reach Jaeger. Each `url` is without credentials.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The URL, the headers or the certificates are unusable.
    #[error("cannot send to {url}: {reason}")]
    Settings {
        /// The URL as it was given.
        url: String,
        /// The problem, and the expected form.
        reason: String,
    },
    /// There was no response.
    #[error(
        "cannot reach Jaeger at {url}: {reason}; start it, and check that this is its OTLP/HTTP \
         port (usually 4318)"
    )]
    Unreachable {
        /// The OTLP endpoint.
        url: String,
        /// The error of the connection.
        reason: String,
    },
    /// Another kind of server responded.
    #[error(
        "{url} is no OTLP/HTTP endpoint: it responded with {response}; Jaeger receives OTLP/HTTP \
         on port 4318, and 16686 is its UI"
    )]
    NotOtlp {
        /// The OTLP endpoint.
        url: String,
        /// The status, and the start of the body.
        response: String,
    },
    /// The server wants other credentials.
    #[error("{url} refused the credentials: {reason}; set them in OTEL_EXPORTER_OTLP_HEADERS")]
    Unauthorized {
        /// The OTLP endpoint.
        url: String,
        /// The server's status and message.
        reason: String,
    },
    /// A temporary failure outlasted the retries.
    #[error(
        "{url} is still unavailable after attempt {attempts}: {reason}; check the log of that \
         server, and send again"
    )]
    Unavailable {
        /// The OTLP endpoint.
        url: String,
        /// The number of consecutive failed requests.
        attempts: u32,
        /// The last failure.
        reason: String,
    },
    /// One span exceeds the server's size limit.
    #[error(
        "{url} refused a request with one span as too large, at {bytes} bytes: {reason}; raise the \
         request size limit of that server"
    )]
    TooLarge {
        /// The OTLP endpoint.
        url: String,
        /// The size of the request before compression.
        bytes: usize,
        /// The server's status and message.
        reason: String,
    },
    /// The server accepted every request, but not all of their spans.
    #[error("{url} rejected {rejected} of the spans: {reason}; check the log of that server")]
    PartlyRejected {
        /// The OTLP endpoint.
        url: String,
        /// The number of rejected spans.
        rejected: u64,
        /// The server's first message.
        reason: String,
    },
    /// The server refused a request.
    #[error(
        "{url} rejected {rejected} of the {spans} spans of a request: {reason}; check the log of \
         that server"
    )]
    Rejected {
        /// The OTLP endpoint.
        url: String,
        /// The number of rejected spans.
        rejected: u64,
        /// The number of spans in the request.
        spans: u64,
        /// The server's status or message.
        reason: String,
    },
}

impl SendError {
    pub(super) fn settings(url: &str, reason: impl Display) -> SendError {
        SendError::Settings { url: redact::endpoint(url), reason: reason.to_string() }
    }
}
