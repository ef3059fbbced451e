//! Derives operation names for client spans that SDKs name only by method or protocol: `GET`,
//! `HTTP POST`, `SELECT`, `grpc.client`.
//!
//! | span name | attributes | operation name |
//! |---|---|---|
//! | `GET` | `url.full=http://prices:80/price/7?id=1` | `GET prices/price/*` |
//! | `HTTP GET` | `http.url=http://127.0.0.1:5002/price` | `GET /price` |
//! | `SELECT`, `SELECT shop` | `db.statement=SELECT qty FROM stock` | `SELECT stock` |
//! | `grpc.client` | `grpc.method=/shop.Cart/Add` | `shop.Cart/Add` |

use std::collections::HashSet;

use foldhash::fast::RandomState;

use crate::operation_names::{shape, words};
use crate::request_names::request_span_name;
use crate::{ArcStr, Span, SpanKind, Value, find};

const METHODS: [&str; 9] =
    ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "QUERY", "REQUEST"];
/// Attributes that hold the URL, most general first.
const URL_KEYS: [&str; 5] = ["url.template", "url.full", "http.url", "url.path", "http.target"];
/// Attributes that hold a database statement, in the current and the earlier semantic conventions.
pub const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];
const SQL_VERBS: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "REPLACE", "WITH"];
/// SQL keywords that precede a table name.
const BEFORE_TABLE: [&str; 4] = ["FROM", "INTO", "UPDATE", "JOIN"];
/// SQL's functions that have the keyword `FROM` among their arguments.
const FUNCTIONS_WITH_FROM: [&str; 4] = ["EXTRACT", "OVERLAY", "SUBSTRING", "TRIM"];
/// Maximum length of a URL or table name, in bytes. Anything longer is treated as payload.
pub(crate) const MAX_NAME_BYTES: usize = 100;
/// Maximum number of words searched for a table name.
const MAX_WORDS: usize = 200;
/// Cardinality limit for derived names. Beyond it, spans with a new URL keep their own name.
const MAX_NAMES: usize = 1_000;

/// An interner of derived operation names.
#[derive(Debug, Default)]
pub struct ClientSpanNames {
    known: HashSet<ArcStr, RandomState>,
}

impl ClientSpanNames {
    /// Returns the operation name of a span.
    pub fn name(&mut self, span: &Span) -> ArcStr {
        let Some(name) = derived_name(span) else { return span.name.clone() };
        if let Some(known) = self.known.get(&*name) {
            return known.clone();
        }
        if self.known.len() >= MAX_NAMES {
            return span.name.clone();
        }
        let name = ArcStr::from(name);
        self.known.insert(name.clone());
        name
    }
}

/// Returns the operation name of a span, if its attributes say more than its name.
pub fn derived_name(span: &Span) -> Option<String> {
    rpc_name(span).or_else(|| client_span_name(span)).or_else(|| request_span_name(span))
}

/// Returns the service and the method of an RPC whose span has a generic name, on either side.
fn rpc_name(span: &Span) -> Option<String> {
    if !matches!(span.kind, SpanKind::Client | SpanKind::Server) || !is_generic_rpc(&span.name) {
        return None;
    }

    let method = span.text("rpc.method").or_else(|| span.text("grpc.method"))?;
    let name = match span.text("rpc.service") {
        Some(service) if !method.contains('/') => format!("{service}/{method}"),
        _ => method.trim_start_matches('/').to_owned(),
    };
    (1..=MAX_NAME_BYTES).contains(&name.len()).then_some(name)
}

/// Whether a span name says only that it is an RPC, as `grpc.client` and `RPC call` do.
fn is_generic_rpc(name: &str) -> bool {
    const WORDS: [&str; 6] = ["grpc", "rpc", "client", "server", "call", "request"];

    let is_generic =
        |word: &[u8]| WORDS.iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes()));
    words(name).all(is_generic)
}

/// Derives a name from the target of a client span. Returns `None` if there is nothing to add.
fn client_span_name(span: &Span) -> Option<String> {
    if span.kind != SpanKind::Client {
        return None;
    }
    let text = |key: &&str| find(&span.attributes, key).and_then(Value::as_str);
    if let Some(method) = http_method(&span.name) {
        let url = URL_KEYS.iter().find_map(text)?;
        let name = format!("{method} {}", host_and_path(url)?);
        return Some(shape(&name).unwrap_or(name));
    }
    let verb = span.name.split(' ').next().filter(|word| contains_ignore_case(&SQL_VERBS, word))?;
    if let Some(summary) = text(&"db.query.summary") {
        return (summary != &*span.name).then(|| summary.to_owned());
    }
    let table = first_table(STATEMENT_KEYS.iter().find_map(text)?)?;
    let mut parts = span.name.as_bytes().windows(table.len());
    let is_named = parts.any(|part| part.eq_ignore_ascii_case(table.as_bytes()));
    (!is_named).then(|| format!("{} {table}", verb.to_ascii_uppercase()))
}

fn contains_ignore_case(words: &[&str], word: &str) -> bool {
    words.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Returns the HTTP method if `name` consists of nothing else.
pub fn http_method(name: &str) -> Option<&'static str> {
    let name = name.strip_prefix("HTTP ").or(name.strip_prefix("http.")).unwrap_or(name);
    METHODS.iter().find(|method| method.eq_ignore_ascii_case(name)).copied()
}

