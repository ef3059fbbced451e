//! The receiver's routes, which are the same on both ports. CORS allows localhost origins.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    CONTENT_TYPE,
};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};

use super::body::drain;
use super::hosts::local_origin;
use super::server::HandlerState;
use super::{Signal, grpc, http};

const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

type Shared = State<Arc<HandlerState>>;

/// Returns the routes of a listener. On loopback, a web page must not reach them under its own name.
pub(super) fn router(state: &Arc<HandlerState>, is_loopback: bool) -> Router {
    let mut router = Router::new().route("/metrics", get(metrics)).route("/healthz", get(health));
    for signal in Signal::ALL {
        let over_http = move |State(state): Shared, request| http::export(state, signal, request);
        let over_grpc = move |State(state): Shared, request| grpc::export(state, signal, request);
        router = router
            .route(signal.otlp().http_path, post(over_http).fallback(http::wrong_method))
            .route(signal.otlp().grpc_path, post(over_grpc));
    }

    router = router.fallback(unknown_path).layer(middleware::from_fn(allow_local_origin));
    if is_loopback {
        router = router.layer(middleware::from_fn_with_state(Arc::clone(state), check_host));
    }
    router.with_state(Arc::clone(state))
}

async fn metrics(State(state): Shared) -> Response {
    ([(CONTENT_TYPE, METRICS)], state.health.metrics()).into_response()
}

async fn health(State(state): Shared) -> Response {
    let (is_healthy, content) = state.health.check();
    let status = if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, [(CONTENT_TYPE, http::JSON)], content).into_response()
}

async fn unknown_path(State(state): Shared, request: Request) -> Response {
    let kind = request.headers().get(CONTENT_TYPE);
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")) {
        return grpc::unknown_method(&state, request).await;
    }
    http::unknown_path(&state, request).await
}

async fn check_host(State(state): Shared, request: Request, next: Next) -> Response {
    if state.hosts.admits(&request) {
        return next.run(request).await;
    }

    drain(request.into_body()).await;
    let message = "browser requests must use localhost, or a name given with --allow-host\n";
    (StatusCode::FORBIDDEN, message).into_response()
}

async fn allow_local_origin(request: Request, next: Next) -> Response {
    let Some(origin) = local_origin(request.headers()) else { return next.run(request).await };
    let mut response = match *request.method() {
        Method::OPTIONS => preflight(request.headers()),
        _ => next.run(request).await,
    };

    let headers = response.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    // `sendBeacon`, which pages use for their last spans, always sends credentials.
    headers.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    response
}

fn preflight(headers: &HeaderMap) -> Response {
    let allowed = [(ACCESS_CONTROL_ALLOW_METHODS, "POST"), (ACCESS_CONTROL_MAX_AGE, "7200")];
    let wanted = headers.get(ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let mirrored = wanted.map(|names| [(ACCESS_CONTROL_ALLOW_HEADERS, names)]);
    (StatusCode::NO_CONTENT, allowed, mirrored, ()).into_response()
}
