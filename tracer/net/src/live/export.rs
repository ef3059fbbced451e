//! Sends finished traces to Jaeger over OTLP/HTTP, and checks that it accepted every span.
//!
//! The exporter of the OpenTelemetry SDK reports any failed request as a "network error". A user
//! who waits for a command needs the reason, so this client reads the responses itself. Requests
//! are JSON, to which a server responds in JSON
//! (<https://opentelemetry.io/docs/specs/otlp/#otlphttp-response>).

use std::time::Duration;

use raftlens_formats::format::{self, Format};
use raftlens_http::{Error, StatusCode, Url};
use raftlens_model::{TraceSet, redact};
use serde_json::Value;

use super::client::shown;
use super::http::{self, Http};

/// Prefix of the variables for headers and certificates, as in the OpenTelemetry specification.
const VARIABLES: &str = "OTEL_EXPORTER_OTLP_";
/// The default path for traces in OTLP/HTTP.
const TRACES_PATH: &str = "/v1/traces";
/// Spans per request: the default batch size of the OpenTelemetry SDKs.
const BATCH_SPANS: usize = 512;
/// The time for one request, as in the flush of `raftlens demo --jaeger`.
const TIMEOUT: Duration = Duration::from_secs(30);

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
    /// The server refused a request, or a part of it.
    #[error(
        "{url} rejected {rejected} of the {spans} spans of a request: {reason}; check the log of \
         that server, and any credentials in OTEL_EXPORTER_OTLP_HEADERS"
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

/// An OTLP/HTTP client for finished traces.
pub struct OtlpSender {
    client: Http,
    url: Url,
    accepted_spans: u64,
    warning: Option<String>,
}

impl OtlpSender {
    /// Creates a client without connecting. A URL without a path gets that for traces.
    ///
    /// # Errors
    ///
    /// [`SendError::Settings`].
    pub fn new(url: &str) -> Result<OtlpSender, SendError> {
        let invalid = |reason: String| SendError::Settings { url: redact::endpoint(url), reason };
        let parsed = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let Some(mut url) = parsed else {
            return Err(invalid("expected a URL such as http://localhost:4318".to_owned()));
        };
        if url.path() == "/" {
            url.set_path(TRACES_PATH);
        }

        let headers = http::headers(VARIABLES).map_err(|_| {
            invalid(format!("expected name=value,name=value in {VARIABLES}HEADERS"))
        })?;
        let client = Http::new(&url, VARIABLES, headers, TIMEOUT)
            .map_err(|error| invalid(error.to_string()))?;
        Ok(OtlpSender { client, url, accepted_spans: 0, warning: None })
    }

    /// Returns the number of spans that the server has accepted so far.
    pub fn accepted_spans(&self) -> u64 {
        self.accepted_spans
    }

    /// Returns the first message of the server about spans that it accepted.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Sends spans in batches, and blocks until the server has accepted all.
    ///
    /// # Errors
    ///
    /// [`SendError`] for the first batch that is not accepted whole. Later ones are not sent.
    pub fn send(&mut self, traces: TraceSet) -> Result<(), SendError> {
        // The writer leaves out the resources that a batch does not use.
        let mut batch = TraceSet { resources: traces.resources, spans: Vec::new() };
        let mut spans = traces.spans.into_iter().peekable();
        while spans.peek().is_some() {
            batch.spans = spans.by_ref().take(BATCH_SPANS).collect();
            self.send_batch(&batch)?;
        }
        Ok(())
    }

    fn send_batch(&mut self, batch: &TraceSet) -> Result<(), SendError> {
        let (url, spans) = (redact::endpoint(self.url.as_str()), batch.spans.len() as u64);
        let (status, body) = match self.post(batch) {
            Ok(response) => response,
            Err(error) => return Err(SendError::Unreachable { url, reason: error.to_string() }),
        };

        let response = match shown(&body) {
            start if start.is_empty() => status.to_string(),
            start => format!("{status} ({start})"),
        };
        if matches!(status, StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED) {
            return Err(SendError::NotOtlp { url, response });
        }
        if !status.is_success() {
            return Err(SendError::Rejected { url, rejected: spans, spans, reason: response });
        }

        // The Jaeger UI responds to any path with its page and status 200.
        let Some(PartialSuccess { rejected, message }) = PartialSuccess::parse(&body) else {
            return Err(SendError::NotOtlp { url, response: format!("{status}, but not in OTLP") });
        };
        self.accepted_spans += spans.saturating_sub(rejected);
        if rejected > 0 {
            let reason = message.unwrap_or_else(|| "it gave no reason".to_owned());
            return Err(SendError::Rejected { url, rejected, spans, reason });
        }

        // Without rejected spans, a message is a warning.
        self.warning = self.warning.take().or(message);
        Ok(())
    }

    /// Returns the status of the response to one request, and the start of its body.
    fn post(&self, batch: &TraceSet) -> Result<(StatusCode, String), Error> {
        let mut body = Vec::new();
        format::write(batch, &mut body, Format::OtlpJson)
            .map_err(|error| Error::Request(error.to_string()))?;

        let response = self.client.post_json(&self.url, body)?;
        Ok((response.status(), self.client.error_text(response.into_body())))
    }
}

/// The content of a successful response.
#[derive(Default)]
struct PartialSuccess {
    /// The number of rejected spans.
    rejected: u64,
    message: Option<String>,
}

impl PartialSuccess {
    /// Parses the body of a successful response; `None` if it is not that of OTLP.
    fn parse(body: &str) -> Option<PartialSuccess> {
        if body.trim().is_empty() {
            return Some(PartialSuccess::default());
        }
        let response = serde_json::from_str::<Value>(body).ok().filter(Value::is_object)?;

        // Protobuf's JSON mapping allows both spellings of a field, and quotes 64-bit integers.
        let partial = response.get("partialSuccess").or(response.get("partial_success"));
        let Some(partial) = partial else { return Some(PartialSuccess::default()) };
        let rejected = match partial.get("rejectedSpans").or(partial.get("rejected_spans")) {
            None | Some(Value::Null) => 0,
            Some(Value::String(digits)) => digits.parse().ok()?,
            Some(number) => number.as_u64()?,
        };

        let message = partial.get("errorMessage").or(partial.get("error_message"));
        let message = message.and_then(Value::as_str).filter(|text| !text.is_empty());
        Some(PartialSuccess { rejected, message: message.map(shown) })
    }
}
