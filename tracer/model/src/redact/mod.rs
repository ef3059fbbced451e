//! Removes credentials and SQL literals from traces before a report, chart or page is made of them.
//!
//! A secret is recognised by the name that it is stored under (`authorization`, `password`,
//! `access_token`, ...) or by its syntax (URL user info, `Bearer ...`, a JWT). A password becomes
//! `REDACTED`, as in OpenTelemetry's semantic conventions for `url.full`. A token becomes `REDACTED-`
//! and a 24-bit fingerprint, so the analysis can still report that the requests of one client are slow.
//! Passwords get no fingerprint, because it would let a reader test guesses.
//!
//! ```
//! # use raftlens_model as raftlens_tracer;
//! use raftlens_tracer::redact::Redaction;
//!
//! let url = "postgres://app:hunter2@db/shop";
//! assert_eq!(Redaction::SECRETS.text(url), "postgres://app:REDACTED@db/shop");
//! let query = "SELECT id FROM users WHERE email = 'a@example.org' LIMIT 10";
//! let masked = Redaction::SECRETS.with_sql_literals().text(query);
//! assert_eq!(masked, "SELECT id FROM users WHERE email = ? LIMIT ?");
//! ```
//!
//! The whole value is replaced, whatever wraps it: `password: Some("x")` becomes `password: REDACTED`.
//! A secret without such a name or syntax is not found, and neither is personal data.

mod names;
mod sql;
mod text;
mod wrapped;

use std::borrow::Cow;

use super::{ArcStr, Attribute, Span, Status, TraceSet, Value};
use names::Secret;

pub use text::endpoint;

/// Slots of each cache of strings. A batch has a few hundred distinct keys and repeated values.
const CACHE_SLOTS: usize = 512;

/// The kinds of data to remove from traces and messages. The default is [`Redaction::SECRETS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redaction {
    secrets: bool,
    sql_literals: bool,
}

impl Default for Redaction {
    fn default() -> Self {
        Redaction::SECRETS
    }
}

impl Redaction {
    /// Keeps everything.
    pub const NONE: Redaction = Redaction { secrets: false, sql_literals: false };
    /// Removes passwords, tokens, cookies and API keys.
    pub const SECRETS: Redaction = Redaction { secrets: true, sql_literals: false };

    /// Also replaces the string and number literals of SQL statements by `?`.
    #[must_use]
    pub const fn with_sql_literals(self) -> Redaction {
        Redaction { sql_literals: true, ..self }
    }

    /// Redacts free text, such as a span name, a URL or an error message, in linear time.
    pub fn text(self, text: &str) -> Cow<'_, str> {
        let masked = if self.sql_literals { sql::mask_embedded(text) } else { None };
        let redacted = self.secrets.then(|| text::redact(masked.as_deref().unwrap_or(text)));
        redacted.flatten().or(masked).map_or(Cow::Borrowed(text), Cow::Owned)
    }

    /// Redacts span names, status messages, and the attributes of resources, spans, events and links.
    pub fn apply(self, traces: &mut TraceSet) {
        if self == Redaction::NONE {
            return;
        }
        let mut redactor = Redactor { redaction: self, keys: Cache::new(), texts: Cache::new() };
        for resource in &mut traces.resources {
            redactor.attributes(&mut resource.attributes);
        }
        for span in &mut traces.spans {
            redactor.span(span);
        }
    }
}

/// Overwrites with `*` the header values that a server repeats in its response, as in
/// `invalid token abc`. The length stays the same, so a protobuf body can still be decoded.
#[doc(hidden)]
pub fn mask_echoes<'a>(response: &mut [u8], values: impl Iterator<Item = &'a [u8]>) {
    /// Shorter values, such as a tenant id of `1`, would match ordinary text.
    const MIN_BYTES: usize = 6;
    // The credentials follow the authentication scheme: `Bearer abc`.
    let credentials = values.filter_map(|value| value.rsplit(|byte| *byte == b' ').next());
    for secret in credentials.filter(|secret| secret.len() >= MIN_BYTES) {
        let starts: Vec<usize> = memchr::memmem::find_iter(response, secret).collect();
        starts.into_iter().for_each(|start| response[start..start + secret.len()].fill(b'*'));
    }
}

/// The kind of content that an attribute key implies.
#[derive(Clone, Copy, Debug)]
enum Content {
    Text,
    Secret(Secret),
    /// A query string or form body without the leading `?`.
    Query,
    /// SQL, or a part of it such as the conditions in a query plan.
    Sql,
    /// A value bound to a placeholder of a SQL statement.
    SqlParameter,
}

