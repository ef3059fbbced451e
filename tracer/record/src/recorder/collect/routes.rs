//! Gives the span of HTTP middleware the method and the route of its request as one attribute, for a chart.

use raftlens_model::internal::request_names::{METHOD_KEYS, ROUTE, ROUTE_KEYS, is_middleware_name};
use raftlens_model::{Span, SpanKind, Value};

use crate::recorder::collect::attributes::set;

/// Sets that attribute. A path may be secret, so a span without a route template has only its method.
pub(super) fn set_route(span: &mut Span) {
    let method = METHOD_KEYS.iter().find_map(|key| span.text(key));
    let route = ROUTE_KEYS.iter().find_map(|key| span.text(key)).filter(|route| !route.is_empty());
    let name = match (method, route) {
        // A method that is not a standard one is text of the client, and so is not recorded either.
        (None, None) if span.scope_name.starts_with("tower_http::") => "other method".to_owned(),
        (None, None) => return,
        (Some(method), Some(route)) => format!("{method} {route}"),
        (Some(part), None) | (None, Some(part)) => part.to_owned(),
    };

    // Any other name is that of a handler.
    if span.kind != SpanKind::Client && is_middleware_name(&span.name) {
        set(&mut span.attributes, ROUTE.into(), Value::Str(name.into()));
    }
}
