//! Walks the spans of a batch, and redacts each value as its key requires.

use std::borrow::Cow;

use super::commands::Program;
use super::decoded::Decoded;
use super::names::{self, Secret};
use super::{Redaction, prose, redis, sql, sql_secrets, stored, text};
use crate::{ArcStr, Attribute, Span, Status, TraceSet, Value};

/// The kind of content that an attribute key implies.
#[derive(Clone, Copy, Debug)]
enum Content {
    Text,
    Secret(Secret),
    /// A query string or form body without the leading `?`.
    Query,
    /// A statement for any database, whose literals are kept.
    Statement,
    /// SQL, or a part of it such as the conditions in a query plan.
    Sql,
    /// A value bound to a placeholder of a SQL statement.
    SqlParameter,
    /// The same if literals are kept. It may be a secret, if its statement names one.
    KeptParameter,
    /// A part of the JSON that an export has stored.
    Stored,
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
pub(super) struct Redactor {
    redaction: Redaction,
    keys: Cache<Content>,
    /// The replacement of each string; `None` if it has nothing to redact.
    texts: Cache<Option<ArcStr>>,
}

impl Redactor {
    pub(super) fn new(redaction: Redaction, slots_log2: u32) -> Self {
        Redactor { redaction, keys: Cache::new(slots_log2), texts: Cache::new(slots_log2) }
    }

    pub(super) fn batch(&mut self, traces: &mut TraceSet) {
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
        self.name(&mut span.name);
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

    pub(super) fn attributes(&mut self, attributes: &mut Vec<Attribute>) {
        let redaction = self.redaction;
        let (mut has_parameters, mut has_stored) = (false, false);
        for Attribute { key, value } in &mut *attributes {
            let content = *self.keys.get(key, || content(key, redaction));
            match (value, content) {
                (Value::Str(text), Content::Text) => self.text(text),
                (Value::Int(_), Content::Text) => {}
                (Value::Str(_), Content::Stored) => has_stored = true,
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
        if has_stored {
            stored::redact(attributes, redaction);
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
            (Value::Str(statement), Content::Statement | Content::Sql)
                if self.redaction.secrets
                    && let Some(credentials) = redis::in_statement(statement) =>
            {
                format!("{}{}", &statement[..credentials.start], text::REDACTED)
            }
            (Value::Str(statement), Content::Statement) => return self.text(statement),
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

    fn name(&mut self, name: &mut ArcStr) {
        if let Some(redacted) = self.replacement(name)
            && !prose::is_step_name(name)
        {
            *name = redacted;
        }
    }

    fn text(&mut self, text: &mut ArcStr) {
        if let Some(redacted) = self.replacement(text) {
            *text = redacted;
        }
    }

    /// Returns the redacted form of a text, or `None` if it has nothing to redact.
    fn replacement(&mut self, text: &ArcStr) -> Option<ArcStr> {
        let redaction = self.redaction;
        let replace = || match redaction.text(text) {
            Cow::Borrowed(_) => None,
            Cow::Owned(redacted) => Some(ArcStr::from(redacted)),
        };
        // An unshared string will not be seen again, and must not evict one that will.
        match ArcStr::strong_count(text) {
            Some(1) => replace(),
            _ => self.texts.get(text, replace).clone(),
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
    if stored::is_json(key) {
        return Content::Stored;
    }
    if sql_literals && (STATEMENT_KEYS.contains(&key) || key == "log.plan") {
        return Content::Sql;
    }
    if sql_literals && is_parameter(key) {
        return Content::SqlParameter;
    }
    if !secrets {
        return Content::Text;
    }

    // The name of a form field may still be encoded: `user%5Bpassword%5D`.
    let decoded = Decoded::new(key);
    match names::classify(decoded.as_ref().map_or(key, |decoded| &decoded.text)) {
        Some(secret) => Content::Secret(secret),
        None if STATEMENT_KEYS.contains(&key) => Content::Statement,
        None if is_parameter(key) => Content::KeptParameter,
        None if matches!(key, "url.query" | "http.query" | "http.query.string") => Content::Query,
        None => Content::Text,
    }
}
