//! OTLP client: sends one export request over HTTP or gRPC and reads the response.

use std::error::Error;
use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, TE, USER_AGENT};
use hyper::{Method, Request, Response};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client as Connections;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::time::timeout;
use tonic::Status;

use super::DestinationError;
use super::answer::{self, ExportOutcome};
use super::destination::{Destination, Protocol, VARIABLES};
use crate::receiver::onward::Encoding;
use crate::tls;
use raftlens_model::redact;

const AGENT: &str = concat!("raftlens/", env!("CARGO_PKG_VERSION"));
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of response bytes read.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// Length of the gRPC frame header: compression flag and message length.
const FRAME_BYTES: usize = 5;

/// Connection pool for one signal's backend.
pub(super) struct Client {
    connections: Connections<HttpsConnector<HttpConnector>, Full<Bytes>>,
    destination: Destination,
}

impl Client {
    pub(super) fn new(destination: Destination) -> Result<Client, DestinationError> {
        let connections = Connections::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .http2_only(destination.protocol == Protocol::Grpc)
            .build(connector(&destination)?);
        Ok(Client { connections, destination })
    }

    /// Sends an export request and waits for the outcome.
    pub(super) async fn send(&self, body: &Bytes, encoding: Encoding) -> ExportOutcome {
        let request = match self.request(body, encoding) {
            Ok(request) => request,
            Err(why) => return ExportOutcome::Refused { why },
        };
        let answered = async {
            let response = self.connections.request(request).await;
            let response = response.map_err(|error| {
                let why = chain(&error);
                // A server without TLS may simply close the connection.
                let is_closed = self.destination.certificates.is_some()
                    && error.is_connect()
                    && tls::was_closed(&error);
                if is_closed { format!("{why}; {}", tls::NO_TLS) } else { why }
            })?;
            self.read(response).await
        };
        match timeout(self.destination.timeout, answered).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(why)) => ExportOutcome::Retry { after: None, why },
            Err(_) => {
                let why = format!("no answer within {:?}", self.destination.timeout);
                ExportOutcome::Retry { after: None, why }
            }
        }
    }

    fn request(&self, body: &Bytes, encoding: Encoding) -> Result<Request<Full<Bytes>>, String> {
        let Destination { uri, protocol, headers, is_compressed, .. } = &self.destination;
        let compressed = match is_compressed {
            true => Some(compress(body).map_err(|error| error.to_string())?),
            false => None,
        };
        let bytes = compressed.as_ref().unwrap_or(body);
        let mut request = Request::new(match protocol {
            Protocol::Http => Full::new(bytes.clone()),
            Protocol::Grpc => Full::new(framed(bytes, *is_compressed)),
        });
        *request.method_mut() = Method::POST;
        *request.uri_mut() = uri.clone();
        let own = request.headers_mut();
        own.extend(headers.clone());
        own.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        let kind = match (protocol, encoding) {
            (Protocol::Grpc, Encoding::Protobuf) => "application/grpc",
            (Protocol::Grpc, Encoding::Json) => {
                return Err("it came as JSON, which gRPC does not take".to_owned());
            }
            (Protocol::Http, Encoding::Protobuf) => "application/x-protobuf",
            (Protocol::Http, Encoding::Json) => "application/json",
        };
        own.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        if *protocol == Protocol::Grpc {
            own.insert(TE, HeaderValue::from_static("trailers"));
        }
        if *is_compressed {
            let gzip = HeaderValue::from_static("gzip");
            match protocol {
                Protocol::Http => own.insert(CONTENT_ENCODING, gzip),
                Protocol::Grpc => own.insert("grpc-encoding", gzip),
            };
        }
        Ok(request)
    }

    async fn read(&self, response: Response<Incoming>) -> Result<ExportOutcome, String> {
        let (head, mut body) = response.into_parts();
        let mut bytes = Vec::new();
        let mut trailers = HeaderMap::new();
        while let Some(frame) = body.frame().await {
            match frame.map_err(|error| chain(&error))?.into_data() {
                Ok(data) if bytes.len() + data.len() > MAX_RESPONSE_BYTES => break,
                Ok(data) => bytes.extend_from_slice(&data),
                Err(frame) => trailers.extend(frame.into_trailers().unwrap_or_default()),
            }
        }
        let sent = || self.destination.headers.values().map(HeaderValue::as_bytes);
        redact::mask_echoes(&mut bytes, sent());
        if self.destination.protocol == Protocol::Http {
            return Ok(answer::from_http(head.status, &head.headers, &bytes.into()));
        }
        let status = Status::from_header_map(&trailers);
        let status = status.or_else(|| Status::from_header_map(&head.headers));
        let status = status.map(|status| {
            let mut message = status.message().as_bytes().to_vec();
            redact::mask_echoes(&mut message, sent());
            let details = Bytes::copy_from_slice(status.details());
            Status::with_details(status.code(), String::from_utf8_lossy(&message), details)
        });
        // The response is uncompressed, because no compression was requested.
        let message = bytes.get(FRAME_BYTES..).unwrap_or_default();
        Ok(answer::from_grpc(head.status, status, message))
    }
}

fn connector(to: &Destination) -> Result<HttpsConnector<HttpConnector>, DestinationError> {
    let mut plain = HttpConnector::new();
    plain.set_nodelay(true);
    plain.set_connect_timeout(Some(CONNECT_TIMEOUT));
    plain.enforce_http(false);
    let config = tls::config(to.certificates.as_ref())?;
    let builder = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
    Ok(match to.protocol {
        Protocol::Http => builder.enable_http1().wrap_connector(plain),
        Protocol::Grpc => builder.enable_http2().wrap_connector(plain),
    })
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

/// Formats an error with its source chain, since the outermost error says little, and with a fix if
/// one is known.
fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let said = cause.to_string();
        if !text.contains(&said) {
            text = format!("{text}: {said}");
        }
        next = cause.source();
    }
    match tls::remedy(error, VARIABLES) {
        Some(remedy) => format!("{text}; {remedy}"),
        None => text,
    }
}
