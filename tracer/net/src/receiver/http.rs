//! OTLP/HTTP: `POST /v1/traces` with protobuf or JSON, optionally gzip-compressed. CORS allows
//! localhost origins. Other signals are forwarded, or else acknowledged and discarded.

use std::sync::Arc;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, ALLOW,
    CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue,
    RETRY_AFTER as RETRY_AFTER_HEADER,
};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use prost14::Message as _;
use serde_json::json;
use tonic::body::Body;

use super::body::{decompress, drain, read_body};
use super::hosts::local_origin;
use super::refusal::{Reason, Refusal};
use super::server::{HandlerState, RETRY_AFTER};
use super::sink::Encoding;
use super::writer::{Accepted, Payload};
use super::{Signal, grpc};

const PATH: &str = "/v1/traces";
const JSON: &str = "application/json";
const PROTOBUF: &str = "application/x-protobuf";
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";
/// Encoding of a request and its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Protobuf,
    Json,
}

/// Handles one HTTP request.
pub(super) async fn handle(
    intake: Arc<HandlerState>,
    request: Request<Incoming>,
) -> Response<Body> {
    let origin = local_origin(request.headers());
    let mut response = route(intake, request).await;
    if let Some(origin) = origin {
        response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        // `sendBeacon`, which pages use for their last spans, always sends credentials.
        let allowed = HeaderValue::from_static("true");
        response.headers_mut().insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, allowed);
    }
    response
}

/// Refuses a browser request with a foreign host name.
pub(super) async fn forbidden(body: Incoming) -> Response<Body> {
    drain(body).await;
    let message = "browser requests must use localhost, or a name given with --allow-host\n";
    text_response(StatusCode::FORBIDDEN, "text/plain", message.to_owned())
}

/// Responds to a CORS preflight request.
fn preflight(headers: &HeaderMap) -> Response<Body> {
    let mut response = respond(StatusCode::NO_CONTENT, None, Vec::new());
    let reply = response.headers_mut();
    reply.remove(CONTENT_TYPE);
    reply.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    if let Some(wanted) = headers.get(ACCESS_CONTROL_REQUEST_HEADERS) {
        reply.insert(ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone());
    }
    reply.insert(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("7200"));
    response
}

async fn route(intake: Arc<HandlerState>, request: Request<Incoming>) -> Response<Body> {
    let (head, mut body) = request.into_parts();
    let form = content_form(&head.headers);
    if head.method == Method::OPTIONS && local_origin(&head.headers).is_some() {
        return preflight(&head.headers);
    }
    if head.method == Method::GET {
        match head.uri.path() {
            "/metrics" => return text_response(StatusCode::OK, METRICS, intake.health.metrics()),
            "/healthz" => {
                let (is_healthy, content) = intake.health.check();
                let status =
                    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
                return text_response(status, JSON, content);
            }
            _ => {}
        }
    }
    let signal = Signal::from_path(head.uri.path()).filter(|signal| *signal != Signal::Traces);
    if head.method == Method::POST && signal.is_some() && !intake.forwards {
        intake.refusals.count(Reason::NotTraces);
        drain(body).await;
        // An empty response is the same for every signal.
        return success(form, Accepted { rejected_spans: 0 });
    }
    if head.uri.path() == PATH && head.method != Method::POST {
        intake.refusals.count(Reason::NotTraces);
        let message = "method not allowed; use POST";
        let mut response =
            refused(form, StatusCode::METHOD_NOT_ALLOWED, Reason::NotTraces, message);
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
        return response;
    }
    match accept(&intake, &head, &mut body, form).await {
        Ok(accepted) => success(form, accepted),
        Err(Refusal { reason, message }) => {
            intake.refusals.count(reason);
            drain(body).await;
            let mut response = refused(form, reason.status(), reason, &message);
            if reason.is_retryable() {
                let seconds = HeaderValue::from(RETRY_AFTER.as_secs().max(1));
                response.headers_mut().insert(RETRY_AFTER_HEADER, seconds);
            }
            response
        }
    }
}

