//! The async client: a connection pool, and errors that suggest a fix.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::PROXY_AUTHORIZATION;
use hyper::http::uri::Scheme;
use hyper::{Request, Response};
use hyper_util::client::legacy::Client as Pool;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioTimer};

use crate::Connector;
use crate::tls::{self, Certificates, TlsError};

/// Client configuration.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Certificates for `https` URIs; `None` if the client only uses plaintext.
    pub certificates: Option<Certificates>,
    /// Use HTTP/2, as gRPC requires, instead of HTTP/1.1.
    pub is_http2: bool,
    /// Honour `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    pub uses_proxy: bool,
}

/// A request that got no response.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The certificates cannot be loaded.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// No connection was established, so the server has not seen the request.
    #[error("{0}")]
    Connect(String),
    /// The request failed, possibly after the server received it.
    #[error("{0}")]
    Request(String),
    /// The timeout expired.
    #[error("timed out after {0:?}")]
    Timeout(Duration),
}

/// An async client with a connection pool. Requests need a Tokio runtime with I/O and time enabled.
#[derive(Clone, Debug)]
pub struct Client {
    pool: Pool<Connector, Full<Bytes>>,
    proxy: Option<Arc<Matcher>>,
    /// Prefix of the certificate variables, if the client uses TLS.
    tls_prefix: Option<&'static str>,
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    ///
    /// [`TlsError`] if the certificates cannot be loaded.
    pub fn new(options: &Options) -> Result<Client, TlsError> {
        let proxy = options.uses_proxy.then(|| Arc::new(Matcher::from_env()));
        let pool = Pool::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .http2_only(options.is_http2)
            .build(Connector::new(options, proxy.clone())?);
        let tls_prefix = options.certificates.as_ref().map(Certificates::prefix);
        Ok(Client { pool, proxy, tls_prefix })
    }

    /// Sends a request and waits for the response head.
    ///
    /// # Errors
    ///
    /// [`Error::Connect`] or [`Error::Request`].
    pub async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>, Error> {
        if request.uri().scheme() == Some(&Scheme::HTTP)
            && let Some(proxy) = self.proxy.as_ref().and_then(|all| all.intercept(request.uri()))
            && let Some(credentials) = proxy.basic_auth()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        self.pool.request(request.map(Full::new)).await.map_err(|error| {
            let message = self.describe(&error);
            match error.is_connect() {
                // A server without TLS may simply close the connection.
                true if self.is_tls() && tls::was_closed(&error) => {
                    Error::Connect(format!("{message}; {}", tls::NO_TLS))
                }
                true => Error::Connect(message),
                false => Error::Request(message),
            }
        })
    }

    /// Formats the root cause of an error, with a fix if one is known.
    pub fn describe(&self, error: &(dyn std::error::Error + 'static)) -> String {
        let mut cause = error;
        while let Some(source) = cause.source() {
            cause = source;
        }
        match self.tls_prefix.and_then(|prefix| tls::remedy(error, prefix)) {
            Some(remedy) => format!("{cause}; {remedy}"),
            None => cause.to_string(),
        }
    }

    pub(crate) fn is_tls(&self) -> bool {
        self.tls_prefix.is_some()
    }
}