/// Splits a URL into its authority, which may be empty, and its path without the query string.
pub(crate) fn split_url(url: &str) -> (&str, &str) {
    let rest = url.split(['?', '#']).next().unwrap_or(url);
    let rest = rest.split_once("://").map_or(rest, |(_, rest)| rest);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    (authority, if path.is_empty() { "/" } else { path })
}

/// Returns the host and path of a URL, without port, query string, IP address or `localhost`.
fn host_and_path(url: &str) -> Option<String> {
    let (host, path) = split_url(url);
    let host = host.rsplit('@').next().unwrap_or(host);
    let host = host.split(':').next().unwrap_or(host);
    let is_name = host.bytes().any(|byte| byte.is_ascii_alphabetic()) && host != "localhost";
    let host = if is_name { host } else { "" };
    (host.len() + path.len() <= MAX_NAME_BYTES).then(|| format!("{host}{path}"))
}

/// Returns the first table of an SQL statement.
pub fn first_table(statement: &str) -> Option<&str> {
    next_word(statement).filter(|(verb, _)| contains_ignore_case(&SQL_VERBS, verb))?;

    let mut rest = statement;
    for _ in 0..MAX_WORDS {
        let (word, after) = next_word(rest)?;
        rest = after.trim_start();

        // A parenthesis after `FROM` opens a subquery, whose table comes later.
        if rest.starts_with('(') {
            if contains_ignore_case(&FUNCTIONS_WITH_FROM, word) {
                rest = rest.split_once(')')?.1;
            }
        } else if contains_ignore_case(&BEFORE_TABLE, word) {
            return table_name(rest).filter(|name| (1..=MAX_NAME_BYTES).contains(&name.len()));
        }
    }
    None
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '.' | '$')
}

/// Returns the next word of an SQL statement, and the text after it.
fn next_word(text: &str) -> Option<(&str, &str)> {
    let text = &text[text.find(is_in_word)?..];
    Some(text.split_at(text.find(|character| !is_in_word(character)).unwrap_or(text.len())))
}

/// Returns the table at the start of a text. Of a quoted name such as `"public"."Loan"`, that is the last part.
fn table_name(mut text: &str) -> Option<&str> {
    loop {
        let (name, rest) = match text.strip_prefix(['"', '`', '[']) {
            Some(quoted) => quoted.split_once(['"', '`', ']'])?,
            None => next_word(text)?,
        };

        text = match rest.strip_prefix('.') {
            Some(next) => next,
            None if name.ends_with('.') => rest,
            None => return Some(name),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Attribute;

    #[test]
    fn client_spans_are_named_after_their_target() {
        let table = [
            ("GET", "url.full", "http://prices:80/price/7?id=1", Some("GET prices/price/*")),
            ("HTTP GET", "http.url", "http://127.0.0.1:5002/price", Some("GET /price")),
            ("POST", "http.url", "https://me:pw@pay.example.com", Some("POST pay.example.com/")),
            ("GET /price", "http.url", "http://127.0.0.1:5002/price", None),
            // A cache command, not HTTP.
            ("GET", "db.statement", "GET cart:7", None),
            ("SELECT", "db.statement", "SELECT qty FROM stock WHERE id = ?", Some("SELECT stock")),
            ("SELECT shop", "db.query.text", "select a from \"items\"", Some("SELECT items")),
            ("UPDATE", "db.statement", "UPDATE products SET a = 1", Some("UPDATE products")),
            ("SELECT shop.stock", "db.statement", "SELECT qty FROM stock", None),
            ("SELECT", "db.statement", "SELECT 1", None),
            ("load prices", "db.statement", "SELECT a FROM prices", None),
        ];
        for (name, key, value, expected) in table {
            let mut span = Span {
                name: name.into(),
                kind: SpanKind::Client,
                attributes: vec![Attribute { key: key.into(), value: Value::Str(value.into()) }],
                ..Span::default()
            };
            assert_eq!(client_span_name(&span).as_deref(), expected, "{name} {value}");
            span.kind = SpanKind::Server;
            assert_eq!(client_span_name(&span), None);
        }
    }

    #[test]
    fn the_table_is_no_schema_subquery_or_column() {
        for (statement, table) in [
            (r#"SELECT "s"."Hive"."id" FROM "s"."Hive" WHERE 1"#, Some("Hive")),
            (r#"UPDATE s."Bee Line" SET a = 1"#, Some("Bee Line")),
            ("SELECT [q].[Id] FROM [dbo].[Queens] AS [q]", Some("Queens")),
            ("INSERT INTO `farm`.`combs` (a) VALUES (1)", Some("combs")),
            ("SELECT a FROM farm.combs", Some("farm.combs")),
            ("SELECT extract (DAY FROM laid), trim(a) FROM eggs", Some("eggs")),
            ("SELECT max(a) FROM (SELECT a FROM drones) d", Some("drones")),
            ("SELECT a FROM \"open", None),
            ("SELECT a FROM farm.", None),
        ] {
            assert_eq!(first_table(statement), table, "{statement}");
        }
    }

    #[test]
    fn derived_names_have_a_cardinality_limit() {
        let mut names = ClientSpanNames::default();
        for number in 0..MAX_NAMES + 10 {
            let word: String =
                number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'a')).collect();
            let url = Value::Str(format!("http://shop/{word}").into());
            let span = Span {
                name: "GET".into(),
                kind: SpanKind::Client,
                attributes: vec![Attribute { key: "url.full".into(), value: url }],
                ..Span::default()
            };
            assert_eq!(*names.name(&span) == *"GET", number >= MAX_NAMES);
        }
    }
}