fn content_form(headers: &HeaderMap) -> Option<Form> {
    // Ignore parameters such as the charset.
    let value = text(headers, &CONTENT_TYPE)?;
    match value.split(';').next().unwrap_or_default().trim() {
        kind if kind.eq_ignore_ascii_case(PROTOBUF) => Some(Form::Protobuf),
        kind if kind.eq_ignore_ascii_case(JSON) => Some(Form::Json),
        _ => None,
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

async fn accept(
    intake: &HandlerState,
    head: &Parts,
    body: &mut Incoming,
    form: Option<Form>,
) -> Result<Accepted, Refusal> {
    let path = head.uri.path();
    let other =
        Signal::from_path(path).filter(|signal| *signal != Signal::Traces && intake.forwards);
    if path != PATH && other.is_none() {
        let message = format!("unknown path {path}; send traces to {PATH}");
        return Err(Refusal::new(Reason::NotTraces, message));
    }
    let form = form.ok_or_else(|| {
        let message = format!("the content type must be {PROTOBUF} or {JSON}");
        Refusal::new(Reason::ContentType, message)
    })?;
    let is_compressed = match text(&head.headers, &CONTENT_ENCODING).unwrap_or("identity") {
        "identity" | "" => false,
        name if name.eq_ignore_ascii_case("gzip") => true,
        name => {
            let message = format!("unsupported content encoding {name:?}; use gzip or none");
            return Err(Refusal::new(Reason::Encoding, message));
        }
    };
    let mut reservation = intake.budget.begin().await?;
    let stated = text(&head.headers, &CONTENT_LENGTH).and_then(|length| length.parse().ok());
    let mut body = read_body(body, stated, intake.most_request_bytes, &mut reservation).await?;
    if is_compressed {
        body = decompress(&body, intake.most_request_bytes, &mut reservation).await?;
    }
    let body = Bytes::from(body);
    let payload = match (other, form) {
        (Some(signal), Form::Protobuf) => Payload::Other(signal, Encoding::Protobuf, body),
        (Some(signal), Form::Json) => Payload::Other(signal, Encoding::Json, body),
        (None, Form::Protobuf) => Payload::Protobuf(body),
        (None, Form::Json) => Payload::Json(body),
    };
    intake.queue.write(payload, reservation).await
}

fn text_response(status: StatusCode, kind: &'static str, content: String) -> Response<Body> {
    let mut response = respond(status, None, content.into_bytes());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

fn success(form: Option<Form>, accepted: Accepted) -> Response<Body> {
    let message = grpc::response(accepted);
    let body = match form {
        Some(Form::Protobuf) => message.encode_to_vec(),
        _ => match message.partial_success {
            None => b"{}".to_vec(),
            Some(partial) => json!({ "partialSuccess": {
                "rejectedSpans": partial.rejected_spans.to_string(),
                "errorMessage": partial.error_message,
            }})
            .to_string()
            .into_bytes(),
        },
    };
    respond(StatusCode::OK, form, body)
}

/// An error response: a `google.rpc.Status` in the request's encoding, as OTLP specifies.
fn refused(
    form: Option<Form>,
    status: StatusCode,
    reason: Reason,
    message: &str,
) -> Response<Body> {
    let code = reason.code() as i32;
    let body = match form {
        Some(Form::Protobuf) => {
            let message = message.to_owned();
            tonic_types::Status { code, message, details: Vec::new() }.encode_to_vec()
        }
        _ => json!({ "code": code, "message": message }).to_string().into_bytes(),
    };
    respond(status, form, body)
}

fn respond(status: StatusCode, form: Option<Form>, body: Vec<u8>) -> Response<Body> {
    let mut response = Response::new(Body::new(Full::new(Bytes::from(body))));
    *response.status_mut() = status;
    let kind = if form == Some(Form::Protobuf) { PROTOBUF } else { JSON };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
