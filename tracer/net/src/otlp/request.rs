//! Builds export requests for a destination, over HTTP or gRPC.

use std::io::{self, Write as _};
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use raftlens_http::header::{
    CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, TE, USER_AGENT,
};
use raftlens_http::otlp::{ConfigError, Endpoint, Environment, Protocol};
use raftlens_http::{Bytes, Method, Options, Request};
use raftlens_model::redact;

const AGENT: &str = concat!("raftlens/", env!("CARGO_PKG_VERSION"));
/// Length of the gRPC frame header: compression flag and message length.
pub(super) const FRAME_BYTES: usize = 5;

/// Encoding of a request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Protobuf,
    Json,
}

/// The endpoint of one signal, and the options of its requests.
#[derive(Clone, Debug)]
pub struct Destination {
    pub endpoint: Endpoint,
    headers: HeaderMap,
    /// `None` if unlimited.
    pub timeout: Option<Duration>,
    /// Whether bodies are gzip-compressed.
    is_compressed: bool,
}

impl Destination {
    /// Reads the options for `endpoint` from the environment.
    pub fn new(
        endpoint: Endpoint,
        environment: Environment<'_>,
        default_timeout: Duration,
    ) -> Result<Destination, ConfigError> {
        Ok(Destination {
            headers: if endpoint.takes_headers { environment.headers()? } else { HeaderMap::new() },
            endpoint,
            timeout: environment.timeout(default_timeout)?,
            is_compressed: environment.is_compressed(),
        })
    }

    pub fn is_grpc(&self) -> bool {
        self.endpoint.protocol == Protocol::Grpc
    }

    /// Returns the options of a client that connects directly.
    pub fn client_options(&self) -> Options {
        let certificates = self.endpoint.certificates.clone();
        Options { certificates, is_http2: self.is_grpc(), uses_proxy: false }
    }

    /// Masks the values of the request headers in the text of a response.
    pub(super) fn mask_echoes(&self, text: &mut [u8]) {
        redact::mask_echoes(text, self.headers.values().map(HeaderValue::as_bytes));
    }

    /// Builds the request that exports `body`.
    pub fn request(&self, body: &Bytes, encoding: Encoding) -> Result<Request<Bytes>, String> {
        let content_type = match (self.is_grpc(), encoding) {
            (true, Encoding::Protobuf) => "application/grpc",
            (true, Encoding::Json) => {
                return Err("a JSON request cannot be forwarded over gRPC".to_owned());
            }
            (false, Encoding::Protobuf) => "application/x-protobuf",
            (false, Encoding::Json) => "application/json",
        };
        let mut headers = self.headers.clone();
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));

        let mut body = body.clone();
        if self.is_compressed {
            body = compress(&body).map_err(|error| error.to_string())?;
            let gzip = HeaderValue::from_static("gzip");
            match self.is_grpc() {
                true => headers.insert("grpc-encoding", gzip),
                false => headers.insert(CONTENT_ENCODING, gzip),
            };
        }
        if self.is_grpc() {
            body = framed(&body, self.is_compressed);
            headers.insert(TE, HeaderValue::from_static("trailers"));
        }

        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.endpoint.uri.clone();
        *request.headers_mut() = headers;
        Ok(request)
    }
}

fn compress(body: &[u8]) -> io::Result<Bytes> {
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
