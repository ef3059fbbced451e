//! Records the outcome of a request, from its response headers, its body and its trailers.

use http::header::CONTENT_LENGTH;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use raftlens_model::SpanKind;
use raftlens_model::internal::view::{GRPC_CODES, ResponseCode};
use tracing::Span;

use super::spans::OTHER;

/// How far a request has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    AwaitingHeaders,
    /// Nobody has polled the body yet.
    BodyUnread,
    InBody,
    Finished,
}

/// A request whose span is open. A drop before [`finish`](Self::finish) is a panic or a cancellation.
#[derive(Debug)]
pub(super) struct InFlight {
    span: Span,
    kind: SpanKind,
    method: Method,
    phase: Phase,
    has_failed: bool,
    /// The bytes of the body that are still to come, if its length is known.
    remaining_bytes: Option<u64>,
}

impl InFlight {
    pub(super) fn new<B>(span: &Span, kind: SpanKind, request: &Request<B>) -> InFlight {
        InFlight {
            span: span.clone(),
            kind,
            method: request.method().clone(),
            phase: Phase::AwaitingHeaders,
            has_failed: false,
            remaining_bytes: None,
        }
    }

    /// Records the status of a response, and returns the request if it goes on with a body.
    pub(super) fn on_headers<B>(mut self, response: &Response<B>, is_empty: bool) -> Option<Self> {
        let (status, headers) = (response.status(), response.headers());
        self.span.record("http.response.status_code", i64::from(status.as_u16()));

        let is_trailers_only = self.record_grpc_status(headers);
        if self.is_error(ResponseCode::Http(status.as_u16().into())) {
            self.fail(status.as_str());
        }

        if is_empty || is_trailers_only || !self.allows_body(status) {
            self.finish();
            return None;
        }

        let length = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok());
        self.remaining_bytes = length.and_then(|length| length.parse().ok());
        self.phase = Phase::BodyUnread;
        Some(self)
    }

    /// Whether the response can have content, by section 6.4.1 of RFC 9110.
    fn allows_body(&self, status: StatusCode) -> bool {
        let is_tunnel = self.method == Method::CONNECT && status.is_success();
        let has_none = status.is_informational()
            || matches!(status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
        self.method != Method::HEAD && !is_tunnel && !has_none
    }

    /// Runs one poll of the body inside the span.
    pub(super) fn poll_body<T>(&mut self, poll: impl FnOnce() -> T) -> T {
        self.phase = Phase::InBody;
        self.span.in_scope(poll)
    }

    pub(super) fn on_data(&mut self, bytes: usize) {
        self.remaining_bytes = self.remaining_bytes.map(|left| left.saturating_sub(bytes as u64));
    }

    pub(super) fn on_trailers(&mut self, trailers: &HeaderMap) {
        self.record_grpc_status(trailers);
    }

    /// Records an error of the transport, the service or the body.
    pub(super) fn on_error(&mut self) {
        self.fail(OTHER);
    }

    /// Ends the span with the outcome so far.
    pub(super) fn finish(mut self) {
        self.phase = Phase::Finished;
    }

    /// Records the gRPC status of headers or trailers, and returns whether they have one.
    fn record_grpc_status(&mut self, headers: &HeaderMap) -> bool {
        let text = headers.get("grpc-status").and_then(|value| value.to_str().ok());
        let Some(code) = text.and_then(|text| text.parse::<u16>().ok()) else { return false };

        let name = GRPC_CODES.get(usize::from(code)).copied().unwrap_or(OTHER);
        self.span.record("rpc.status_code", name);
        self.span.record("rpc.grpc.status_code", i64::from(code));
        if self.is_error(ResponseCode::Grpc(name)) {
            self.fail(name);
        }
        true
    }

    fn is_error(&self, code: ResponseCode) -> bool {
        code.is_error_of(self.kind)
    }

    /// Marks the span as failed. The first error stays, because later ones follow from it.
    fn fail(&mut self, error_type: &str) {
        if !std::mem::replace(&mut self.has_failed, true) {
            self.span.record("error.type", error_type);
            self.span.record("otel.status_code", "ERROR");
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        // hyper drops a body once it has sent the announced length.
        if self.phase == Phase::Finished || self.remaining_bytes == Some(0) {
            return;
        }

        // A client may keep a response whose body it never reads. That is no part of the call.
        let is_server = self.kind == SpanKind::Server;
        if self.phase == Phase::BodyUnread && !is_server {
            return;
        }

        // A client cancels on purpose, as with a hedged request.
        if std::thread::panicking() {
            self.fail("panic");
        } else if is_server {
            self.fail("cancelled");
        }

        // A span ends at its last exit. Before the headers, the drop of the response future has been that.
        if self.phase != Phase::AwaitingHeaders {
            self.span.in_scope(|| {});
        }
    }
}
