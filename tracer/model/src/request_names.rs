//! Derives the operation name of a request whose span is named after the middleware that created it.
//!
//! | span name | attributes | operation name |
//! |---|---|---|
//! | `request` | `method=GET`, `uri=/books/7?full=1` | `GET /books/*` |
//! | `HTTP request` | `http.method=PUT`, `http.route=/books/{id}` | `PUT /books/{id}` |
//! | `GET` | `url.path=/health` | `GET /health` |
//!
//! That is the name which OpenTelemetry's semantic conventions give to a server span.

use crate::client_names::{MAX_NAME_BYTES, http_method, split_url};
use crate::operation_names::{has_word, shape, words};
use crate::{Span, SpanKind};

/// From the one-line chart: the method and the route template of the span of HTTP middleware.
pub const ROUTE: &str = "raftlens.route";
/// The attributes that hold the method: in the semantic conventions, and in tower-http.
pub const METHOD_KEYS: [&str; 3] = ["http.request.method", "http.method", "method"];
/// The attributes that hold the route template: in the semantic conventions, and in examples of axum.
pub const ROUTE_KEYS: [&str; 3] = ["http.route", "route", "matched_path"];
/// The attributes that hold the path or the URL, most exact first.
const URL_KEYS: [&str; 7] =
    ["url.path", "http.target", "http.path", "path", "uri", "url.full", "http.url"];

/// The words in the span names of HTTP and RPC middleware, which serves every route.
const MIDDLEWARE_WORDS: [&str; 14] = [
    "request",
    "req",
    "http",
    "https",
    "rpc",
    "grpc",
    "server",
    "serve",
    "ingress",
    "incoming",
    "middleware",
    "dispatch",
    "handle",
    "handler",
];

/// Whether a span name says only that some request was served, as `request` and `HTTP GET` do.
pub fn is_middleware_name(name: &str) -> bool {
    let is_middleware_word = |word: &[u8]| {
        MIDDLEWARE_WORDS.iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes()))
    };

    // A path or an RPC method names one operation.
    if name.is_empty() || name.contains('/') {
        return false;
    }
    http_method(name).is_some() || words(name).all(is_middleware_word)
}

/// Returns the method and the route of a request, if its span has them only as attributes.
pub(crate) fn request_span_name(span: &Span) -> Option<String> {
    // `tracing` has no span kinds, so there a request is a root span.
    let is_entry = match span.kind {
        SpanKind::Server => true,
        SpanKind::Internal | SpanKind::Unspecified => span.parent_span_id.is_none(),
        _ => false,
    };
    if !is_entry || span.name.contains('/') {
        return None;
    }

    // Any other name is that of a handler or a GraphQL operation, which says more than `POST /graphql`.
    let named_method = http_method(&span.name);
    if named_method.is_none() && !has_word(&span.name, &MIDDLEWARE_WORDS) {
        return None;
    }

    let recorded_method = METHOD_KEYS.iter().find_map(|key| http_method(span.text(key)?));
    let method = recorded_method.or(named_method.filter(|method| *method != "REQUEST"))?;
    match route(span) {
        Some(route) => Some(format!("{method} {route}")),
        // The one-line chart records no path.
        None => span.text(ROUTE).map(str::to_owned),
    }
}

/// Returns the route template of a request, or else its path without IDs.
fn route(span: &Span) -> Option<String> {
    let is_usable = |route: &&str| (1..=MAX_NAME_BYTES).contains(&route.len());
    if let Some(route) = ROUTE_KEYS.iter().find_map(|key| span.text(key).filter(is_usable)) {
        return Some(route.to_owned());
    }

    let (_, path) = split_url(URL_KEYS.iter().find_map(|key| span.text(key))?);
    let path = shape(path).unwrap_or_else(|| path.to_owned());
    (path.len() <= MAX_NAME_BYTES).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Attribute, SpanId, Value};

    type Attributes<'a> = &'a [(&'a str, &'a str)];

    fn span(name: &str, attributes: Attributes<'_>) -> Span {
        let attribute = |(key, value): &(&str, &str)| Attribute {
            key: (*key).into(),
            value: Value::Str((*value).into()),
        };
        Span {
            name: name.into(),
            attributes: attributes.iter().map(attribute).collect(),
            ..Span::default()
        }
    }

    #[test]
    fn a_middleware_span_is_named_after_its_method_and_route() {
        let table: [(&str, Attributes<'_>, Option<&str>); 7] = [
            ("request", &[("method", "GET"), ("uri", "/hives/7?full=1")], Some("GET /hives/*")),
            ("GET", &[("http.url", "http://farm:80/hives")], Some("GET /hives")),
            (
                "servlet.request",
                &[("http.method", "put"), ("http.route", "/hives/{id}"), ("url.path", "/hives/7")],
                Some("PUT /hives/{id}"),
            ),
            ("GET /hives", &[("method", "GET"), ("uri", "/hives")], None),
            ("query Hives", &[("method", "POST"), ("uri", "/graphql")], None),
            ("request", &[("uri", "/hives")], None),
            ("request", &[("method", "GET")], None),
        ];
        for (name, attributes, expected) in table {
            assert_eq!(request_span_name(&span(name, attributes)).as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn an_inner_span_keeps_its_name_unless_it_is_a_server_span() {
        let mut inner = span("request", &[("method", "GET"), ("uri", "/hives")]);
        inner.parent_span_id = Some(SpanId(1));
        assert_eq!(request_span_name(&inner), None);

        inner.kind = SpanKind::Server;
        assert_eq!(request_span_name(&inner).as_deref(), Some("GET /hives"));
    }

    #[test]
    fn a_middleware_name_has_no_word_of_the_application() {
        for name in ["request", "HTTP request", "http.server", "handle_request", "HTTP GET"] {
            assert!(is_middleware_name(name), "{name}");
        }
        for name in ["handle_vote_request", "GET /hives", "checkout", ""] {
            assert!(!is_middleware_name(name), "{name}");
        }
    }
}
