//! Tower layers that trace HTTP and gRPC requests and propagate W3C Trace Context, for axum, tonic
//! and hyper.
//!
//! Add [`ServerLayer`] with axum's `Router::layer` or tonic's `Server::builder().layer`, and wrap a
//! client or channel in [`ClientLayer`]. Both work with the flight recorder and with OpenTelemetry.
//!
//! ```
//! use axum::{Router, routing::get};
//! use raftlens_record::tower::{ClientLayer, ServerLayer};
//! use tower_layer::Layer as _;
//!
//! // Its spans are named `GET /carts/{id}`.
//! let app: Router = Router::new().route("/carts/{id}", get(async || "empty")).layer(ServerLayer);
//!
//! // Any service from `http::Request` to `http::Response`, such as a tonic `Channel`.
//! # let channel = app;
//! let client = ClientLayer.layer(channel);
//! ```
//!
//! The `sampled` flag and `tracestate` of a request go downstream unchanged, so the recorder does not
//! change what other services sample. A trace that starts in a flight recorder is not `sampled`,
//! because it is kept or dropped only when it ends.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::extract::MatchedPath;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Request, Response};
use tower_layer::Layer;
use tower_service::Service;
use tracing::field::Empty;
use tracing::{Instrument as _, Span, info_span};

use crate::context::TraceContext;
use crate::recorder::{self, trace_states};

const TRACEPARENT: &str = "traceparent";
const TRACESTATE: &str = "tracestate";
/// The length of `tracestate` that W3C Trace Context asks vendors to pass on, in bytes.
const MAX_TRACESTATE_BYTES: usize = 512;
/// The methods that OpenTelemetry's conventions allow in a span name.
const KNOWN_METHODS: [&str; 10] =
    ["CONNECT", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "QUERY", "TRACE"];
/// The gRPC status codes that OpenTelemetry's conventions count as server errors: unknown, deadline
/// exceeded, unimplemented, internal, unavailable and data loss.
const GRPC_ERRORS: [i64; 6] = [2, 4, 12, 13, 14, 15];

/// Records a server span `request` for each request, as the child of its `traceparent` header or as
/// a new trace; never under the span of the accept loop.
///
/// The span is exported as `GET /carts/{id}` in an axum 0.8 router, as `package.Service/Method` for
/// gRPC, and otherwise as the method alone. It ends with the response headers. A 5xx status, a gRPC
/// server error in those headers, a panic or cancellation marks it as failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServerLayer;

/// Records a client span `call` for each request, and sends `traceparent` and `tracestate`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientLayer;

/// The service that [`ServerLayer`] and [`ClientLayer`] produce.
#[derive(Clone, Debug)]
pub struct Traced<S> {
    inner: S,
    is_server: bool,
}

impl<S> Layer<S> for ServerLayer {
    type Service = Traced<S>;

    fn layer(&self, inner: S) -> Traced<S> {
        Traced { inner, is_server: true }
    }
}

impl<S> Layer<S> for ClientLayer {
    type Service = Traced<S>;

    fn layer(&self, inner: S) -> Traced<S> {
        Traced { inner, is_server: false }
    }
}

macro_rules! http_span {
    ($parent:expr, $name:literal, $kind:literal, $request:expr, $route:expr) => {
        info_span!(
            parent: $parent,
            $name,
            otel.name = %SpanName { request: $request, route: $route },
            otel.kind = $kind,
            otel.status_code = Empty,
            http.request.method = $request.method().as_str(),
            http.route = $route,
            server.address = $request.uri().host(),
            url.path = $request.uri().path(),
            http.response.status_code = Empty,
            rpc.grpc.status_code = Empty,
            "error.type" = Empty,
        )
    };
}

/// The span name of OpenTelemetry's conventions. It never has the path of an HTTP request, which can
/// hold ids and secrets.
struct SpanName<'a, B> {
    request: &'a Request<B>,
    route: Option<&'a str>,
}

impl<B> std::fmt::Display for SpanName<'_, B> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let content_type = self.request.headers().get(CONTENT_TYPE);
        if content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
            return f.write_str(self.request.uri().path().trim_start_matches('/'));
        }
        let method = self.request.method().as_str();
        f.write_str(if KNOWN_METHODS.contains(&method) { method } else { "HTTP" })?;
        self.route.map_or(Ok(()), |route| write!(f, " {route}"))
    }
}

fn server_span<B>(request: &Request<B>) -> Span {
    let route = request.extensions().get().map(MatchedPath::as_str);
    let span = http_span!(None, "request", "server", request, route);
    let header = request.headers().get(TRACEPARENT);
    // An invalid header starts a new trace without `tracestate`, as W3C specifies.
    if let Some(parent) = header.and_then(|value| value.to_str().ok()?.parse().ok()) {
        let state = trace_state(request.headers());
        if recorder::continue_from(&span, parent) == Some(true) && !state.is_empty() {
            trace_states::set(&span, &state);
        }
        #[cfg(feature = "otel")]
        crate::otel::context::continue_with_state(&span, parent, &state);
    }
    span
}

