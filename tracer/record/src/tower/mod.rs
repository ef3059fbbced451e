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
//! change what other services sample. A trace that starts in a flight recorder is `sampled`, as with
//! OpenTelemetry's default sampler; otherwise a parent-based sampler downstream would record nothing.

mod body;
mod in_flight;
mod propagation;
mod spans;

use std::pin::Pin;
use std::task::{Context, Poll};

use http::{Request, Response};
use http_body::Body;
use raftlens_model::SpanKind;
use tower_layer::Layer;
use tower_service::Service;
use tracing::Instrument as _;

pub use body::TracedBody;
use in_flight::InFlight;
use spans::{client_span, server_span};

/// Records a server span `request` for each request, as the child of its `traceparent` header or as
/// a new trace; never under the span of the accept loop.
///
/// The span is exported as `GET /carts/{id}` in an axum 0.8 router, as `package.Service/Method` for
/// gRPC, and otherwise as the method alone. It ends with the response body. A 5xx status, a gRPC
/// server error in the headers or trailers, an error of the body, a panic or cancellation marks it as failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServerLayer;

/// Records a client span `call` for each request, and sends `traceparent` and `tracestate`.
///
/// The span ends with the response body, or with the headers if the body is never read. A 4xx or 5xx
/// status, any gRPC status but `OK`, an error of the transport or the body, or a panic marks it as failed.
/// Cancellation does not. Its `url.full` has neither credentials nor the query.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientLayer;

/// The service that [`ServerLayer`] produces.
#[derive(Clone, Debug)]
pub struct TracedServer<S>(S);

/// The service that [`ClientLayer`] produces.
#[derive(Clone, Debug)]
pub struct Traced<S>(S);

type ResponseFuture<B, E> =
    Pin<Box<dyn Future<Output = Result<Response<TracedBody<B>>, E>> + Send>>;

impl<S> Layer<S> for ServerLayer {
    type Service = TracedServer<S>;

    fn layer(&self, inner: S) -> TracedServer<S> {
        TracedServer(inner)
    }
}

impl<S> Layer<S> for ClientLayer {
    type Service = Traced<S>;

    fn layer(&self, inner: S) -> Traced<S> {
        Traced(inner)
    }
}

impl<S, RequestBody, ResponseBody> Service<Request<RequestBody>> for TracedServer<S>
where
    S: Service<Request<RequestBody>, Response = Response<ResponseBody>>,
    S::Future: Send + 'static,
    ResponseBody: Body,
{
    type Response = Response<TracedBody<ResponseBody>>;
    type Error = S::Error;
    type Future = ResponseFuture<ResponseBody, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<RequestBody>) -> Self::Future {
        let span = server_span(&request);
        propagation::extract(&span, request.headers());

        let in_flight = InFlight::new(&span, SpanKind::Server, &request);
        let response = span.in_scope(|| self.0.call(request)).instrument(span);

        // A server drops an empty body without a poll, which is no cancellation.
        Box::pin(async move { traced(response.await, in_flight, Body::is_end_stream) })
    }
}

impl<S, RequestBody, ResponseBody> Service<Request<RequestBody>> for Traced<S>
where
    S: Service<Request<RequestBody>, Response = Response<ResponseBody>>,
    S::Future: Send + 'static,
{
    type Response = Response<TracedBody<ResponseBody>>;
    type Error = S::Error;
    type Future = ResponseFuture<ResponseBody, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<RequestBody>) -> Self::Future {
        let span = client_span(&request);
        propagation::inject(&span, request.headers_mut());

        let in_flight = InFlight::new(&span, SpanKind::Client, &request);
        let response = span.in_scope(|| self.0.call(request)).instrument(span);
        Box::pin(async move { traced(response.await, in_flight, |_| false) })
    }
}

/// Records the start of a response, and leaves the rest to its body.
fn traced<B, E>(
    result: Result<Response<B>, E>,
    mut request: InFlight,
    is_empty: fn(&B) -> bool,
) -> Result<Response<TracedBody<B>>, E> {
    match result {
        Ok(response) => {
            let request = request.on_headers(&response, is_empty(response.body()));
            Ok(response.map(|body| TracedBody::new(body, request)))
        }
        Err(error) => {
            request.on_error();
            request.finish();
            Err(error)
        }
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
    use raftlens_model::internal::view::SpanView as _;

    /// Responds with the status in the request's body.
    struct Echo;

    impl Service<Request<u16>> for Echo {
        type Response = Response<String>;
        type Error = Infallible;
        type Future = Ready<Result<Response<String>, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, request: Request<u16>) -> Self::Future {
            ready(Ok(Response::builder().status(*request.body()).body(String::new()).unwrap()))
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
            assert_eq!(client.has_failed(), status >= 400);
            assert_eq!(server.text("error.type"), has_failed.then_some("503"));
        }
    }

    /// Returns the span that `run` records.
    fn span_of(run: impl FnOnce()) -> raftlens_model::Span {
        let recorder = FlightRecorder::builder().poll_every(None).build();
        recorder.keep_all_for(Duration::from_secs(3600));
        tracing::subscriber::with_default(recorder.clone(), run);
        recorder.kept().spans.remove(0)
    }

    #[test]
    fn a_cancelled_call_has_its_attributes_and_no_error() {
        let request = Request::builder().method("PURGE").uri("https://ann:pw@shop/cart?token=1");
        let span = span_of(|| drop(ClientLayer.layer(Echo).call(request.body(200).unwrap())));

        assert!(!span.has_failed() && span.attribute("error.type").is_none());
        assert_eq!(span.text("url.full"), Some("https://shop/cart"));
        assert_eq!(span.attribute("server.port").unwrap().as_int(), Some(443));
        assert_eq!(span.text("http.request.method"), Some("_OTHER"));
        assert_eq!(span.text("http.request.method_original"), Some("PURGE"));
    }

    #[test]
    fn resource_exhausted_fails_only_the_client() {
        for is_server in [false, true] {
            let request =
                Request::post("/shop.Cart/Add").header("content-type", "application/grpc");
            let response = Response::builder().header("grpc-status", "8").body(()).unwrap();
            let request = request.body(()).unwrap();
            let span = span_of(|| {
                let in_flight = if is_server {
                    InFlight::new(&server_span(&request), SpanKind::Server, &request)
                } else {
                    InFlight::new(&client_span(&request), SpanKind::Client, &request)
                };
                assert!(in_flight.on_headers(&response, false).is_none());
            });

            assert_eq!(span.has_failed(), !is_server);
            assert_eq!(span.text("rpc.method"), Some("shop.Cart/Add"));
            assert_eq!(span.text("rpc.status_code"), Some("RESOURCE_EXHAUSTED"));
            assert_eq!(span.attribute("rpc.grpc.status_code").unwrap().as_int(), Some(8));
        }
    }

    #[test]
    fn two_traceparent_headers_start_a_new_sampled_trace() {
        let parent = "00-00000000000000000000000000000007-00f067aa0ba902b7-00";
        let request = Request::get("/").header("traceparent", parent).header("traceparent", parent);
        let (request, mut sent) = (request.body(()).unwrap(), http::HeaderMap::new());
        let span = span_of(|| {
            let span = server_span(&request);
            propagation::extract(&span, request.headers());
            propagation::inject(&span, &mut sent);
        });

        assert_ne!(span.trace_id.0, 7);
        assert!(sent["traceparent"].as_bytes().ends_with(b"-01"));
    }
}
