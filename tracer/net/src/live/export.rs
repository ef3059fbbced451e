//! Sends finished traces over OTLP, and checks that the backend accepted every span.
//!
//! It follows the forwarder's rules for retries and request sizes. But a user waits for it, so it stops at
//! a failure that waiting does not fix.

use std::io::Read as _;
use std::time::{Duration, Instant};
use std::{mem, thread};

use raftlens_formats::Format;
use raftlens_formats::internal::format;
use raftlens_http::otlp::{
    ConfigError, Endpoint, Environment, Protocol, Rules, Signal, process_variable,
};
use raftlens_http::{BlockingClient, Error, Options, Response};
use raftlens_model::{TraceSet, redact};

use super::export_error::SendError;
use crate::otlp::{
    self, Backoff, Batch, Destination, Encoding, ExportOutcome, Failure, MAX_BATCH_BYTES,
    MAX_RESPONSE_BYTES, NextStep, Outbox, Part,
};

/// The spans that are encoded at a time. In the Jaeger export of Raft reads, they take about 1 MiB.
const ENCODED_SPANS: usize = 2_048;
/// The default time for one request. It is three times the specification's, because a request that is
/// repeated after a timeout may arrive twice.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Stands for no timeout: one year.
const UNLIMITED: Duration = Duration::from_secs(365 * 86_400);
/// The time for which one request is retried: the default of OpenTelemetry's exporters for Go.
const RETRY_TIME: Duration = Duration::from_secs(60);
/// The retries until an address has responded once. They take about 2 s, so a wrong one fails quickly.
const RETRIES_WITHOUT_RESPONSE: u32 = 3;

/// The state of a send.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SendProgress {
    /// The spans that the backend has accepted.
    pub accepted_spans: u64,
    /// The spans of the current request, unless the backend has refused it. They may have arrived.
    pub unconfirmed_spans: u64,
    /// The failed requests that were repeated.
    pub retries: u64,
    /// The reason for the latest retry.
    pub retry_reason: Option<String>,
}

/// A blocking OTLP client for finished traces.
pub struct OtlpSender {
    client: BlockingClient,
    destination: Destination,
    outbox: Outbox<()>,
    retry_time: Duration,
    has_responded: bool,
    progress: SendProgress,
    observer: Box<dyn Fn(&SendProgress) + Send>,
    warning: Option<String>,
    /// The spans that partial successes have rejected, and the first reason.
    rejected: Option<(u64, String)>,
}

impl OtlpSender {
    /// Creates a client for OTLP/HTTP without connecting. A URL without a path gets that for traces.
    ///
    /// # Errors
    ///
    /// [`SendError::Settings`].
    pub fn new(url: &str) -> Result<OtlpSender, SendError> {
        let endpoint = Endpoint::resolve(Some(url), Rules::Exporter(Protocol::Http), environment())
            .map_err(|error| invalid_setting(url, &error))?;
        let endpoint = endpoint.ok_or_else(|| SendError::settings(url, "expected a URL"))?;
        OtlpSender::connect(endpoint, false)
    }

    /// Creates a client in place of an OpenTelemetry exporter, which honours `HTTP_PROXY` unless it uses
    /// gRPC.
    ///
    /// # Errors
    ///
    /// [`SendError::Settings`].
    pub fn as_exporter(endpoint: Endpoint) -> Result<OtlpSender, SendError> {
        let uses_proxy = endpoint.protocol == Protocol::Http;
        OtlpSender::connect(endpoint, uses_proxy)
    }

    fn connect(endpoint: Endpoint, uses_proxy: bool) -> Result<OtlpSender, SendError> {
        let url = endpoint.url.clone();
        let destination = Destination::new(endpoint, environment(), TIMEOUT)
            .map_err(|error| invalid_setting(&url, &error))?;
        if destination.is_grpc() && !cfg!(feature = "receiver") {
            return Err(SendError::settings(&url, "this build has no gRPC; use http/protobuf"));
        }

        let options = Options { uses_proxy, ..destination.client_options() };
        let client = BlockingClient::new(&options, destination.timeout.unwrap_or(UNLIMITED))
            .map_err(|error| SendError::settings(&url, error))?;

        Ok(OtlpSender {
            client: client.staying_on_host(),
            outbox: Outbox::new(Backoff::DEFAULT, destination.timeout, MAX_BATCH_BYTES),
            destination,
            retry_time: RETRY_TIME,
            has_responded: false,
            progress: SendProgress::default(),
            observer: Box::new(|_| {}),
            warning: None,
            rejected: None,
        })
    }

