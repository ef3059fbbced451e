//! ClickHouse HTTP client, with credentials and headers from the environment.

use std::cell::Cell;
use std::env;
use std::io::{self, BufRead as _, BufReader, Read};
use std::time::Duration;

use flate2::read::GzDecoder;
use raftlens_http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderMap, HeaderValue};
use raftlens_http::{Error, Url};
use raftlens_net::internal::live::http::{self, Http};

use super::address::{Bounds, OVERFLOW_SETTINGS};
use super::error::server_error;
use super::statement::{Database, OnRow, SqlQuery};
use super::{ClickHouseError, ClickHouseQuery};

/// Credential variables, shared with ClickHouse's own client.
const USER: &str = "CLICKHOUSE_USER";
const PASSWORD: &str = "CLICKHOUSE_PASSWORD";
/// Prefix of all other environment variables.
const VARIABLES: &str = "RAFTLENS_CLICKHOUSE_";
/// Extra time for the server to report its own query timeout.
const GRACE: Duration = Duration::from_secs(10);
/// Part of every error message of the server.
const EXCEPTION: &str = "DB::Exception";

/// The query settings that the server lets this user change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AllowedSettings {
    All,
    /// A constraint forbids one of the resource limits.
    OverflowModes,
    Nothing,
}

/// A connection to a ClickHouse server.
pub(crate) struct Connection {
    http: Http,
    base: Url,
    authority: String,
    bounds: Bounds,
    allowed: Cell<AllowedSettings>,
    received_bytes: Cell<u64>,
}

impl Connection {
    /// Creates the client without sending anything.
    pub(crate) fn new(query: &ClickHouseQuery) -> Result<Connection, ClickHouseError> {
        let timeout = query.bounds.time.saturating_add(GRACE);
        let http = Http::new(&query.base, VARIABLES, headers()?, timeout)
            .map_err(|error| transport_error(query.authority(), error))?;
        Ok(Connection {
            http,
            base: query.base.clone(),
            authority: query.authority(),
            bounds: query.bounds,
            allowed: Cell::new(AllowedSettings::All),
            received_bytes: Cell::new(0),
        })
    }

    /// Response bytes received over the network.
    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.get()
    }

    /// Whether the client's query limits applied, in addition to the server's.
    pub(crate) fn has_limits(&self) -> bool {
        self.allowed.get() == AllowedSettings::All
    }

    fn attempt(&self, query: &SqlQuery, on_row: OnRow<'_>) -> Result<(), ClickHouseError> {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/", self.base.path().trim_end_matches('/')));
        url.query_pairs_mut().append_pair("default_format", "JSONCompactEachRow");
        let settings = match self.allowed.get() {
            AllowedSettings::All => self.bounds.settings(),
            AllowedSettings::OverflowModes => format!("SETTINGS {OVERFLOW_SETTINGS}"),
            AllowedSettings::Nothing => String::new(),
        };
        if !settings.is_empty() {
            url.query_pairs_mut().append_pair("enable_http_compression", "1");
        }
        let response = self.http.post(&url, format!("{}\n{settings}", query.sql));
        let response = response.map_err(|error| transport_error(self.authority.clone(), error))?;
        let (head, body) = response.into_parts();
        let counted = Counted { body, bytes: &self.received_bytes };
        let body: Box<dyn Read + '_> = match head.headers.contains_key(CONTENT_ENCODING) {
            true => Box::new(GzDecoder::new(counted)),
            false => Box::new(counted),
        };
        if !head.status.is_success() {
            return Err(match self.http.error_text(body).trim() {
                "" => server_error(&format!("HTTP {}", head.status)),
                text => server_error(text),
            });
        }
        self.read_rows(body, on_row)
    }

    /// A query that fails after the server has sent status 200 ends with its error: in an
    /// `__exception__` block from 25.11 on, as a one-element row from 23.9 on, and as plain text
    /// before that.
    fn read_rows(&self, body: impl Read, on_row: OnRow<'_>) -> Result<(), ClickHouseError> {
        let mut lines = BufReader::with_capacity(1 << 16, body);
        let mut line = Vec::new();
        loop {
            line.clear();
            let read = lines.read_until(b'\n', &mut line);
            // ClickHouse strings may contain arbitrary bytes.
            let row = String::from_utf8_lossy(line.trim_ascii());
            let result = match read {
                Ok(0) => return Ok(()),
                Err(error) => Err(self.truncated(&error)),
                Ok(_) if row.is_empty() => Ok(()),
                Ok(_) if row.starts_with("[\"Code: ") && row.contains(EXCEPTION) => {
                    match serde_json::from_str::<[String; 1]>(&row) {
                        Ok([text]) => {
                            return Err(server_error(&self.http.error_text(text.as_bytes())));
                        }
                        Err(_) => on_row(&row),
                    }
                }
                Ok(_) if row.starts_with('[') => on_row(&row),
                Ok(_) => Err(ClickHouseError::Answer(format!("it starts with \"{row:.100}\""))),
            };
            if let Err(error) = result {
                // The error may follow a partial row.
                let start = row.rfind("Code: ").unwrap_or(row.len());
                let rest = self.http.error_text(row.as_bytes()[start..].chain(lines));
                let message = rest.lines().find(|line| is_exception(line));
                return Err(message.map_or(error, server_error));
            }
        }
    }

    fn truncated(&self, error: &io::Error) -> ClickHouseError {
        let error = match error.kind() {
            io::ErrorKind::TimedOut => Error::Timeout(self.bounds.time.saturating_add(GRACE)),
            _ => Error::Request(format!("the response was truncated: {error}")),
        };
        transport_error(self.authority.clone(), error)
    }
}

