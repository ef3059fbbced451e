//! The spans of the tower layers end with the response body, and have its outcome.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, Request, Response};
use axum::routing::any;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Bytes, Frame};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, SpanKind, TraceSet};
use raftlens_record::tower::{ClientLayer, ServerLayer};
use tonic_prost::ProstCodec;
use tower_layer::Layer as _;
use tower_service::Service;

use crate::manual_clock::{ManualClock, recorded, recorder};

/// One step of a body.
#[derive(Clone, Copy)]
enum Step {
    Data(&'static [u8]),
    GrpcStatus(&'static str),
    Error,
    Hang,
}

/// A gRPC message without fields.
const MESSAGE: Step = Step::Data(&[0; 5]);

/// A body whose steps take 100 ms each.
struct Scripted {
    steps: &'static [Step],
    time: ManualClock,
}

impl Body for Scripted {
    type Data = Bytes;
    type Error = std::fmt::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let Some((step, rest)) = self.steps.split_first() else { return Poll::Ready(None) };
        let frame = match *step {
            Step::Hang => return Poll::Pending,
            Step::Data(bytes) => Ok(Frame::data(Bytes::from_static(bytes))),
            Step::Error => Err(std::fmt::Error),
            Step::GrpcStatus(code) => {
                let mut trailers = HeaderMap::new();
                trailers.insert("grpc-status", code.parse().unwrap());
                Ok(Frame::trailers(trailers))
            }
        };

        self.steps = rest;
        self.time.advance_us(100_000);
        Poll::Ready(Some(frame))
    }
}

type Headers = &'static [(&'static str, &'static str)];

fn app(time: &ManualClock, headers: Headers, steps: &'static [Step]) -> Router {
    let time = time.clone();
    let respond = async move || {
        let mut response = Response::builder();
        for (name, value) in headers {
            response = response.header(*name, *value);
        }
        response.body(axum::body::Body::new(Scripted { steps, time })).unwrap()
    };

    let router = Router::new().route("/shop.Cart/Watch", any(respond));
    router.route("/empty", any(async || ())).route("/text", any(async || "text")).layer(ServerLayer)
}

fn ready<F: Future>(future: F) -> Option<F::Output> {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

fn of_kind(traces: &TraceSet, kind: SpanKind) -> &Span {
    traces.spans.iter().find(|span| span.kind == kind).unwrap()
}

/// Returns the duration in milliseconds and the `error.type` of the span of a kind.
fn outcome(traces: &TraceSet, kind: SpanKind) -> (u64, Option<&str>) {
    let span = of_kind(traces, kind);
    assert_eq!(span.has_failed(), span.text("error.type").is_some());
    (span.duration_ns() / 1_000_000, span.text("error.type"))
}

/// Calls the app through both layers, reads up to `frames`, and drops the response a second later.
fn call(line: &str, headers: Headers, steps: &'static [Step], frames: usize) -> TraceSet {
    let (method, path) = line.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(path).body(String::new()).unwrap();

    recorded(|time| {
        let response = ClientLayer.layer(app(time, headers, steps)).call(request);
        let mut body = ready(response).unwrap().unwrap().into_body();
        (0..frames).for_each(|_| drop(ready(body.frame())));
        time.advance_us(1_000_000);
    })
}

#[test]
fn a_span_ends_with_its_body_and_has_its_outcome() {
    use Step::{Error, GrpcStatus, Hang};
    const GET: &str = "GET /shop.Cart/Watch";
    let both = |outcome| [outcome; 2];

    // Each has the outcomes of the server and the client.
    let cases = [
        (call(GET, &[], &[MESSAGE, MESSAGE], 3), both((200, None))),
        (call(GET, &[], &[MESSAGE, GrpcStatus("0")], 2), both((200, None))),
        (call(GET, &[], &[MESSAGE, GrpcStatus("13")], 2), both((200, Some("INTERNAL")))),
        (call(GET, &[], &[GrpcStatus("5")], 1), [(100, None), (100, Some("NOT_FOUND"))]),
        (call(GET, &[], &[MESSAGE, Error], 2), both((200, Some("_OTHER")))),
        (call(GET, &[], &[MESSAGE, Hang], 2), [(1_100, Some("cancelled")), (1_100, None)]),
        (call(GET, &[], &[MESSAGE], 0), [(1_000, Some("cancelled")), (0, None)]),
        (call(GET, &[("content-length", "5")], &[MESSAGE], 1), both((100, None))),
        (call(GET, &[("grpc-status", "13")], &[], 0), both((0, Some("INTERNAL")))),
        (call("HEAD /shop.Cart/Watch", &[], &[MESSAGE], 0), both((0, None))),
        (call("GET /empty", &[], &[], 0), both((0, None))),
        (call("GET /text", &[], &[], 1), both((0, None))),
    ];
    for (case, (traces, expected)) in cases.iter().enumerate() {
        let outcomes = [SpanKind::Server, SpanKind::Client].map(|kind| outcome(traces, kind));
        assert_eq!(outcomes, *expected, "case {case}");
    }
}

#[test]
fn the_host_sees_the_size_and_the_end_of_the_body() {
    for (path, size) in [("/empty", 0), ("/text", 4)] {
        recorded(|time| {
            let request = Request::get(path).body(String::new()).unwrap();
            let response = ClientLayer.layer(app(time, &[], &[])).call(request);
            let body = ready(response).unwrap().unwrap().into_body();
            assert_eq!((body.size_hint().exact(), body.is_end_stream()), (Some(size), size == 0));
        });
    }
}

/// An HTTP/2 connection of hyper, as a service for tonic.
struct Connection(hyper::client::conn::http2::SendRequest<tonic::body::Body>);

impl Service<Request<tonic::body::Body>> for Connection {
    type Response = Response<hyper::body::Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, hyper::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<tonic::body::Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

#[tokio::test]
async fn a_grpc_stream_that_fails_is_kept_by_the_server_and_the_client() {
    let (recorder, time) = recorder(|builder| builder);
    let _default = tracing::subscriber::set_default(recorder.clone());

    let (near, far) = tokio::io::duplex(4_096);
    let app =
        app(&time, &[("content-type", "application/grpc")], &[MESSAGE, Step::GrpcStatus("13")]);
    let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::spawn(server.serve_connection(TokioIo::new(far), TowerToHyperService::new(app)));
    let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(near));
    let (sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);

    let channel = ClientLayer.layer(Connection(sender));
    let mut client = tonic::client::Grpc::with_origin(channel, "http://shop".parse().unwrap());
    client.ready().await.unwrap();
    let (path, codec) = ("/shop.Cart/Watch".parse().unwrap(), ProstCodec::<(), ()>::default());
    let response = client.server_streaming(tonic::Request::new(()), path, codec);
    let response = tokio::time::timeout(Duration::from_secs(60), response).await.unwrap();

    let mut stream = response.unwrap().into_inner();
    assert_eq!(stream.message().await.unwrap(), Some(()));
    assert_eq!(stream.message().await.unwrap_err().code(), tonic::Code::Internal);

    let traces = recorder.kept();
    for kind in [SpanKind::Server, SpanKind::Client] {
        assert_eq!(outcome(&traces, kind), (200, Some("INTERNAL")), "{kind:?}");
        assert_eq!(of_kind(&traces, kind).text("rpc.status_code"), Some("INTERNAL"));
    }
}
