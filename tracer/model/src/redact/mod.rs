//! Removes credentials and SQL literals from traces before a report, chart or page is made of them.
//!
//! A secret is recognised by the name that it is stored under (`authorization`, `password`,
//! `access_token`, ...) or by its syntax (URL user info, a JWT, `ghp_...`, a PEM key). A password becomes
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

mod commands;
mod issued;
mod names;
mod sql;
mod sql_secrets;
mod text;
mod triggers;
mod wrapped;

use std::borrow::Cow;
use std::sync::Mutex;

use super::{ArcStr, Attribute, Span, Status, TraceSet, Value};
use crate::mutex::lock;
use commands::Program;
use names::Secret;

pub use text::endpoint;

/// Log2 of the slots of each cache of strings. A batch has a few hundred distinct keys and repeated
/// values, and a reader shares up to 2,048 values of an input.
const BATCH_SLOTS_LOG2: u32 = 9;
const INPUT_SLOTS_LOG2: u32 = 12;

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
        Redactor::new(self, BATCH_SLOTS_LOG2).batch(traces);
    }

    /// Returns a redacted copy of `traces`, or those themselves if this keeps everything.
    pub fn applied_to(self, traces: &TraceSet) -> Cow<'_, TraceSet> {
        let mut traces = Cow::Borrowed(traces);
        if self != Redaction::NONE {
            self.apply(traces.to_mut());
        }
        traces
    }
}

/// Redacts the batches of one input on any number of threads. Its caches last from batch to batch.
pub struct Redactors {
    redaction: Redaction,
    idle: Mutex<Vec<Redactor>>,
}

impl Redactors {
    /// Creates a pool that applies `redaction`.
    pub fn new(redaction: Redaction) -> Self {
        Redactors { redaction, idle: Mutex::default() }
    }

    /// Does what [`Redaction::apply`] does.
    pub fn apply(&self, traces: &mut TraceSet) {
        let idle = lock(&self.idle).pop();
        let mut redactor = idle.unwrap_or_else(|| Redactor::new(self.redaction, INPUT_SLOTS_LOG2));
        redactor.batch(traces);
        lock(&self.idle).push(redactor);
    }
}