    /// Calls `observer` before and after each request.
    pub fn observe(&mut self, observer: impl Fn(&SendProgress) + Send + 'static) {
        self.observer = Box::new(observer);
    }

    /// Returns the URL of the endpoint, without credentials.
    pub fn url(&self) -> String {
        redact::endpoint(&self.destination.endpoint.url)
    }

    /// Returns what a user should know about the choice of TLS or of headers.
    pub fn notice(&self) -> Option<&str> {
        self.destination.endpoint.notice.as_deref()
    }

    /// Returns the number of spans that the server has accepted so far.
    pub fn accepted_spans(&self) -> u64 {
        self.progress.accepted_spans
    }

    /// Returns the first message of the server about spans that it accepted.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Sends spans in batches, and blocks until the server has accepted all.
    ///
    /// # Errors
    ///
    /// [`SendError`] for the first batch that fails; later ones are not sent. If the server accepts only a
    /// part of some batches, all are sent, and then the error is [`SendError::PartlyRejected`].
    pub fn send(&mut self, traces: TraceSet) -> Result<(), SendError> {
        // The writer leaves out the resources that a part does not use.
        let mut part = TraceSet { resources: traces.resources, spans: Vec::new() };
        let mut spans = traces.spans.into_iter().peekable();
        while spans.peek().is_some() {
            part.spans = spans.by_ref().take(ENCODED_SPANS).collect();
            let mut body = Vec::new();
            format::write(&part, &mut body, Format::OtlpProtobuf)
                .map_err(|error| SendError::settings(&self.url(), error))?;

            let count = part.spans.len() as u64;
            self.outbox.push(Part::new(body.into(), Encoding::Protobuf, count, ()));
            self.flush().inspect_err(|_| self.outbox.clear())?;
        }

        match self.rejected.take() {
            Some((rejected, reason)) => {
                Err(SendError::PartlyRejected { url: self.url(), rejected, reason })
            }
            None => Ok(()),
        }
    }

    /// Sends batches until the outbox is empty.
    fn flush(&mut self) -> Result<(), SendError> {
        let mut last_success = Instant::now();
        while let Some(batch) = self.outbox.next_batch() {
            let start = Instant::now();
            match self.export(&batch) {
                ExportOutcome::Accepted { rejected, message } => {
                    self.outbox.grow(start.elapsed());
                    self.accept(&batch, rejected, message);
                    last_success = Instant::now();
                }
                ExportOutcome::Failed { kind, message } => {
                    self.recover(&batch, kind, message, last_success.elapsed())?;
                }
            }
        }
        Ok(())
    }

    /// Makes one attempt to export `batch`.
    fn export(&mut self, batch: &Batch) -> ExportOutcome {
        let request = match self.destination.request(&batch.body, batch.encoding) {
            Ok(request) => request,
            Err(message) => return Failure::Rejected.with(message),
        };
        let earlier = mem::replace(&mut self.progress.unconfirmed_spans, batch.spans);
        (self.observer)(&self.progress);

        let (head, mut body) = match self.client.send(request) {
            Ok(response) => response.into_parts(),
            Err(error) => {
                // Without a connection, this attempt has not changed what the backend may have.
                if matches!(error, Error::Connect(_)) {
                    self.progress.unconfirmed_spans = earlier;
                }
                return error.into();
            }
        };
        self.has_responded = true;

        // A server may abort the connection after the message of an error.
        let mut bytes = Vec::new();
        let read = body.by_ref().take(MAX_RESPONSE_BYTES as u64).read_to_end(&mut bytes);
        if let Err(error) = read
            && head.status.is_success()
        {
            return Error::Request(error.to_string()).into();
        }

        let outcome =
            otlp::classify(&self.destination, Response::from_parts(head, bytes), body.trailers());
        if !matches!(outcome, ExportOutcome::Failed { kind: Failure::Timeout(_), .. }) {
            self.progress.unconfirmed_spans = earlier;
        }
        outcome
    }

    /// Counts a batch that the backend has accepted, except for `rejected` spans.
    fn accept(&mut self, batch: &Batch, rejected: u64, message: String) {
        self.outbox.remove(batch);
        self.progress.accepted_spans += batch.spans.saturating_sub(rejected);
        self.progress.unconfirmed_spans = 0;
        (self.observer)(&self.progress);

        if rejected > 0 {
            let reason = if message.is_empty() { "it gave no reason".to_owned() } else { message };
            self.rejected.get_or_insert((0, reason)).0 += rejected.min(batch.spans);
            return;
        }

        // Without rejected spans, a message is a warning.
        if !message.is_empty() {
            self.warning.get_or_insert(message);
        }
    }

