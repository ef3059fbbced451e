//! OTLP client: sends one export request over HTTP or gRPC and reads the response.

use std::io::Write as _;
use std::time::{Duration, SystemTime};

use flate2::Compression;
use flate2::write::GzEncoder;
use http_body_util::BodyExt as _;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, TE, USER_AGENT};
use hyper::{Method, Request, Response};
use raftlens_http::{Error, Options};
use tokio::time::timeout;
use tonic::Status;

use super::DestinationError;
use super::destination::{Destination, Protocol};
use super::response::{self, ExportOutcome, Failure};
use crate::receiver::sink::Encoding;
use raftlens_model::redact;

const AGENT: &str = concat!("raftlens/", env!("CARGO_PKG_VERSION"));
/// Maximum number of response bytes read.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// Length of the gRPC frame header: compression flag and message length.
const FRAME_BYTES: usize = 5;

/// Connection pool for one signal's backend.
pub(super) struct Client {
    http: raftlens_http::Client,
    destination: Destination,
}

impl Client {
    pub(super) fn new(destination: Destination) -> Result<Client, DestinationError> {
        let options = Options {
            certificates: destination.certificates.clone(),
            is_http2: destination.protocol == Protocol::Grpc,
            uses_proxy: false,
        };
        Ok(Client { http: raftlens_http::Client::new(&options)?, destination })
    }

    /// The export timeout; `None` if unlimited.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.destination.timeout
    }

    /// Sends an export request and waits for the outcome.
    pub(super) async fn send(&self, body: &Bytes, encoding: Encoding) -> ExportOutcome {
        let request = match self.request(body, encoding) {
            Ok(request) => request,
            Err(message) => return Failure::Rejected.with(message),
        };
        let export = async { self.read(self.http.send(request).await?).await };
        let result = match self.timeout() {
            Some(limit) => timeout(limit, export).await.unwrap_or(Err(Error::Timeout(limit))),
            None => export.await,
        };
        result.unwrap_or_else(|error| match error {
            Error::Timeout(_) => Failure::Timeout(None).with(error.to_string()),
            Error::Request(message) => Failure::Transient(None).with(message),
            Error::Connect(_) | Error::Tls(_) => Failure::Unreachable.with(error.to_string()),
        })
    }

    fn request(&self, body: &Bytes, encoding: Encoding) -> Result<Request<Bytes>, String> {
        let Destination { uri, protocol, headers, is_compressed, .. } = &self.destination;
        let compressed = match is_compressed {
            true => Some(compress(body).map_err(|error| error.to_string())?),
            false => None,
        };
        let bytes = compressed.as_ref().unwrap_or(body);
        let mut request = Request::new(match protocol {
            Protocol::Http => bytes.clone(),
            Protocol::Grpc => framed(bytes, *is_compressed),
        });
        *request.method_mut() = Method::POST;
        *request.uri_mut() = uri.clone();
        let all = request.headers_mut();
        all.extend(headers.clone());
        all.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        let kind = match (protocol, encoding) {
            (Protocol::Grpc, Encoding::Protobuf) => "application/grpc",
            (Protocol::Grpc, Encoding::Json) => {
                return Err("a JSON request cannot be forwarded over gRPC".to_owned());
            }
            (Protocol::Http, Encoding::Protobuf) => "application/x-protobuf",
            (Protocol::Http, Encoding::Json) => "application/json",
        };
        all.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        if *protocol == Protocol::Grpc {
            all.insert(TE, HeaderValue::from_static("trailers"));
        }
        if *is_compressed {
            let gzip = HeaderValue::from_static("gzip");
            match protocol {
                Protocol::Http => all.insert(CONTENT_ENCODING, gzip),
                Protocol::Grpc => all.insert("grpc-encoding", gzip),
            };
        }
        Ok(request)
    }

    async fn read(&self, response: Response<Incoming>) -> Result<ExportOutcome, Error> {
        let (head, mut body) = response.into_parts();
        let mut bytes = Vec::new();
        let mut trailers = HeaderMap::new();
        while let Some(frame) = body.frame().await {
            match frame.map_err(|error| Error::Request(self.http.describe(&error)))?.into_data() {
                Ok(_) if bytes.len() > MAX_RESPONSE_BYTES => break,
                Ok(data) => bytes.extend_from_slice(&data),
                Err(frame) => trailers.extend(frame.into_trailers().unwrap_or_default()),
            }
        }
        let sent = || self.destination.headers.values().map(HeaderValue::as_bytes);
        redact::mask_echoes(&mut bytes, sent());
        let as_http = || response::from_http(head.status, &head.headers, &bytes, SystemTime::now());
        if self.destination.protocol == Protocol::Http {
            return Ok(as_http());
        }
        let status = Status::from_header_map(&trailers);
        let Some(status) = status.or_else(|| Status::from_header_map(&head.headers)) else {
            // The response came from an intermediary, such as a proxy.
            return Ok(match head.status.is_success() {
                true => Failure::Unreachable.with("the response is not gRPC; check the port"),
                false => as_http(),
            });
        };
        let mut message = status.message().as_bytes().to_vec();
        redact::mask_echoes(&mut message, sent());
        let details = Bytes::copy_from_slice(status.details());
        let status =
            Status::with_details(status.code(), String::from_utf8_lossy(&message), details);
        // The response is uncompressed, because no compression was requested.
        Ok(response::from_grpc(&status, bytes.get(FRAME_BYTES..).unwrap_or_default()))
    }
}

fn compress(body: &[u8]) -> std::io::Result<Bytes> {
    let mut compressed = GzEncoder::new(Vec::with_capacity(body.len() / 4), Compression::fast());
    compressed.write_all(body)?;
    Ok(compressed.finish()?.into())
}

fn framed(message: &[u8], is_compressed: bool) -> Bytes {
    let mut bytes = Vec::with_capacity(FRAME_BYTES + message.len());
    bytes.push(u8::from(is_compressed));
    bytes.extend(u32::try_from(message.len()).unwrap_or(u32::MAX).to_be_bytes());
    bytes.extend_from_slice(message);
    bytes.into()
}
