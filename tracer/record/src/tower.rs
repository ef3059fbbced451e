//! Tower layers that trace HTTP and gRPC requests and propagate the W3C `traceparent` header, for
//! axum, tonic and hyper.
//!
//! Add [`ServerLayer`] with axum's `Router::layer` or tonic's `Server::builder().layer`, and wrap a
//! client or channel in [`ClientLayer`]. Both work with the flight recorder and with OpenTelemetry.

use std::pin::Pin;
use std::task::{Context, Poll};

use http::{HeaderValue, Request, Response};
use tower_layer::Layer;
use tower_service::Service;
use tracing::field::Empty;
use tracing::{Instrument as _, Span, info_span};

use crate::context::TraceContext;

const TRACEPARENT: &str = "traceparent";
/// The gRPC status codes that OpenTelemetry's conventions count as server errors: unknown, deadline
/// exceeded, unimplemented, internal, unavailable and data loss.
const GRPC_ERRORS: [i64; 6] = [2, 4, 12, 13, 14, 15];

/// Records a server span `request` for each request, as the child of its `traceparent` header or as
/// a new trace; never under the span of the accept loop.
///
/// The span is exported as `METHOD /path` and ends with the response headers. A 5xx status, or a gRPC
/// server error in those headers, marks it as failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServerLayer;

/// Records a client span `call` for each request, and sends its context as `traceparent`.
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
    ($parent:expr, $name:literal, $kind:literal, $request:expr) => {
        info_span!(
            parent: $parent,
            $name,
            otel.name = %format_args!("{} {}", $request.method(), $request.uri().path()),
            otel.kind = $kind,
            otel.status_code = Empty,
            http.request.method = $request.method().as_str(),
            url.path = $request.uri().path(),
            http.response.status_code = Empty,
            rpc.grpc.status_code = Empty,
        )
    };
}

fn server_span<B>(request: &Request<B>) -> Span {
    let span = http_span!(None, "request", "server", request);
    let header = request.headers().get(TRACEPARENT);
    // An invalid header starts a new trace, as W3C specifies.
    if let Some(parent) = header.and_then(|value| value.to_str().ok()?.parse().ok()) {
        TraceContext::continue_from(&span, parent);
    }
    span
}

fn client_span<B>(request: &mut Request<B>) -> Span {
    let span = http_span!(Span::current().id(), "call", "client", request);
    let context = TraceContext::of(&span);
    if let Some(value) = context.and_then(|context| HeaderValue::try_from(context.to_string()).ok())
    {
        request.headers_mut().insert(TRACEPARENT, value);
    }
    span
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
        let response = span.in_scope(|| self.inner.call(request)).instrument(span.clone());
        Box::pin(async move {
            let result = response.await;
            if result.as_ref().map_or(true, |response| record_status(&span, response)) {
                span.record("otel.status_code", "ERROR");
            }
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
            assert_eq!(&*server.name, "GET /cart");
            assert_eq!(matches!(server.status, raftlens_model::Status::Error(_)), has_failed);
        }
    }
}
