//! Finds the target of a span in OpenTelemetry's semantic conventions: the model of an LLM call, the
//! table of a query, the queue of a message, or the host of a call.
//!
//! Each list has the current attribute first, and then the earlier ones that SDKs still write.

use crate::client_names::{STATEMENT_KEYS, first_table};
use crate::{Span, SpanKind};

/// The tool or the model of a generative AI span. OpenInference has its own names for both.
const AI_KEYS: [&str; 5] = [
    "gen_ai.tool.name",
    "tool.name",
    "gen_ai.request.model",
    "gen_ai.response.model",
    "llm.model_name",
];
const TABLE_KEYS: [&str; 3] = ["db.collection.name", "db.sql.table", "db.mongodb.collection"];
/// A database without a known table, a queue, or a named service. A template stands for many queues.
const SYSTEM_KEYS: [&str; 7] = [
    "db.system.name",
    "db.system",
    "messaging.destination.template",
    "messaging.destination.name",
    "messaging.destination",
    "service.peer.name",
    "peer.service",
];
const HOST_KEYS: [&str; 3] = ["server.address", "net.peer.name", "http.host"];
/// All spans of an agent may have its name, so any other target says more.
const AGENT_KEY: &str = "gen_ai.agent.name";
const URL_KEYS: [&str; 2] = ["url.full", "http.url"];

/// The longest target in bytes. Anything longer is payload.
const MAX_BYTES: usize = 100;

/// What a span works on or calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target<'a> {
    /// A model, tool, agent, table, queue or callee.
    Named(&'a str),
    /// The host of a request that the span received. It is the service itself, unless that is a proxy.
    RequestedHost(&'a str),
}

/// Whether an attribute marks a span as a call to another system.
pub fn is_peer_key(key: &str) -> bool {
    matches!(
        key,
        "db.system.name"
            | "db.system"
            | "db.query.text"
            | "db.statement"
            | "http.request.method"
            | "http.method"
            | "url.full"
            | "http.url"
            | "rpc.system.name"
            | "rpc.system"
            | "messaging.system"
            | "service.peer.name"
            | "peer.service"
            | "gen_ai.request.model"
            | "llm.model_name"
    )
}

/// Returns the most specific target of a span.
pub(super) fn target(span: &Span) -> Option<Target<'_>> {
    let named = first_text(span, &AI_KEYS)
        .or_else(|| first_text(span, &TABLE_KEYS))
        .or_else(|| first_table(STATEMENT_KEYS.iter().find_map(|key| span.text(key))?));
    if let Some(name) = named {
        return Some(Target::Named(name));
    }

    // The peer of a server span is its caller.
    if let Some(name) = first_text(span, &SYSTEM_KEYS).filter(|_| span.kind != SpanKind::Server) {
        return Some(Target::Named(name));
    }

    let Some(host) = host(span) else { return first_text(span, &[AGENT_KEY]).map(Target::Named) };

    // Envoy marks its spans with this OpenTracing tag.
    let is_caller = span.kind == SpanKind::Client || span.text("component") == Some("proxy");
    Some(if is_caller { Target::Named(host) } else { Target::RequestedHost(host) })
}

fn first_text<'a>(span: &'a Span, keys: &[&str]) -> Option<&'a str> {
    keys.iter().filter_map(|key| span.text(key)).find(|text| is_name(text))
}

/// Some instrumentations write `unknown` in place of leaving an attribute out.
fn is_name(text: &str) -> bool {
    (1..=MAX_BYTES).contains(&text.len()) && text != "unknown"
}

/// Returns the host that a span names, without credentials.
fn host(span: &Span) -> Option<&str> {
    if let Some(host) = first_text(span, &HOST_KEYS) {
        return Some(host);
    }

    let (_, rest) = URL_KEYS.iter().find_map(|key| span.text(key))?.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    authority.rsplit('@').next().filter(|host| is_name(host))
}

#[cfg(test)]
mod tests {
    use super::Target::{Named, RequestedHost};
    use super::*;
    use crate::{Attribute, Value};

    #[test]
    fn both_names_of_the_rpc_system_mark_a_call() {
        assert!(is_peer_key("rpc.system") && is_peer_key("rpc.system.name"));
    }

    #[test]
    fn the_most_specific_attribute_is_the_target() {
        use SpanKind::{Client, Internal, Server};
        let url = ("url.full", "https://me:secret@api.example.com/v1?q=1");
        let queue = [
            ("messaging.destination.name", "hives/17"),
            ("messaging.destination.template", "hives/{id}"),
        ];
        let table = [
            (Client, vec![url, ("gen_ai.request.model", "small-1")], Some(Named("small-1"))),
            (Client, vec![url], Some(Named("api.example.com"))),
            (Client, vec![url, (AGENT_KEY, "scout")], Some(Named("api.example.com"))),
            (Internal, vec![(AGENT_KEY, "scout")], Some(Named("scout"))),
            (Client, queue.to_vec(), Some(Named("hives/{id}"))),
            (Server, vec![url], Some(RequestedHost("api.example.com"))),
            (Server, vec![url, ("component", "proxy")], Some(Named("api.example.com"))),
            (Server, vec![("peer.service", "caller")], None),
            (Internal, vec![("db.statement", "SELECT a FROM items")], Some(Named("items"))),
            (Client, vec![("db.statement", "GET a"), ("db.system", "redis")], Some(Named("redis"))),
        ];

        for (kind, attributes, expected) in table {
            let attributes = attributes.iter().map(|(key, text)| Attribute {
                key: (*key).into(),
                value: Value::Str((*text).into()),
            });
            let span = Span { kind, attributes: attributes.collect(), ..Span::default() };
            assert_eq!(target(&span), expected, "{span:?}");
        }
    }
}
