//! Opens connections: TCP, directly or through an HTTP proxy, and TLS for `https` URIs.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper::Uri;
use hyper::http::uri::Scheme;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower_service::Service;

use crate::Options;
use crate::tls::{self, TlsError};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Connecting<T> = Pin<Box<dyn Future<Output = Result<T, BoxError>> + Send>>;

/// A connector for hyper, or for a gRPC channel.
#[derive(Clone, Debug)]
pub struct Connector {
    inner: HttpsConnector<TcpConnector>,
    /// Overrides the URI that the caller connects to.
    target: Option<Uri>,
}

impl Connector {
    pub(crate) fn new(options: &Options, proxy: Option<Arc<Matcher>>) -> Result<Self, TlsError> {
        let mut direct = HttpConnector::new();
        direct.set_nodelay(true);
        direct.set_connect_timeout(Some(CONNECT_TIMEOUT));
        direct.enforce_http(false);
        let tcp = TcpConnector { direct, proxy };
        let config = tls::config(options.certificates.as_ref())?;
        let builder = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
        let inner = match options.is_http2 {
            true => builder.enable_http2().wrap_connector(tcp),
            false => builder.enable_http1().wrap_connector(tcp),
        };
        Ok(Connector { inner, target: None })
    }

    /// Creates a connector that always connects to `target`, for a caller that must not see its
    /// `https` scheme because it would add TLS of its own.
    ///
    /// # Errors
    ///
    /// [`TlsError`] if the certificates cannot be loaded.
    pub fn to(target: Uri, options: &Options) -> Result<Connector, TlsError> {
        Ok(Connector { target: Some(target), ..Connector::new(options, None)? })
    }
}

impl Service<Uri> for Connector {
    type Response = MaybeHttpsStream<Stream>;
    type Error = BoxError;
    type Future = Connecting<Self::Response>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        self.inner.call(self.target.clone().unwrap_or(uri))
    }
}

#[derive(Clone, Debug)]
struct TcpConnector {
    direct: HttpConnector,
    proxy: Option<Arc<Matcher>>,
}

impl Service<Uri> for TcpConnector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Connecting<Stream>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.direct.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let mut direct = self.direct.clone();
        let proxy = self.proxy.as_ref().and_then(|matcher| matcher.intercept(&uri));
        Box::pin(async move {
            let Some(proxy) = proxy else {
                return Ok(Stream { io: direct.call(uri).await?, is_proxied: false });
            };
            if proxy.uri().scheme() != Some(&Scheme::HTTP) {
                return Err("only http:// proxies are supported".into());
            }
            if uri.scheme() != Some(&Scheme::HTTPS) {
                let io = direct.call(proxy.uri().clone()).await?;
                return Ok(Stream { io, is_proxied: true });
            }
            let mut tunnel = Tunnel::new(proxy.uri().clone(), direct);
            if let Some(credentials) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(credentials.clone());
            }
            Ok(Stream { io: tunnel.call(uri).await?, is_proxied: false })
        })
    }
}

/// A TCP connection.
#[derive(Debug)]
#[allow(unreachable_pub, reason = "it appears in the `Service` implementation of `Connector`")]
pub struct Stream {
    io: TokioIo<TcpStream>,
    /// Whether the peer is a forward proxy, which needs absolute request URIs.
    is_proxied: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.io.connected().proxy(self.is_proxied)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
