//! The names and attributes of HTTP and gRPC spans, by OpenTelemetry's semantic conventions.

use std::fmt;

use axum::extract::MatchedPath;
use http::header::CONTENT_TYPE;
use http::{Request, Uri};
use tracing::field::{Empty, display};
use tracing::{Span, info_span};

/// The methods that the conventions allow in a span name.
const KNOWN_METHODS: [&str; 10] =
    ["CONNECT", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "QUERY", "TRACE"];
/// The value of the conventions for an unknown method or error.
pub(super) const OTHER: &str = "_OTHER";

macro_rules! http_span {
    ($parent:expr, $name:literal, $kind:literal, $request:expr, $route:expr, $($more:tt)*) => {{
        let (method, rpc_method) = (known_method($request), rpc_method($request));
        info_span!(
            parent: $parent,
            $name,
            otel.name = %SpanName { method, rpc_method, route: $route },
            otel.kind = $kind,
            otel.status_code = Empty,
            http.request.method = method.unwrap_or(OTHER),
            http.request.method_original = method.is_none().then(|| $request.method().as_str()),
            http.route = $route,
            server.address = $request.uri().host(),
            server.port = port($request.uri()),
            url.path = $request.uri().path(),
            http.response.status_code = Empty,
            rpc.system.name = rpc_method.map(|_| "grpc"),
            rpc.method = rpc_method,
            rpc.status_code = Empty,
            // The deprecated predecessor of `rpc.status_code`.
            rpc.grpc.status_code = Empty,
            "error.type" = Empty,
            $($more)*
        )
    }};
}

pub(super) fn server_span<B>(request: &Request<B>) -> Span {
    let route = request.extensions().get().map(MatchedPath::as_str);

    // An HTTP/1.1 request has no scheme, and a layer cannot see whether its connection uses TLS.
    let is_forwarded_https =
        request.headers().get("x-forwarded-proto").is_some_and(|value| value == "https");
    let scheme =
        if is_forwarded_https { "https" } else { request.uri().scheme_str().unwrap_or("http") };
    http_span!(None, "request", "server", request, route, url.scheme = scheme)
}

pub(super) fn client_span<B>(request: &Request<B>) -> Span {
    let (parent, uri) = (crate::recorder::frontend::tee::current_span(), request.uri());
    let url = uri.scheme().map(|_| display(FullUrl(uri)));
    http_span!(&parent, "call", "client", request, None::<&str>, url.full = url)
}

fn known_method<B>(request: &Request<B>) -> Option<&str> {
    Some(request.method().as_str()).filter(|method| KNOWN_METHODS.contains(method))
}

/// Returns `package.Service/Method` for a gRPC request.
fn rpc_method<B>(request: &Request<B>) -> Option<&str> {
    let is_grpc = request.headers().get(CONTENT_TYPE)?.as_bytes().starts_with(b"application/grpc");
    is_grpc.then(|| request.uri().path().trim_start_matches('/'))
}

fn port(uri: &Uri) -> Option<i64> {
    match (uri.port_u16(), uri.scheme_str()) {
        (Some(port), _) => Some(port.into()),
        (None, Some("http")) => Some(80),
        (None, Some("https")) => Some(443),
        _ => None,
    }
}

/// A span name. It never has the path of an HTTP request, which can hold ids and secrets.
struct SpanName<'a> {
    method: Option<&'a str>,
    rpc_method: Option<&'a str>,
    route: Option<&'a str>,
}

impl fmt::Display for SpanName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(rpc_method) = self.rpc_method {
            return f.write_str(rpc_method);
        }
        f.write_str(self.method.unwrap_or("HTTP"))?;
        self.route.map_or(Ok(()), |route| write!(f, " {route}"))
    }
}

/// An absolute URL without its credentials and its query.
struct FullUrl<'a>(&'a Uri);

impl fmt::Display for FullUrl<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FullUrl(uri) = self;
        write!(f, "{}://{}", uri.scheme_str().unwrap_or_default(), uri.host().unwrap_or_default())?;
        if let Some(port) = uri.port_u16() {
            write!(f, ":{port}")?;
        }
        f.write_str(uri.path())
    }
}
