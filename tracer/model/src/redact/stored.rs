//! Redacts the findings and the report that an export of slow requests stores as JSON.
//!
//! As free text, that JSON would keep the value of a predicate, whose key is a string of its own, and a
//! replacement could break its syntax. So each string is decoded and redacted by itself.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::Redaction;
use crate::{Attribute, parts};

/// The prefixes of the attributes with that JSON, which may be split into [`parts`].
const KEYS: [&str; 2] = ["raftlens.stored.finding_", "raftlens.stored.report"];

/// A shorter secret is replaced only beside its key, since it may also be a part of any name.
const MIN_DISTINCT_BYTES: usize = 8;

/// A text to replace wherever it occurs.
struct Replacement {
    secret: String,
    placeholder: String,
}

pub(super) fn is_json(key: &str) -> bool {
    KEYS.iter().any(|prefix| key.starts_with(prefix))
}

/// Redacts the stored JSON among the attributes of a span.
pub(super) fn redact(attributes: &mut Vec<Attribute>, redaction: Redaction) {
    let stored = attributes.iter().filter(|attribute| is_json(&attribute.key));
    let keys = BTreeSet::from_iter(stored.map(|attribute| whole_key(&attribute.key).to_owned()));

    for key in keys {
        // Without its first part, nothing can read the rest.
        let json = parts::join(attributes, &key);
        let redacted = json.as_deref().map(|json| redact_json(json, redaction));
        if redacted.is_some() && redacted == json {
            continue;
        }

        attributes.retain(|attribute| whole_key(&attribute.key) != key);
        attributes.extend(redacted.into_iter().flat_map(|json| parts::split(&key, &json)));
    }
}

/// Returns a key without the number of its part.
fn whole_key(key: &str) -> &str {
    match key.rsplit_once('.') {
        Some((whole, number)) if number.parse::<usize>().is_ok() => whole,
        _ => key,
    }
}

fn redact_json(json: &str, redaction: Redaction) -> String {
    let pieces = between_quotes(json);
    let replacements = predicate_secrets(&pieces, redaction);

    // What is between the strings is redacted too, since a backend may have cut off a quote.
    let mut redacted = Vec::with_capacity(pieces.len());
    for (index, piece) in pieces.iter().enumerate() {
        let original = unescape(piece);
        let mut text = original.clone();
        for Replacement { secret, placeholder } in &replacements {
            text = text.replace(secret, placeholder);
        }

        if let Some(key) = predicate_key(&pieces[..index]) {
            text = redaction.value(&unescape(key), &original);
        } else {
            text = redaction.name(&text).into_owned();
        }
        redacted.push(if text == original { (*piece).to_owned() } else { escape(&text) });
    }
    redacted.join("\"")
}

/// Splits JSON at the quotes that begin and end its strings.
fn between_quotes(json: &str) -> Vec<&str> {
    let mut is_escaped = false;
    let is_quote = |character: char| {
        let is_quote = character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_quote
    };
    json.split(is_quote).collect()
}

/// Returns the key of the predicate `{"key":"K","test":{"equals":"V"}}` whose value follows `pieces`.
fn predicate_key<'a>(pieces: &[&'a str]) -> Option<&'a str> {
    match pieces {
        [.., "key", ":", key, ",", "test", ":{", "equals", ":"] => Some(key),
        _ => None,
    }
}

/// Returns the secret values of all predicates, which headlines repeat.
fn predicate_secrets(pieces: &[&str], redaction: Redaction) -> Vec<Replacement> {
    let mut replacements = Vec::new();
    for (index, piece) in pieces.iter().enumerate() {
        let Some(key) = predicate_key(&pieces[..index]).map(unescape) else { continue };
        let value = unescape(piece);
        let redacted = redaction.value(&key, &value);
        if redacted == value {
            continue;
        }

        let prefix = if value.len() < MIN_DISTINCT_BYTES { key + "=" } else { String::new() };
        let (secret, placeholder) = (prefix.clone() + &value, prefix + &redacted);
        replacements.push(Replacement { secret, placeholder });
    }
    replacements
}

/// Decodes the content of a JSON string, as serde_json writes it.
fn unescape(content: &str) -> String {
    let (mut text, mut characters) = (String::new(), content.chars());
    while let Some(character) = characters.next() {
        if character != '\\' {
            text.push(character);
            continue;
        }

        text.extend(match characters.next() {
            Some('b') => Some('\u{8}'),
            Some('f') => Some('\u{c}'),
            Some('n') => Some('\n'),
            Some('r') => Some('\r'),
            Some('t') => Some('\t'),
            Some('u') => {
                let digits = String::from_iter(characters.by_ref().take(4));
                u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32)
            }
            other => other,
        });
    }
    text
}

fn escape(text: &str) -> String {
    let mut content = String::new();
    for character in text.chars() {
        match character {
            '"' | '\\' => content.extend(['\\', character]),
            ..' ' => _ = write!(content, "\\u{:04x}", u32::from(character)),
            _ => content.push(character),
        }
    }
    content
}
