//! Tells the words of a message from a value: `password: too short` from `password: hunter2`.
//!
//! Anything with digits, symbols or irregular capitals is a value. A plain word may be either, so its
//! ending, its length and its neighbors decide.

use std::net::SocketAddr;

/// A lone word, or a text with letters and digits, is a password from this length on, in bytes: the shortest
/// that common policies allow.
const MIN_PASSWORD_BYTES: usize = 6;
/// Longer runs of letters are generated; `characteristics` has 15.
const MAX_WORD_BYTES: usize = 16;
/// The longest word in capitals: `HTTP`, `LDAP`.
const MAX_ACRONYM_BYTES: usize = 4;

/// Endings of the English words that name a state or a step: `expired`, `missing`, `validate`.
#[rustfmt::skip]
const ENDINGS: [&str; 19] = [
    "ed", "ing", "ion", "ate", "ify", "ize", "ble", "ment", "ure", "valid", "match", "rrect", "found",
    "known", "error", "timeout", "bidden", "empty", "eof",
];
/// Names with digits that begin a link of an error chain, as in `x509: unknown authority`.
const PACKAGES: [&str; 7] = ["x509", "oauth2", "http2", "base64", "asn1", "pkcs8", "s3"];
/// The usual schemes of an `Authorization` header.
const SCHEMES: [&str; 7] = ["bearer", "basic", "digest", "negotiate", "token", "apikey", "oauth"];

/// Whether `rest`, which follows a secret's name and `: `, goes on with a message. `before` precedes the name.
pub(super) fn is_message(before: &str, rest: &str) -> bool {
    let (word, after) = first_word(rest);
    let is_status =
        (1..=3).contains(&word.len()) && word.starts_with(|it: char| it.is_ascii_digit());
    let is_address = word.contains("://") || word.parse::<SocketAddr>().is_ok();
    if has_english_ending(word) || PACKAGES.contains(&word) {
        return true;
    }
    if is_status || is_address {
        return goes_on(after);
    }

    if !is_word(word) || is_field(before, after) {
        return false;
    }
    word.len() < MIN_PASSWORD_BYTES || goes_on(after)
}

/// Whether the value of an `Authorization` header is a scheme and its credentials.
pub(super) fn has_credentials(value: &str) -> bool {
    let (scheme, rest) = first_word(value);
    let Some((credentials, after)) = rest.strip_prefix(' ').map(first_word) else { return false };

    if SCHEMES.iter().any(|known| scheme.eq_ignore_ascii_case(known)) {
        return !(has_english_ending(credentials) || is_word(credentials) && goes_on(after));
    }
    scheme.starts_with(char::is_uppercase) && looks_like_password(credentials)
}

/// Whether a name is only words and colons, as a programmer writes that of a step: `password: retrieve`.
pub(super) fn is_step_name(name: &str) -> bool {
    name.contains(':') && name.split([':', ' ']).all(|word| word.is_empty() || is_word(word))
}

/// Whether a text has the letters and digits of a password, as `hunter2` does.
pub(super) fn looks_like_password(text: &str) -> bool {
    text.len() >= MIN_PASSWORD_BYTES
        && text.contains(|it: char| it.is_ascii_digit())
        && text.contains(char::is_alphabetic)
        && !PACKAGES.contains(&text)
}

/// Whether a text is a word such as `expired` or `PERMISSION_DENIED`.
pub(super) fn has_english_ending(word: &str) -> bool {
    let ends_with = |ending: &&str| {
        let start = word.len().checked_sub(ending.len());
        start.is_some_and(|start| word.as_bytes()[start..].eq_ignore_ascii_case(ending.as_bytes()))
    };
    word.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
        && ENDINGS.iter().any(ends_with)
}

/// Splits a text after its first word, and before the punctuation that ends that.
fn first_word(text: &str) -> (&str, &str) {
    /// Keeps the time linear. What is longer is no word.
    const MAX_BYTES: usize = 64;

    let start = &text[..text.floor_char_boundary(MAX_BYTES)];
    let word = start.split([' ', '\t', '\r', '\n', '"', '\\']).next().unwrap_or_default();
    text.split_at(word.trim_end_matches(['.', ',', ';', ':', '\'', ')', '}', ']']).len())
}

/// Whether a text is a word in lower case or with one capital, an acronym, or several: `i/o`, `not_set`.
fn is_word(text: &str) -> bool {
    let is_acronym = |part: &str| {
        part.len() <= MAX_ACRONYM_BYTES && part.bytes().all(|byte| byte.is_ascii_uppercase())
    };
    let is_plain = |part: &str| {
        part.len() <= MAX_WORD_BYTES
            && part.chars().all(char::is_alphabetic)
            && (!part.chars().skip(1).any(char::is_uppercase) || is_acronym(part))
    };
    text.contains(char::is_alphabetic) && text.split(['-', '_', '/', '.', '\'']).all(is_plain)
}

/// Whether a sentence or an error chain continues with `after`, and not a list of `key=value`.
fn goes_on(after: &str) -> bool {
    if after.starts_with(": ") {
        return true;
    }
    after.strip_prefix(' ').is_some_and(|next| !first_word(next).0.contains('='))
}

/// Whether a name and its value are a field of a struct, or a line of YAML or of headers.
fn is_field(before: &str, after: &str) -> bool {
    let before = before.trim_end_matches(' ');
    let starts_line = before.ends_with('\n') || before.is_empty() && !after.is_empty();
    if starts_line && (after.is_empty() || after.starts_with(['\r', '\n'])) {
        return true;
    }

    let ends_struct = after.starts_with('}') || after.starts_with(" }");
    before.ends_with(['{', ',']) && (ends_struct || after.starts_with(','))
}
