//! The tower layers in an axum router: W3C Trace Context, span names, panics and cancellation.

use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc;
use std::task::{Context, Waker};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request, Response};
use axum::routing::get;
use futures_executor::block_on;
use raftlens_record::recorder::FlightRecorder;
use raftlens_record::tower::{ClientLayer, ServerLayer};
use raftlens_record::{TraceContext, init};
use tower::{Layer as _, ServiceExt as _};
use tracing::{Dispatch, Instrument as _, info_span};

const CALLER: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7";

/// Returns a service whose handler calls another, which reports the headers that it gets.
fn app(downstream: mpsc::Sender<HeaderMap>) -> Router {
    let client = ClientLayer.layer(tower::service_fn(move |request: Request<()>| {
        downstream.send(request.headers().clone()).unwrap();
        async { Ok::<_, Infallible>(Response::new(())) }
    }));
    let reset = async move || {
        let request = Request::get("http://mail/users/ada").body(()).unwrap();
        client.oneshot(request).instrument(info_span!("notify")).await.unwrap();
    };
    async fn buggy() {
        panic!("a bug in a handler");
    }
    let router = Router::new().route("/reset/{token}", get(reset)).route("/bug", get(buggy));
    router.route("/hang", get(std::future::pending::<()>)).layer(ServerLayer)
}

fn request(path: &str, headers: &[(&str, &str)]) -> Request<Body> {
    let with_headers = headers
        .iter()
        .fold(Request::get(path), |request, (name, value)| request.header(*name, *value));
    with_headers.body(Body::empty()).unwrap()
}

/// Returns the context and the `tracestate` that a request with `headers` sends downstream.
fn sent_downstream(
    dispatch: &Dispatch,
    headers: &[(&str, &str)],
) -> (TraceContext, Option<String>) {
    let (sender, sent) = mpsc::channel();
    let response = app(sender).oneshot(request("/reset/hunter2", headers));
    tracing::dispatcher::with_default(dispatch, || block_on(response)).unwrap();
    let sent = sent.recv().unwrap();
    let text = |name| sent.get(name).map(|value| value.to_str().unwrap().to_owned());
    (text("traceparent").unwrap().parse().unwrap(), text("tracestate"))
}

fn recorder() -> FlightRecorder {
    FlightRecorder::builder().memory_bytes(1 << 20).baseline_per_second(0).poll_every(None).build()
}

#[test]
fn the_sampled_flag_and_tracestate_go_downstream_unchanged() {
    let (otel, _guard) = init().memory().build().unwrap();
    let (beside, _guard) = init().memory().build().unwrap();
    for dispatch in
        [Dispatch::new(recorder()), Dispatch::new(otel), Dispatch::new(recorder().tee(beside))]
    {
        for flags in [0, 1] {
            let parent = format!("{CALLER}-0{flags}");
            let headers =
                [("traceparent", &*parent), ("tracestate", "ot=th:8"), ("tracestate", "a=b")];
            let (context, state) = sent_downstream(&dispatch, &headers);
            assert_eq!(context.trace_id, parent.parse::<TraceContext>().unwrap().trace_id);
            assert_eq!(
                (context.flags, state.as_deref()),
                (flags, Some("ot=th:8,a=b")),
                "{dispatch:?}"
            );
        }
        assert_eq!(
            sent_downstream(&dispatch, &[("traceparent", "junk"), ("tracestate", "a=b")]).1,
            None
        );
    }
}

#[test]
fn a_trace_that_starts_in_the_recorder_is_sampled() {
    assert!(sent_downstream(&Dispatch::new(recorder()), &[]).0.is_sampled());
}

#[test]
fn a_long_tracestate_loses_its_last_entries() {
    let (parent, entry) = (format!("{CALLER}-01"), format!("a={}", "x".repeat(200)));
    let headers = [("traceparent", &*parent), ("tracestate", &[&*entry; 3].join(","))];
    assert_eq!(
        sent_downstream(&Dispatch::new(recorder()), &headers).1,
        Some([&*entry; 2].join(","))
    );
}

#[test]
fn spans_are_named_by_route_and_never_by_path() {
    let recorder = recorder();
    recorder.keep_all_for(Duration::from_secs(3_600));
    sent_downstream(&Dispatch::new(recorder.clone()), &[]);
    tracing::subscriber::with_default(recorder.clone(), || {
        let grpc = [("content-type", "application/grpc+proto")];
        for request in [request("/unknown/hunter2", &[]), request("/shop.Cart/Add", &grpc)] {
            block_on(app(mpsc::channel().0).oneshot(request)).unwrap();
        }
    });
    let spans = recorder.kept().spans;
    let names: Vec<_> = spans.iter().map(|span| &*span.name).collect();
    assert_eq!(names, ["GET /reset/{token}", "notify", "GET", "GET", "shop.Cart/Add"]);
    assert_eq!(spans[0].text("http.route"), Some("/reset/{token}"));
}

#[test]
fn requests_that_panic_or_are_cancelled_are_kept() {
    let recorder = recorder();
    tracing::subscriber::with_default(recorder.clone(), || {
        let (sender, _sent) = mpsc::channel();
        for path in ["/reset/1", "/bug", "/hang"] {
            let mut response = Box::pin(app(sender.clone()).oneshot(request(path, &[])));
            let poll = || response.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            assert_eq!(catch_unwind(AssertUnwindSafe(poll)).is_err(), path == "/bug");
        }
    });
    let spans = recorder.kept().spans;
    let kept: Vec<_> = spans.iter().map(|span| (&*span.name, span.text("error.type"))).collect();
    assert_eq!(kept, [("GET /bug", Some("panic")), ("GET /hang", Some("cancelled"))]);
}
