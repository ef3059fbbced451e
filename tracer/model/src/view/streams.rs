//! Recognises calls that stay open by design: watches, subscriptions and WebSockets.

use crate::Span;
use crate::operation_names::has_word;

/// The shortest stream that its protocol declares, in nanoseconds. A shorter one distorts no report.
const MIN_DECLARED_NS: u64 = 1_000_000_000;
/// The shortest one that only its name suggests: beyond the usual request timeout of 30 s.
const MIN_NAMED_NS: u64 = 35_000_000_000;
const URL_KEYS: [&str; 4] = ["url.query", "url.full", "http.url", "http.target"];
const PARAMETERS: [&str; 5] =
    ["watch=true", "watch=1", "follow=true", "follow=1", "transport=websocket"];
const WORDS: [&str; 11] = [
    "alive",
    "events",
    "keepalive",
    "listen",
    "sse",
    "stream",
    "streaming",
    "subscribe",
    "watch",
    "websocket",
    "ws",
];
/// The HTTP status of an upgrade.
const SWITCHING_PROTOCOLS: i64 = 101;

/// Whether a span is long, and its name or its attributes are those of a stream.
pub(super) fn is_stream(span: &Span) -> bool {
    let duration_ns = span.end_ns.saturating_sub(span.start_ns);
    if duration_ns < MIN_DECLARED_NS {
        return false;
    }

    let mut parameters =
        URL_KEYS.iter().filter_map(|key| span.text(key)).flat_map(|url| url.split(['?', '&']));
    let is_upgrade = ["http.response.status_code", "http.status_code"]
        .iter()
        .any(|key| span.attribute(key).and_then(|code| code.as_int()) == Some(SWITCHING_PROTOCOLS));
    let is_watch = span.text("rpc.method").is_some_and(|method| method.starts_with("Watch"));
    let is_named = duration_ns >= MIN_NAMED_NS && has_word(&span.name, &WORDS);
    is_upgrade
        || is_watch
        || is_named
        || parameters.any(|parameter| PARAMETERS.contains(&parameter))
}