/// Overwrites with `*` the header values that a server repeats in its response, as in
/// `invalid token abc`. The length stays the same, so a protobuf body can still be decoded.
pub fn mask_echoes<'a>(response: &mut [u8], values: impl Iterator<Item = &'a [u8]>) {
    /// Shorter values, such as a tenant id of `1`, would match ordinary text.
    const MIN_BYTES: usize = 6;
    // The credentials follow the authentication scheme: `Bearer abc`.
    let credentials = values.filter_map(|value| value.rsplit(|byte| *byte == b' ').next());
    for secret in credentials.filter(|secret| secret.len() >= MIN_BYTES) {
        for start in 0..response.len() {
            if response[start..].starts_with(secret) {
                response[start..start + secret.len()].fill(b'*');
            }
        }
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
    /// The same if literals are kept. It may be a secret, if its statement names one.
    KeptParameter,
}

/// A direct-mapped cache, indexed by the address of a shared string.
///
/// Readers intern keys and repeated values, so most strings are inspected only once. A slot keeps
/// its string alive, so that the address cannot be reused for another one.
struct Cache<T>(Vec<Option<(ArcStr, T)>>);

impl<T: Clone> Cache<T> {
    fn new(slots_log2: u32) -> Self {
        Cache(vec![None; 1 << slots_log2])
    }

    fn get(&mut self, text: &ArcStr, compute: impl FnOnce() -> T) -> &T {
        // Fibonacci hashing (Knuth): allocators give many strings the same low address bits.
        let hash = (text.as_ptr().addr() as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 40;
        let index = hash as usize & (self.0.len() - 1);
        let slot = &mut self.0[index];
        slot.take_if(|(known, _)| !ArcStr::ptr_eq(known, text));
        &slot.get_or_insert_with(|| (text.clone(), compute())).1
    }
}

/// Applies a [`Redaction`] to batches of spans.
struct Redactor {
    redaction: Redaction,
    keys: Cache<Content>,
    /// The replacement of each string; `None` if it has nothing to redact.
    texts: Cache<Option<ArcStr>>,
}

impl Redactor {
    fn new(redaction: Redaction, slots_log2: u32) -> Self {
        Redactor { redaction, keys: Cache::new(slots_log2), texts: Cache::new(slots_log2) }
    }

    fn batch(&mut self, traces: &mut TraceSet) {
        if self.redaction == Redaction::NONE {
            return;
        }
        for resource in &mut traces.resources {
            self.attributes(&mut resource.attributes);
        }
        for span in &mut traces.spans {
            self.span(span);
        }
    }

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
        let mut has_parameters = false;
        for Attribute { key, value } in &mut *attributes {
            let content = *self.keys.get(key, || content(key, redaction));
            match (value, content) {
                (Value::Str(text), Content::Text) => self.text(text),
                (Value::Int(_), Content::Text) => {}
                (value, Content::KeptParameter) => {
                    has_parameters = true;
                    self.value(value, Content::Text);
                }
                (value, _) => self.value(value, content),
            }
        }

        if has_parameters {
            self.parameters(attributes);
        }
    }

    /// Redacts all bound values of a statement that names a secret, since any of them may be that.
    fn parameters(&mut self, attributes: &mut [Attribute]) {
        let statement = attributes.iter().find(|it| STATEMENT_KEYS.contains(&&*it.key));
        if !statement.and_then(|it| it.value.as_str()).is_some_and(sql_secrets::names_secret) {
            return;
        }

        for Attribute { value, .. } in attributes.iter_mut().filter(|it| is_parameter(&it.key)) {
            self.value(value, Content::Secret(Secret::Password));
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
        let (mut previous, mut program) = (ArcStr::new(), None::<Program>);
        for value in values {
            let (Value::Str(argument), true) = (&*value, self.redaction.secrets) else {
                self.value(value, content);
                continue;
            };
            let argument = argument.clone();

            let password = program.and_then(|it| it.password_in_argument(&previous, &argument));
            let option = previous.strip_prefix('-').filter(|name| !name.contains('='));
            if let Some(password) = password.filter(|password| !password.is_empty()) {
                let mut redacted = argument.to_string();
                redacted.replace_range(password, text::REDACTED);
                *value = Value::Str(redacted.into());

                program = program.filter(|program| program.takes_several());
                previous = ArcStr::new();
                continue;
            }
            self.value(value, option.and_then(names::classify).map_or(content, Content::Secret));

            program = argument.rsplit(['/', '\\']).next().and_then(Program::named).or(program);
            previous = argument;
        }
    }

    fn text(&mut self, text: &mut ArcStr) {
        let redaction = self.redaction;
        let replace = || match redaction.text(text) {
            Cow::Borrowed(_) => None,
            Cow::Owned(redacted) => Some(ArcStr::from(redacted)),
        };
        // An unshared string will not be seen again, and must not evict one that will.
        let replacement = match ArcStr::strong_count(text) {
            Some(1) => replace(),
            _ => self.texts.get(text, replace).clone(),
        };
        if let Some(redacted) = replacement {
            *text = redacted;
        }
    }
}

/// The keys of a SQL statement. These and those below are from OpenTelemetry's semantic conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

fn is_parameter(key: &str) -> bool {
    ["db.query.parameter", "db.operation.parameter", "db.statement.parameter"]
        .iter()
        .any(|prefix| key.starts_with(prefix))
}

/// Classifies an attribute key.
fn content(key: &str, redaction: Redaction) -> Content {
    let Redaction { secrets, sql_literals } = redaction;
    if sql_literals && (STATEMENT_KEYS.contains(&key) || key == "log.plan") {
        return Content::Sql;
    }
    if sql_literals && is_parameter(key) {
        return Content::SqlParameter;
    }
    if !secrets {
        return Content::Text;
    }

    match names::classify(key) {
        Some(secret) => Content::Secret(secret),
        None if is_parameter(key) => Content::KeptParameter,
        None if matches!(key, "url.query" | "http.query" | "http.query.string") => Content::Query,
        None => Content::Text,
    }
}

#[cfg(test)]
mod tests;
