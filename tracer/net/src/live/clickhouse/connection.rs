//! ClickHouse HTTP client, with credentials and headers from the environment.

use std::cell::Cell;
use std::env;
use std::io::{BufRead as _, BufReader, Read};
use std::time::Duration;

use flate2::read::GzDecoder;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, Request, Response, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio::runtime::{Builder, Runtime};

use super::address::Bounds;
use super::body::Body;
use super::error::refusal;
use super::question::{Database, SqlQuery, TakeRow};
use super::{ClickHouseError, ClickHouseQuery};
use crate::live::headers;
use crate::tls::{self, Certificates};
use raftlens_model::redact::mask_echoes;

/// Credential variables, shared with ClickHouse's own client.
const USER: &str = "CLICKHOUSE_USER";
const PASSWORD: &str = "CLICKHOUSE_PASSWORD";
/// Prefix of all other environment variables.
const VARIABLES: &str = "RAFTLENS_CLICKHOUSE_";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Extra time for the server to report its own query timeout.
const GRACE: Duration = Duration::from_secs(10);
/// Maximum number of bytes read from an error response.
const REFUSAL_BYTES: u64 = 4 << 10;
/// Marks an error in the middle of a response, on a line that is not a row.
const EXCEPTION: &str = "DB::Exception";

/// A connection to a ClickHouse server.
pub(crate) struct Connection {
    runtime: Runtime,
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    uri: Uri,
    headers: HeaderMap,
    place: String,
    bounds: Bounds,
    /// Whether the server allows this user to set query limits.
    has_settings: Cell<bool>,
    received_bytes: Cell<u64>,
}

impl Connection {
    /// Creates the client without sending anything.
    pub(crate) fn new(query: &ClickHouseQuery) -> Result<Connection, ClickHouseError> {
        let place = query.place();
        let unreachable =
            |reason: String| ClickHouseError::Unreachable { address: place.clone(), reason };
        let said = |name: &str| variable(&format!("{VARIABLES}{name}"));
        let is_encrypted = query.base.scheme() == "https";
        let certificates =
            is_encrypted.then(|| Certificates::from_env(VARIABLES, said)).transpose();
        let config =
            certificates.and_then(|certificates| tls::config(certificates.as_ref())).map_err(
                |error| ClickHouseError::Variable(format!("{}: {}", error.text, error.reason)),
            )?;
        let mut plain = HttpConnector::new();
        plain.set_connect_timeout(Some(CONNECT_TIMEOUT));
        plain.enforce_http(false);
        let builder = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
        let client = Client::builder(TokioExecutor::new())
            .build(builder.enable_http1().wrap_connector(plain));
        Ok(Connection {
            runtime: Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(|error| unreachable(error.to_string()))?,
            client,
            uri: query.base.as_str().parse().map_err(|_| {
                ClickHouseError::Address("not an address with http:// or https://".to_owned())
            })?,
            headers: headers()?,
            place,
            bounds: query.bounds,
            has_settings: Cell::new(true),
            received_bytes: Cell::new(0),
        })
    }

