//! What a client's span calls, where its own name says the method alone: SDKs name every such span
//! `GET`, `HTTP POST` or `SELECT`.
//!
//! | span | attributes | is called |
//! |---|---|---|
//! | `GET` | `url.full=http://prices:80/price/7?id=1` | `GET prices/price/*` |
//! | `HTTP GET` | `http.url=http://127.0.0.1:5002/price` | `GET /price` |
//! | `SELECT`, `SELECT shop` | `db.statement=SELECT qty FROM stock` | `SELECT stock` |

use std::collections::HashSet;

use foldhash::fast::RandomState;

use crate::operation_names::shape;
use crate::{ArcStr, Span, SpanKind, Value, find};

const METHODS: [&str; 9] =
    ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "QUERY", "REQUEST"];
/// Where the address stands, the most general one first.
const ADDRESSES: [&str; 5] = ["url.template", "url.full", "http.url", "url.path", "http.target"];
const STATEMENTS: [&str; 2] = ["db.query.text", "db.statement"];
const VERBS: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "REPLACE", "WITH"];
/// The table stands behind one of these words.
const BEFORE_TABLE: [&str; 4] = ["FROM", "INTO", "UPDATE", "JOIN"];
/// Longer ones are contents.
const LENGTH_MAX: usize = 100;
/// So many words of a statement are looked at.
const WORDS_MAX: usize = 200;
/// With more different names, addresses are no names: the spans keep their own.
const NAMES_MAX: usize = 1_000;

/// Names that were given so far.
#[derive(Debug, Default)]
pub struct CalledNames {
    known: HashSet<ArcStr, RandomState>,
}

impl CalledNames {
    /// The name of a span's operation.
    pub fn name(&mut self, span: &Span) -> ArcStr {
        let Some(name) = called_name(span) else { return span.name.clone() };
        if let Some(known) = self.known.get(&*name) {
            return known.clone();
        }
        if self.known.len() >= NAMES_MAX {
            return span.name.clone();
        }
        let name = ArcStr::from(name);
        self.known.insert(name.clone());
        name
    }
}

/// Whether a name says a method alone, of a span that tells no address either.
pub fn is_method(name: &str) -> bool {
    method_of(name).is_some()
}

/// What a span calls; `None` if its name says so.
pub(crate) fn called_name(span: &Span) -> Option<String> {
    if span.kind != SpanKind::Client {
        return None;
    }
    let text = |key: &&str| find(&span.attributes, key).and_then(Value::as_str);
    if let Some(method) = method_of(&span.name) {
        let address = ADDRESSES.iter().find_map(text)?;
        let name = format!("{method} {}", place_of(address)?);
        return Some(shape(&name).unwrap_or(name));
    }
    let verb = span.name.split(' ').next().filter(|it| is_among(&VERBS, it))?;
    if let Some(summary) = text(&"db.query.summary") {
        return (summary != &*span.name).then(|| summary.to_owned());
    }
    let table = table_of(STATEMENTS.iter().find_map(text)?)?;
    let mut parts = span.name.as_bytes().windows(table.len());
    let is_named = parts.any(|it| it.eq_ignore_ascii_case(table.as_bytes()));
    (!is_named).then(|| format!("{} {table}", verb.to_ascii_uppercase()))
}

fn is_among(words: &[&str], word: &str) -> bool {
    words.iter().any(|it| it.eq_ignore_ascii_case(word))
}

/// The method of a name that says nothing else.
fn method_of(name: &str) -> Option<&'static str> {
    let name = name.strip_prefix("HTTP ").or(name.strip_prefix("http.")).unwrap_or(name);
    METHODS.iter().find(|it| it.eq_ignore_ascii_case(name)).copied()
}

/// Host and path of an address, without a port, what was asked, and hosts that are numbers.
fn place_of(address: &str) -> Option<String> {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    let rest = rest.split(['?', '#']).next().unwrap_or(rest);
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = host.rsplit('@').next().unwrap_or(host);
    let host = host.split(':').next().unwrap_or(host);
    let is_name = host.bytes().any(|it| it.is_ascii_alphabetic()) && host != "localhost";
    let host = if is_name { host } else { "" };
    let path = if path.is_empty() { "/" } else { path };
    (host.len() + path.len() <= LENGTH_MAX).then(|| format!("{host}{path}"))
}

/// The first table of a statement.
fn table_of(statement: &str) -> Option<&str> {
    let is_part = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '.' | '$');
    let words = statement.split(|letter| !is_part(letter)).filter(|it| !it.is_empty());
    let mut words = words.peekable();
    words.peek().filter(|it| is_among(&VERBS, it))?;
    words.by_ref().take(WORDS_MAX).find(|it| is_among(&BEFORE_TABLE, it))?;
    words.next().filter(|it| it.len() <= LENGTH_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Attribute;

    #[test]
    fn a_call_is_named_after_what_it_calls() {
        let table = [
            ("GET", "url.full", "http://prices:80/price/7?id=1", Some("GET prices/price/*")),
            ("HTTP GET", "http.url", "http://127.0.0.1:5002/price", Some("GET /price")),
            ("POST", "http.url", "https://me:pw@pay.example.com", Some("POST pay.example.com/")),
            ("GET /price", "http.url", "http://127.0.0.1:5002/price", None),
            // Of a cache.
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
            assert_eq!(called_name(&span).as_deref(), expected, "{name} {value}");
            span.kind = SpanKind::Server;
            assert_eq!(called_name(&span), None);
        }
    }

    #[test]
    fn addresses_without_end_are_no_names() {
        let mut names = CalledNames::default();
        for number in 0..NAMES_MAX + 10 {
            let word: String =
                number.to_string().bytes().map(|it| char::from(it - b'0' + b'a')).collect();
            let url = Value::Str(format!("http://shop/{word}").into());
            let span = Span {
                name: "GET".into(),
                kind: SpanKind::Client,
                attributes: vec![Attribute { key: "url.full".into(), value: url }],
                ..Span::default()
            };
            assert_eq!(*names.name(&span) == *"GET", number >= NAMES_MAX);
        }
    }
}