    /// Prepares the next attempt after a failure, or gives up. The backend has accepted nothing for
    /// the time `stalled`.
    fn recover(
        &mut self,
        batch: &Batch,
        kind: Failure,
        reason: String,
        stalled: Duration,
    ) -> Result<(), SendError> {
        (self.observer)(&self.progress);
        let (url, spans) = (self.url(), batch.spans);
        let delay = match (kind, self.outbox.fail(batch, kind)) {
            (Failure::NotOtlp | Failure::WrongEndpoint, _) => {
                return Err(SendError::NotOtlp { url, response: reason });
            }
            (Failure::Unauthorized, _) => return Err(SendError::Unauthorized { url, reason }),
            (Failure::TooLarge, NextStep::GiveUp) => {
                return Err(SendError::TooLarge { url, bytes: batch.body.len(), reason });
            }
            (_, NextStep::GiveUp) => {
                return Err(SendError::Rejected { url, rejected: spans, spans, reason });
            }
            (_, NextStep::SendLess) => return Ok(()),
            (_, NextStep::Retry(delay)) => delay,
        };

        let attempts = self.outbox.failures();
        if !self.has_responded
            && (attempts > RETRIES_WITHOUT_RESPONSE || stalled >= self.retry_time)
        {
            return Err(SendError::Unreachable { url, reason });
        }

        // One long timeout still gets its retry, but the server cannot extend the time.
        let is_requested = matches!(kind, Failure::Transient(Some(_)) | Failure::Timeout(Some(_)));
        if stalled + delay > self.retry_time && (attempts > 1 || is_requested) {
            let reason = if is_requested {
                format!("{reason}, and it asks to wait {delay:?}")
            } else {
                reason
            };
            return Err(SendError::Unavailable { url, attempts, reason });
        }

        self.progress.retries += 1;
        self.progress.retry_reason = Some(reason);
        (self.observer)(&self.progress);
        thread::sleep(delay);
        Ok(())
    }
}

fn environment() -> Environment<'static> {
    Environment::new(Signal::TRACES, &process_variable)
}

/// Describes an invalid setting, and names its value unless that is `url`.
fn invalid_setting(url: &str, error: &ConfigError) -> SendError {
    if error.text == url {
        return SendError::settings(url, error);
    }
    SendError::settings(url, format_args!("{}: {error}", error.text))
}

#[cfg(test)]
mod tests {
    use raftlens_model::{Span, SpanId, TraceId};
    use raftlens_test_support::http::{Server, response};

    use super::*;

    fn spans(count: usize) -> TraceSet {
        let span = Span { trace_id: TraceId(1), span_id: SpanId(1), ..Span::default() };
        TraceSet { spans: vec![span; count], ..TraceSet::default() }
    }

    #[test]
    fn a_requested_delay_beyond_the_retry_time_ends_the_send() {
        let server = Server::start(|_, _| response("429 Too Many Requests\r\nRetry-After: 61", ""));
        let error = OtlpSender::new(&server.url).unwrap().send(spans(1)).unwrap_err();
        assert!(matches!(error, SendError::Unavailable { attempts: 1, .. }), "{error}");
    }

    #[test]
    fn a_backend_that_stays_unavailable_ends_the_send() {
        let server = Server::start(|number, _| match number {
            1 => response("200 OK", ""),
            _ => response("503 Service Unavailable", "out of memory"),
        });
        let [initial, max] = [1, 4].map(Duration::from_millis);
        let mut sender = OtlpSender::new(&server.url).unwrap();
        sender.outbox = Outbox::new(Backoff { initial, max, max_requested: max }, None, usize::MAX);
        sender.retry_time = Duration::from_millis(50);

        let error = sender.send(spans(ENCODED_SPANS + 1)).unwrap_err();

        let SendError::Unavailable { attempts, reason, .. } = error else { panic!("{error}") };
        assert_eq!(attempts as usize, server.requests().len() - 1);
        assert!(attempts > 1 && reason.contains("out of memory"), "{attempts}: {reason}");
        assert_eq!(sender.accepted_spans(), ENCODED_SPANS as u64);
        assert_eq!(sender.progress.unconfirmed_spans, 0);
    }
}