    /// Response bytes received over the network.
    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.get()
    }

    /// Whether the client's query limits applied, in addition to the server's.
    pub(crate) fn has_settings(&self) -> bool {
        self.has_settings.get()
    }

    fn once(&self, question: &SqlQuery, take: TakeRow<'_>) -> Result<(), ClickHouseError> {
        let mut sql = question.sql.clone();
        if self.has_settings.get() {
            sql = format!("{sql}\n{}", self.bounds.settings());
        }
        let response = self.send(sql)?;
        let is_compressed = response.headers().contains_key(CONTENT_ENCODING);
        let status = response.status();
        let body = Body::new(&self.runtime, response.into_body(), self.wait());
        let counted = Counted { body, bytes: &self.received_bytes };
        let mut answer: Box<dyn Read + '_> =
            if is_compressed { Box::new(GzDecoder::new(counted)) } else { Box::new(counted) };
        if !status.is_success() {
            let mut bytes = Vec::new();
            answer.take(REFUSAL_BYTES).read_to_end(&mut bytes).map_err(|error| self.cut(&error))?;
            let secrets = self.headers.iter().filter(|(name, _)| *name != "x-clickhouse-user");
            mask_echoes(&mut bytes, secrets.map(|(_, value)| value.as_bytes()));
            let said = String::from_utf8_lossy(&bytes);
            return Err(match said.trim() {
                "" => refusal(&format!("HTTP {status}")),
                said => refusal(said),
            });
        }
        let mut lines = BufReader::with_capacity(1 << 16, &mut answer);
        let mut line = Vec::new();
        loop {
            line.clear();
            if lines.read_until(b'\n', &mut line).map_err(|error| self.cut(&error))? == 0 {
                return Ok(());
            }
            // ClickHouse strings may contain arbitrary bytes.
            let row = String::from_utf8_lossy(line.trim_ascii());
            match row.as_bytes().first() {
                None => {}
                Some(b'[') => take(&row)?,
                // The remaining lines only repeat the error.
                Some(_) if row.contains(EXCEPTION) => return Err(refusal(&row)),
                Some(_) => {
                    let begin: String = row.chars().take(100).collect();
                    return Err(ClickHouseError::Answer(format!("it begins with {begin:?}")));
                }
            }
        }
    }

    fn send(&self, sql: String) -> Result<Response<hyper::body::Incoming>, ClickHouseError> {
        let mut parameters = "default_format=JSONCompactEachRow".to_owned();
        if self.has_settings.get() {
            parameters.push_str("&enable_http_compression=1");
        }
        let mut request = Request::new(Full::new(Bytes::from(sql)));
        *request.method_mut() = Method::POST;
        let path = self.uri.path().trim_end_matches('/');
        let (scheme, authority) = (self.uri.scheme_str(), self.uri.authority());
        let uri = Uri::builder()
            .scheme(scheme.unwrap_or("http"))
            .authority(authority.map_or("", |authority| authority.as_str()))
            .path_and_query(format!("{path}/?{parameters}"));
        *request.uri_mut() =
            uri.build().map_err(|error| ClickHouseError::Address(error.to_string()))?;
        request.headers_mut().extend(self.headers.clone());
        request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        let sent = async { tokio::time::timeout(self.wait(), self.client.request(request)).await };
        match self.runtime.block_on(sent) {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => Err(self.unreachable(&error)),
            Err(_) => Err(self.late()),
        }
    }

    /// Client-side response timeout.
    fn wait(&self) -> Duration {
        self.bounds.time + GRACE
    }

    fn late(&self) -> ClickHouseError {
        ClickHouseError::Timeout { address: self.place.clone(), waited: self.wait() }
    }

    fn unreachable(&self, error: &(dyn std::error::Error + 'static)) -> ClickHouseError {
        // The innermost error is the informative one: connection refused, no such host.
        let mut cause = error;
        while let Some(deeper) = cause.source() {
            cause = deeper;
        }
        let mut reason = cause.to_string();
        if let Some(remedy) = tls::remedy(error, VARIABLES) {
            reason = format!("{reason}; {remedy}");
        }
        ClickHouseError::Unreachable { address: self.place.clone(), reason }
    }

    /// The error for a truncated response.
    fn cut(&self, error: &std::io::Error) -> ClickHouseError {
        match error.kind() {
            std::io::ErrorKind::TimedOut => self.late(),
            _ => ClickHouseError::Unreachable {
                address: self.place.clone(),
                reason: format!("the answer was cut off: {error}"),
            },
        }
    }
}

impl Database for Connection {
    fn ask(&self, question: &SqlQuery, take: TakeRow<'_>) -> Result<(), ClickHouseError> {
        match self.once(question, take) {
            // A read-only user cannot change settings; fall back to the server's limits.
            Err(error) if self.has_settings.get() && error.is_about_settings() => {
                self.has_settings.set(false);
                self.once(question, take)
            }
            answered => answered,
        }
    }
}

/// Counts the bytes read.
struct Counted<'a> {
    body: Body<'a>,
    bytes: &'a Cell<u64>,
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.body.read(buffer)?;
        self.bytes.set(self.bytes.get() + count as u64);
        Ok(count)
    }
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.trim().is_empty())
}

/// Authentication and custom headers. They are never printed.
fn headers() -> Result<HeaderMap, ClickHouseError> {
    let name = format!("{VARIABLES}HEADERS");
    let mut headers = headers::headers(variable(&name).as_deref()).map_err(|_| {
        ClickHouseError::Variable(format!(
            "{name} is not a list of name=value, separated by commas"
        ))
    })?;
    for (variable, header) in [(USER, "x-clickhouse-user"), (PASSWORD, "x-clickhouse-key")] {
        let Ok(value) = env::var(variable) else { continue };
        let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| {
            ClickHouseError::Variable(format!("{variable} has characters that HTTP does not carry"))
        })?;
        value.set_sensitive(true);
        headers.insert(HeaderName::from_static(header), value);
    }
    Ok(headers)
}
