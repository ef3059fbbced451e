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
//! Escapes are decoded first, and words stay: `password: too short` is a message.
//! A secret without such a name or syntax is not found, and neither is personal data.

mod commands;
mod decoded;
mod issued;
mod names;
mod paths;
mod prose;
mod redactor;
mod redis;
mod sql;
mod sql_errors;
mod sql_secrets;
mod stored;
mod text;
mod triggers;
mod wrapped;

use std::borrow::Cow;
use std::sync::Mutex;

use super::{Attribute, TraceSet, Value};
use crate::mutex::lock;
use redactor::Redactor;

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

    /// Also replaces by `?` the literals and comments of SQL statements, and the values that the errors of
    /// databases quote.
    #[must_use]
    pub const fn with_sql_literals(self) -> Redaction {
        Redaction { sql_literals: true, ..self }
    }

    /// Redacts free text, such as a span name, a URL or an error message, in linear time.
    pub fn text(self, text: &str) -> Cow<'_, str> {
        let masked = if self.sql_literals { mask_sql(text) } else { None };
        let redacted = self.secrets.then(|| text::redact(masked.as_deref().unwrap_or(text)));
        redacted.flatten().or(masked).map_or(Cow::Borrowed(text), Cow::Owned)
    }

    /// Redacts the name of a span or a step, whose plain words are never secrets.
    fn name(self, name: &str) -> Cow<'_, str> {
        match self.text(name) {
            Cow::Owned(_) if prose::is_step_name(name) => Cow::Borrowed(name),
            redacted => redacted,
        }
    }

    /// Redacts the value of an attribute, which is a secret as a whole if its key says so.
    pub fn value(self, key: &str, value: &str) -> String {
        let mut attributes = vec![Attribute { key: key.into(), value: Value::Str(value.into()) }];
        Redactor::new(self, 0).attributes(&mut attributes);
        attributes.first().and_then(|it| it.value.as_str()).unwrap_or_default().to_owned()
    }

    /// Redacts span names, status messages, the attributes of resources, spans, events and links, and the
    /// findings that an export has stored.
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

/// Masks the statements and the errors of databases in a text. Returns `None` if it has neither.
fn mask_sql(text: &str) -> Option<String> {
    let without_values = sql_errors::mask(text);
    sql::mask_embedded(without_values.as_deref().unwrap_or(text)).or(without_values)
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

#[cfg(test)]
mod tests;