/// A direct-mapped cache, indexed by the address of a shared string.
///
/// Readers intern keys and repeated values, so most strings are inspected once per batch. A slot keeps
/// its string alive, so that the address cannot be reused for another one.
struct Cache<T>(Vec<Option<(ArcStr, T)>>);

impl<T: Clone> Cache<T> {
    fn new() -> Self {
        Cache(vec![None; CACHE_SLOTS])
    }

    fn get(&mut self, text: &ArcStr, compute: impl FnOnce() -> T) -> &T {
        // Allocations are aligned to 16 bytes, so the low four bits carry no information.
        let slot = &mut self.0[(text.as_ptr().addr() >> 4) % CACHE_SLOTS];
        slot.take_if(|(known, _)| !ArcStr::ptr_eq(known, text));
        &slot.get_or_insert_with(|| (text.clone(), compute())).1
    }
}

/// Applies a [`Redaction`] to the spans of one batch.
struct Redactor {
    redaction: Redaction,
    keys: Cache<Content>,
    /// The replacement of each string; `None` if it has nothing to redact.
    texts: Cache<Option<ArcStr>>,
}

impl Redactor {
    fn span(&mut self, span: &mut Span) {
        self.text(&mut span.name);
        if let Status::Error(message) = &mut span.status {
            self.text(message);
        }
        self.attributes(&mut span.attributes);
        for event in &mut span.events {
            self.text(&mut event.name);
            self.attributes(&mut event.attributes);
        }
        for link in &mut span.links {
            self.attributes(&mut link.attributes);
        }
    }

    fn attributes(&mut self, attributes: &mut [Attribute]) {
        let redaction = self.redaction;
        for Attribute { key, value } in attributes {
            let content = *self.keys.get(key, || content(key, redaction));
            self.value(value, content);
        }
    }

    fn value(&mut self, value: &mut Value, content: Content) {
        let replacement = match (&mut *value, content) {
            (Value::Str(text), Content::Text) => return self.text(text),
            (Value::Array(values), _) => return self.array(values, content),
            (Value::Map(entries), Content::Secret(_) | Content::SqlParameter) => {
                return entries.iter_mut().for_each(|entry| self.value(&mut entry.value, content));
            }
            (Value::Map(entries), _) => return self.attributes(entries),
            (_, Content::SqlParameter) => "?".to_owned(),
            (Value::Str(text), Content::Secret(secret)) => {
                text::placeholder(text, secret).unwrap_or_else(|| text.to_string())
            }
            (Value::Bytes(_), Content::Secret(_))
            | (Value::Int(_), Content::Secret(Secret::Password)) => text::REDACTED.to_owned(),
            (Value::Str(query), Content::Query) => {
                self.redaction.text(&format!("?{query}"))[1..].to_owned()
            }
            (Value::Str(sql), Content::Sql) => self.redaction.text(&sql::mask(sql)).into_owned(),
            _ => return,
        };
        *value = Value::Str(replacement.into());
    }

    /// Redacts a list. In a command line, the argument after `--password` is a secret.
    fn array(&mut self, values: &mut [Value], content: Content) {
        let mut option_secret = None;
        for value in values {
            self.value(value, option_secret.map_or(content, Content::Secret));
            let option = value.as_str().and_then(|text| text.strip_prefix("--"));
            let option = option.filter(|name| self.redaction.secrets && !name.contains('='));
            option_secret = option.and_then(names::classify);
        }
    }

    fn text(&mut self, text: &mut ArcStr) {
        let redaction = self.redaction;
        let replace = || match redaction.text(text) {
            Cow::Borrowed(_) => None,
            Cow::Owned(redacted) => Some(ArcStr::from(redacted)),
        };
        if let Some(redacted) = self.texts.get(text, replace) {
            *text = redacted.clone();
        }
    }
}

/// Classifies an attribute key. The names are those of OpenTelemetry's semantic conventions.
fn content(key: &str, redaction: Redaction) -> Content {
    let Redaction { secrets, sql_literals } = redaction;
    let is_parameter = ["db.query.parameter", "db.operation.parameter", "db.statement.parameter"]
        .iter()
        .any(|prefix| key.starts_with(prefix));
    match key {
        "db.query.text" | "db.statement" | "log.plan" if sql_literals => Content::Sql,
        _ if sql_literals && is_parameter => Content::SqlParameter,
        "url.query" | "http.query" | "http.query.string" if secrets => Content::Query,
        _ => names::classify(key).filter(|_| secrets).map_or(Content::Text, Content::Secret),
    }
}

#[cfg(test)]
mod tests;
