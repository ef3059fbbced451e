//! OTLP/HTTP: a `POST` with protobuf or JSON, optionally gzip-compressed. Signals other than traces are
//! forwarded, or else acknowledged and discarded.

use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::header::{ALLOW, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse as _, Response};
use prost14::Message as _;
use serde_json::json;

use super::body::{decompress, drain, read_body};
use super::refusal::{Reason, Refusal};
use super::server::{self, HandlerState};
use super::sink::Encoding;
use super::writer::{Accepted, Payload};
use super::{Signal, grpc};

pub(super) const JSON: &str = "application/json";
const PROTOBUF: &str = "application/x-protobuf";

/// Handles one export request.
pub(super) async fn export(state: Arc<HandlerState>, signal: Signal, request: Request) -> Response {
    let (head, mut body) = request.into_parts();
    let encoding = encoding(&head.headers);
    if signal != Signal::Traces && !state.forwards {
        state.refusals.count(Reason::NotTraces);
        drain(body).await;
        // An empty response is the same for every signal.
        return success(encoding, Accepted { rejected_spans: 0 });
    }

    match accept(&state, signal, &head.headers, &mut body).await {
        Ok(accepted) => success(encoding, accepted),
        Err(refusal) => refuse(&state, Request::from_parts(head, body), refusal).await,
    }
}

pub(super) async fn wrong_method(
    State(state): State<Arc<HandlerState>>,
    request: Request,
) -> Response {
    let refusal = Refusal::new(Reason::NotTraces, "method not allowed; use POST");
    let response = refuse(&state, request, refusal).await;
    (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, "POST")], response).into_response()
}

pub(super) async fn unknown_path(state: &HandlerState, request: Request) -> Response {
    let (path, traces) = (request.uri().path(), Signal::Traces.otlp().http_path);
    let message = format!("unknown path {path}; send traces to {traces}");
    refuse(state, request, Refusal::new(Reason::NotTraces, message)).await
}

/// Returns the encoding of a request, which its response has too.
fn encoding(headers: &HeaderMap) -> Option<Encoding> {
    // Ignore parameters such as the charset.
    let value = text(headers, &CONTENT_TYPE)?;
    match value.split(';').next().unwrap_or_default().trim() {
        kind if kind.eq_ignore_ascii_case(PROTOBUF) => Some(Encoding::Protobuf),
        kind if kind.eq_ignore_ascii_case(JSON) => Some(Encoding::Json),
        _ => None,
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

async fn accept(
    state: &HandlerState,
    signal: Signal,
    headers: &HeaderMap,
    body: &mut Body,
) -> Result<Accepted, Refusal> {
    let encoding = encoding(headers).ok_or_else(|| {
        let message = format!("the content type must be {PROTOBUF} or {JSON}");
        Refusal::new(Reason::ContentType, message)
    })?;
    let is_compressed = match text(headers, &CONTENT_ENCODING).unwrap_or("identity") {
        "identity" | "" => false,
        name if name.eq_ignore_ascii_case("gzip") => true,
        name => {
            let message = format!("unsupported content encoding {name:?}; use gzip or none");
            return Err(Refusal::new(Reason::Encoding, message));
        }
    };

    let mut reservation = state.budget.begin().await?;
    let stated = text(headers, &CONTENT_LENGTH).and_then(|length| length.parse().ok());
    let mut body = read_body(body, stated, state.most_request_bytes, &mut reservation).await?;
    if is_compressed {
        body = decompress(&body, state.most_request_bytes, &mut reservation).await?;
    }
    state.queue.write(Payload::new(signal, encoding, Bytes::from(body)), reservation).await
}

fn success(encoding: Option<Encoding>, accepted: Accepted) -> Response {
    let message = grpc::response(accepted);
    if encoding == Some(Encoding::Protobuf) {
        return ([(CONTENT_TYPE, PROTOBUF)], message.encode_to_vec()).into_response();
    }

    let content = match message.partial_success {
        None => json!({}),
        Some(partial) => json!({ "partialSuccess": {
            "rejectedSpans": partial.rejected_spans.to_string(),
            "errorMessage": partial.error_message,
        }}),
    };
    ([(CONTENT_TYPE, JSON)], content.to_string()).into_response()
}

/// Counts a refusal, and responds with a `google.rpc.Status` in the request's encoding, as OTLP specifies.
async fn refuse(state: &HandlerState, request: Request, refusal: Refusal) -> Response {
    let Refusal { reason, message } = refusal;
    let (code, encoding) = (reason.code() as i32, encoding(request.headers()));
    state.refusals.count(reason);
    drain(request.into_body()).await;

    let (kind, content) = if encoding == Some(Encoding::Protobuf) {
        (PROTOBUF, tonic_types::Status { code, message, details: Vec::new() }.encode_to_vec())
    } else {
        (JSON, json!({ "code": code, "message": message }).to_string().into_bytes())
    };
    let retry = reason.is_retryable().then(|| [(RETRY_AFTER, server::RETRY_AFTER.as_secs())]);
    (reason.status(), [(CONTENT_TYPE, kind)], retry, content).into_response()
}