/// Joins the `tracestate` headers, and omits the entries beyond [`MAX_TRACESTATE_BYTES`].
fn trace_state(headers: &HeaderMap) -> String {
    let values = headers.get_all(TRACESTATE).iter().filter_map(|value| value.to_str().ok());
    let entries = values.flat_map(|value| value.split(',')).map(str::trim);
    let mut state = String::new();
    for entry in entries.filter(|entry| !entry.is_empty()) {
        let separator = if state.is_empty() { "" } else { "," };
        if state.len() + separator.len() + entry.len() > MAX_TRACESTATE_BYTES {
            break;
        }
        state.extend([separator, entry]);
    }
    state
}

fn client_span<B>(request: &mut Request<B>) -> Span {
    let span = http_span!(Span::current().id(), "call", "client", request, None::<&str>);
    let Some(context) = TraceContext::of(&span) else { return span };
    let outgoing = trace_states::outgoing(&span);
    // Beside the recorder, OpenTelemetry's sampler decides.
    #[cfg(feature = "otel")]
    let outgoing = crate::otel::context::outgoing(&span).or(outgoing);
    let (flags, state) = outgoing.unwrap_or((context.flags, None));
    let parent = TraceContext { flags, ..context }.to_string();
    for (name, value) in [(TRACEPARENT, Some(parent)), (TRACESTATE, state)] {
        if let Some(value) = value.and_then(|value| HeaderValue::try_from(value).ok()) {
            request.headers_mut().insert(name, value);
        }
    }
    span
}

/// Marks a span as failed if it is dropped without a response: by a panic, or by cancellation.
struct InFlight(Option<Span>);

impl InFlight {
    fn finish<B, E>(mut self, result: &Result<Response<B>, E>) {
        let Some(span) = self.0.take() else { return };
        if result.as_ref().map_or(true, |response| record_status(&span, response)) {
            span.record("otel.status_code", "ERROR");
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if let Some(span) = &self.0 {
            span.record("error.type", if std::thread::panicking() { "panic" } else { "cancelled" });
            span.record("otel.status_code", "ERROR");
        }
    }
}

/// Records the status of a response, and returns whether it is an error.
fn record_status<B>(span: &Span, response: &Response<B>) -> bool {
    span.record("http.response.status_code", i64::from(response.status().as_u16()));
    let header = response.headers().get("grpc-status");
    let grpc_status: Option<i64> = header.and_then(|value| value.to_str().ok()?.parse().ok());
    if let Some(code) = grpc_status {
        span.record("rpc.grpc.status_code", code);
    }
    response.status().is_server_error()
        || grpc_status.is_some_and(|code| GRPC_ERRORS.contains(&code))
}

impl<S, RequestBody, ResponseBody> Service<Request<RequestBody>> for Traced<S>
where
    S: Service<Request<RequestBody>, Response = Response<ResponseBody>>,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<S::Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<RequestBody>) -> Self::Future {
        let span = if self.is_server { server_span(&request) } else { client_span(&mut request) };
        let in_flight = InFlight(Some(span.clone()));
        let response = span.in_scope(|| self.inner.call(request)).instrument(span);
        Box::pin(async move {
            let result = response.await;
            in_flight.finish(&result);
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::future::{Ready, ready};
    use std::task::Waker;
    use std::time::Duration;

    use super::*;
    use crate::recorder::FlightRecorder;
    use raftlens_model::SpanKind;

    /// Responds with the status in the request's body.
    struct Echo;

    impl Service<Request<u16>> for Echo {
        type Response = Response<()>;
        type Error = Infallible;
        type Future = Ready<Result<Response<()>, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, request: Request<u16>) -> Self::Future {
            ready(Ok(Response::builder().status(*request.body()).body(()).unwrap()))
        }
    }

    #[test]
    fn the_server_span_is_the_child_of_the_client_span() {
        for (status, has_failed) in [(200, false), (404, false), (503, true)] {
            let recorder = FlightRecorder::builder().poll_every(None).build();
            recorder.keep_all_for(Duration::from_secs(3600));
            tracing::subscriber::with_default(recorder.clone(), || {
                let request = Request::get("/cart?token=1").body(status).unwrap();
                let mut response = ClientLayer.layer(ServerLayer.layer(Echo)).call(request);
                assert!(response.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready());
            });
            let spans = recorder.kept().spans;
            let find = |kind| spans.iter().find(|span| span.kind == kind).unwrap();
            let (client, server) = (find(SpanKind::Client), find(SpanKind::Server));
            assert_eq!(server.trace_id, client.trace_id);
            assert_eq!(server.parent_span_id, Some(client.span_id));
            assert_eq!(&*server.name, "GET");
            assert_eq!(matches!(server.status, raftlens_model::Status::Error(_)), has_failed);
        }
    }
}
