//! OTLP/gRPC. tonic handles the framing, the compression and the status; the messages stay bytes.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceResponse,
};
use prost14::Message as _;
use prost14::bytes::Buf as _;
use tonic::codec::{Codec, CompressionEncoding, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::{Grpc, UnaryService};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use super::Signal;
use super::body::{drain, read_body};
use super::budget::Reservation;
use super::refusal::{Reason, Refusal};
use super::server::{HandlerState, RETRY_AFTER};
use super::sink::Encoding;
use super::writer::{Accepted, Payload};

/// Length of the gRPC frame header: compression flag and message length.
const FRAME_BYTES: usize = 5;

/// Handles one export call. A signal other than traces is forwarded, or else acknowledged and discarded.
pub(super) async fn export(state: Arc<HandlerState>, signal: Signal, request: Request) -> Response {
    let (mut head, mut body) = request.into_parts();
    let mut server = Grpc::new(Verbatim)
        .accept_compressed(CompressionEncoding::Gzip)
        .max_decoding_message_size(state.most_request_bytes);

    if signal != Signal::Traces && !state.forwards {
        state.refusals.count(Reason::NotTraces);
        drain(body).await;
        head.headers.remove("grpc-encoding");
        let empty = Request::from_parts(head, Body::from(&[0; FRAME_BYTES][..]));
        return server.unary(Export(None), empty).await.into_response();
    }

    let is_compressed = head.headers.get("grpc-encoding").is_some_and(|name| name != "identity");
    let response = match buffer(&state, &mut body, is_compressed).await {
        Ok((bytes, reservation)) => {
            let export = Export(Some((Arc::clone(&state), signal, reservation)));
            server.unary(export, Request::from_parts(head, Body::from(bytes))).await.into_response()
        }
        Err(refusal) => {
            drain(body).await;
            status(refusal).into_http()
        }
    };

    // Count here, because tonic rejects some calls itself.
    let status = Status::from_header_map(response.headers());
    if let Some(status) = status.filter(|status| status.code() != Code::Ok) {
        state.refusals.count(Reason::from_status(&status));
    }
    response
}

pub(super) async fn unknown_method(state: &HandlerState, request: Request) -> Response {
    let message = format!("unknown method {}", request.uri().path());
    state.refusals.count(Reason::NotTraces);
    drain(request.into_body()).await;
    status(Refusal::new(Reason::NotTraces, message)).into_http()
}

/// Reads the whole call before tonic gets it, which would allocate outside the budget.
async fn buffer(
    state: &HandlerState,
    body: &mut Body,
    is_compressed: bool,
) -> Result<(Vec<u8>, Reservation), Refusal> {
    let mut reservation = state.budget.begin().await?;
    let max_bytes = state.most_request_bytes + FRAME_BYTES;
    let bytes = read_body(body, None, max_bytes, &mut reservation).await?;

    // tonic copies the message, and a compressed one may have any size up to the limit.
    reservation.grow_by(if is_compressed { state.most_request_bytes } else { bytes.len() }).await?;
    Ok((bytes, reservation))
}

/// Queues the message of one call; `None` discards it.
struct Export(Option<(Arc<HandlerState>, Signal, Reservation)>);

impl UnaryService<Bytes> for Export {
    type Response = ExportTraceServiceResponse;
    type Future =
        Pin<Box<dyn Future<Output = Result<tonic::Response<Self::Response>, Status>> + Send>>;

    fn call(&mut self, request: tonic::Request<Bytes>) -> Self::Future {
        let (destination, message) = (self.0.take(), request.into_inner());
        Box::pin(async move {
            let Some((state, signal, mut reservation)) = destination else {
                return Ok(tonic::Response::new(ExportTraceServiceResponse::default()));
            };

            reservation.set_to(message.len()).await.map_err(status)?;
            let payload = Payload::new(signal, Encoding::Protobuf, message);
            let accepted = state.queue.write(payload, reservation).await.map_err(status)?;
            Ok(tonic::Response::new(response(accepted)))
        })
    }
}

/// The codec that leaves a request as it is. An empty response is the same for every signal.
struct Verbatim;

impl Codec for Verbatim {
    type Encode = ExportTraceServiceResponse;
    type Decode = Bytes;
    type Encoder = Verbatim;
    type Decoder = Verbatim;

    fn encoder(&mut self) -> Verbatim {
        Verbatim
    }

    fn decoder(&mut self) -> Verbatim {
        Verbatim
    }
}

impl Encoder for Verbatim {
    type Item = ExportTraceServiceResponse;
    type Error = Status;

    fn encode(&mut self, item: Self::Item, output: &mut EncodeBuf<'_>) -> Result<(), Status> {
        item.encode(output).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for Verbatim {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(input.copy_to_bytes(input.remaining())))
    }
}

/// The success response, for both protocols.
pub(super) fn response(accepted: Accepted) -> ExportTraceServiceResponse {
    let rejected_spans = i64::try_from(accepted.rejected_spans).unwrap_or(i64::MAX);
    let partial_success = (rejected_spans > 0).then(|| ExportTracePartialSuccess {
        rejected_spans,
        error_message: "invalid IDs: a trace ID has 16 bytes and a span ID 8, not all zero; a \
                        parent span ID has 8 bytes or none"
            .to_owned(),
    });
    ExportTraceServiceResponse { partial_success }
}

fn status(refusal: Refusal) -> Status {
    let Refusal { reason, message } = refusal;
    if !reason.is_retryable() {
        return Status::new(reason.code(), message);
    }
    let details = ErrorDetails::with_retry_info(Some(RETRY_AFTER));
    Status::with_error_details(reason.code(), message, details)
}