/// Whether a line is a server error, as opposed to a row of a span that mentions one.
fn is_exception(line: &str) -> bool {
    line.starts_with("Code: ") && line.contains(EXCEPTION)
}

fn transport_error(address: String, error: Error) -> ClickHouseError {
    match error {
        Error::Tls(error) => ClickHouseError::Variable(error.to_string()),
        Error::Timeout(waited) => ClickHouseError::Timeout { address, waited },
        Error::Connect(reason) | Error::Request(reason) => {
            ClickHouseError::Unreachable { address, reason }
        }
    }
}

impl Database for Connection {
    fn run(&self, query: &SqlQuery, on_row: OnRow<'_>) -> Result<(), ClickHouseError> {
        loop {
            // Retry with fewer settings; the server's own limits still apply.
            match (self.attempt(query, on_row), self.allowed.get()) {
                (Err(error), AllowedSettings::All) if error.is_about_settings() => {
                    self.allowed.set(AllowedSettings::OverflowModes);
                }
                (Err(error), AllowedSettings::OverflowModes) if error.is_about_settings() => {
                    self.allowed.set(AllowedSettings::Nothing);
                }
                (result, _) => return result,
            }
        }
    }
}

/// Counts the bytes read.
struct Counted<'a, R> {
    body: R,
    bytes: &'a Cell<u64>,
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.body.read(buffer)?;
        self.bytes.set(self.bytes.get() + count as u64);
        Ok(count)
    }
}

/// Authentication and custom headers. They are never printed.
fn headers() -> Result<HeaderMap, ClickHouseError> {
    let mut headers = http::headers(VARIABLES).map_err(|_| {
        ClickHouseError::Variable(format!("{VARIABLES}HEADERS: expected name=value,name=value"))
    })?;
    for (variable, header) in [(USER, "x-clickhouse-user"), (PASSWORD, "x-clickhouse-key")] {
        let Ok(value) = env::var(variable) else { continue };
        let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| {
            ClickHouseError::Variable(format!("{variable} is not a valid HTTP header value"))
        })?;
        value.set_sensitive(variable == PASSWORD);
        headers.insert(header, value);
    }
    headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
    Ok(headers)
}
